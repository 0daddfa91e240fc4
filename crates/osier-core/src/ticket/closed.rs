//! The tickets of a closed space and its topics (`CLO-1`). They give no access: the secret only hides the
//! space from outsiders.

use serde::{Deserialize, Serialize};

use super::{Ticket, TicketInvalid, TopicSecret};
use crate::{
    id::{NodeId, RecordHash, TopicId},
    writing::Writing,
};

/// The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClosedTopic {
    /// The space's control topic, whose id has the bytes of its first record's hash.
    pub(super) space: TopicId,
    pub(super) topic: TopicId,
}

impl Ticket {
    /// The ticket of a closed space's control topic, without addresses.
    #[doc(hidden)]
    pub fn closed(
        first: RecordHash,
        secret: TopicSecret,
        name: &str,
    ) -> Result<Self, TicketInvalid> {
        let space = TopicId::from_bytes(*first.as_bytes());
        let topic = space;
        Self::of_closed(ClosedTopic { space, topic }, secret, name)
    }

    pub(crate) fn of_closed(
        closed: ClosedTopic,
        secret: TopicSecret,
        name: &str,
    ) -> Result<Self, TicketInvalid> {
        let ticket = Self {
            owner: NodeId::NOBODY,
            secret,
            name: name.to_owned(),
            bootstrap: Vec::new(),
            writing: Writing::Granted,
            closed: Some(closed),
        };
        ticket.check()?;
        Ok(ticket)
    }

    /// The ticket of another topic in the same closed space, with the same addresses.
    #[doc(hidden)]
    pub fn sibling(&self, topic: TopicId, name: &str) -> Result<Self, TicketInvalid> {
        let space = self.closed_space().unwrap_or_else(|| self.topic());
        let mut ticket = Self::of_closed(ClosedTopic { space, topic }, self.secret.clone(), name)?;
        ticket.bootstrap.clone_from(&self.bootstrap);
        Ok(ticket)
    }

    /// The closed space that the topic belongs to, if it does. Only the space's roster gives access then.
    pub fn closed_space(&self) -> Option<TopicId> {
        Some(self.closed?.space)
    }

    /// The same ticket without addresses, buckets and label.
    #[doc(hidden)]
    #[must_use]
    pub fn without_addresses(mut self) -> Self {
        self.bootstrap.clear();
        self
    }

    pub(crate) const fn closed_topic(&self) -> Option<ClosedTopic> {
        self.closed
    }
}

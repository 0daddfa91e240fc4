//! Labels a ticket as a topic's or a space's (`ENT-22`).
//!
//! The label takes the place of an address, because older nodes skip an address that they cannot
//! parse but reject a new field.

use super::{Bootstrap, Ticket};
use crate::id::NodeId;

const LABEL_PREFIX: &str = "kind=";

/// What a ticket is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TicketKind {
    /// A single topic.
    Topic,
    /// A space, with all the topics that it lists.
    Space,
}

impl Ticket {
    /// What the ticket is for, if its issuer labelled it.
    pub fn kind(&self) -> Option<TicketKind> {
        if let Some(space) = self.closed_space() {
            let is_control = space == self.topic();
            return Some(if is_control {
                TicketKind::Space
            } else {
                TicketKind::Topic
            });
        }
        [TicketKind::Topic, TicketKind::Space]
            .into_iter()
            .find(|kind| {
                let label = self.label(*kind);
                self.bootstrap.iter().any(|known| known.address == label)
            })
    }

    /// Labels the ticket, using one of its 8 addresses. Has no effect if all are taken, or if the
    /// topic is public.
    #[must_use]
    pub fn with_kind(mut self, kind: TicketKind) -> Self {
        // Older nodes dial the node of every address. They dial an owner anyway.
        let owner = self.owner;
        let label = self.label(kind);
        if owner == NodeId::NOBODY {
            return self;
        }
        self.bootstrap.retain(|known| !known.is_kind());
        self.with_address(owner, &label)
    }

    /// Includes the topic id, because older nodes copy a space's addresses to its topics' tickets.
    fn label(&self, kind: TicketKind) -> String {
        let name = match kind {
            TicketKind::Topic => "topic",
            TicketKind::Space => "space",
        };
        format!("{LABEL_PREFIX}{name},{}", self.topic().short())
    }
}

impl Bootstrap {
    pub(super) fn is_kind(&self) -> bool {
        self.address.starts_with(LABEL_PREFIX)
    }
}

//! Whom a topic of a closed space may go to (`CLO-6`). Every way out of a node asks this.

use std::{fmt, sync::Arc};

use osier_core::{NodeId, TopicId};
use osier_roster::Log;

/// One moment's answer. Cheap to clone.
#[derive(Clone)]
pub struct Audience {
    topic: TopicId,
    /// `None` if this node has no roster, or may not have the topic itself.
    log: Option<Arc<Log>>,
}

impl Audience {
    pub(crate) fn new(topic: TopicId, me: NodeId, log: Option<&Arc<Log>>) -> Self {
        let log = log.filter(|log| log.may_receive(topic, me)).cloned();
        Self { topic, log }
    }

    pub const fn topic(&self) -> TopicId {
        self.topic
    }

    pub fn admits(&self, node: NodeId) -> bool {
        let log = self.log.as_ref();
        log.is_some_and(|log| log.may_receive(self.topic, node))
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.log.is_none()
    }
}

impl fmt::Debug for Audience {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let head = self.log.as_ref().map(|log| log.roster().head());
        write!(f, "Audience({:?} at {head:?})", self.topic)
    }
}

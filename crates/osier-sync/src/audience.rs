//! Whom a topic of a closed space may go to (`CLO-6`). Every way out of a node asks this.

use std::{collections::BTreeMap, fmt, sync::Arc};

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

/// With whom a node exchanges each topic's gossip, in both directions.
#[derive(Debug, Default)]
pub struct GossipFilter {
    /// Of the closed topics. One outlasts its swarm, which a light node leaves and joins again.
    audiences: BTreeMap<TopicId, Audience>,
}

impl GossipFilter {
    pub fn admits(&self, topic: TopicId, peer: NodeId) -> bool {
        let audience = self.audiences.get(&topic);
        audience.is_none_or(|audience| audience.admits(peer))
    }

    /// Whether `next` takes a peer's access away. The broadcasts that wait for that peer must be dropped.
    pub fn is_expelled_by(&self, next: &Audience, peer: NodeId) -> bool {
        self.admits(next.topic, peer) && !next.admits(peer)
    }

    /// Returns whether the node must join the topic's swarm anew, because the gossip protocol has no other way to
    /// drop a neighbour from only one swarm.
    #[must_use]
    pub fn confine(
        &mut self,
        audience: Audience,
        mut neighbors: impl Iterator<Item = NodeId>,
    ) -> bool {
        let must_rejoin = neighbors.any(|peer| !audience.admits(peer));
        self.audiences.insert(audience.topic, audience);
        must_rejoin
    }

    /// For a topic that has been closed.
    pub fn forget(&mut self, topic: TopicId) {
        self.audiences.remove(&topic);
    }
}

impl fmt::Debug for Audience {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let head = self.log.as_ref().map(|log| log.roster().head());
        write!(f, "Audience({:?} at {head:?})", self.topic)
    }
}

//! Which topic a session or a batch belongs to: the driver names them without their topic.

use std::collections::BTreeMap;

use osier_core::{NodeId, TopicId};

use crate::input::{BatchId, SessionKey};

/// Where what is told of a session goes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Route {
    pub(crate) topic: TopicId,
    pub(crate) peer: NodeId,
    pub(crate) side: Side,
}

/// This node's part in a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Client,
    Provider,
}

/// The names that this node has given out.
#[derive(Debug, Default)]
pub(crate) struct Routes {
    last_session: u64,
    last_batch: u64,
    sessions: BTreeMap<SessionKey, Route>,
    batches: BTreeMap<BatchId, TopicId>,
}

impl Routes {
    pub(crate) fn next_session(&mut self, route: Route) -> SessionKey {
        self.last_session += 1;
        let key = SessionKey(self.last_session);
        self.sessions.insert(key, route);
        key
    }

    pub(crate) fn session(&self, key: SessionKey) -> Option<Route> {
        self.sessions.get(&key).copied()
    }

    /// The session is over.
    pub(crate) fn forget_session(&mut self, key: SessionKey) {
        self.sessions.remove(&key);
    }

    /// Sessions that this node serves, to this client alone or to all.
    pub(crate) fn served(&self, client: Option<NodeId>) -> usize {
        let to_it = |route: &&Route| client.is_none_or(|client| route.peer == client);
        let served = self
            .sessions
            .values()
            .filter(|it| it.side == Side::Provider);
        served.filter(to_it).count()
    }

    pub(crate) fn next_batch(&mut self, topic: TopicId) -> BatchId {
        self.last_batch += 1;
        let batch = BatchId(self.last_batch);
        self.batches.insert(batch, topic);
        batch
    }

    /// The topic of a batch that is answered, or that will never be written.
    pub(crate) fn end_batch(&mut self, batch: BatchId) -> Option<TopicId> {
        self.batches.remove(&batch)
    }

    /// A topic is closed: its sessions, which are to be cancelled.
    pub(crate) fn close(&mut self, topic: TopicId) -> Vec<SessionKey> {
        let closed = self.sessions.extract_if(.., |_, it| it.topic == topic);
        closed.map(|(key, _)| key).collect()
    }
}

//! Allocates session keys and batch ids, and maps them back to their topics.

use std::collections::BTreeMap;

use osier_core::{NodeId, TopicId};

use crate::input::{BatchId, SessionKey};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Route {
    pub(crate) topic: TopicId,
    pub(crate) peer: NodeId,
    pub(crate) side: Side,
}

/// This node's side of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Client,
    Provider,
    /// It fetches part of a split download.
    Slice,
    /// It reads the peer's bucket.
    Bucket,
    ExcerptClient,
    /// It asks for runs.
    RunClient,
    /// It answers a request for an excerpt or for runs.
    Responder,
    /// It follows the peer's log.
    Subscriber,
    /// The peer follows its log.
    Publisher,
}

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

    pub(crate) fn forget_session(&mut self, key: SessionKey) {
        self.sessions.remove(&key);
    }

    /// Counts the inbound sessions of one client, or of all.
    pub(crate) fn served(&self, client: Option<NodeId>) -> usize {
        self.count(Side::Provider, client)
    }

    /// Counts the sessions in which this node has this side, with one peer or with all.
    pub(crate) fn count(&self, side: Side, peer: Option<NodeId>) -> usize {
        self.sessions
            .values()
            .filter(|route| route.side == side && peer.is_none_or(|peer| route.peer == peer))
            .count()
    }

    pub(crate) fn next_batch(&mut self, topic: TopicId) -> BatchId {
        self.last_batch += 1;
        let batch = BatchId(self.last_batch);
        self.batches.insert(batch, topic);
        batch
    }

    /// Releases a batch id and returns its topic.
    pub(crate) fn end_batch(&mut self, batch: BatchId) -> Option<TopicId> {
        self.batches.remove(&batch)
    }

    /// Removes a topic's sessions and returns them for cancellation.
    pub(crate) fn close(&mut self, topic: TopicId) -> Vec<SessionKey> {
        let closed = self
            .sessions
            .extract_if(.., |_, route| route.topic == topic);
        closed.map(|(key, _)| key).collect()
    }
}

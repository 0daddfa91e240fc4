//! Allocates session keys and batch ids, and maps them back to their topics.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Duration, Instant, LinkKey, NodeId, TopicId};

use crate::{
    input::{BatchId, SessionKey},
    limit,
    output::Request,
    shares::{Holder, Shares},
};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Route {
    pub(crate) topic: TopicId,
    pub(crate) peer: NodeId,
    pub(crate) side: Side,
}

/// This node's side of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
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
    /// It is a light node, and hands over its entries.
    Delivery,
    /// It serves a light node's refresh or delivery.
    Refresher,
    /// It is a light node, and the stream stands in for refreshes and subscriptions of this and other topics.
    StandbyClient,
    /// It serves such a stream.
    StandbyProvider,
    /// It offers entries to a sequencer.
    Offerer,
    /// It is the sequencer, and takes an offer.
    Collector,
    /// Either side of a roster stream, which belongs to the space and not to its control topic.
    Roster,
}

#[derive(Debug, Default)]
pub(crate) struct Routes {
    /// Until when the topics that are not shown leave each archive to the screens (`LGT-16`).
    background_paused: BTreeMap<NodeId, Instant>,
    last_session: u64,
    last_batch: u64,
    sessions: BTreeMap<SessionKey, Route>,
    /// The sessions of each side, with one peer and with all. An archive has tens of thousands.
    counts: BTreeMap<(Side, Option<NodeId>), usize>,
    /// The sessions that this node serves, apart from those that are displaced and have yet to end.
    shares: BTreeMap<Side, Shares>,
    batches: BTreeMap<BatchId, TopicId>,
    /// The peers that have been sent each link's proof. Only this node's own calls add to it. It is not kept with the
    /// space, because a connection can outlast that.
    pub(crate) proved_links: BTreeSet<(LinkKey, NodeId)>,
}

impl Side {
    pub(crate) const fn of(request: &Request) -> Self {
        match request {
            Request::Sync(_) | Request::Refresh(_) => Self::Client,
            Request::Slice(_) => Self::Slice,
            Request::Excerpt(..) => Self::ExcerptClient,
            Request::Runs(_) => Self::RunClient,
            Request::Subscription(..) => Self::Subscriber,
            Request::Delivery(_) => Self::Delivery,
            Request::Standby(_) => Self::StandbyClient,
            Request::Offer { .. } => Self::Offerer,
            Request::Roster(_) => Self::Roster,
        }
    }

    /// How many sessions this node serves on this side, in all and to one peer.
    const fn places(self) -> (usize, usize) {
        match self {
            Self::Publisher | Self::StandbyProvider => (
                limit::SUBSCRIPTIONS_SERVED_MAX,
                limit::SUBSCRIPTIONS_PER_PEER_MAX,
            ),
            Self::Refresher => (limit::REFRESHES_SERVED_MAX, limit::CACHES_MAX),
            Self::Responder => (limit::EXCERPTS_SERVED_MAX, limit::EXCERPTS_PER_PEER_MAX),
            Self::Collector => (limit::OFFERS_SERVED_MAX, limit::SESSIONS_PER_PEER_MAX),
            _ => (limit::SESSIONS_SERVED_MAX, limit::SESSIONS_PER_PEER_MAX),
        }
    }
}

impl Routes {
    pub(crate) fn pause_background(&mut self, archive: NodeId, pause: Duration, now: Instant) {
        self.background_paused.retain(|_, until| *until > now);
        let until = self.background_paused.entry(archive).or_insert(now);
        *until = now.after(pause).max(*until);
    }

    pub(crate) fn is_background_paused(&self, archive: NodeId, now: Instant) -> bool {
        self.background_paused
            .get(&archive)
            .is_some_and(|until| *until > now)
    }

    pub(crate) fn next_session(&mut self, route: Route) -> SessionKey {
        self.last_session += 1;
        let key = SessionKey(self.last_session);
        self.sessions.insert(key, route);
        for peer in [None, Some(route.peer)] {
            *self.counts.entry((route.side, peer)).or_default() += 1;
        }
        key
    }

    pub(crate) fn session(&self, key: SessionKey) -> Option<Route> {
        self.sessions.get(&key).copied()
    }

    pub(crate) fn forget_session(&mut self, key: SessionKey) {
        let Some(route) = self.sessions.remove(&key) else {
            return;
        };
        if let Some(shares) = self.shares.get_mut(&route.side) {
            shares.release(key);
        }
        for peer in [None, Some(route.peer)] {
            match self.count(route.side, peer) {
                0 | 1 => self.counts.remove(&(route.side, peer)),
                count => self.counts.insert((route.side, peer), count - 1),
            };
        }
    }

    /// Whether a client's request can be served, if need be by displacing a session.
    pub(crate) fn has_place(
        &self,
        side: Side,
        (client, holder): (NodeId, Holder),
        now: Instant,
    ) -> bool {
        let (all_max, per_peer_max) = side.places();
        let is_free = |shares: &Shares| {
            shares.taken() < all_max || shares.displaced_by(holder, now).is_some()
        };
        self.count(side, Some(client)) < per_peer_max && self.shares.get(&side).is_none_or(is_free)
    }

    /// Counts a session against its holder's share. Returns the one that it displaces.
    pub(crate) fn take_place(
        &mut self,
        side: Side,
        key: SessionKey,
        holder: Holder,
        now: Instant,
    ) -> Option<SessionKey> {
        let shares = self.shares.entry(side).or_default();
        let mut displaced = None;
        if shares.taken() >= side.places().0 {
            displaced = shares.displaced_by(holder, now);
        }
        if let Some(displaced) = displaced {
            shares.release(displaced);
        }
        shares.take(key, holder, now);
        displaced
    }

    /// Counts the sessions in which this node has this side, with one peer or with all.
    pub(crate) fn count(&self, side: Side, peer: Option<NodeId>) -> usize {
        self.counts.get(&(side, peer)).copied().unwrap_or(0)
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

    pub(crate) fn sessions_where(&self, matches: impl Fn(&Route) -> bool) -> Vec<SessionKey> {
        let matching = self.sessions.iter().filter(|(_, route)| matches(route));
        matching.map(|(key, _)| *key).collect()
    }

    /// Removes a topic's sessions and returns them for cancellation.
    pub(crate) fn close(&mut self, topic: TopicId) -> Vec<SessionKey> {
        let closed = self.sessions_where(|route| route.topic == topic);
        for key in &closed {
            self.forget_session(*key);
        }
        closed
    }
}

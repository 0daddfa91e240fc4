//! What a topic knows of each other node: its addresses, its link, the session with it and that session's outcome.
//!
//! A trusted node is never evicted from the table. Each peer has at most one outbound session. Its evidence begins with
//! [`Peer::conclude`], and lasts until a later session replaces it or [`Peer::invalidate`] ends it.

mod address_book;
pub(super) mod claim;
pub(super) mod comparison;
pub(super) mod evidence;
pub(super) mod link;
pub(super) mod peer;
pub(super) mod session;
mod uptake;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Index,
    sync::Arc,
};

use osier_core::{Currency, Instant, NodeId, Timestamp};
use osier_policy::Heard;
use osier_session::{ReplayStep, Token};

use crate::{
    context::Context,
    input::{SessionKey, TopicSetup},
    limit,
    limit::PEERS_PER_TOPIC_MAX,
    routes::Side,
    topic::{
        authority::Authority,
        peers::{
            peer::Peer,
            session::{OutboundSession, SessionStage},
        },
    },
};

#[derive(Debug, Default)]
pub(crate) struct Peers {
    /// Boxed, because a map allocates for 11 values at once and most topics have few peers.
    known: BTreeMap<NodeId, Box<Peer>>,
    /// Peers whose record goes to disk with the next commit.
    unsaved: BTreeSet<NodeId>,
    /// Where the next session with each provider resumes.
    tokens: BTreeMap<NodeId, Token>,
    /// The time of the newest head seen in each writer's bucket. An older one is a rollback.
    bucket_times: BTreeMap<NodeId, Timestamp>,
    /// The client of each session that this node serves. `SESSIONS_SERVED_MAX` limits them.
    served: Vec<(SessionKey, NodeId)>,
}

/// The last checkpoint that a peer presented as its own.
#[derive(Debug, Clone)]
pub(crate) struct Presented {
    pub(crate) heard: Arc<Heard>,
    pub(super) is_covered: bool,
    /// Whether the peer has been in reach, and this node awake, ever since.
    pub(crate) is_in_reach: bool,
}

impl Index<&NodeId> for Peers {
    type Output = Peer;

    fn index(&self, node: &NodeId) -> &Peer {
        &self.known[node]
    }
}

impl Peers {
    pub(super) fn new(
        setup: &mut TopicSetup,
        authority: &Authority,
        me: NodeId,
        now: Instant,
    ) -> Self {
        let mut peers = Self {
            tokens: setup.tokens.drain(..).collect(),
            ..Self::default()
        };
        peers.load(authority, &setup.notes.peers, &setup.ticket, now);
        peers.known.remove(&me);
        peers
    }

    pub(super) fn get(&self, node: &NodeId) -> Option<&Peer> {
        self.known.get(node).map(Box::as_ref)
    }

    pub(super) fn get_mut(&mut self, node: &NodeId) -> Option<&mut Peer> {
        self.known.get_mut(node).map(Box::as_mut)
    }

    pub(super) fn contains(&self, node: &NodeId) -> bool {
        self.known.contains_key(node)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&NodeId, &Peer)> {
        self.known.iter().map(|(node, peer)| (node, peer.as_ref()))
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &NodeId> {
        self.known.keys()
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &Peer> {
        self.known.values().map(Box::as_ref)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&NodeId, &mut Peer)> {
        self.known
            .iter_mut()
            .map(|(node, peer)| (node, peer.as_mut()))
    }

    /// Collects ids, so that the caller can mutate `self` while iterating.
    pub(super) fn matching(&self, matches: impl Fn(NodeId, &Peer) -> bool) -> Vec<NodeId> {
        let matching = self.known.iter().filter(|(id, peer)| matches(**id, peer));
        matching.map(|(id, _)| *id).collect()
    }

    /// Whether this node has all that `archive` had at some time after `since`.
    pub(super) fn has_drained_since(&self, archive: NodeId, since: Instant) -> bool {
        let proof = self.known.get(&archive).and_then(|peer| peer.proof());
        proof.is_some_and(|proof| proof.began >= since)
    }

    /// The peers in reach.
    pub(super) fn reached(&self) -> Vec<NodeId> {
        self.matching(|_, peer| peer.is_reached())
    }

    /// Whether a session with a node is valid evidence.
    pub(super) fn is_drained(&self, node: NodeId) -> bool {
        let peer = self.known.get(&node);
        peer.is_some_and(|peer| peer.is_connected() && peer.proof().is_some())
    }

    pub(super) fn has_said_complete(&self, node: NodeId) -> bool {
        let presented = self
            .known
            .get(&node)
            .and_then(|peer| peer.presented.as_ref());
        presented.is_some_and(|presented| presented.heard.checkpoint.currency == Currency::Current)
    }

    pub(super) fn neighbors(&self) -> usize {
        self.known.values().filter(|peer| peer.neighbor).count()
    }

    /// Whether another provider may already be sending the same entries (`POL-218`). Sessions that only compare can
    /// follow each other without end, so a provider that the rule needs waits for no new one of those.
    pub(super) fn yields_to_transfer(
        &self,
        authority: &Authority,
        node: NodeId,
        is_needed: bool,
        now: Instant,
    ) -> bool {
        let put_off_since = self.known.get(&node).and_then(|peer| peer.put_off_since);
        self.known.iter().any(|(other, peer)| {
            let opened = peer.session.as_ref().map(|session| session.opened);
            let is_new = put_off_since.is_some() && opened > put_off_since;
            let has_entries = peer.progress.expected.is_some_and(|expected| expected > 0);
            self.is_transferring(authority, *other, now) && (!is_needed || !is_new || has_entries)
        })
    }

    /// Whether another provider is already sending the entries that `client` would upload
    /// (`POL-218`).
    pub(super) fn would_duplicate_transfer(
        &self,
        authority: &Authority,
        client: NodeId,
        cx: &Context<'_>,
    ) -> bool {
        authority.trusts(client)
            && self.known.iter().any(|(node, peer)| {
                let expected = peer.progress.expected.unwrap_or(0);
                let half_way = (1..expected).contains(&peer.progress.received);
                *node != client && half_way && self.is_transferring(authority, *node, cx.now)
            })
    }

    /// Sessions transfer both ways, so serving a peer also fetches its entries.
    pub(super) fn is_serving(&self, client: NodeId) -> bool {
        self.served.iter().any(|(_, served)| *served == client)
    }

    pub(super) fn session_mut(&mut self, provider: NodeId) -> Option<&mut OutboundSession> {
        self.known.get_mut(&provider)?.session.as_mut()
    }

    /// Whether `node` is trusted and streaming at an acceptable rate.
    pub(super) fn is_transferring(
        &self,
        authority: &Authority,
        node: NodeId,
        now: Instant,
    ) -> bool {
        let peer = self.known.get(&node);
        peer.is_some_and(|peer| peer.outcome.is_streaming_well(now)) && authority.trusts(node)
    }

    /// Whether all session slots are taken. Silent sessions do not count.
    pub(super) fn is_full(&self) -> bool {
        let open = self.known.values().filter(|peer| peer.is_answering());
        open.count() >= limit::SESSIONS_ASKED_PER_TOPIC_MAX
    }

    pub(super) fn has_room_to_ask(&self, node: NodeId, now: Instant) -> bool {
        let peer = self.known.get(&node);
        peer.is_some_and(|peer| peer.is_connected() && peer.may_ask(now)) && !self.is_full()
    }

    /// The running fetch from `provider`. The store must prune with each of its commits, so that
    /// the next session starts from the new floor.
    pub(super) fn fetch_of(&self, provider: NodeId) -> Option<SessionKey> {
        let session = self.known.get(&provider)?.session.as_ref()?;
        matches!(session.replay, Some(ReplayStep::Fetch { .. })).then_some(session.key)
    }

    /// Returns or creates a peer's record. A full table evicts an idle untrusted peer, preferring
    /// one without an address: gossip signers are free to create.
    pub(super) fn get_or_add(
        &mut self,
        authority: &Authority,
        node: NodeId,
        now: Instant,
    ) -> &mut Peer {
        if !self.known.contains_key(&node) && self.known.len() >= PEERS_PER_TOPIC_MAX {
            let idle = self.known.iter().filter(|(id, peer)| {
                !peer.is_reached()
                    && peer.session.is_none()
                    && authority.trust().trusted(**id).is_none()
            });
            let oldest = idle.min_by_key(|(_, peer)| (!peer.addresses.is_empty(), peer.heard));
            if let Some(oldest) = oldest.map(|(id, _)| *id) {
                self.known.remove(&oldest);
            }
        }
        self.known
            .entry(node)
            .or_insert_with(|| Box::new(Peer::new(now)))
    }

    pub(super) fn token(&self, provider: NodeId) -> Option<&Token> {
        self.tokens.get(&provider)
    }

    pub(super) fn set_token(&mut self, provider: NodeId, token: Token) {
        self.tokens.insert(provider, token);
    }

    pub(super) fn forget_token(&mut self, provider: NodeId) {
        self.tokens.remove(&provider);
    }

    pub(super) fn has_synced_before(&self) -> bool {
        !self.tokens.is_empty()
    }

    pub(super) fn bucket_time(&self, writer: NodeId) -> Option<Timestamp> {
        self.bucket_times.get(&writer).copied()
    }

    /// Returns whether the time is new.
    pub(super) fn set_bucket_time(&mut self, writer: NodeId, time: Timestamp) -> bool {
        self.bucket_times.insert(writer, time) != Some(time)
    }

    pub(super) fn begin_serving(&mut self, key: SessionKey, client: NodeId) {
        self.served.push((key, client));
    }

    pub(super) fn end_serving(&mut self, key: SessionKey) {
        self.served.retain(|(served, _)| *served != key);
    }

    pub(super) fn serves(&self, key: SessionKey) -> bool {
        self.served.iter().any(|(served, _)| *served == key)
    }

    pub(super) fn lose_contact(&mut self) {
        for peer in self.known.values_mut() {
            peer.lose_contact();
        }
    }

    /// Forgets the times that a wrong clock has left behind.
    pub(super) fn forget_times_after(&mut self, now: Timestamp) {
        self.bucket_times
            .retain(|_, time| !time.is_far_ahead_of(now));
        for peer in self.known.values_mut() {
            if peer.reached.is_far_ahead_of(now) {
                peer.reached = now;
            }
        }
    }

    /// Has a peer's record go to disk with the next commit. Returns whether it is the first that waits.
    pub(super) fn mark_unsaved(&mut self, node: NodeId) -> bool {
        let is_first = self.unsaved.is_empty();
        self.unsaved.insert(node);
        is_first
    }

    pub(super) fn assert_invariants(&self, authority: &Authority, cx: &Context<'_>) {
        for (_, node) in authority.trust().entries() {
            assert!(
                node == cx.me || self.contains(&node),
                "a trusted node has a record"
            );
        }
        for session in self.values().filter_map(Peer::session) {
            let is_settling = matches!(session.stage, SessionStage::Settling(..));
            assert!(
                is_settling || cx.is_routed(session.key, Side::Client),
                "a session can end"
            );
        }
        for (key, _) in &self.served {
            assert!(
                cx.is_routed(*key, Side::Provider),
                "a served session can end"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, at, node};

    #[test]
    fn strangers_never_evict_a_trusted_node() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let mut base = fixture.base();
        for number in 0..=PEERS_PER_TOPIC_MAX as u64 {
            base.peer_mut(node(10 + number), at(2));
        }
        assert_eq!(base.peers.keys().count(), PEERS_PER_TOPIC_MAX);
        assert!(base.peers.contains(&node(OWNER)));
    }
}

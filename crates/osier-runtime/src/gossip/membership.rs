//! One swarm's known peers, current neighbours and rejoin backoff.

use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

use iroh::EndpointId;
use osier_core::TopicId;
use osier_task::Instant;

use super::rejoin::RejoinQueue;
use crate::limit::{REJOIN_WAIT_MAX, REJOIN_WAIT_MIN, SWARM_DIALS_MAX, SWARM_PEERS_MAX};

#[derive(Debug)]
pub(super) struct Membership {
    pub(super) topic: TopicId,
    /// Bootstrap candidates, most recent last.
    known: VecDeque<EndpointId>,
    /// Round-robin cursor, counted from the end of `known`.
    tried: usize,
    neighbors: BTreeSet<EndpointId>,
    /// The neighbours as last reported to the driver.
    reported: BTreeSet<EndpointId>,
    /// A message loss has yet to be reported.
    has_lost: bool,
    rejoins: RejoinQueue,
    /// When to rejoin if there are no neighbours. Absolute, so that activity cannot postpone it.
    retry: Instant,
    wait: Duration,
    /// The earliest timer that is set for this topic.
    pub(super) timer: Option<Instant>,
    /// Roughly what the protocol keeps of the members' addresses.
    pub(super) address_bytes: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Neighbor { peer: EndpointId, up: bool },
    Lost,
}

impl Membership {
    pub(super) fn new(topic: TopicId, now: Instant) -> Self {
        Self {
            topic,
            known: VecDeque::new(),
            tried: 0,
            neighbors: BTreeSet::new(),
            reported: BTreeSet::new(),
            has_lost: false,
            rejoins: RejoinQueue::default(),
            retry: now,
            wait: REJOIN_WAIT_MIN,
            timer: None,
            address_bytes: 0,
        }
    }

    /// Adds bootstrap candidates. The last is tried first.
    pub(super) fn remember(&mut self, peers: impl IntoIterator<Item = EndpointId>) {
        for peer in peers {
            self.known.retain(|other| *other != peer);
            self.known.push_back(peer);
            if self.known.len() > SWARM_PEERS_MAX {
                self.known.pop_front();
            }
        }
    }

    pub(super) fn neighbors(&self) -> impl Iterator<Item = &EndpointId> {
        self.neighbors.iter()
    }

    pub(super) fn is_neighbor(&self, peer: &EndpointId) -> bool {
        self.neighbors.contains(peer)
    }

    pub(super) fn neighbor_up(&mut self, peer: EndpointId) {
        self.remember([peer]);
        self.neighbors.insert(peer);
        self.rejoins.remove(peer);
        // The driver never saw it go down, but messages from that interval are lost.
        self.has_lost |= self.reported.contains(&peer);
    }

    pub(super) fn neighbor_down(&mut self, peer: EndpointId, now: Instant) {
        self.neighbors.remove(&peer);
        self.rejoins.remove(peer);
        self.wait = REJOIN_WAIT_MIN;
        self.retry = now + self.wait;
    }

    /// Call after a protocol restart, which loses all neighbours and possibly messages.
    pub(super) fn reset(&mut self, now: Instant) {
        self.neighbors.clear();
        self.rejoins.clear();
        self.address_bytes = 0;
        self.has_lost = true;
        self.end_backoff(now);
    }

    pub(super) fn end_backoff(&mut self, now: Instant) {
        self.wait = REJOIN_WAIT_MIN;
        self.retry = now;
    }

    /// Records a message delivered directly by `peer`.
    pub(super) fn on_message(&mut self, peer: EndpointId) {
        self.rejoins.on_message(peer);
    }

    /// Peers dial only when they have no live connection, so a neighbour that dials may have
    /// restarted.
    pub(super) fn connected(&mut self, peer: EndpointId, now: Instant) {
        if self.neighbors.contains(&peer) {
            self.rejoins.schedule(peer, now);
        }
    }

    pub(super) fn lost_messages(&mut self) {
        self.has_lost = true;
    }

    pub(super) fn next(&self) -> Option<Instant> {
        let is_alone = self.neighbors.is_empty() && !self.known.is_empty();
        let retry = is_alone.then_some(self.retry);
        retry.into_iter().chain(self.rejoins.next()).min()
    }

    pub(super) fn due(&mut self, now: Instant) -> Vec<EndpointId> {
        let mut due = self.rejoins.due(now);
        if self.neighbors.is_empty() && !self.known.is_empty() && self.retry <= now {
            due.extend(self.next_to_try());
            self.retry = now + self.wait;
            self.wait = (self.wait * 2).min(REJOIN_WAIT_MAX);
        }
        due
    }

    fn next_to_try(&mut self) -> Vec<EndpointId> {
        if self.tried >= self.known.len() {
            self.tried = 0;
        }
        let next = self.known.iter().rev().skip(self.tried);
        let next: Vec<EndpointId> = next.take(SWARM_DIALS_MAX).copied().collect();
        self.tried += next.len();
        next
    }

    /// The next unreported change. Diffing instead of queueing bounds memory if the driver is slow.
    pub(super) fn change(&mut self) -> Option<Change> {
        if let Some(peer) = self.reported.difference(&self.neighbors).next().copied() {
            self.reported.remove(&peer);
            return Some(Change::Neighbor { peer, up: false });
        }
        if let Some(peer) = self.neighbors.difference(&self.reported).next().copied() {
            self.reported.insert(peer);
            return Some(Change::Neighbor { peer, up: true });
        }
        std::mem::take(&mut self.has_lost).then_some(Change::Lost)
    }
}

const _: () = assert!(
    REJOIN_WAIT_MIN.as_millis() > Duration::ZERO.as_millis()
        && REJOIN_WAIT_MIN.as_millis() < REJOIN_WAIT_MAX.as_millis()
);

#[cfg(test)]
mod tests {
    use osier_core::testing::topic;

    use super::*;

    fn peer(n: u8) -> EndpointId {
        iroh::SecretKey::from_bytes(&[n; 32]).public()
    }

    #[test]
    fn an_isolated_node_tries_every_known_peer_with_backoff() {
        let start = Instant::now();
        let mut membership = Membership::new(topic(), start);
        assert_eq!(membership.next(), None, "it knows nobody");
        membership.remember((1..=20).map(peer));
        let mut seen = BTreeSet::new();
        let mut at = Vec::new();
        for _ in 0..6 {
            let next = membership.next().unwrap();
            at.push(next.duration_since(start).as_secs());
            seen.extend(membership.due(next));
        }
        assert_eq!(seen.len(), 20);
        assert_eq!(at, [0, 1, 3, 7, 15, 31]);
        let relay_is_back = start + Duration::from_secs(32);
        membership.end_backoff(relay_is_back);
        assert!(!membership.due(relay_is_back).is_empty());
        assert_eq!(membership.next(), Some(relay_is_back + REJOIN_WAIT_MIN));
        membership.neighbor_up(peer(1));
        assert_eq!(membership.next(), None);
        membership.neighbor_down(peer(1), start);
        assert_eq!(membership.next(), Some(start + REJOIN_WAIT_MIN));
    }

    #[test]
    fn neighbor_changes_are_coalesced_and_gaps_reported() {
        let start = Instant::now();
        let mut membership = Membership::new(topic(), start);
        let one = peer(1);
        let two = peer(2);
        membership.neighbor_up(one);
        membership.neighbor_up(two);
        membership.neighbor_down(two, start);
        let up = Change::Neighbor {
            peer: one,
            up: true,
        };
        assert_eq!(membership.change(), Some(up));
        assert_eq!(membership.change(), None);
        membership.neighbor_down(one, start);
        membership.neighbor_up(one);
        assert_eq!(membership.change(), Some(Change::Lost));
        assert_eq!(membership.change(), None);
        membership.reset(start);
        let down = Change::Neighbor {
            peer: one,
            up: false,
        };
        assert_eq!(membership.change(), Some(down));
        assert_eq!(membership.change(), Some(Change::Lost));
    }
}

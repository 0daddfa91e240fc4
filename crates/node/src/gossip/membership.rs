//! This node's part in one topic's swarm: whom it knows, who its neighbours are, and when it tries
//! again to find some.

use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

use iroh::EndpointId;
use osier_core::TopicId;
use tokio::time::Instant;

use super::rejoin::RejoinQueue;
use crate::limit::{REJOIN_WAIT_MAX, REJOIN_WAIT_MIN, SWARM_DIALS_MAX, SWARM_PEERS_MAX};

/// One topic's swarm as this node sees it.
#[derive(Debug)]
pub(super) struct Membership {
    pub(super) topic: TopicId,
    /// Nodes to join through, oldest news first.
    known: VecDeque<EndpointId>,
    /// How many of them have had their turn to be joined.
    tried: usize,
    neighbors: BTreeSet<EndpointId>,
    /// The neighbours that the driver knows of.
    told: BTreeSet<EndpointId>,
    /// Messages were lost that the driver does not know of.
    has_lost: bool,
    rejoins: RejoinQueue,
    /// When a node without neighbours joins again, and how long it waits after that. A point in
    /// time: what happens meanwhile, such as own writes, must not put it off.
    retry: Instant,
    wait: Duration,
    /// The earliest timer that is set for this topic.
    pub(super) timer: Option<Instant>,
}

/// Something that the driver does not know yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// A neighbour has come or gone.
    Neighbor { peer: EndpointId, up: bool },
    /// Messages were lost.
    Lost,
}

impl Membership {
    /// Alone, and to join at once.
    pub(super) fn new(topic: TopicId, now: Instant) -> Self {
        Self {
            topic,
            known: VecDeque::new(),
            tried: 0,
            neighbors: BTreeSet::new(),
            told: BTreeSet::new(),
            has_lost: false,
            rejoins: RejoinQueue::default(),
            retry: now,
            wait: REJOIN_WAIT_MIN,
            timer: None,
        }
    }

    /// Remembers nodes to join through; the last ones are tried first.
    pub(super) fn remember(&mut self, peers: impl IntoIterator<Item = EndpointId>) {
        for peer in peers {
            self.known.retain(|other| *other != peer);
            self.known.push_back(peer);
            if self.known.len() > SWARM_PEERS_MAX {
                self.known.pop_front();
            }
        }
    }

    pub(super) fn is_neighbor(&self, peer: &EndpointId) -> bool {
        self.neighbors.contains(peer)
    }

    pub(super) fn neighbor_up(&mut self, peer: EndpointId) {
        self.remember([peer]);
        self.neighbors.insert(peer);
        self.rejoins.settle(peer);
        // It was gone for a moment, and what it sent meanwhile is lost.
        self.has_lost |= self.told.contains(&peer);
    }

    pub(super) fn neighbor_down(&mut self, peer: EndpointId, now: Instant) {
        self.neighbors.remove(&peer);
        self.rejoins.settle(peer);
        self.wait = REJOIN_WAIT_MIN;
        self.retry = now + self.wait;
    }

    /// The protocol has begun again: nobody is a neighbour, and messages may be lost.
    pub(super) fn reset(&mut self, now: Instant) {
        self.neighbors.clear();
        self.rejoins.clear();
        self.has_lost = true;
        self.wait = REJOIN_WAIT_MIN;
        self.retry = now;
    }

    /// A message came straight from this peer.
    pub(super) fn heard(&mut self, peer: EndpointId) {
        self.rejoins.heard(peer);
    }

    /// A peer has opened a connection. It does so only when it holds no live one, so a neighbour
    /// may not know that it is one.
    pub(super) fn connected(&mut self, peer: EndpointId, now: Instant) {
        if self.neighbors.contains(&peer) {
            self.rejoins.note(peer, now);
        }
    }

    pub(super) fn lost_messages(&mut self) {
        self.has_lost = true;
    }

    /// When somebody is to be joined next.
    pub(super) fn next(&self) -> Option<Instant> {
        let is_alone = self.neighbors.is_empty() && !self.known.is_empty();
        let retry = is_alone.then_some(self.retry);
        retry.into_iter().chain(self.rejoins.next()).min()
    }

    /// Whom to join now.
    pub(super) fn due(&mut self, now: Instant) -> Vec<EndpointId> {
        let mut due = self.rejoins.due(now);
        if self.neighbors.is_empty() && !self.known.is_empty() && self.retry <= now {
            due.extend(self.next_to_try());
            self.retry = now + self.wait;
            self.wait = (self.wait * 2).min(REJOIN_WAIT_MAX);
        }
        due
    }

    /// The next peers in turn, latest news first.
    fn next_to_try(&mut self) -> Vec<EndpointId> {
        if self.tried >= self.known.len() {
            self.tried = 0;
        }
        let next = self.known.iter().rev().skip(self.tried);
        let next: Vec<EndpointId> = next.take(SWARM_DIALS_MAX).copied().collect();
        self.tried += next.len();
        next
    }

    /// The next thing to tell the driver. Who has come and gone before it was told is left out, so
    /// a slow driver costs no memory.
    pub(super) fn change(&mut self) -> Option<Change> {
        if let Some(peer) = self.told.difference(&self.neighbors).next().copied() {
            self.told.remove(&peer);
            return Some(Change::Neighbor { peer, up: false });
        }
        if let Some(peer) = self.neighbors.difference(&self.told).next().copied() {
            self.told.insert(peer);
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
    fn a_node_alone_tries_all_it_knows_in_turn_and_ever_later() {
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
        membership.neighbor_up(peer(1));
        assert_eq!(membership.next(), None);
        membership.neighbor_down(peer(1), start);
        assert_eq!(membership.next(), Some(start + REJOIN_WAIT_MIN));
    }

    #[test]
    fn the_driver_hears_of_neighbors_once_and_of_a_gap_between() {
        let start = Instant::now();
        let mut membership = Membership::new(topic(), start);
        let (one, two) = (peer(1), peer(2));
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

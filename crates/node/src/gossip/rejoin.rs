//! Neighbours that have opened another connection, and may have restarted (`GOS-8`).
//!
//! iroh-gossip 0.101 does not answer a join of a node that it counts as a neighbour while a request
//! of its own to that node is open, and a request to a node that was killed stays open for as long
//! as any newer connection lives. A node that restarts before its death is noticed would be heard
//! by nobody. A join the other way is always answered, and the answer closes the request.

use std::{collections::BTreeMap, time::Duration};

use iroh::EndpointId;
use tokio::time::Instant;

use crate::limit::{REJOIN_WAIT_MIN, REJOINS_MAX};

/// The neighbours of one topic that are to be joined, and when.
#[derive(Debug, Default)]
pub(super) struct RejoinQueue {
    peers: BTreeMap<EndpointId, Attempts>,
}

/// What is known of one of them.
#[derive(Debug, Clone, Copy)]
struct Attempts {
    joins: u32,
    next: Instant,
}

impl RejoinQueue {
    /// A neighbour has opened another connection: it is to be joined at once.
    pub(super) fn note(&mut self, peer: EndpointId, now: Instant) {
        let fresh = Attempts {
            joins: 0,
            next: now,
        };
        self.peers.insert(peer, fresh);
    }

    /// A message came straight from this neighbour, so it counts this node as one, too. Before the
    /// second join the message may date from before its restart.
    pub(super) fn heard(&mut self, peer: EndpointId) {
        if self
            .peers
            .get(&peer)
            .is_some_and(|attempts| attempts.joins > 1)
        {
            self.peers.remove(&peer);
        }
    }

    /// It has become a neighbour by itself, or is none any more.
    pub(super) fn settle(&mut self, peer: EndpointId) {
        self.peers.remove(&peer);
    }

    /// Nobody is a neighbour any more.
    pub(super) fn clear(&mut self) {
        self.peers.clear();
    }

    /// When somebody is to be joined next.
    pub(super) fn next(&self) -> Option<Instant> {
        self.peers.values().map(|attempts| attempts.next).min()
    }

    /// Whom to join now. Each is joined again after twice the time, at most
    /// [`REJOINS_MAX`] times: one may have nothing to say.
    pub(super) fn due(&mut self, now: Instant) -> Vec<EndpointId> {
        let mut due = Vec::new();
        self.peers.retain(|peer, attempts| {
            if attempts.next > now {
                return true;
            }
            due.push(*peer);
            attempts.next = now + wait_after(attempts.joins);
            attempts.joins += 1;
            attempts.joins < REJOINS_MAX
        });
        due
    }
}

/// The time between a join and the next.
fn wait_after(joins_before: u32) -> Duration {
    REJOIN_WAIT_MIN * 2_u32.pow(joins_before.min(REJOINS_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer() -> EndpointId {
        iroh::SecretKey::from_bytes(&[7; 32]).public()
    }

    #[test]
    fn one_that_stays_silent_is_joined_so_often_and_ever_later() {
        let (mut queue, start) = (RejoinQueue::default(), Instant::now());
        queue.note(peer(), start);
        let mut at = Vec::new();
        while let Some(next) = queue.next() {
            assert_eq!(queue.due(next), [peer()]);
            at.push(next.duration_since(start).as_secs());
        }
        assert_eq!(at, [0, 1, 3, 7]);
    }

    #[test]
    fn one_that_is_heard_after_a_second_join_is_left_alone() {
        let (mut queue, start) = (RejoinQueue::default(), Instant::now());
        queue.note(peer(), start);
        assert_eq!(queue.due(start), [peer()]);
        queue.heard(peer());
        let second = queue.next().expect("that word may be an old one");
        assert!(queue.due(start).is_empty(), "not yet");
        assert_eq!(queue.due(second), [peer()]);
        queue.heard(peer());
        assert_eq!(queue.next(), None);
    }

    #[test]
    fn one_that_comes_back_again_is_joined_again() {
        let (mut queue, start) = (RejoinQueue::default(), Instant::now());
        queue.note(peer(), start);
        assert_eq!(queue.due(start), [peer()]);
        queue.note(peer(), start);
        assert_eq!(queue.due(start), [peer()]);
        queue.settle(peer());
        assert_eq!(queue.next(), None);
    }
}

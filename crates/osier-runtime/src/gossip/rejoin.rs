//! Rejoins neighbours that reconnected and may have restarted (`GOS-8`).
//!
//! iroh-gossip keeps a killed node as a neighbour for as long as any newer connection with it lives.
//! The restarted node may have connected for another topic, and never ask to join this swarm. A join
//! from this side repairs that, whereas `Overlay::received` answers the joins that it does send.

use std::{collections::BTreeMap, time::Duration};

use iroh::EndpointId;
use osier_task::Instant;

use crate::limit::{REJOIN_WAIT_MIN, REJOINS_MAX};

#[derive(Debug, Default)]
pub(super) struct RejoinQueue {
    peers: BTreeMap<EndpointId, Attempts>,
}

#[derive(Debug, Clone, Copy)]
struct Attempts {
    joins: u32,
    next: Instant,
}

impl RejoinQueue {
    /// Schedules an immediate join.
    pub(super) fn schedule(&mut self, peer: EndpointId, now: Instant) {
        let fresh = Attempts {
            joins: 0,
            next: now,
        };
        self.peers.insert(peer, fresh);
    }

    /// A direct message shows that the peer considers us a neighbour. It counts only after the
    /// second join, because an earlier one may predate the restart.
    pub(super) fn on_message(&mut self, peer: EndpointId) {
        if self
            .peers
            .get(&peer)
            .is_some_and(|attempts| attempts.joins > 1)
        {
            self.peers.remove(&peer);
        }
    }

    pub(super) fn remove(&mut self, peer: EndpointId) {
        self.peers.remove(&peer);
    }

    pub(super) fn clear(&mut self) {
        self.peers.clear();
    }

    pub(super) fn next(&self) -> Option<Instant> {
        self.peers.values().map(|attempts| attempts.next).min()
    }

    /// The peers to join now. Attempts are limited because a healthy peer may have nothing to send.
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
    fn a_silent_peer_gets_limited_joins_with_backoff() {
        let mut queue = RejoinQueue::default();
        let start = Instant::now();
        queue.schedule(peer(), start);
        let mut at = Vec::new();
        while let Some(next) = queue.next() {
            assert_eq!(queue.due(next), [peer()]);
            at.push(next.duration_since(start).as_secs());
        }
        assert_eq!(at, [0, 1, 3, 7]);
    }

    #[test]
    fn a_message_after_the_second_join_stops_the_retries() {
        let mut queue = RejoinQueue::default();
        let start = Instant::now();
        queue.schedule(peer(), start);
        assert_eq!(queue.due(start), [peer()]);
        queue.on_message(peer());
        let second = queue.next().expect("that word may be an old one");
        assert!(queue.due(start).is_empty(), "not yet");
        assert_eq!(queue.due(second), [peer()]);
        queue.on_message(peer());
        assert_eq!(queue.next(), None);
    }

    #[test]
    fn another_reconnect_restarts_the_joins() {
        let mut queue = RejoinQueue::default();
        let start = Instant::now();
        queue.schedule(peer(), start);
        assert_eq!(queue.due(start), [peer()]);
        queue.schedule(peer(), start);
        assert_eq!(queue.due(start), [peer()]);
        queue.remove(peer());
        assert_eq!(queue.next(), None);
    }
}

//! Gossip connections and their send queues, by peer.

use std::collections::BTreeMap;

use iroh::EndpointId;
use tokio::sync::mpsc;

use super::wire::Frame;
use crate::limit::{GOSSIP_FRAMES_RESERVED, GOSSIP_FRAMES_WAITING_MAX};

/// A connection's send queue. Dropping it flushes and closes the connection.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) id: usize,
    pub(super) queue: mpsc::Sender<Frame>,
}

#[derive(Debug, Default)]
pub(super) struct Links {
    peers: BTreeMap<EndpointId, Peer>,
}

#[derive(Debug, Default)]
struct Peer {
    /// Oldest first; the newest is written to (`IR-03`).
    links: Vec<Link>,
    /// Frames queued until a connection opens.
    waiting: Vec<Frame>,
    is_dialed: bool,
    /// Whether to notify the protocol when the peer disconnects.
    is_needed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sent {
    Queued,
    /// Queued, and the caller must dial the peer.
    Dial,
    /// The queue is full.
    Dropped,
}

impl Links {
    /// Queues a frame. Part of the queue is reserved for membership messages, because losing one
    /// leaves the two sides disagreeing on whether they are neighbours.
    pub(super) fn send(&mut self, to: EndpointId, frame: Frame) -> Sent {
        let peer = self.peers.entry(to).or_default();
        peer.is_needed = true;
        let reserved = if frame.is_data {
            GOSSIP_FRAMES_RESERVED
        } else {
            0
        };
        if let Some(link) = peer.links.last() {
            let has_room = link.queue.capacity() > reserved;
            return if has_room && link.queue.try_send(frame).is_ok() {
                Sent::Queued
            } else {
                Sent::Dropped
            };
        }
        if peer.waiting.len() + reserved >= GOSSIP_FRAMES_WAITING_MAX {
            return Sent::Dropped;
        }
        peer.waiting.push(frame);
        if std::mem::replace(&mut peer.is_dialed, true) {
            Sent::Queued
        } else {
            Sent::Dial
        }
    }

    pub(super) fn opened(&mut self, with: EndpointId, link: Link) {
        let peer = self.peers.entry(with).or_default();
        peer.is_needed = true;
        for frame in peer.waiting.drain(..) {
            // Both queues have the same limit, so this fits.
            let _ = link.queue.try_send(frame);
        }
        peer.links.push(link);
    }

    /// Records the end of a dial. Returns whether to report the peer as disconnected.
    pub(super) fn dialed(&mut self, peer: EndpointId) -> bool {
        self.update(peer, |peer| peer.is_dialed = false)
    }

    /// Removes a connection. Returns whether to report the peer as disconnected.
    pub(super) fn closed(&mut self, peer: EndpointId, id: usize) -> bool {
        self.update(peer, |peer| peer.links.retain(|link| link.id != id))
    }

    pub(super) fn release(&mut self, peer: EndpointId) {
        if let Some(peer) = self.peers.get_mut(&peer) {
            peer.is_needed = false;
        }
    }

    pub(super) fn is_newest(&self, peer: &EndpointId, id: usize) -> bool {
        let newest = self.peers.get(peer).and_then(|peer| peer.links.last());
        newest.is_some_and(|link| link.id == id)
    }

    #[cfg(test)]
    pub(super) fn has(&self, peer: &EndpointId) -> bool {
        let peer = self.peers.get(peer);
        peer.is_some_and(|peer| !peer.links.is_empty())
    }

    /// Flushes and closes all connections.
    pub(super) fn clear(&mut self) {
        self.peers.clear();
    }

    fn update(&mut self, id: EndpointId, change: impl FnOnce(&mut Peer)) -> bool {
        let Some(peer) = self.peers.get_mut(&id) else {
            return false;
        };
        change(peer);
        if !peer.links.is_empty() || peer.is_dialed {
            return false;
        }
        let is_needed = peer.is_needed;
        self.peers.remove(&id);
        is_needed
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::tests::{hello, join, peer},
        *,
    };

    #[test]
    fn a_peer_is_dialed_once_and_gets_what_waited() {
        let mut links = Links::default();
        assert_eq!(links.send(peer(1), join()), Sent::Dial);
        assert_eq!(links.send(peer(1), hello()), Sent::Queued);
        let (queue, mut taken) = mpsc::channel(GOSSIP_FRAMES_WAITING_MAX);
        links.opened(peer(1), Link { id: 7, queue });
        assert!(!links.dialed(peer(1)), "it is there");
        assert_eq!(taken.len(), 2);
        assert!(!taken.try_recv().unwrap().is_data);
        assert!(taken.try_recv().unwrap().is_data);
        assert!(links.is_newest(&peer(1), 7));
        assert!(links.closed(peer(1), 7), "the protocol hears of it");
        assert_eq!(links.send(peer(1), join()), Sent::Dial, "and may try again");
        assert!(links.dialed(peer(1)));
        assert!(links.peers.is_empty());
    }

    #[test]
    fn a_peer_that_does_not_read_loses_broadcasts_first() {
        let mut links = Links::default();
        let (queue, taken) = mpsc::channel(GOSSIP_FRAMES_WAITING_MAX);
        links.opened(peer(1), Link { id: 7, queue });
        while links.send(peer(1), hello()) == Sent::Queued {}
        let room = GOSSIP_FRAMES_WAITING_MAX - GOSSIP_FRAMES_RESERVED;
        assert_eq!(taken.len(), room);
        assert_eq!(links.send(peer(1), join()), Sent::Queued);
    }
}

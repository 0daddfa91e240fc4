//! Gossip connections and their send queues, by peer.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use iroh::EndpointId;
use tokio::sync::mpsc;

use super::wire::Frame;
use crate::limit::{GOSSIP_BYTES_RESERVED, GOSSIP_BYTES_WAITING_MAX, GOSSIP_DIALS_MAX};

/// A connection's send queue. Dropping it flushes and closes the connection.
#[derive(Debug)]
pub(super) struct GossipLink {
    pub(super) id: usize,
    pub(super) queue: mpsc::Sender<Queued>,
}

/// A frame, which counts against its peer's limit until it is dropped.
#[derive(Debug)]
pub(super) struct Queued {
    pub(super) frame: Frame,
    /// See [`Peer::are_dropped`].
    is_dropped: Arc<AtomicBool>,
    waiting_bytes: Arc<AtomicUsize>,
}

#[derive(Debug, Default)]
pub(super) struct Links {
    peers: BTreeMap<EndpointId, Peer>,
    dials: usize,
}

#[derive(Debug, Default)]
struct Peer {
    /// Oldest first; the newest is written to (`IR-03`).
    links: Vec<GossipLink>,
    /// Frames queued until a connection opens.
    waiting: Vec<Queued>,
    /// The cost of those, and of the frames in the links' queues.
    waiting_bytes: Arc<AtomicUsize>,
    /// Shared with the frames that wait. It is set and replaced when the peer loses access to a topic.
    are_dropped: Arc<AtomicBool>,
    is_dialed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sent {
    Queued,
    /// Queued, and the caller must dial the peer.
    Dial,
    /// The queue is full.
    Dropped,
    /// The caller must treat the peer as unreachable.
    TooManyDials,
}

impl Queued {
    pub(super) fn is_dropped(&self) -> bool {
        self.frame.is_data && self.is_dropped.load(Ordering::Relaxed)
    }
}

impl Drop for Queued {
    fn drop(&mut self) {
        self.waiting_bytes
            .fetch_sub(self.frame.cost(), Ordering::Relaxed);
    }
}

impl Links {
    /// Queues a frame. Part of the queue is reserved for membership messages, because losing one
    /// leaves the two sides disagreeing on whether they are neighbours.
    pub(super) fn send(&mut self, to: EndpointId, frame: Frame) -> Sent {
        if !self.peers.contains_key(&to) && self.dials >= GOSSIP_DIALS_MAX {
            return Sent::TooManyDials;
        }
        let peer = self.peers.entry(to).or_default();
        let reserved = if frame.is_data {
            GOSSIP_BYTES_RESERVED
        } else {
            0
        };
        let waiting = peer
            .waiting_bytes
            .fetch_add(frame.cost(), Ordering::Relaxed);
        let fits = waiting + frame.cost() + reserved <= GOSSIP_BYTES_WAITING_MAX;
        let queued = Queued {
            frame,
            is_dropped: Arc::clone(&peer.are_dropped),
            waiting_bytes: Arc::clone(&peer.waiting_bytes),
        };
        if !fits {
            return Sent::Dropped;
        }
        if let Some(link) = peer.links.last() {
            let sent = link.queue.try_send(queued);
            return sent.map_or(Sent::Dropped, |()| Sent::Queued);
        }
        peer.waiting.push(queued);
        if std::mem::replace(&mut peer.is_dialed, true) {
            return Sent::Queued;
        }
        self.dials += 1;
        Sent::Dial
    }

    /// Drops the broadcasts that wait for these peers, in all swarms. Sessions repair what they should have had.
    pub(super) fn drop_broadcasts(&mut self, selects: impl Fn(&EndpointId) -> bool) {
        for (_, peer) in self.peers.iter_mut().filter(|(id, _)| selects(id)) {
            std::mem::take(&mut peer.are_dropped).store(true, Ordering::Relaxed);
        }
    }

    pub(super) fn opened(&mut self, with: EndpointId, link: GossipLink) {
        let peer = self.peers.entry(with).or_default();
        for frame in peer.waiting.drain(..) {
            // The channel has room for all that the limit in bytes admits.
            let _ = link.queue.try_send(frame);
        }
        peer.links.push(link);
    }

    /// Records the end of a dial. Returns whether to report the peer as disconnected.
    pub(super) fn dialed(&mut self, peer: EndpointId) -> bool {
        self.dials = self.dials.saturating_sub(1);
        self.update(peer, |peer| peer.is_dialed = false)
    }

    /// Removes a connection. Returns whether to report the peer as disconnected.
    pub(super) fn closed(&mut self, peer: EndpointId, id: usize) -> bool {
        self.update(peer, |peer| peer.links.retain(|link| link.id != id))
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
        self.peers.remove(&id);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::tests::{hello, join, peer},
        *,
    };
    use crate::limit::GOSSIP_FRAMES_WAITING_MAX;

    #[test]
    fn a_peer_is_dialed_once_and_gets_the_queued_messages() {
        let mut links = Links::default();
        assert_eq!(links.send(peer(1), join()), Sent::Dial);
        assert_eq!(links.send(peer(1), hello()), Sent::Queued);
        let (queue, mut taken) = mpsc::channel(GOSSIP_FRAMES_WAITING_MAX);
        links.opened(peer(1), GossipLink { id: 7, queue });
        assert!(!links.dialed(peer(1)), "it is there");
        assert_eq!(taken.len(), 2);
        assert!(!taken.try_recv().unwrap().frame.is_data);
        assert!(taken.try_recv().unwrap().frame.is_data);
        assert!(links.is_newest(&peer(1), 7));
        assert!(links.closed(peer(1), 7), "the protocol hears of it");
        assert_eq!(links.send(peer(1), join()), Sent::Dial, "and may try again");
        assert!(links.dialed(peer(1)));
        assert!(links.peers.is_empty());
    }

    #[test]
    fn a_peer_that_does_not_read_loses_broadcasts_first() {
        let mut links = Links::default();
        let (queue, mut taken) = mpsc::channel(GOSSIP_FRAMES_WAITING_MAX);
        links.opened(peer(1), GossipLink { id: 7, queue });
        while links.send(peer(1), hello()) == Sent::Queued {}
        let room = GOSSIP_BYTES_WAITING_MAX - GOSSIP_BYTES_RESERVED;
        assert_eq!(taken.len(), room / hello().cost());
        for _ in 0..10_000 {
            assert_eq!(links.send(peer(1), join()), Sent::Queued);
        }
        while taken.try_recv().is_ok() {}
        assert_eq!(links.send(peer(1), hello()), Sent::Queued);
    }

    #[test]
    fn dials_caused_by_a_member_are_bounded() {
        let node = |n: usize| {
            let mut key = [1; 32];
            key[..8].copy_from_slice(&(n as u64).to_be_bytes());
            iroh::SecretKey::from_bytes(&key).public()
        };
        let mut links = Links::default();
        for n in 0..GOSSIP_DIALS_MAX {
            assert_eq!(links.send(node(n), join()), Sent::Dial);
        }
        assert_eq!(links.send(peer(9), join()), Sent::TooManyDials);
        assert!(links.dialed(node(0)));
        assert_eq!(links.send(peer(9), join()), Sent::Dial);
    }
}

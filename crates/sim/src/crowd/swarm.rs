//! Gossip in a crowd: a HyParView overlay with PlumTree broadcast. Payloads travel over eager links
//! and message ids over lazy ones. A duplicate prunes its link, and an id whose payload does not
//! arrive grafts it.

use std::collections::BTreeMap;

use bytes::Bytes;
use osier_core::KeyCache;
use osier_engine::Input;
use osier_proto::{Gossip, decode_gossip, limit::GOSSIP_PAYLOAD_BYTES_MAX};

use super::{Crowd, Event};
use crate::{
    clock::{MS, Time},
    event::NodeIndex,
    gossip::NEIGHBORS_MAX,
};

/// Links that a joining node requests.
const LINKS_NEW: usize = 4;

/// A member with fewer links looks for another.
const LINKS_MIN: usize = 3;

/// The graft timeout of iroh-gossip.
const GRAFT_AFTER: Time = 80 * MS;

/// The framing that iroh-gossip adds to a payload.
const HEADER_BYTES: u64 = 39;

/// Size of a message id, graft or prune: a hash plus framing.
const CONTROL_BYTES: u64 = 40;

#[derive(Debug, Clone, Copy)]
pub(super) struct Hop {
    message: u64,
    from: NodeIndex,
    to: NodeIndex,
    depth: u32,
    /// Whether the payload arrives. Otherwise this is the graft timeout after its id.
    whole: bool,
}

#[derive(Debug)]
struct Rumour {
    bytes: Bytes,
    /// Whether it is a watermark or role announcement rather than content.
    is_overhead: bool,
    seen: Vec<bool>,
    /// Hops in flight. The message is dropped at zero.
    under_way: u64,
}

#[derive(Debug, Default)]
struct Place {
    up: bool,
    /// Neighbours, and whether each link is eager.
    links: BTreeMap<NodeIndex, bool>,
}

#[derive(Debug, Default)]
pub(super) struct Swarm {
    places: Vec<Place>,
    members: Vec<NodeIndex>,
    rumours: BTreeMap<u64, Rumour>,
}

impl Swarm {
    pub(super) fn add(&mut self) {
        self.places.push(Place::default());
    }

    fn linked(&self, one: NodeIndex, other: NodeIndex) -> bool {
        self.places[one].links.contains_key(&other)
    }

    fn unlink(&mut self, one: NodeIndex, other: NodeIndex) {
        self.places[one].links.remove(&other);
        self.places[other].links.remove(&one);
    }

    fn set_link(&mut self, one: NodeIndex, other: NodeIndex, eager: bool) {
        self.places[one].links.insert(other, eager);
        self.places[other].links.insert(one, eager);
    }

    /// Removes a member and returns its neighbours.
    pub(super) fn leave(&mut self, node: NodeIndex) -> Vec<NodeIndex> {
        self.members.retain(|member| *member != node);
        let links = std::mem::take(&mut self.places[node]).links;
        for peer in links.keys() {
            self.unlink(node, *peer);
        }
        links.into_keys().collect()
    }
}

impl Crowd {
    pub(super) fn join(&mut self, node: NodeIndex) {
        if !self.spec.swarm || self.swarm.places[node].up {
            return;
        }
        self.swarm.places[node].up = true;
        for _ in 0..LINKS_NEW {
            self.link_someone(node);
        }
        self.swarm.members.push(node);
    }

    fn link_someone(&mut self, node: NodeIndex) {
        for _ in 0..8 {
            let at = self.dice.index(self.swarm.members.len());
            let Some(peer) = self.swarm.members.get(at).copied() else {
                return;
            };
            if peer != node && !self.swarm.linked(node, peer) {
                return self.link(node, peer);
            }
        }
    }

    fn link(&mut self, node: NodeIndex, peer: NodeIndex) {
        for (a, b) in [(node, peer), (peer, node)] {
            self.swarm.places[a].links.insert(b, true);
            self.tell_neighbor(a, b, true);
        }
        for (a, keep) in [(node, peer), (peer, node)] {
            if self.swarm.places[a].links.len() > NEIGHBORS_MAX {
                let links = &self.swarm.places[a].links;
                let at = self.dice.index(links.len() - 1);
                let mut others = links.keys().filter(|other| **other != keep);
                if let Some(gone) = others.nth(at).copied() {
                    self.swarm.unlink(a, gone);
                    self.tell_neighbor(a, gone, false);
                    self.tell_neighbor(gone, a, false);
                    if self.swarm.places[gone].links.len() < LINKS_MIN {
                        self.link_someone(gone);
                    }
                }
            }
        }
    }

    pub(super) fn tell_neighbor(&mut self, node: NodeIndex, peer: NodeIndex, up: bool) {
        let topic = self.ticket.topic();
        let peer = self.id(peer);
        self.tell(node, Input::Neighbor { topic, peer, up });
    }

    pub(super) fn broadcast(&mut self, node: NodeIndex, bytes: Bytes) {
        let message = decode_gossip(&bytes, GOSSIP_PAYLOAD_BYTES_MAX, &mut KeyCache::new());
        let body = message.expect("own gossip decodes").into_inner().body;
        self.stats.watermarks += u64::from(matches!(body, Gossip::Watermark(_)));
        if !self.swarm.places[node].up {
            return;
        }
        self.next += 1;
        let name = self.next;
        let mut rumour = Rumour {
            bytes,
            is_overhead: matches!(body, Gossip::Watermark(_) | Gossip::Provider { .. }),
            // A node may be added while the message is in flight.
            seen: vec![false; self.members.len() + 1],
            under_way: 0,
        };
        rumour.seen[node] = true;
        self.swarm.rumours.insert(name, rumour);
        self.pass_on(name, node, node, 0);
    }

    /// Forwards a message to every neighbour except `from`.
    fn pass_on(&mut self, message: u64, node: NodeIndex, from: NodeIndex, depth: u32) {
        let links = self.swarm.places[node].links.clone();
        for (to, eager) in links.into_iter().filter(|(to, _)| *to != from) {
            self.send_hop(message, node, to, depth + 1, eager);
        }
        self.forget(message);
    }

    fn send_hop(&mut self, message: u64, from: NodeIndex, to: NodeIndex, depth: u32, whole: bool) {
        let delay = self.delay();
        let Some(rumour) = self.swarm.rumours.get_mut(&message) else {
            return;
        };
        if rumour.is_overhead {
            let payload = rumour.bytes.len() as u64 + HEADER_BYTES;
            self.stats.overhead_bytes += if whole { payload } else { CONTROL_BYTES };
        }
        if !whole && rumour.seen[to] {
            return;
        }
        rumour.under_way += 1;
        let wait = if whole { delay } else { delay + GRAFT_AFTER };
        let hop = Hop {
            message,
            from,
            to,
            depth,
            whole,
        };
        self.queue.put(self.now + wait, Event::Hop(hop));
    }

    pub(super) fn hop(&mut self, hop: &Hop) {
        let linked = self.swarm.linked(hop.from, hop.to);
        let is_up = self.swarm.places[hop.to].up;
        let Some(rumour) = self.swarm.rumours.get_mut(&hop.message) else {
            return;
        };
        rumour.under_way -= 1;
        let known = rumour.seen[hop.to];
        if hop.whole && !known && is_up {
            rumour.seen[hop.to] = true;
            let bytes = rumour.bytes.clone();
            self.stats.hops.push(hop.depth);
            let topic = self.ticket.topic();
            self.tell(hop.to, Input::Gossip { topic, bytes });
            return self.pass_on(hop.message, hop.to, hop.from, hop.depth);
        }
        let (prune, graft) = (hop.whole && known, !hop.whole && !known);
        if linked && (prune || graft) {
            if rumour.is_overhead {
                self.stats.overhead_bytes += CONTROL_BYTES;
            }
            self.swarm.set_link(hop.from, hop.to, graft);
            if graft {
                self.send_hop(hop.message, hop.from, hop.to, hop.depth, true);
            }
        }
        self.forget(hop.message);
    }

    fn forget(&mut self, message: u64) {
        let rumour = self.swarm.rumours.get(&message);
        if rumour.is_some_and(|rumour| rumour.under_way == 0) {
            self.swarm.rumours.remove(&message);
        }
    }
}

//! Gossip in a crowd: a HyParView overlay with PlumTree broadcast. Payloads travel over eager links
//! and message ids over lazy ones. A duplicate prunes its link, and an id whose payload does not
//! arrive grafts it.

use std::collections::BTreeMap;

use bytes::Bytes;
use osier_core::KeyCache;
use osier_session::{Gossip, decode_gossip, limit::GOSSIP_PAYLOAD_BYTES_MAX};
use osier_sync::Input;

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
    is_payload: bool,
}

#[derive(Debug)]
struct Broadcast {
    bytes: Bytes,
    /// Whether it is a watermark or role announcement rather than content.
    is_overhead: bool,
    seen: Vec<bool>,
    /// Hops in flight. The message is dropped at zero.
    in_flight: u64,
}

#[derive(Debug, Default)]
struct ActiveView {
    up: bool,
    /// Neighbours, and whether each link is eager.
    links: BTreeMap<NodeIndex, bool>,
}

#[derive(Debug, Default)]
pub(super) struct Swarm {
    views: Vec<ActiveView>,
    members: Vec<NodeIndex>,
    broadcasts: BTreeMap<u64, Broadcast>,
}

impl Swarm {
    pub(super) fn add(&mut self) {
        self.views.push(ActiveView::default());
    }

    fn linked(&self, one: NodeIndex, other: NodeIndex) -> bool {
        self.views[one].links.contains_key(&other)
    }

    fn unlink(&mut self, one: NodeIndex, other: NodeIndex) {
        self.views[one].links.remove(&other);
        self.views[other].links.remove(&one);
    }

    fn set_link(&mut self, one: NodeIndex, other: NodeIndex, eager: bool) {
        self.views[one].links.insert(other, eager);
        self.views[other].links.insert(one, eager);
    }

    /// Removes a member and returns its neighbours.
    pub(super) fn leave(&mut self, node: NodeIndex) -> Vec<NodeIndex> {
        self.members.retain(|member| *member != node);
        let links = std::mem::take(&mut self.views[node]).links;
        for peer in links.keys() {
            self.unlink(node, *peer);
        }
        links.into_keys().collect()
    }
}

impl Crowd {
    pub(super) fn join(&mut self, node: NodeIndex) {
        if !self.spec.swarm || self.swarm.views[node].up {
            return;
        }
        self.swarm.views[node].up = true;
        for _ in 0..LINKS_NEW {
            self.link_someone(node);
        }
        self.swarm.members.push(node);
    }

    fn link_someone(&mut self, node: NodeIndex) {
        for _ in 0..8 {
            let at = self.rng.index(self.swarm.members.len());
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
            self.swarm.views[a].links.insert(b, true);
            self.notify_neighbor(a, b, true);
        }
        for (a, keep) in [(node, peer), (peer, node)] {
            if self.swarm.views[a].links.len() > NEIGHBORS_MAX {
                let links = &self.swarm.views[a].links;
                let at = self.rng.index(links.len() - 1);
                let mut others = links.keys().filter(|other| **other != keep);
                if let Some(gone) = others.nth(at).copied() {
                    self.swarm.unlink(a, gone);
                    self.notify_neighbor(a, gone, false);
                    self.notify_neighbor(gone, a, false);
                    if self.swarm.views[gone].links.len() < LINKS_MIN {
                        self.link_someone(gone);
                    }
                }
            }
        }
    }

    pub(super) fn notify_neighbor(&mut self, node: NodeIndex, peer: NodeIndex, up: bool) {
        let topic = self.ticket.topic();
        let peer = self.id(peer);
        self.push_input(node, Input::Neighbor { topic, peer, up });
    }

    pub(super) fn broadcast(&mut self, node: NodeIndex, bytes: Bytes) {
        let message = decode_gossip(&bytes, GOSSIP_PAYLOAD_BYTES_MAX, &mut KeyCache::new());
        let body = message.expect("own gossip decodes").into_inner().body;
        self.stats.watermarks += u64::from(matches!(body, Gossip::Watermark(_)));
        if !self.swarm.views[node].up {
            return;
        }
        self.next += 1;
        let name = self.next;
        let mut broadcast = Broadcast {
            bytes,
            is_overhead: matches!(
                body,
                Gossip::Watermark(_) | Gossip::Provider { .. } | Gossip::Checkpoint(_)
            ),
            // A node may be added while the message is in flight.
            seen: vec![false; self.members.len() + 1],
            in_flight: 0,
        };
        broadcast.seen[node] = true;
        self.swarm.broadcasts.insert(name, broadcast);
        self.forward(name, node, node, 0);
    }

    /// Forwards a message to every neighbour except `from`.
    fn forward(&mut self, message: u64, node: NodeIndex, from: NodeIndex, depth: u32) {
        let links = self.swarm.views[node].links.clone();
        for (to, eager) in links.into_iter().filter(|(to, _)| *to != from) {
            self.send_hop(message, node, to, depth + 1, eager);
        }
        self.forget(message);
    }

    fn send_hop(
        &mut self,
        message: u64,
        from: NodeIndex,
        to: NodeIndex,
        depth: u32,
        is_payload: bool,
    ) {
        let delay = self.delay();
        let Some(broadcast) = self.swarm.broadcasts.get_mut(&message) else {
            return;
        };
        if broadcast.is_overhead {
            let payload = broadcast.bytes.len() as u64 + HEADER_BYTES;
            self.stats.overhead_bytes += if is_payload { payload } else { CONTROL_BYTES };
        }
        if !is_payload && broadcast.seen[to] {
            return;
        }
        broadcast.in_flight += 1;
        let wait = if is_payload {
            delay
        } else {
            delay + GRAFT_AFTER
        };
        let hop = Hop {
            message,
            from,
            to,
            depth,
            is_payload,
        };
        self.queue.push(self.now + wait, Event::Hop(hop));
    }

    pub(super) fn hop(&mut self, hop: &Hop) {
        let linked = self.swarm.linked(hop.from, hop.to);
        let is_up = self.swarm.views[hop.to].up;
        let Some(broadcast) = self.swarm.broadcasts.get_mut(&hop.message) else {
            return;
        };
        broadcast.in_flight -= 1;
        let known = broadcast.seen[hop.to];
        if hop.is_payload && !known && is_up {
            broadcast.seen[hop.to] = true;
            let bytes = broadcast.bytes.clone();
            self.stats.hops.push(hop.depth);
            let topic = self.ticket.topic();
            self.push_input(hop.to, Input::Gossip { topic, bytes });
            return self.forward(hop.message, hop.to, hop.from, hop.depth);
        }
        let prune = hop.is_payload && known;
        let graft = !hop.is_payload && !known;
        if linked && (prune || graft) {
            if broadcast.is_overhead {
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
        let broadcast = self.swarm.broadcasts.get(&message);
        if broadcast.is_some_and(|broadcast| broadcast.in_flight == 0) {
            self.swarm.broadcasts.remove(&message);
        }
    }
}

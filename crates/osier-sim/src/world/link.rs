//! Dialing, connection loss and link faults.

use osier_sync::{Input, OpenSession};

use super::{Event, NodeEvent, Work, World};
use crate::{
    clock::{MS, Time},
    event::NodeIndex,
    network::{Connection, DIAL_STEP, DIAL_WITHIN, Reader, pair},
};

impl World {
    pub(super) fn dialed(&mut self, index: NodeIndex, open: Box<OpenSession>, tries: u32) {
        if !self.nodes[index].running().driver.dials.contains(&open.key) {
            return;
        }
        let peer = self.index_of(open.provider);
        if let Some(connection) = peer.and_then(|peer| self.connect(index, peer)) {
            self.start_client(index, &connection, &open);
        } else if peer.is_none()
// Some dials are refused immediately instead of timing out.
|| (tries == 0 && self.rng.fault.chance(25)) || DIAL_STEP * Time::from(tries) >= DIAL_WITHIN
        {
            self.nodes[index].running().driver.unreachable(open.key);
        } else {
            let tries = tries + 1;
            self.schedule(self.now + DIAL_STEP, index, NodeEvent::Dial { open, tries });
        }
        self.poll_driver(index);
    }

    /// Reuses the node's connection to `peer`, even if it is silently dead, or opens one.
    fn connect(&mut self, index: NodeIndex, peer: NodeIndex) -> Option<Connection> {
        let ends = [index, peer].map(|node| (node, self.nodes[node].epoch));
        let known = self.network.connections.get(&pair(index, peer)).copied();
        if let Some(known) = known.filter(|known| known.ends.contains(&ends[0])) {
            return Some(known);
        }
        if self.nodes[peer].up.is_none() || !self.network.connects(index, peer) {
            return None;
        }
        if let Some(stale) = known {
            // A new connection replaces the one from before the restart.
            self.break_connection(stale.id, false);
            if stale.ends.contains(&ends[1]) {
                let restarted = self.node_id(index);
                self.push_input(peer, Input::Reconnected { peer: restarted });
            }
        }
        self.replace_clones(index, peer);
        let connection = Connection {
            id: self.network.next_id(),
            binding: self.network.rng.bytes(),
            ends,
        };
        self.network
            .connections
            .insert(pair(index, peer), connection);
        Some(connection)
    }

    /// A peer keeps one connection for each key, so a clone takes the place of its original.
    fn replace_clones(&mut self, index: NodeIndex, peer: NodeIndex) {
        for other in 0..self.nodes.len() {
            let is_clone = other != index && self.node_id(other) == self.node_id(index);
            let link = self.network.connections.get(&pair(other, peer));
            if is_clone && let Some(link) = link {
                self.break_connection(link.id, false);
                let peer = self.node_id(peer);
                self.push_input(other, Input::PeerLost { peer });
                self.push_input(other, Input::Replaced { peer });
            }
        }
    }

    /// Breaks a connection if it is still dead at its idle timeout.
    pub(super) fn idle_timeout(&mut self, id: u64) {
        let found = self.network.connections.values().find(|c| c.id == id);
        let Some(connection) = found.copied() else {
            return;
        };
        let [(one, epoch), (other, other_life)] = connection.ends;
        let gone = !self.is_current(one, epoch) || !self.is_current(other, other_life);
        if gone || self.cut_for_long(one, other) {
            self.break_connection(id, true);
        }
    }

    /// Whether the link has been cut for the idle timeout.
    pub(super) fn cut_for_long(&mut self, one: NodeIndex, other: NodeIndex) -> bool {
        let now = self.now;
        let idle = self.network.idle;
        [(one, other), (other, one)].into_iter().any(|(from, to)| {
            let link = *self.network.link(from, to);
            link.cuts > 0 && now - link.cut_at >= idle
        })
    }

    /// Ends a connection and its streams, and optionally notifies both engines.
    pub(crate) fn break_connection(&mut self, id: u64, notify: bool) {
        let found = self.network.connections.iter().find(|(_, c)| c.id == id);
        let Some((pair, connection)) = found.map(|(pair, c)| (*pair, *c)) else {
            return;
        };
        trace!(self, pair.0, "connection with n{} breaks", pair.1);
        self.network.connections.remove(&pair);
        for (_, stream) in self
            .network
            .streams
            .extract_if(.., |_, stream| stream.connection == id)
        {
            for end in stream.ends {
                if let (Reader::Session(key), true) =
                    (end.reader, self.nodes[end.node].epoch == end.epoch)
                {
                    self.work.push_back(Work::Drive(end.node, key));
                }
            }
        }
        for (at, (node, epoch)) in connection.ends.into_iter().enumerate() {
            let peer = self.node_id(connection.ends[1 - at].0);
            if notify && self.nodes[node].epoch == epoch {
                self.push_input(node, Input::PeerLost { peer });
            }
        }
    }

    /// Blocks one direction of a link. Each cut needs its own [`World::heal`].
    pub fn cut(&mut self, from: NodeIndex, to: NodeIndex) {
        let now = self.now;
        self.checks.network_fault(self.now);
        let link = self.network.link(from, to);
        if link.cuts == 0 {
            link.cut_at = now;
        }
        link.cuts += 1;
        let later = now + self.network.idle;
        if let Some(connection) = self.network.connections.get(&pair(from, to)) {
            let connection = connection.id;
            self.queue.push(later, Event::IdleTimeout { connection });
        }
        for (topic, one, other) in self.overlay.links() {
            if pair(one, other) == pair(from, to) {
                self.queue
                    .push(later, Event::NeighborTimeout(topic, one, other));
            }
        }
    }

    pub fn heal(&mut self, from: NodeIndex, to: NodeIndex) {
        let link = self.network.link(from, to);
        assert!(link.cuts > 0, "only what is cut can heal");
        link.cuts -= 1;
        if link.cuts == 0 {
            self.retry_delivery(from, to, self.now + MS);
        }
    }

    /// Stalls one direction of a link, then delivers its backlog.
    pub fn clog(&mut self, from: NodeIndex, to: NodeIndex, span: Time) {
        let until = self.now + span;
        self.checks.network_fault(self.now);
        let link = self.network.link(from, to);
        link.clogged_until = link.clogged_until.max(until);
        self.retry_delivery(from, to, until);
    }

    fn retry_delivery(&mut self, from: NodeIndex, to: NodeIndex, at: Time) {
        for (stream, end) in self.network.waiting(from, to) {
            self.queue.push(at, Event::Arrive { stream, end });
        }
    }

    /// Cuts all links between two groups.
    pub fn partition(&mut self, some: &[NodeIndex], others: &[NodeIndex]) {
        for (one, other) in across(some, others) {
            self.cut(one, other);
            self.cut(other, one);
        }
    }

    pub fn reconnect(&mut self, some: &[NodeIndex], others: &[NodeIndex]) {
        for (one, other) in across(some, others) {
            self.heal(one, other);
            self.heal(other, one);
        }
    }

    /// Returns whether there was a connection to break.
    pub fn disconnect(&mut self, one: NodeIndex, other: NodeIndex) -> bool {
        self.checks.network_fault(self.now);
        let Some(connection) = self.network.connections.get(&pair(one, other)) else {
            return false;
        };
        self.break_connection(connection.id, true);
        self.settle();
        true
    }
}

pub(super) fn across(some: &[NodeIndex], others: &[NodeIndex]) -> Vec<(NodeIndex, NodeIndex)> {
    some.iter()
        .flat_map(|&one| others.iter().map(move |&other| (one, other)))
        .collect()
}

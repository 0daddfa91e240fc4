//! Gossip membership and forwarding.

use std::collections::BTreeSet;

use osier_core::{NodeId, TopicId};
use osier_sync::{Audience, Input};

use super::{Event, Flaw, NodeEvent, World, link::across};
use crate::{
    check::exclusion::Sent,
    clock::{MS, Time},
    event::NodeIndex,
    gossip::{NEIGHBORS_MAX, Packet, REJOIN_WAIT_MAX, REJOIN_WAIT_MIN},
};

impl World {
    /// Addresses are ignored: the simulator routes by node id.
    pub(super) fn join_swarm(
        &mut self,
        index: NodeIndex,
        topic: TopicId,
        through: Vec<(NodeId, Vec<String>)>,
    ) {
        let peers = through.into_iter().filter_map(|(id, _)| self.index_of(id));
        let peers: BTreeSet<NodeIndex> = peers.collect();
        self.overlay.join(topic, index, &peers);
        for with in peers {
            self.request_neighbor(index, topic, with);
        }
        self.schedule_rejoin(index, topic);
    }

    pub(super) fn confine_gossip(&mut self, index: NodeIndex, audience: Audience) {
        if self.has_flaw(Flaw::GossipsToAll) {
            return;
        }
        let topic = audience.topic();
        let neighbors = self.neighbors(topic, index);
        let ids: Vec<NodeId> = neighbors.iter().map(|other| self.node_id(*other)).collect();
        if self.nodes[index]
            .running()
            .gossip_filter
            .confine(audience, ids.into_iter())
        {
            self.join_anew(index, topic);
        }
    }

    pub(super) fn choose_swarm(&mut self, index: NodeIndex, topic: TopicId, swarm: [u8; 32]) {
        if self.has_flaw(Flaw::GossipsToAll) {
            return;
        }
        let before = self.nodes[index].running().swarms.insert(topic, swarm);
        if before.is_some_and(|before| before != swarm)
            && self.overlay.member(topic, index).is_some()
        {
            self.join_anew(index, topic);
        }
    }

    fn join_anew(&mut self, index: NodeIndex, topic: TopicId) {
        for other in self.neighbors(topic, index) {
            self.unlink(topic, index, other);
            self.request_neighbor(index, topic, other);
        }
        self.push_input(index, Input::GossipLagged { topic });
    }

    fn gossips_with(&self, index: NodeIndex, topic: TopicId, other: NodeIndex) -> bool {
        let up = self.nodes[index].up.as_ref();
        up.is_some_and(|up| up.gossip_filter.admits(topic, self.node_id(other)))
    }

    fn request_neighbor(&mut self, index: NodeIndex, topic: TopicId, with: NodeIndex) {
        let at = self.now + 2 * self.network.draw_delay() + MS;
        self.schedule(at, index, NodeEvent::AddNeighbor { topic, with });
    }

    fn schedule_rejoin(&mut self, index: NodeIndex, topic: TopicId) {
        if let Some(member) = self.overlay.member(topic, index)
            && !member.rejoin
        {
            member.rejoin = true;
            let wait = REJOIN_WAIT_MIN;
            self.schedule(self.now + wait, index, NodeEvent::Rejoin { topic, wait });
        }
    }

    pub(super) fn rejoin(&mut self, index: NodeIndex, topic: TopicId, wait: Time) {
        let Some(member) = self.overlay.member(topic, index) else {
            return;
        };
        if !member.neighbors.is_empty() {
            member.rejoin = false;
            return;
        }
        for with in member.remembered.clone() {
            self.request_neighbor(index, topic, with);
        }
        let at = self.now + wait;
        let wait = (wait * 2).min(REJOIN_WAIT_MAX);
        self.schedule(at, index, NodeEvent::Rejoin { topic, wait });
    }

    pub(super) fn add_neighbor(&mut self, index: NodeIndex, topic: TopicId, with: NodeIndex) {
        let are_willing =
            self.gossips_with(index, topic, with) && self.gossips_with(with, topic, index);
        let swarm_of = |node: NodeIndex| self.nodes[node].up.as_ref()?.swarms.get(&topic);
        if !are_willing
            || swarm_of(index) != swarm_of(with)
            || !self.network.connects(index, with)
            || !self.overlay.link(topic, index, with)
        {
            return;
        }
        trace!(self, index, "neighbour of n{with} in {topic:?}");
        self.notify_neighbor(index, topic, with, true);
        self.notify_neighbor(with, topic, index, true);
        for node in [index, with] {
            let neighbors = self.neighbors(topic, node);
            if neighbors.len() > NEIGHBORS_MAX
                && let Some(evicted) = self.pick_except(neighbors, &[index, with])
            {
                self.unlink(topic, node, evicted);
            }
        }
        // Forward the join to a neighbour, as HyParView does.
        let others = self.neighbors(topic, with);
        if self.neighbors(topic, index).len() < 3
            && let Some(next) = self.pick_except(others, &[index])
        {
            self.request_neighbor(index, topic, next);
        }
    }

    fn unlink(&mut self, topic: TopicId, one: NodeIndex, other: NodeIndex) {
        for (a, b) in [(one, other), (other, one)] {
            let member = self.overlay.member(topic, a);
            if member.is_some_and(|member| member.neighbors.remove(&b)) {
                self.notify_neighbor(a, topic, b, false);
                self.after_loss(a, topic, b);
            }
        }
    }

    /// Replaces a lost neighbour if few remain.
    fn after_loss(&mut self, index: NodeIndex, topic: TopicId, lost: NodeIndex) {
        self.schedule_rejoin(index, topic);
        if let Some(member) = self.overlay.member(topic, index)
            && member.neighbors.len() < 2
        {
            let passive = &member.remembered - &member.neighbors;
            if let Some(next) = self.pick_except(passive, &[lost]) {
                self.request_neighbor(index, topic, next);
            }
        }
    }

    /// Splits the overlay into two cliques that forget each other. Sessions are unaffected.
    pub fn split_swarm(&mut self, topic: usize, some: &[NodeIndex], others: &[NodeIndex]) {
        self.checks.network_fault(self.now);
        let topic = self.topic(topic);
        for (one, other) in [across(some, some), across(others, others)].concat() {
            if self.overlay.link(topic, one, other) {
                self.notify_neighbor(one, topic, other, true);
                self.notify_neighbor(other, topic, one, true);
            }
        }
        for (one, other) in [across(some, others), across(others, some)].concat() {
            let Some(member) = self.overlay.member(topic, one) else {
                continue;
            };
            member.remembered.remove(&other);
            if member.neighbors.remove(&other) {
                self.notify_neighbor(one, topic, other, false);
            }
        }
        self.settle();
    }

    fn notify_neighbor(&mut self, index: NodeIndex, topic: TopicId, peer: NodeIndex, up: bool) {
        let peer = self.node_id(peer);
        let input = Input::Neighbor { topic, peer, up };
        self.push_input(index, input);
    }

    /// Unlinks two neighbours if one has left or their link timed out.
    pub(super) fn neighbor_timeout(&mut self, topic: TopicId, one: NodeIndex, other: NodeIndex) {
        let both = self.neighbors(topic, one).contains(&other)
            && self.neighbors(topic, other).contains(&one);
        if !both || self.cut_for_long(one, other) {
            self.unlink(topic, one, other);
        }
    }

    /// The neighbours notice after `delay`.
    pub(super) fn leave_swarm(&mut self, index: NodeIndex, topic: TopicId, delay: Time) {
        if self.overlay.leave(topic, index).is_some() {
            for other in self.overlay.neighbors_of(topic, index) {
                self.queue.push(
                    self.now + delay,
                    Event::NeighborTimeout(topic, index, other),
                );
            }
        }
    }

    pub(crate) fn broadcast(&mut self, index: NodeIndex, packet: &Packet) {
        let Some(member) = self.overlay.member(packet.topic, index) else {
            return;
        };
        member.seen.insert(packet.id);
        if self.records_gossip {
            self.recorded_gossip.push(packet.clone());
        }
        for to in member.neighbors.clone() {
            self.send_hop(index, to, packet);
        }
    }

    pub(crate) fn send_hop(&mut self, from: NodeIndex, to: NodeIndex, packet: &Packet) {
        if !self.gossips_with(from, packet.topic, to) {
            return;
        }
        self.check_sent((from, to), packet.topic, Sent::Gossip(&packet.bytes));
        let rng = &mut self.network.rng;
        let lost = rng.chance(self.knobs.gossip_loss_pct);
        let copies = 1 + u8::from(rng.chance(self.knobs.gossip_double_pct));
        if lost || !self.network.passes(from, to) {
            return;
        }
        for _ in 0..copies {
            let extra = self.network.rng.range(0, self.knobs.gossip_jitter_ms) * MS;
            let clogged = self.network.link(from, to).clogged_until;
            let at = (self.now + self.network.draw_delay() + extra).max(clogged);
            let packet = packet.clone();
            self.schedule(at, to, NodeEvent::Gossip { from, packet });
        }
    }

    pub(super) fn hop(&mut self, from: NodeIndex, to: NodeIndex, packet: &Packet) {
        if !self.gossips_with(to, packet.topic, from) {
            return;
        }
        let Some(member) = self.overlay.member(packet.topic, to) else {
            return;
        };
        let new = member.seen.insert(packet.id);
        if new {
            for other in &member.neighbors - &BTreeSet::from([from]) {
                self.send_hop(to, other, packet);
            }
        }
        if (new || self.network.rng.chance(self.knobs.gossip_double_pct)) && !self.drops_gossip[to]
        {
            self.deliver_gossip(to, packet);
        }
    }

    fn neighbors(&mut self, topic: TopicId, index: NodeIndex) -> BTreeSet<NodeIndex> {
        self.overlay
            .member(topic, index)
            .map_or_default(|member| member.neighbors.clone())
    }

    fn pick_except(
        &mut self,
        nodes: BTreeSet<NodeIndex>,
        except: &[NodeIndex],
    ) -> Option<NodeIndex> {
        let rest: Vec<_> = nodes.into_iter().filter(|n| !except.contains(n)).collect();
        rest.get(self.network.rng.index(rest.len())).copied()
    }
}

//! The gossip overlay of a world. Broadcasts can be lost, duplicated, reordered and delayed. As in
//! the real node, an isolated member rejoins through peers it remembers, and nothing else repairs a
//! partition.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use osier_core::{NodeSecret, TopicId};
use osier_session::{Gossip, GossipMessage, encode_gossip, limit::GOSSIP_PAYLOAD_BYTES_MAX};

use crate::{
    clock::{MS, SEC, Time},
    event::NodeIndex,
};

/// The size of HyParView's active view.
pub(crate) const NEIGHBORS_MAX: usize = 5;

/// An isolated member's first rejoin delay. It doubles on each attempt, as in the real node.
pub(crate) const REJOIN_WAIT_MIN: Time = SEC;

pub(crate) const REJOIN_WAIT_MAX: Time = 16 * SEC;

/// How long neighbours take to notice a graceful leave.
pub(crate) const LEAVE_DELAY: Time = 20 * MS;

#[derive(Debug, Clone)]
pub(crate) struct Packet {
    pub(crate) topic: TopicId,
    pub(crate) id: u64,
    pub(crate) bytes: Bytes,
}

#[derive(Debug, Default)]
pub(crate) struct Member {
    pub(crate) neighbors: BTreeSet<NodeIndex>,
    /// Peers to rejoin through.
    pub(crate) remembered: BTreeSet<NodeIndex>,
    pub(crate) seen: BTreeSet<u64>,
    /// Whether a rejoin timer is pending.
    pub(crate) rejoin: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Overlay {
    members: BTreeMap<(TopicId, NodeIndex), Member>,
}

impl Overlay {
    /// Adds a member, or gives an existing one more bootstrap peers.
    pub(crate) fn join(&mut self, topic: TopicId, node: NodeIndex, through: &BTreeSet<NodeIndex>) {
        let member = self.members.entry((topic, node)).or_default();
        member.remembered.extend(through);
        member.remembered.remove(&node);
    }

    pub(crate) fn member(&mut self, topic: TopicId, node: NodeIndex) -> Option<&mut Member> {
        self.members.get_mut(&(topic, node))
    }

    /// Removes a member. Its neighbours keep their links until they notice.
    pub(crate) fn leave(&mut self, topic: TopicId, node: NodeIndex) -> Option<Member> {
        self.members.remove(&(topic, node))
    }

    pub(crate) fn topics_of(&self, node: NodeIndex) -> Vec<TopicId> {
        let mine = self.members.keys().filter(|(_, member)| *member == node);
        mine.map(|(topic, _)| *topic).collect()
    }

    pub(crate) fn neighbors_of(&self, topic: TopicId, node: NodeIndex) -> Vec<NodeIndex> {
        let members = self.members.iter().filter(|((t, _), _)| *t == topic);
        members
            .filter(|(_, member)| member.neighbors.contains(&node))
            .map(|((_, other), _)| *other)
            .collect()
    }

    /// Links two members and returns whether the link is new.
    pub(crate) fn link(&mut self, topic: TopicId, one: NodeIndex, other: NodeIndex) -> bool {
        let is_member = |node| self.members.contains_key(&(topic, node));
        if one == other || !is_member(one) || !is_member(other) {
            return false;
        }
        let mut new = false;
        for (a, b) in [(one, other), (other, one)] {
            let member = self.members.get_mut(&(topic, a)).expect("looked up above");
            new |= member.neighbors.insert(b);
            member.remembered.insert(b);
        }
        new
    }

    pub(crate) fn links(&self) -> Vec<(TopicId, NodeIndex, NodeIndex)> {
        let mut links = BTreeSet::new();
        for ((topic, node), member) in &self.members {
            for other in &member.neighbors {
                links.insert((*topic, *node.min(other), *node.max(other)));
            }
        }
        links.into_iter().collect()
    }
}

/// The id by which members detect duplicates.
pub(crate) fn packet_id(bytes: &Bytes) -> u64 {
    let hash = blake3::hash(bytes);
    let first = hash
        .as_bytes()
        .first_chunk::<8>()
        .expect("a hash has 32 bytes");
    u64::from_le_bytes(*first)
}

pub(crate) fn packet(topic: TopicId, bytes: Bytes) -> Packet {
    Packet {
        topic,
        id: packet_id(&bytes),
        bytes,
    }
}

/// Builds gossip that no engine sent.
pub(crate) fn sign(secret: &NodeSecret, topic: TopicId, sequence: u64, body: Gossip) -> Packet {
    let message = GossipMessage {
        topic,
        sequence,
        body,
    };
    let bytes = encode_gossip(secret, &message, GOSSIP_PAYLOAD_BYTES_MAX);
    packet(topic, bytes.expect("a small message fits"))
}

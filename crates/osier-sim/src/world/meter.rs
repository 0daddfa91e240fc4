//! Session traffic counters for scenarios.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, TopicId};
use osier_session::Entries;

use super::World;
use crate::event::NodeIndex;

/// Pairs are (sender, receiver).
#[derive(Debug, Default)]
pub(crate) struct Meter {
    bytes: BTreeMap<(NodeIndex, NodeIndex), u64>,
    entries: BTreeMap<(NodeIndex, NodeIndex), u64>,
    received: BTreeSet<(NodeIndex, TopicId, EntryHash)>,
    duplicates: BTreeMap<NodeIndex, u64>,
    excerpts: BTreeMap<NodeIndex, u64>,
}

impl Meter {
    pub(crate) fn wrote(&mut self, from: NodeIndex, to: NodeIndex, bytes: usize) {
        *self.bytes.entry((from, to)).or_default() += bytes as u64;
    }

    pub(crate) fn asked_for_excerpt(&mut self, node: NodeIndex) {
        *self.excerpts.entry(node).or_default() += 1;
    }

    pub(crate) fn read(
        &mut self,
        (from, to): (NodeIndex, NodeIndex),
        topic: TopicId,
        batch: &Entries,
    ) {
        *self.entries.entry((from, to)).or_default() += batch.entries.len() as u64;
        for entry in &batch.entries {
            if !self.received.insert((to, topic, entry.hash())) {
                *self.duplicates.entry(to).or_default() += 1;
            }
        }
    }
}

impl World {
    pub fn bytes_sent(&self, from: NodeIndex, to: NodeIndex) -> u64 {
        self.meter.bytes.get(&(from, to)).copied().unwrap_or(0)
    }

    pub fn entries_sent(&self, from: NodeIndex, to: NodeIndex) -> u64 {
        self.meter.entries.get(&(from, to)).copied().unwrap_or(0)
    }

    /// Each takes one round trip.
    pub fn excerpts_asked(&self, node: NodeIndex) -> u64 {
        self.meter.excerpts.get(&node).copied().unwrap_or(0)
    }

    /// Entries that sessions delivered to a node more than once.
    pub fn duplicates_received(&self, node: NodeIndex) -> u64 {
        self.meter.duplicates.get(&node).copied().unwrap_or(0)
    }
}

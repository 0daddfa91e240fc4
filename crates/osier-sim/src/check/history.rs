//! On a healthy network, news spreads: a complete node holds all entries that any honest archive
//! held long enough for others to learn of them. `property` has the bound that holds on any
//! network.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{OrderKey, TopicId};
use osier_session::Lsn;

use super::{Checks, LogPrefix};
use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
    node::NodeSpec,
};

/// On a healthy network, other nodes learn of an archive's entries within this time.
const KNOWN_AFTER: Time = 20 * SEC;

/// A node, a topic, and the last log position delivered to its application.
type Cursor = (NodeIndex, TopicId, Lsn);

#[derive(Debug, Default)]
pub(crate) struct History {
    /// Start and stop times of the owner and each honest archive.
    archives: BTreeMap<NodeIndex, Vec<(Time, Option<Time>)>>,
    /// Each archive's log length over time.
    log_lengths: BTreeMap<(NodeIndex, TopicId), Vec<(Time, usize)>>,
    /// When a second node first started. Every node needs what the owner held by then.
    first_join: Option<Time>,
    /// When the network first became unreliable.
    unreliable_since: Option<Time>,
    /// Each node with the archives whose removal it knows. "Complete" speaks only of trusted archives, and a removal is how an
    /// owner stops waiting for one.
    removed: BTreeSet<(NodeIndex, NodeIndex)>,
}

impl History {
    pub(super) fn new(is_lossy: bool) -> Self {
        Self {
            unreliable_since: is_lossy.then_some(0),
            ..Self::default()
        }
    }

    pub(super) fn add_node(&mut self, node: NodeIndex, spec: &NodeSpec) {
        let is_archive = spec.role == osier_core::Role::Archive || node == 0;
        if is_archive && spec.lie.is_none() && !spec.outsider {
            self.archives.insert(node, Vec::new());
        }
    }

    pub(super) fn is_archive(&self, node: NodeIndex) -> bool {
        self.archives.contains_key(&node)
    }

    pub(super) fn started(&mut self, now: Time, node: NodeIndex) {
        if node > 0 {
            self.first_join.get_or_insert(now);
        }
        if let Some(uptimes) = self.archives.get_mut(&node) {
            uptimes.push((now, None));
        }
    }

    pub(super) fn stopped(&mut self, now: Time, node: NodeIndex) {
        let uptimes = self.archives.get_mut(&node);
        if let Some((_, end)) = uptimes.and_then(|uptimes| uptimes.last_mut()) {
            *end = Some(now);
        }
    }

    pub(super) fn set_removed(&mut self, node: NodeIndex, archive: NodeIndex, is_removed: bool) {
        if is_removed {
            self.removed.insert((node, archive));
        } else {
            self.removed.remove(&(node, archive));
        }
    }

    pub(super) fn wiped(&mut self, node: NodeIndex) {
        self.log_lengths.retain(|(of, _), _| *of != node);
    }

    pub(super) fn record_length(&mut self, now: Time, node: NodeIndex, topic: TopicId, len: usize) {
        if self.archives.contains_key(&node) {
            let log_lengths = self.log_lengths.entry((node, topic)).or_default();
            log_lengths.push((now, len));
        }
    }

    /// The latest time for which other nodes must know the archive's content.
    fn known_until(&self, now: Time, uptimes: &[(Time, Option<Time>)]) -> Time {
        let healthy_until = self.unreliable_since.unwrap_or(now);
        let seen = |(start, end): &(Time, Option<Time>)| {
            let end = end.unwrap_or(now).min(healthy_until);
            (end >= start + KNOWN_AFTER).then(|| end - KNOWN_AFTER)
        };
        uptimes.iter().rev().find_map(seen).unwrap_or(0)
    }

    /// An archive's log length just before `time`.
    fn len_at(&self, archive: NodeIndex, topic: TopicId, time: Time) -> usize {
        let log_lengths = self
            .log_lengths
            .get(&(archive, topic))
            .into_iter()
            .flatten();
        let last = log_lengths.take_while(|(at, _)| *at < time).last();
        last.map_or(0, |(_, len)| *len)
    }
}

impl Checks {
    pub(crate) fn network_fault(&mut self, now: Time) {
        self.history.unreliable_since.get_or_insert(now);
    }

    pub(crate) fn started(&mut self, now: Time, node: NodeIndex) {
        self.history.started(now, node);
    }

    pub(super) fn lacks_history(
        &self,
        now: Time,
        node: NodeIndex,
        topic: TopicId,
        upto: Lsn,
    ) -> Option<String> {
        let first_join = self.history.first_join.unwrap_or(now);
        self.history
            .archives
            .iter()
            .filter(|(archive, _)| !self.history.removed.contains(&(node, **archive)))
            .find_map(|(archive, uptimes)| {
                let known = self.history.known_until(now, uptimes).max(first_join);
                self.lacks_as_of(known, *archive, (node, topic, upto))
            })
    }

    fn lacks_as_of(&self, time: Time, archive: NodeIndex, delivered: Cursor) -> Option<String> {
        let (node, topic, upto) = delivered;
        let prefix = LogPrefix {
            provider: archive,
            topic,
            disk_generation: self.disks[archive],
            len: self.history.len_at(archive, topic, time),
            floor: None,
        };
        // A node's own write is on its disk a moment before the node is told so.
        let upto = (archive != node).then_some(upto);
        self.lacks_of(&prefix, node, OrderKey::MIN, upto, |hash| {
            self.was_hidden_by_a_liar(hash) || self.is_declared_lost(hash)
        })
    }
}

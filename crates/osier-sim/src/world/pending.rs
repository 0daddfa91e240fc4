//! The property of "pending" (`CMP-219`), checked against what the disks have held.
//!
//! An own entry that a node does not report as pending has been durable on an archive that it
//! trusted. Once the faults stop, no entry that the node still holds stays pending.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, NodeId, Seq, TopicId, Writing};
use osier_store::ControlRow;
use osier_sync::{AccessList, Archived};

use super::World;
use crate::{
    check::{exemption::Exemption, liveness::Core, roster::writes},
    event::NodeIndex,
};

#[derive(Debug, Default)]
pub(super) struct PendingReports {
    /// What each node reported last.
    last: BTreeMap<(NodeIndex, TopicId), Archived>,
    /// The archives that each key has trusted at the time of some report.
    trusted: BTreeMap<(NodeId, TopicId), BTreeSet<NodeId>>,
}

impl World {
    /// How many of a node's own entries are pending. `None` while it is down.
    pub fn pending(&self, index: NodeIndex, topic: usize) -> Option<u64> {
        Some(self.detail(index, topic)?.pending_entries)
    }

    fn archived(&self, index: NodeIndex, topic: TopicId) -> Option<Archived> {
        self.nodes[index].up.as_ref()?.driver.engine.archived(topic)
    }

    /// Checks what a node reports, if that has changed.
    pub(super) fn check_pending(&mut self, index: NodeIndex) {
        for number in 0..self.topics.len() {
            let topic = self.topic(number);
            let Some(archived) = self.archived(index, topic) else {
                continue;
            };
            if self.pending_reports.last.get(&(index, topic)) == Some(&archived) {
                continue;
            }
            if let Some(what) = self.refutes_archived(index, number, &archived) {
                self.fail(what);
            }
            self.pending_reports.last.insert((index, topic), archived);
        }
    }

    fn refutes_archived(
        &mut self,
        index: NodeIndex,
        number: usize,
        archived: &Archived,
    ) -> Option<String> {
        // The node is an archive itself, and reports only what is on its own disk.
        if *archived == Archived::everything() {
            return None;
        }
        let topic = self.topic(number);
        let me = self.node_id(index);
        let upto = self.topic_state(index, topic)?.upto;
        let archives = self.archives_trusted_by(index, number).into_iter();
        let mut archives: Vec<NodeId> = archives.map(|archive| self.node_id(archive)).collect();
        // A removed device's status lists no provider, not even the server whose cut confirms its entries.
        archives.extend(self.roster(index).map(|log| log.roster().sequencer()));
        let trusted = self.pending_reports.trusted.entry((me, topic)).or_default();
        trusted.extend(archives);
        let trusted = &self.pending_reports.trusted[&(me, topic)];
        let mut confirmed = Vec::new();
        for hash in self.checks.held_upto(index, topic, upto) {
            let Some(seq) = self.checks.seq_in_chain(&hash, me) else {
                continue;
            };
            let mut holders = self.checks.truth.holders(&hash);
            if archived.contains(seq) && !holders.any(|node| trusted.contains(&self.node_id(node)))
            {
                return Some(format!(
                    "n{index}: {hash:?} is not pending, and no trusted archive has stored it"
                ));
            }
            confirmed.extend(archived.contains(seq).then_some(hash));
        }
        self.note_confirmed(index, topic, &confirmed);
        None
    }

    /// What an archive writes itself is never pending.
    pub(super) fn note_published(&mut self, index: NodeIndex, entries: &[EntryHash]) {
        if let Some(topic) = entries.first().and_then(|hash| self.checks.topic_of(hash))
            && self.archived(index, topic) == Some(Archived::everything())
        {
            self.note_confirmed(index, topic, entries);
        }
    }

    /// Says which node has a pending entry, although it trusts an archive that keeps everything.
    pub(crate) fn left_pending(&self, core: &Core) -> Option<String> {
        let topic = self.topic(core.topic);
        let is_whole = |node: NodeIndex| {
            let state = self.topic_state(node, topic);
            state.is_some_and(|state| state.coverage.is_complete())
        };
        for index in core.nodes.iter().copied() {
            let pending = self.pending(index, core.topic).unwrap_or(0);
            let archives = self.archives_trusted_by(index, core.topic);
            if pending == 0 || !archives.into_iter().any(is_whole) {
                continue;
            }
            let is_removed = self
                .roster(index)
                .is_some_and(|log| !writes(log.roster(), topic, self.node_id(index)));
            if is_removed
                && self.is_cache(index, topic)
                && self.checks.excuses(Exemption::RevokedWriter)
            {
                continue;
            }
            let access = self.access_at(&[0], topic);
            // The owner may have lost a revocation with its disk.
            let known = self.access_at(&[0, index], topic);
            if self.is_cache(index, topic) && known.grant(self.node_id(index)) == Some(false) {
                let allowed = known.revoked_after(self.node_id(index));
                if self.archived(index, topic)?.pending(allowed)
                    <= self.positions_signed_twice(index, core.topic)
                    && self.checks.excuses(Exemption::RevokedWriter)
                {
                    continue;
                }
            }
            let me = self.node_id(index);
            let has_lost_regrant = access.grant(me) == Some(false)
                && (known.grant(me) == Some(true)
                    || known.revoked_after(me) > access.revoked_after(me));
            let is_ungranted = self.space.is_none()
                && self.topics[core.topic].writing() == Writing::Granted
                && (access.grant(me).is_none() || has_lost_regrant);
            let detail = self.detail(index, core.topic);
            if is_ungranted
                && detail.is_some_and(|detail| detail.refused_by.is_some())
                && self.checks.excuses(Exemption::LostGrant)
            {
                continue;
            }
            let archived = self.archived(index, topic)?;
            let held = self.checks.held(index, topic).into_iter();
            let mut own = held.filter_map(|(_, hash)| self.checks.seq_in_chain(&hash, me));
            if is_whole(index)
                || own.any(|seq| !archived.contains(seq))
                || !self.checks.excuses(Exemption::PrunedPending)
            {
                return Some(format!("n{index} has {pending} pending entries for good"));
            }
        }
        None
    }

    /// A node that was rolled back signs them again, and may have lost write access by then.
    fn positions_signed_twice(&self, node: NodeIndex, topic: usize) -> u64 {
        let (view, me) = (self.view(node, topic), self.node_id(node));
        let mut chain = view
            .chain(&me, None, usize::MAX)
            .expect("memory can be read");
        let kept = view
            .quarantined_chain(&me, Seq::FIRST)
            .expect("memory can be read");
        chain.extend(kept.iter().map(|place| (place.seq, place.hash)));
        chain.sort_unstable();
        chain.dedup();
        chain
            .windows(2)
            .filter(|pair| pair[0].0 == pair[1].0)
            .count() as u64
    }

    /// What the records on these disks say together.
    pub fn access_at(&self, nodes: &[NodeIndex], topic: TopicId) -> AccessList {
        let mut rows = Vec::new();
        for node in nodes {
            let store = &self.nodes[*node].storage.store;
            rows.extend(store.control(topic).expect("memory can be read"));
        }
        AccessList::read(rows.iter().map(ControlRow::parts))
    }
}

//! Translates engine commits into store batches, and the store's result into a report for each.

use std::collections::BTreeMap;

use osier_core::{EntryHash, Head, TopicId, limit::CHECKPOINT_TIPS_MAX};
use osier_session::Unreplicated;
use osier_store::{Batch, Committed, CommittedTopic, ControlRow, Retention, Store, StoreError};
use osier_sync::{Commit, DiskError, PruneReport, Pruning, TopicReport};

use crate::{
    load::read_heads,
    merge::{Merge, new_entries},
    trust::trust_row,
};

#[derive(Debug)]
pub struct Committer {
    store: Store,
    /// The new entries of a topic after which it is pruned again.
    prune_every: usize,
    /// New entries of each topic since it was last pruned.
    unpruned: BTreeMap<TopicId, usize>,
    /// Topics that need more prune steps, each with the unreplicated entries to spare.
    pruning: BTreeMap<TopicId, Option<Unreplicated>>,
}

/// Commits that are written together or not at all.
#[derive(Debug)]
pub struct Transaction<'a> {
    commits: &'a [Commit],
    batch: Batch,
}

impl<'a> Transaction<'a> {
    pub fn new(commits: &'a [Commit]) -> Self {
        let batch = batch_of(commits);
        Self { commits, batch }
    }

    pub const fn batch(&self) -> &Batch {
        &self.batch
    }
}

impl Committer {
    pub const fn new(store: Store, prune_every: usize) -> Self {
        Self {
            store,
            prune_every,
            unpruned: BTreeMap::new(),
            pruning: BTreeMap::new(),
        }
    }

    /// Returns the reports of each commit. The wall clock is needed for retention by age.
    pub fn write(
        &mut self,
        transaction: &Transaction<'_>,
        now_ms: u64,
    ) -> Result<Vec<Vec<TopicReport>>, DiskError> {
        let Transaction { commits, batch } = transaction;
        let committed = if batch.is_empty() {
            Ok(Committed::default())
        } else {
            self.store.commit(batch)
        };
        let committed = committed.map_err(|error| {
            if error.is_disk_full() {
                DiskError::Full(error.to_string())
            } else {
                DiskError::Other(error.to_string())
            }
        })?;
        // The batch is durable, so nothing below may return an error.
        let mut merge = Merge::new(committed);
        let reports = commits
            .iter()
            .map(|commit| self.report(commit, &mut merge, now_ms));
        let mut reports: Vec<_> = reports.collect();
        list_unreported(&mut reports);
        Ok(reports)
    }

    fn report(&mut self, commit: &Commit, merge: &mut Merge, now_ms: u64) -> Vec<TopicReport> {
        let Some(part) = merge.part(commit) else {
            return Vec::new();
        };
        let topic = merge.topic(commit.topic);
        let mut removed = Vec::new();
        let mut missed = false;
        if commit.pruning == Pruning::AtOnce
            && let Err(error) = self.prune_fully(commit, topic, now_ms)
        {
            tracing::warn!(topic = ?commit.topic, %error, "cannot prune");
        }
        // The store reports one result for each topic of a transaction. What cannot be traced to
        // one commit goes with the topic's last, so that it is reported once.
        if part.last {
            // A prune that fails is tried again with later entries.
            if commit.pruning != Pruning::Never
                && let Err(error) = self.prune(commit, topic, now_ms)
            {
                tracing::warn!(topic = ?commit.topic, %error, "cannot prune");
            }
            removed = std::mem::take(&mut topic.removed);
            missed = topic.missed;
        }
        let mut heads = Vec::new();
        if !removed.is_empty() {
            // Without them, checkpoints only list fewer tips.
            heads = self.heads(commit.topic).unwrap_or_default();
        }
        vec![TopicReport {
            topic: commit.topic,
            appended: part.appended,
            unreported: Vec::new(),
            holes_opened: part.holes_opened,
            forked: part.forked,
            summary: topic.summary,
            last: topic.point.last,
            holes: topic.hole_count,
            withheld: part.withheld,
            removed,
            heads,
            missed,
            is_chain_partial: topic.is_chain_partial.clone(),
            missing_text: topic.missing_text,
            is_pruning: self.pruning.contains_key(&commit.topic),
        }]
    }

    fn heads(&self, topic: TopicId) -> Option<Vec<Head>> {
        let view = self.store.snapshot(topic).ok()?;
        read_heads(&view).ok()
    }

    /// Prunes without a pause, because the next session must start from the new floor (`SES-30`).
    fn prune_fully(
        &self,
        commit: &Commit,
        committed: &mut CommittedTopic,
        now_ms: u64,
    ) -> Result<(), StoreError> {
        let pruned = self
            .store
            .prune(commit.topic, now_ms, commit.unreplicated)?;
        note_prune(committed, &pruned);
        Ok(())
    }

    /// Periodically runs one prune step on a topic with limited retention, and leaves the rest to
    /// maintenance.
    fn prune(
        &mut self,
        commit: &Commit,
        committed: &mut CommittedTopic,
        now_ms: u64,
    ) -> Result<(), StoreError> {
        let topic = commit.topic;
        let unreplicated = commit.unreplicated;
        if let Some(known) = self.pruning.get_mut(&topic) {
            *known = unreplicated;
            return Ok(());
        }
        // The count starts at the threshold, so the first commit after a start prunes.
        let unpruned = self.unpruned.entry(topic).or_insert(self.prune_every);
        *unpruned += new_entries(&committed.entries).count();
        if *unpruned < self.prune_every {
            return Ok(());
        }
        *unpruned = 0;
        let record = self.store.topic(topic)?;
        if record.is_none_or(|record| record.retention == Retention::All) {
            return Ok(());
        }
        let pruned = self.store.prune_step(topic, now_ms, unreplicated)?;
        note_prune(committed, &pruned);
        if !pruned.done {
            self.pruning.insert(topic, unreplicated);
        }
        Ok(())
    }

    pub fn is_pruning(&self) -> bool {
        !self.pruning.is_empty()
    }

    /// Takes the next step of a prune that a commit has begun.
    pub fn continue_prune(&mut self, now_ms: u64) -> Option<PruneReport> {
        let (&topic, &unreplicated) = self.pruning.first_key_value()?;
        let step = self.store.prune_step(topic, now_ms, unreplicated);
        // A failed prune is given up too, or maintenance would retry it without a pause.
        let has_more = step.as_ref().is_ok_and(|step| !step.done);
        if !has_more {
            self.pruning.remove(&topic);
        }
        match step {
            Ok(step) => Some(PruneReport {
                topic,
                summary: step.summary,
                last: step.last,
                holes: step.holes,
                missing_text: step.missing_text,
                is_pruning: has_more,
            }),
            Err(error) => {
                tracing::warn!(?topic, %error, "cannot prune");
                None
            }
        }
    }
}

fn list_unreported(reports: &mut [Vec<TopicReport>]) {
    let mut by_topic: BTreeMap<TopicId, Vec<EntryHash>> = BTreeMap::new();
    for report in reports.iter_mut().flatten().rev() {
        let later = by_topic.entry(report.topic).or_default();
        report.unreported.clone_from(later);
        let room = CHECKPOINT_TIPS_MAX + 1 - later.len();
        later.extend(report.appended.iter().take(room).map(|(_, hash)| *hash));
    }
}

/// A commit reports the state after the prune that followed it.
const fn note_prune(committed: &mut CommittedTopic, pruned: &osier_store::PruneReport) {
    committed.summary = pruned.summary;
    committed.hole_count = pruned.holes;
    committed.missing_text = Some(pruned.missing_text);
}

fn batch_of(commits: &[Commit]) -> Batch {
    let mut batch = Batch::new();
    for commit in commits {
        if let Some(edit) = &commit.cache {
            batch.edit_cache(commit.topic, edit.clone());
        }
        if let Some(me) = commit.spared {
            batch.spare_author(commit.topic, me);
        }
        batch.extend(commit.entries.iter().cloned());
        if let Some((provider, token)) = &commit.token {
            batch.keep_token(commit.topic, *provider, token.clone());
        }
        for record in &commit.control {
            let row = ControlRow {
                seq: record.seq,
                hash: record.hash,
                bytes: record.control.to_bytes().into(),
            };
            batch.keep_control(commit.topic, row);
        }
        if let Some((node, entry)) = commit.trust {
            batch.keep_trust(commit.topic, trust_row(node, entry));
        }
        for note in &commit.notes {
            batch.keep_note(commit.topic, note.clone());
        }
    }
    batch
}

//! Translates engine commits into store batches, and runs store maintenance.

mod eraser;
mod merge;
mod topic_sizes;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Forks, TopicId};
use osier_session::Keep;
use osier_store::{
    Batch, Committed, CommittedTopic, ControlRow, Retention, Store, StoreError, Unreplicated,
};
use osier_sync::{Commit, DiskError, PruneReport, TopicReport};
use osier_task::Job;

use self::{
    eraser::Eraser,
    merge::{Merge, new_entries},
    topic_sizes::TopicSizes,
};
use crate::{clock::Clock, disk::CommitWriter, limit::PRUNE_EVERY_ENTRIES, topic::trust_row};

#[derive(Debug)]
pub(crate) struct StoreWriter {
    store: Store,
    clock: Clock,
    /// New entries of each topic since it was last pruned.
    unpruned: BTreeMap<TopicId, usize>,
    /// Topics that need more prune steps, each with the unreplicated entries to spare.
    pruning: BTreeMap<TopicId, Option<Unreplicated>>,
    /// The previous run may have exited in the middle of removing a topic.
    has_leftovers: bool,
    /// An older release may have stored forks without listing them.
    has_unlisted: bool,
    /// Topics with unreported changes to their forks.
    forked: BTreeSet<TopicId>,
    eraser: Eraser,
    /// Only if topics have a limit.
    sizes: Option<TopicSizes>,
    /// As the engine knows it.
    cache_limit: Option<u64>,
}

impl CommitWriter for StoreWriter {
    fn write(&mut self, commits: &[Commit]) -> Result<Vec<Vec<TopicReport>>, DiskError> {
        let batch = batch_of(commits);
        if let Some(sizes) = &mut self.sizes {
            sizes.admit(&self.store, commits, batch.has_only_records())?;
        }
        let committed = if batch.is_empty() {
            Ok(Committed::default())
        } else {
            self.store.commit(&batch)
        };
        let committed = committed.map_err(|error| {
            if error.is_disk_full() {
                DiskError::Full(error.to_string())
            } else {
                DiskError::Other(error.to_string())
            }
        })?;
        for (topic, result) in &committed.topics {
            if !result.forked.is_empty() || !result.removed.is_empty() {
                self.forked.insert(*topic);
            }
        }
        // The batch is durable, so nothing below may return an error.
        let mut merge = Merge::new(committed);
        let reports = commits.iter().map(|commit| self.report(commit, &mut merge));
        Ok(reports.collect())
    }

    fn changed_forks(&mut self) -> Option<(TopicId, Forks)> {
        while let Some(topic) = self.forked.pop_first() {
            match self.store.forks(topic) {
                Ok(forks) => return Some((topic, forks)),
                Err(error) => tracing::warn!(?topic, %error, "cannot read forked authors"),
            }
        }
        None
    }

    fn lowered_cache_limit(&mut self) -> Option<u64> {
        let limit = self.store.cache_limit()?;
        (self.cache_limit.replace(limit) != Some(limit)).then_some(limit)
    }

    fn has_upkeep(&self) -> bool {
        self.store.has_long_backlog() || self.store.is_flush_due()
    }

    /// Does one of the two jobs, so that a commit never waits for both.
    fn do_upkeep(&mut self) {
        let done = if self.store.has_long_backlog() {
            self.store.apply_deferred()
        } else {
            self.flush_wal()
        };
        if let Err(error) = done {
            tracing::warn!(%error, "cannot write to the store");
        }
    }

    fn needs_maintenance(&self) -> bool {
        let to_do = self.has_leftovers || self.has_unlisted;
        to_do || !self.pruning.is_empty() || !self.forked.is_empty()
    }

    fn maintain(&mut self) -> Option<PruneReport> {
        self.eraser.poll();
        if let Some((&topic, &unreplicated)) = self.pruning.first_key_value() {
            return self.continue_prune(topic, unreplicated);
        }
        if self.has_leftovers {
            self.has_leftovers = self.store.clear_removed().unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot finish removing a topic");
                false
            });
        } else if self.has_unlisted {
            let found = self.store.list_forks().unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot list forked authors");
                None
            });
            self.has_unlisted = found.is_some();
            self.forked.extend(found.into_iter().flatten());
        }
        None
    }

    fn failure(&self) -> Option<String> {
        self.store.look_for_failure().map(str::to_owned)
    }
}

impl StoreWriter {
    /// Flushes the write-ahead log. A large flush continues on a thread of its own, so that commits
    /// do not wait for it.
    fn flush_wal(&self) -> Result<(), StoreError> {
        let Some(flush) = self.store.flush_wal()? else {
            return Ok(());
        };
        let finish = move || match flush.commit() {
            Ok(writes) => writes.write_out(),
            Err(error) => tracing::warn!(%error, "cannot flush the write-ahead log"),
        };
        // The store writes what is left when it closes, so nobody has to join the thread.
        if let Err(error) = Job::start("osier-flush", finish) {
            tracing::debug!(%error, "cannot start a thread to flush the write-ahead log");
        }
        Ok(())
    }

    /// The clock is needed for retention by age.
    pub(crate) fn new(store: Store, clock: Clock, topic_bytes_max: Option<u64>) -> Self {
        Self {
            sizes: topic_bytes_max.map(TopicSizes::new),
            cache_limit: None,
            eraser: Eraser::new(store.clone()),
            store,
            clock,
            unpruned: BTreeMap::new(),
            pruning: BTreeMap::new(),
            has_leftovers: true,
            has_unlisted: true,
            forked: BTreeSet::new(),
        }
    }

    fn report(&mut self, commit: &Commit, merge: &mut Merge) -> Vec<TopicReport> {
        let Some(part) = merge.part(commit) else {
            return Vec::new();
        };
        let topic = merge.topic(commit.topic);
        let mut removed = Vec::new();
        let mut missed = false;
        if commit.prunes
            && let Err(error) = self.prune_fully(commit, topic)
        {
            tracing::warn!(topic = ?commit.topic, %error, "cannot prune");
        }
        // The store reports one result for each topic of a transaction. What cannot be traced to
        // one commit goes with the topic's last, so that it is reported once.
        if part.last {
            // A prune that fails is tried again with later entries.
            if let Err(error) = self.prune(commit, topic) {
                tracing::warn!(topic = ?commit.topic, %error, "cannot prune");
            }
            removed = std::mem::take(&mut topic.removed);
            missed = topic.missed;
        }
        vec![TopicReport {
            topic: commit.topic,
            appended: part.appended,
            holes_opened: part.holes_opened,
            forked: part.forked,
            summary: topic.summary,
            last: topic.point.last,
            holes: topic.hole_count,
            withheld: part.withheld,
            removed,
            missed,
            is_chain_partial: topic.is_chain_partial.clone(),
            missing_text: topic.missing_text,
        }]
    }

    /// Prunes without a pause, because the next session must start from the new floor (`SES-30`).
    fn prune_fully(
        &self,
        commit: &Commit,
        committed: &mut CommittedTopic,
    ) -> Result<(), StoreError> {
        let unreplicated = commit
            .unreplicated
            .map(|(author, from)| Unreplicated { author, from });
        let pruned = self
            .store
            .prune(commit.topic, self.now_ms(), unreplicated)?;
        note_prune(committed, &pruned);
        Ok(())
    }

    /// Periodically runs one prune step on a topic with limited retention, and leaves the rest to
    /// maintenance.
    fn prune(&mut self, commit: &Commit, committed: &mut CommittedTopic) -> Result<(), StoreError> {
        let topic = commit.topic;
        let unreplicated = commit
            .unreplicated
            .map(|(author, from)| Unreplicated { author, from });
        if let Some(known) = self.pruning.get_mut(&topic) {
            *known = unreplicated;
            return Ok(());
        }
        // The count starts at the threshold, so the first commit after a start prunes.
        let unpruned = self.unpruned.entry(topic).or_insert(PRUNE_EVERY_ENTRIES);
        *unpruned += new_entries(&committed.entries).count();
        if *unpruned < PRUNE_EVERY_ENTRIES {
            return Ok(());
        }
        *unpruned = 0;
        let record = self.store.topic(topic)?;
        if record.is_none_or(|record| record.retention == Retention::All) {
            return Ok(());
        }
        let pruned = self.store.prune_step(topic, self.now_ms(), unreplicated)?;
        note_prune(committed, &pruned);
        if !pruned.done {
            self.pruning.insert(topic, unreplicated);
        }
        Ok(())
    }

    fn continue_prune(
        &mut self,
        topic: TopicId,
        unreplicated: Option<Unreplicated>,
    ) -> Option<PruneReport> {
        let step = self.store.prune_step(topic, self.now_ms(), unreplicated);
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
            }),
            Err(error) => {
                tracing::warn!(?topic, %error, "cannot prune");
                None
            }
        }
    }

    fn now_ms(&self) -> u64 {
        self.clock.now().wall.as_millis()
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

/// A retention, as the engine knows it.
pub(crate) const fn keep(retention: Retention) -> Option<Keep> {
    match retention {
        Retention::All => None,
        Retention::Newest { entries } => Some(Keep::Newest { entries }),
        Retention::Within { ms } => Some(Keep::Within { ms }),
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{
        Control, Role, Seq, Ticket, TopicSecret, Writing,
        testing::{Chain, secret, topic},
    };
    use osier_session::{Lsn, StoreId, Token, View};
    use osier_store::TopicRecord;
    use osier_sync::BatchId;

    use super::*;

    fn commit(batch: u64, entries: Vec<osier_core::Verified<osier_core::Entry>>) -> Commit {
        Commit {
            prunes: false,
            spared: None,
            cache: None,
            batch: BatchId(batch),
            topic: topic(),
            entries,
            token: None,
            control: Vec::new(),
            trust: None,
            unreplicated: None,
            notes: Vec::new(),
        }
    }

    fn writer() -> (StoreWriter, Store) {
        let store = Store::in_memory(StoreId::from_bytes([1; 16])).unwrap();
        (StoreWriter::new(store.clone(), Clock::start(), None), store)
    }

    #[test]
    fn every_commit_of_a_merge_has_its_own_entries_and_the_state_after_all() {
        let (mut writer, store) = writer();
        let mut a = Chain::new(1);
        let mut b = Chain::new(2);
        let shared = a.next(b"1");
        let first = commit(1, vec![shared.clone(), a.next(b"2")]);
        let second = commit(2, vec![shared, b.next(b"3")]);
        let mut trust = commit(3, Vec::new());
        let node = secret(9).node_id();
        trust.trust = Some((node, None));
        trust.token = Some((node, Token(vec![7])));

        let outcomes = writer.write(&[first, second, trust]).unwrap();
        let [first, second, trust] = outcomes.try_into().unwrap();
        let [first] = first.try_into().unwrap();
        let [second] = second.try_into().unwrap();
        let places = |report: &TopicReport| -> Vec<u64> {
            report.appended.iter().map(|(lsn, _)| lsn.get()).collect()
        };
        assert_eq!((places(&first), places(&second)), (vec![1, 2], vec![3]));
        assert_eq!(first.summary, second.summary);
        assert_eq!(first.last, Lsn::new(3));
        assert_eq!(trust.len(), 0);
        assert!(store.token(topic(), node).unwrap().is_some());
        assert_eq!(store.trust(topic()).unwrap().len(), 1);
    }

    #[test]
    fn a_fork_is_reported_when_a_grant_releases_its_branches() {
        let (mut writer, store) = writer();
        let key = TopicSecret::from_bytes([3; 32]);
        let ticket = Ticket::of(Writing::Granted, secret(9).node_id(), key, "lobby").unwrap();
        let record = TopicRecord {
            ticket: ticket.to_string().into_bytes(),
            role: Role::Archive,
            retention: Retention::All,
            policy: Vec::new(),
        };
        store.set_topic(topic(), &record).unwrap();
        let branches = vec![Chain::new(1).next(b"a"), Chain::new(1).next(b"b")];
        assert_eq!(
            writer.write(&[commit(1, branches)]).unwrap()[0][0]
                .withheld
                .len(),
            2
        );

        let mut grant = commit(2, vec![Chain::new(9).next(b"grant")]);
        grant.control.push(osier_sync::ControlRecord {
            seq: Seq::FIRST,
            hash: grant.entries[0].hash(),
            control: Control::Grant {
                node: secret(1).node_id(),
                rank: 50,
                role: Role::Peer,
            },
        });
        assert_eq!(writer.write(&[grant]).unwrap()[0][0].forked.len(), 1);
    }

    #[test]
    fn a_hole_is_attributed_to_the_commit_that_opened_it() {
        let (mut writer, _store) = writer();
        let mut a = Chain::new(1);
        let mut b = Chain::new(2);
        let missing = a.next(b"1");
        let whole = commit(1, vec![b.next(b"x")]);
        let gap = commit(2, vec![a.next(b"2")]);
        let outcomes = writer.write(&[whole, gap]).unwrap();
        let opened = |reports: &Vec<TopicReport>| reports[0].holes_opened;
        assert_eq!(outcomes.iter().map(opened).collect::<Vec<_>>(), [0, 1]);
        let outcomes = writer.write(&[commit(3, vec![missing])]).unwrap();
        assert_eq!(outcomes.iter().map(opened).collect::<Vec<_>>(), [0]);
        assert_eq!(outcomes[0][0].holes, 0);
    }

    /// `ENT-204`.
    #[test]
    fn a_fork_is_reported_once() {
        let (mut writer, _store) = writer();
        let mut a = Chain::new(1);
        a.next(b"1");
        let mut other = a.clone();
        let mut start = Chain::new(1);
        let outcomes = writer
            .write(&[
                commit(1, vec![start.next(b"1"), a.next(b"left")]),
                commit(2, vec![other.next(b"right")]),
            ])
            .unwrap();
        let reported: usize = outcomes.iter().map(|outcome| outcome[0].forked.len()).sum();
        assert_eq!(reported, 1);
    }

    /// A topic rejoined as a replay node may have a long history to drop.
    #[test]
    fn a_long_prune_goes_on_after_the_commit() {
        let (mut writer, store) = writer();
        let entries = 20_000;
        let record = TopicRecord {
            ticket: Vec::new(),
            role: Role::Replay,
            retention: Retention::Newest { entries: 10 },
            policy: Vec::new(),
        };
        store.set_topic(topic(), &record).unwrap();
        let mut chain = Chain::new(1);
        let history = (0..entries).map(|_| chain.next(b"x")).collect();
        let outcomes = writer.write(&[commit(1, history)]).unwrap();
        let after_one = outcomes[0][0].summary.set.count();
        assert!(after_one > 10 && after_one < entries, "{after_one} entries");
        // This commit arrives while the prune is in progress.
        let outcomes = writer.write(&[commit(2, vec![chain.next(b"y")])]).unwrap();
        assert_eq!(outcomes[0][0].summary.set.count(), after_one + 1);
        let mut last = None;
        while writer.needs_maintenance() {
            last = writer.maintain().or(last);
        }
        let last = last.unwrap();
        assert_eq!(last.summary.set.count(), 10);
        assert_eq!(last.summary, store.snapshot(topic()).unwrap().summary());
        assert_eq!(last.last, Lsn::new(entries + 1));
    }
}

//! Writes the engine's commits within the topics' limits, and runs store maintenance.

mod eraser;
mod topic_sizes;

use std::collections::BTreeSet;

use osier_core::{Forks, TopicId};
use osier_persist::{Committer, Transaction};
use osier_store::{Store, StoreError};
use osier_sync::{Commit, DiskError, PruneReport, TopicReport};
use osier_task::Job;

use self::{eraser::Eraser, topic_sizes::TopicSizes};
use crate::{clock::Clock, disk::CommitWriter, limit::PRUNE_EVERY_ENTRIES};

#[derive(Debug)]
pub(crate) struct StoreWriter {
    store: Store,
    clock: Clock,
    committer: Committer,
    /// The previous run may have exited in the middle of removing a topic.
    has_leftovers: bool,
    /// An older release may have stored forks without listing them.
    has_unlisted: bool,
    /// Topics with unreported changes to their forks.
    forked: BTreeSet<TopicId>,
    eraser: Eraser,
    sizes: TopicSizes,
    /// As the engine knows it.
    cache_limit: Option<u64>,
}

impl CommitWriter for StoreWriter {
    fn write(&mut self, commits: &[Commit]) -> Result<Vec<Vec<TopicReport>>, DiskError> {
        let transaction = Transaction::new(commits);
        let urgency = || self.store.urgency(transaction.batch());
        self.sizes.admit(&self.store, commits, urgency)?;
        let reports = self.committer.write(&transaction, self.now_ms())?;
        for report in reports.iter().flatten() {
            if !report.forked.is_empty() || !report.removed.is_empty() {
                self.forked.insert(report.topic);
            }
        }
        Ok(reports)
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
        to_do || self.committer.is_pruning() || !self.forked.is_empty()
    }

    fn maintain(&mut self) -> Option<PruneReport> {
        self.eraser.poll();
        if self.committer.is_pruning() {
            return self.committer.continue_prune(self.now_ms());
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
            sizes: TopicSizes::new(topic_bytes_max),
            cache_limit: None,
            committer: Committer::new(store.clone(), PRUNE_EVERY_ENTRIES),
            eraser: Eraser::new(store.clone()),
            store,
            clock,
            has_leftovers: true,
            has_unlisted: true,
            forked: BTreeSet::new(),
        }
    }

    fn now_ms(&self) -> u64 {
        self.clock.now().wall.as_millis()
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{
        Control, Role, Seq, Ticket, TopicSecret, Writing,
        testing::{Chain, secret, topic},
    };
    use osier_session::{Lsn, StoreId, Token, View};
    use osier_store::{Retention, TopicRecord};
    use osier_sync::BatchId;

    use super::*;

    fn commit(batch: u64, entries: Vec<osier_core::Verified<osier_core::Entry>>) -> Commit {
        Commit {
            pruning: osier_sync::Pruning::Periodically,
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
        assert!(outcomes[0][0].is_pruning);
        let mut last = None;
        while writer.needs_maintenance() {
            last = writer.maintain().or(last);
        }
        let last = last.unwrap();
        assert!(!last.is_pruning);
        assert_eq!(last.summary.set.count(), 10);
        assert_eq!(last.summary, store.snapshot(topic()).unwrap().summary());
        assert_eq!(last.last, Lsn::new(entries + 1));
    }
}

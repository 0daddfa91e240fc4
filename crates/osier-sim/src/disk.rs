//! A node's disk. Queued commits are merged into one transaction, as in the real node. Both the
//! write and its report to the engine take time, so a crash can fall before or between them.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use osier_core::{Entry, EntryHash, NodeId, Role, Seq, SignedEntry, TopicId, Verified, WireEntry};
use osier_nostr_db::{EventDb, EventIndex};
use osier_policy::Rank;
use osier_session::{Lsn, Source, StoreId, View};
use osier_store::{
    Batch, Committed, CommittedTopic, ControlRow, InsertOutcome, Store, StoreOptions,
    testing::{DiskFault, SimDisk},
};
use osier_sync::{BatchId, Commit, DiskError, TopicReport};

use crate::{
    clock::Time,
    relay::{self, Indexing},
};

/// Far more than a run writes.
const CACHE_BYTES: usize = 4 * 1024 * 1024;

/// Commits per transaction. The real node also limits their size.
const MERGE_MAX: usize = 256;

pub(crate) type Outcomes = Vec<(BatchId, Result<Vec<TopicReport>, DiskError>)>;

/// The state that survives a crash.
#[derive(Debug)]
pub(crate) struct Storage {
    pub(crate) store: Store,
    /// Present if the node is a relay.
    pub(crate) index: Option<EventIndex>,
    pub(crate) indexing: Indexing,
    image: SimDisk,
    backup: Option<SimDisk>,
    /// Edits to the node's trust list.
    pub(crate) trust: BTreeMap<(TopicId, NodeId), Option<(Rank, Role)>>,
}

#[derive(Debug, Default)]
pub(crate) struct WriteQueue {
    waiting: VecDeque<Commit>,
    writing: Vec<Commit>,
}

impl WriteQueue {
    pub(crate) fn push(&mut self, commit: Commit) {
        self.waiting.push_back(commit);
    }

    /// Starts the next transaction, unless one is in progress or the queue is empty.
    pub(crate) fn start(&mut self) -> bool {
        if !self.writing.is_empty() || self.waiting.is_empty() {
            return false;
        }
        let mergeable = self
            .waiting
            .iter()
            .take_while(|commit| commit.cache.is_none());
        let merge = mergeable.take(MERGE_MAX).count().max(1);
        self.writing.extend(self.waiting.drain(..merge));
        true
    }

    pub(crate) fn finish(&mut self) -> Vec<Commit> {
        std::mem::take(&mut self.writing)
    }

    pub(crate) fn len(&self) -> usize {
        self.waiting.len() + self.writing.len()
    }
}

impl Storage {
    pub(crate) fn new(id: StoreId, indexing: Indexing) -> Self {
        let image = SimDisk::new();
        let (store, index) = open(&image, id, indexing);
        Self {
            indexing,
            store,
            index,
            image,
            backup: None,
            trust: BTreeMap::new(),
        }
    }

    /// Simulates power loss after `writes` writes of the transaction `torn`. Synced data survives,
    /// along with a random subset of later sectors.
    pub(crate) fn crash(&mut self, torn: &[Commit], writes: u64, seed: u64) {
        if !torn.is_empty() {
            self.image.fail_after(writes, DiskFault::Broken);
            let trust = self.trust.clone();
            self.write(torn);
            self.trust = trust;
        }
        self.image = self.image.crash(seed);
        (self.store, self.index) = open(&self.image, self.store.id(), self.indexing);
    }

    pub(crate) fn back_up(&mut self, seed: u64) {
        self.backup = Some(self.image.crash(seed));
    }

    /// Restores the backup, if there is one, and marks its topics incomplete.
    pub(crate) fn restore(&mut self, id: StoreId, records_loss: bool) -> bool {
        let Some(backup) = self.backup.take() else {
            return false;
        };
        self.image = backup;
        (self.store, self.index) = open(&self.image, id, self.indexing);
        if records_loss {
            let marked = self.store.mark_restored(id);
            marked.expect("memory can be written");
        }
        true
    }

    pub(crate) fn record_loss(&self) {
        let topics = self.store.topics().expect("memory can be read");
        let topics = topics.into_iter().map(|(topic, _)| topic).collect();
        let cleared = self.store.lose_completeness(&topics);
        cleared.expect("memory can be written");
    }

    /// Exchanges the disk and its backup, if there is one.
    pub(crate) fn swap_with_backup(&mut self, seed: u64) -> bool {
        let Some(backup) = self.backup.take() else {
            return false;
        };
        self.back_up(seed);
        self.image = backup;
        (self.store, self.index) = open(&self.image, self.store.id(), self.indexing);
        true
    }

    /// A copy of the disk. `unused` is the id that an empty one would get.
    pub(crate) fn copy(&self, seed: u64, unused: StoreId) -> Self {
        let image = self.image.crash(seed);
        let (store, index) = open(&image, unused, self.indexing);
        Self {
            indexing: self.indexing,
            store,
            index,
            image,
            backup: None,
            trust: self.trust.clone(),
        }
    }

    pub(crate) fn view(&self, topic: TopicId) -> Box<dyn View> {
        self.store.view(topic).expect("memory can be read")
    }

    pub(crate) fn source(&self) -> Arc<dyn Source> {
        Arc::new(self.store.clone())
    }

    /// Writes directly, bypassing engine and checkers.
    pub(crate) fn put(&mut self, batch: &Batch) {
        self.store.commit(batch).expect("memory can be written");
    }

    pub(crate) fn write(&mut self, commits: &[Commit]) -> Outcomes {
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
            for word in &commit.control {
                let row = ControlRow {
                    seq: word.seq,
                    hash: word.hash,
                    bytes: word.control.to_bytes().into(),
                };
                batch.keep_control(commit.topic, row);
            }
            for note in &commit.notes {
                batch.keep_note(commit.topic, note.clone());
            }
        }
        match self.store.commit(&batch) {
            Ok(committed) => self.report(commits, committed),
            Err(error) => failed(commits, &error.to_string()),
        }
    }

    fn report(&mut self, commits: &[Commit], committed: Committed) -> Outcomes {
        let mut topics = committed.topics;
        let mut outcomes = Vec::with_capacity(commits.len());
        for commit in commits {
            if let Some((node, trust)) = commit.trust {
                self.trust.insert((commit.topic, node), trust);
            }
            let mut reports = Vec::new();
            if let Some(of_topic) = topics.get_mut(&commit.topic) {
                let mine: Vec<_> = of_topic.entries.drain(..commit.entries.len()).collect();
                reports.push(self.topic_report(commit, of_topic, &mine));
            }
            outcomes.push((commit.batch, Ok(reports)));
        }
        outcomes
    }

    fn topic_report(
        &self,
        commit: &Commit,
        of_topic: &mut CommittedTopic,
        outcomes: &[(EntryHash, InsertOutcome)],
    ) -> TopicReport {
        let mut appended: Vec<(Lsn, EntryHash)> = outcomes
            .iter()
            .filter_map(|(hash, outcome)| match outcome {
                InsertOutcome::New(lsn) => Some((*lsn, *hash)),
                InsertOutcome::Duplicate | InsertOutcome::BelowFloor | InsertOutcome::Withheld => {
                    None
                }
            })
            .collect();
        let releases = !of_topic.released.is_empty();
        appended.append(&mut of_topic.released);
        appended.sort_unstable();
        let withheld = outcomes
            .iter()
            .filter(|(_, outcome)| *outcome == InsertOutcome::Withheld);
        let new: BTreeSet<EntryHash> = appended.iter().map(|(_, hash)| *hash).collect();
        let authors: BTreeSet<NodeId> = commit.entries.iter().map(Verified::signer).collect();
        let (forked, later): (Vec<_>, Vec<_>) = std::mem::take(&mut of_topic.forked)
            .into_iter()
            .partition(|fork| releases || authors.contains(&fork.author));
        of_topic.forked = later;
        TopicReport {
            topic: commit.topic,
            appended,
            holes_opened: self.holes_opened(commit, &new),
            forked,
            summary: of_topic.summary,
            last: of_topic.point.last,
            holes: of_topic.hole_count,
            withheld: withheld.map(|(hash, _)| *hash).collect(),
            removed: std::mem::take(&mut of_topic.removed),
            missed: std::mem::take(&mut of_topic.missed),
            is_chain_partial: of_topic.is_chain_partial.clone(),
            missing_text: of_topic.missing_text,
        }
    }

    /// Counts new entries that link to a missing one.
    fn holes_opened(&self, commit: &Commit, new: &BTreeSet<EntryHash>) -> u64 {
        let view = self.view(commit.topic);
        let open = |entry: &&Verified<Entry>| {
            let held = |hash| view.holds(&hash).expect("memory can be read");
            new.contains(&entry.hash()) && !entry.header().links().all(held)
        };
        commit.entries.iter().filter(open).count() as u64
    }
}

pub(crate) fn read_log(view: &dyn View, after: Lsn) -> BTreeMap<Lsn, Verified<Entry>> {
    let page = view
        .log(after, usize::MAX, usize::MAX)
        .expect("memory can be read");
    page.entries
        .into_iter()
        .map(|(lsn, wire)| (lsn, parse(wire)))
        .collect()
}

pub(crate) fn parse(stored: WireEntry) -> Verified<Entry> {
    let entry = SignedEntry::parse(stored).expect("a stored entry");
    entry.trust_stored()
}

pub(crate) fn tip(view: &dyn View, author: NodeId) -> Option<(Seq, EntryHash)> {
    let heads = view.heads(None, usize::MAX).expect("memory can be read");
    let own = heads.iter().filter(|head| head.author == author);
    own.map(|head| (head.seq, head.hash)).max()
}

/// Panics if a crash left the store or index unable to open.
fn open(image: &SimDisk, id: StoreId, indexing: Indexing) -> (Store, Option<EventIndex>) {
    let db = relay::index(indexing);
    let mut options = StoreOptions::new().cache_bytes(CACHE_BYTES);
    if let Some(db) = &db {
        let projection: Arc<EventDb> = Arc::clone(db);
        options = options.projection(projection);
    }
    let store = image
        .open(options, id)
        .expect("whatever a crash leaves is a store");
    let attach = |db: Arc<EventDb>| db.attach(&store, &mut |_, _| {});
    let index = db.map(attach).transpose();
    (store.clone(), index.expect("memory is written"))
}

pub(crate) fn failed(commits: &[Commit], cause: &str) -> Outcomes {
    let error = || Err(DiskError::Other(cause.to_owned()));
    commits
        .iter()
        .map(|commit| (commit.batch, error()))
        .collect()
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct DiskState {
    /// Every write fails until this time.
    pub(crate) full_until: Time,
    /// When a write last failed.
    pub(crate) failed_at: Time,
    /// When the last transaction is reported to the engine.
    pub(crate) reported_at: Time,
}

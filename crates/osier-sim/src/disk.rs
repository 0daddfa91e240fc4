//! A node's disk. Queued commits are merged into one transaction, as in the real node. Both the
//! write and its report to the engine take time, so a crash can fall before or between them.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use osier_core::{
    Entry, EntryHash, NodeId, Seq, SignedEntry, Timestamp, TopicId, Verified, WireEntry,
};
use osier_nostr_db::{EventDb, EventIndex};
use osier_persist::{Committer, Transaction};
use osier_session::{Lsn, Source, StoreId, View};
use osier_store::{
    Batch, Store, StoreOptions,
    testing::{DiskFault, SimDisk},
};
use osier_sync::{BatchId, Commit, DiskError, TopicReport};

use crate::{
    bucket::Offloaded,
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
    bucket: Option<Arc<Offloaded>>,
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
        let (store, index) = open(&image, id, indexing, None);
        Self {
            indexing,
            store,
            index,
            image,
            backup: None,
            bucket: None,
        }
    }

    /// Simulates power loss after `writes` writes of the transaction `torn`. Synced data survives,
    /// along with a random subset of later sectors.
    pub(crate) fn crash(&mut self, torn: &[Commit], wall: Timestamp, writes: u64, seed: u64) {
        if !torn.is_empty() {
            self.image.fail_after(writes, DiskFault::Broken);
            self.write(torn, wall);
        }
        self.image = self.image.crash(seed);
        self.reopen(self.store.id());
    }

    fn reopen(&mut self, id: StoreId) {
        (self.store, self.index) = open(&self.image, id, self.indexing, self.bucket.clone());
    }

    pub(crate) fn offload_to(&mut self, bucket: Arc<Offloaded>) {
        self.bucket = Some(Arc::clone(&bucket));
        connect(&self.store, bucket);
    }

    pub(crate) fn back_up(&mut self, seed: u64) {
        self.backup = Some(self.image.crash(seed));
    }

    /// Whether there is a backup from before the node had this space's roster.
    pub(crate) fn has_backup_without_roster(&self, space: TopicId) -> bool {
        self.backup.as_ref().is_some_and(|backup| {
            // Opening an image writes to it, so this opens a copy.
            let (store, _) = open(&backup.crash(0), self.store.id(), self.indexing, None);
            let roster = osier_persist::stored_roster(&store, space);
            roster.expect("a store opens its own journal").is_none()
        })
    }

    /// Restores the backup, if there is one, and marks its topics incomplete.
    pub(crate) fn restore(&mut self, id: StoreId, records_loss: bool) -> bool {
        let Some(backup) = self.backup.take() else {
            return false;
        };
        self.image = backup;
        self.reopen(id);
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
        self.reopen(self.store.id());
        true
    }

    /// A copy of the disk. `unused` is the id that an empty one would get.
    pub(crate) fn copy(&self, seed: u64, unused: StoreId) -> Self {
        let image = self.image.crash(seed);
        let (store, index) = open(&image, unused, self.indexing, self.bucket.clone());
        Self {
            indexing: self.indexing,
            store,
            index,
            image,
            backup: None,
            bucket: self.bucket.clone(),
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

    /// Prunes after every commit, because a run writes less than the real node lets gather.
    pub(crate) fn write(&mut self, commits: &[Commit], wall: Timestamp) -> Outcomes {
        let mut committer = Committer::new(self.store.clone(), 0);
        let mut reports = match committer.write(&Transaction::new(commits), wall.as_millis()) {
            Ok(reports) => reports,
            Err(error) => return failed(commits, &error.to_string()),
        };
        while let Some(pruned) = committer.continue_prune(wall.as_millis()) {
            let mut reports = reports.iter_mut().flatten();
            let last = reports
                .rfind(|report| report.topic == pruned.topic)
                .expect("a commit began it");
            last.summary = pruned.summary;
            last.holes = pruned.holes;
            last.missing_text = Some(pruned.missing_text);
            last.is_pruning = pruned.is_pruning;
        }
        if self.bucket.is_some() && self.store.take_retraction_flag() {
            // It fails only in the write that a crash interrupts.
            _ = self.store.finish_retractions();
        }
        let batches = commits.iter().map(|commit| commit.batch);
        batches.zip(reports.into_iter().map(Ok)).collect()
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
fn open(
    image: &SimDisk,
    id: StoreId,
    indexing: Indexing,
    bucket: Option<Arc<Offloaded>>,
) -> (Store, Option<EventIndex>) {
    let db = relay::index(indexing);
    let mut options = StoreOptions::new().cache_bytes(CACHE_BYTES);
    if let Some(db) = &db {
        let projection: Arc<EventDb> = Arc::clone(db);
        options = options.projection(projection);
    }
    let store = image
        .open(options, id)
        .expect("whatever a crash leaves is a store");
    // As in the daemon, the bucket comes before the index, which keeps a view of the store.
    if let Some(bucket) = bucket {
        connect(&store, bucket);
    }
    let attach = |db: Arc<EventDb>| db.attach(&store, &mut |_, _| {});
    let index = db.map(attach).transpose();
    (store.clone(), index.expect("memory is written"))
}

fn connect(store: &Store, bucket: Arc<Offloaded>) {
    store
        .set_offload_storage(bucket)
        .expect("memory can be read");
    store.finish_retractions().expect("the bucket answers");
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

/// The entries that a disk has outside its log.
pub(crate) fn read_quarantine(view: &dyn View) -> BTreeMap<EntryHash, Verified<Entry>> {
    let mut entries = BTreeMap::new();
    for author in view.quarantined_authors().expect("memory can be read") {
        for place in view
            .quarantined_chain(&author, Seq::FIRST)
            .expect("memory can be read")
        {
            let wire = view.quarantined_entry(&place).expect("memory can be read");
            let entry = SignedEntry::parse(wire.expect("it is listed")).expect("it was stored");
            entries.insert(place.hash, entry.trust_stored());
        }
    }
    entries
}

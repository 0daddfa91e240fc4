//! The store: one redb file, one writer, snapshots for readers.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
};

use osier_core::TopicId;
use osier_proto::{Source, StoreId, View, ViewError};
use redb::{
    Database, ReadTransaction, ReadableDatabase, StorageError, TransactionError, WriteTransaction,
};

use crate::{
    batch::{Batch, Committed},
    commit, disk_space,
    error::{Cause, StoreError, StoreFault},
    key::TopicNo,
    order_index::OrderIndex,
    projection::Projection,
    snapshot::Snapshot,
};

/// Topics whose chunks are kept in memory: 72 bytes for each 400 entries or so. Over it: all are
/// forgotten and read again on use.
const INDEXES_MAX: usize = 4096;

/// One node's store. Clones are the same store. Reads take snapshots and never wait for a write;
/// writes wait for each other.
#[derive(Clone)]
pub struct Store {
    inner: Arc<Inner>,
}

struct Inner {
    db: Database,
    path: PathBuf,
    id: StoreId,
    /// Bytes to leave free on the disk.
    leaves_free: u64,
    /// Held through a transaction and the publishing of what it made.
    writer: Mutex<()>,
    /// Held by the next one while it waits for the writer: who writes in many steps does not go
    /// before who has waited.
    next: Mutex<()>,
    indexes: Mutex<BTreeMap<TopicNo, Versions>>,
    projections: Vec<Arc<dyn Projection>>,
    /// Where backups go that are under way.
    backups: Mutex<BTreeSet<PathBuf>>,
    /// The first failure of the disk: redb answers nothing after it.
    failure: OnceLock<String>,
}

/// The order index of a topic: of the newest version, and of the one before while a transaction is
/// under way.
type Versions = Vec<(u64, Arc<OrderIndex>)>;

impl Store {
    pub(crate) fn from_parts(
        db: Database,
        path: PathBuf,
        id: StoreId,
        leaves_free: u64,
        projections: Vec<Arc<dyn Projection>>,
    ) -> Self {
        let inner = Inner {
            db,
            path,
            id,
            leaves_free,
            writer: Mutex::new(()),
            next: Mutex::new(()),
            indexes: Mutex::new(BTreeMap::new()),
            projections,
            backups: Mutex::new(BTreeSet::new()),
            failure: OnceLock::new(),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// The store's name for life; a wiped store has another.
    pub fn id(&self) -> StoreId {
        self.inner.id
    }

    /// The file, or a word in brackets for a store without one.
    pub fn path(&self) -> &Path {
        &self.inner.path
    }

    /// Why the store answers nothing more until it is opened again: the disk has failed, or was
    /// full. None while it does.
    pub fn failure(&self) -> Option<&str> {
        self.inner.failure.get().map(String::as_str)
    }

    /// As [`Store::failure`], but looks first whether a read has failed that the store was not told
    /// of, as those of snapshots. Costs next to nothing.
    pub fn look_for_failure(&self) -> Option<&str> {
        // redb keeps to itself what it was that failed, and refuses everything after it.
        let begun = self.inner.db.try_begin_write();
        if let Err(TransactionError::Storage(StorageError::PreviousIo)) = begun {
            let fault = StoreFault::Disk(io::Error::other("it could not be read"));
            self.error("read", fault.into());
        }
        self.failure()
    }

    /// Writes a batch: one transaction, one sync. When it returns the batch is durable (`STO-8`).
    /// When it fails nothing of it is there; but if [`Store::failure`] is set by then, all of it
    /// may be there once the store is opened again.
    ///
    /// # Errors
    /// Our disk is at fault, or nearly full (`STO-8`).
    pub fn commit(&self, batch: &Batch) -> Result<Committed, StoreError> {
        const DOING: &str = "commit entries to";
        let disk_space = disk_space::check(&self.inner.path, self.inner.leaves_free);
        disk_space.map_err(|fault| self.error(DOING, fault.into()))?;
        self.write(DOING, |writing| commit::run(writing, batch))
    }

    /// A snapshot of a topic as of the last durable batch. An unknown topic is an empty one.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn snapshot(&self, topic: TopicId) -> Result<Snapshot, StoreError> {
        self.read("read", |txn| Snapshot::take(self, txn, topic))
    }

    /// A read transaction over the whole file, for projections and backups.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn begin_read(&self) -> Result<ReadTransaction, StoreError> {
        self.read("read", |_| Ok(self.inner.db.begin_read()?))
    }

    /// Runs a read.
    pub(crate) fn read<T>(
        &self,
        doing: &'static str,
        read: impl FnOnce(&ReadTransaction) -> Result<T, Cause>,
    ) -> Result<T, StoreError> {
        let run = || read(&self.inner.db.begin_read()?);
        run().map_err(|cause| self.error(doing, cause))
    }

    /// Runs a write and makes it durable, or undoes it whole.
    pub(crate) fn write<T>(
        &self,
        doing: &'static str,
        write: impl FnOnce(&mut WriteTxn<'_>) -> Result<T, Cause>,
    ) -> Result<T, StoreError> {
        let _writer = self.wait_for_writer();
        let run = || {
            let mut txn = self.inner.db.begin_write()?;
            txn.set_quick_repair(true);
            let mut writing = WriteTxn {
                store: self,
                txn: &txn,
                indexes: BTreeMap::new(),
            };
            let done = write(&mut writing)?;
            let made = writing.indexes;
            self.publish(&made);
            let committed = txn.commit();
            self.retire(&made, committed.is_ok());
            committed?;
            Ok(done)
        };
        // A panic must not take the thread of the writer with it: others wait for that.
        let done = catch_unwind(AssertUnwindSafe(run));
        let done = done.unwrap_or_else(|_| Err(StoreFault::Panicked.into()));
        for projection in self.projections() {
            projection.ended(done.is_ok());
        }
        done.map_err(|cause| self.error(doing, cause))
    }

    fn wait_for_writer(&self) -> MutexGuard<'_, ()> {
        let _next = lock(&self.inner.next);
        lock(&self.inner.writer)
    }

    /// Whether somebody waits for the writer.
    #[cfg(test)]
    pub(crate) fn has_waiting_writer(&self) -> bool {
        self.inner.next.try_lock().is_err()
    }

    /// An error of this store. What follows from an earlier failure is told as that failure.
    pub(crate) fn error(&self, doing: &'static str, cause: Cause) -> StoreError {
        let failure = &self.inner.failure;
        let mut fault = cause.into_fault();
        match &mut fault {
            StoreFault::Disk(_) | StoreFault::DiskFull(_) | StoreFault::NoAccess(_) => {
                failure.get_or_init(|| fault.to_string());
            }
            StoreFault::Closed(why) => why.clone_from(failure.get_or_init(|| why.clone())),
            _ => {}
        }
        StoreError::new(doing, &self.inner.path, fault)
    }

    /// Where backups of this store go that are under way.
    pub(crate) fn backups(&self) -> MutexGuard<'_, BTreeSet<PathBuf>> {
        lock(&self.inner.backups)
    }

    pub(crate) fn projections(&self) -> &[Arc<dyn Projection>] {
        &self.inner.projections
    }

    /// The index of one version of a topic, if it is in memory.
    pub(crate) fn index(&self, no: TopicNo, version: u64) -> Option<Arc<OrderIndex>> {
        let indexes = lock(&self.inner.indexes);
        let found = indexes.get(&no)?.iter().find(|(of, _)| *of == version);
        found.map(|(_, index)| Arc::clone(index))
    }

    /// Keeps an index that a reader has loaded, unless a newer one is there.
    pub(crate) fn offer_index(&self, no: TopicNo, version: u64, index: &Arc<OrderIndex>) {
        let mut indexes = lock(&self.inner.indexes);
        bound(&mut indexes);
        let versions = indexes.entry(no).or_default();
        if versions.iter().all(|(of, _)| *of < version) {
            *versions = vec![(version, Arc::clone(index))];
        }
    }

    /// Before the transaction is durable: a reader may start right after it.
    fn publish(&self, made: &BTreeMap<TopicNo, (u64, Option<Arc<OrderIndex>>)>) {
        let mut indexes = lock(&self.inner.indexes);
        bound(&mut indexes);
        for (no, (version, index)) in made {
            if let Some(index) = index {
                let versions = indexes.entry(*no).or_default();
                // One of this number is of a transaction that panicked.
                versions.retain(|(of, _)| of < version);
                versions.push((*version, Arc::clone(index)));
            }
        }
    }

    /// After: only what is now the newest version stays.
    fn retire(&self, made: &BTreeMap<TopicNo, (u64, Option<Arc<OrderIndex>>)>, durable: bool) {
        let mut indexes = lock(&self.inner.indexes);
        for (no, (version, index)) in made {
            if let Some(versions) = indexes.get_mut(no) {
                let keep = index.is_some();
                versions.retain(|(of, _)| {
                    if durable {
                        keep && of == version
                    } else {
                        of != version
                    }
                });
            }
        }
    }
}

fn bound(indexes: &mut BTreeMap<TopicNo, Versions>) {
    if indexes.len() >= INDEXES_MAX {
        indexes.clear();
    }
}

/// A panic elsewhere leaves nothing half done that these locks guard.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A write transaction under way.
pub(crate) struct WriteTxn<'a> {
    pub(crate) store: &'a Store,
    pub(crate) txn: &'a WriteTransaction,
    /// The order indexes that it made; none for a topic that it removed.
    pub(crate) indexes: BTreeMap<TopicNo, (u64, Option<Arc<OrderIndex>>)>,
}

impl Source for Store {
    fn view(&self, topic: TopicId) -> Result<Box<dyn View>, ViewError> {
        let snapshot = self.snapshot(topic).map_err(|error| ViewError {
            doing: "taking a snapshot",
            cause: error.to_string(),
        })?;
        Ok(Box::new(snapshot))
    }
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Store({})", self.inner.path.display())
    }
}

//! The store: one redb file, one writer, snapshots for readers.

use std::{
    collections::BTreeSet,
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use osier_core::TopicId;
use osier_proto::{Source, StoreId, View, ViewError};
use parking_lot::{Mutex, MutexGuard};
use redb::{
    Database, ReadTransaction, ReadableDatabase, StorageError, TransactionError, WriteTransaction,
};

use crate::{
    batch::{Batch, Committed},
    commit, disk_space,
    error::{Cause, Result, StoreError, StoreFault, catch_corruption},
    format,
    key::TopicNo,
    offload::Offloader,
    open::StoreOptions,
    order::cache::IndexCache,
    projection::Projection,
    schema::{ReadTables, Tables},
    snapshot::Snapshot,
    wal,
    wal::Wal,
};

/// A handle to a node's store; clones share it. Reads use snapshots and never wait for writes.
/// Writes are serialised.
#[derive(Clone)]
pub struct Store {
    inner: Arc<Inner>,
}

struct Inner {
    db: Database,
    path: PathBuf,
    id: StoreId,
    options: StoreOptions,
    /// Held until a transaction has ended and the projections have been notified.
    writer: Mutex<Wal>,
    /// Held while waiting for `writer`, so that a multi-step job cannot starve other writers.
    next: Mutex<()>,
    indexes: IndexCache,
    offloader: Offloader,
    /// Destinations of running backups.
    backups: Mutex<BTreeSet<PathBuf>>,
    /// The first disk failure. All writes are refused after it.
    failure: OnceLock<String>,
}

impl Drop for Inner {
    fn drop(&mut self) {
        // If this is skipped or fails, the next open recovers as after a crash.
        if !std::thread::panicking() {
            let _ = catch_corruption(|| self.writer.get_mut().close(&self.db));
        }
    }
}

impl Store {
    pub(crate) fn new(
        db: Database,
        wal: Wal,
        path: PathBuf,
        id: StoreId,
        options: StoreOptions,
    ) -> Self {
        let inner = Inner {
            db,
            path,
            id,
            options,
            writer: Mutex::new(wal),
            next: Mutex::new(()),
            indexes: IndexCache::new(),
            offloader: Offloader::default(),
            backups: Mutex::new(BTreeSet::new()),
            failure: OnceLock::new(),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Replays the write-ahead log after a crash, in one transaction.
    pub(crate) fn recover(&self) -> Result<()> {
        let wal = self.wait_for_writer();
        let position = format::wal_position(&self.inner.db.begin_read()?)?;
        if let Some(at) = position {
            let batches = wal.read(at)?;
            self.guarded(|| {
                transact(&self.inner.db, |inner| {
                    format::set_wal_position(inner, None)?;
                    let txn = &mut WriteTxn::open(self, inner)?;
                    // One by one: merging batches could change log positions.
                    batches
                        .iter()
                        .try_for_each(|batch| commit::run(txn, batch).map(drop))
                })
            })?;
        }
        wal.discard();
        Ok(())
    }

    /// The id assigned when the store was created.
    pub fn id(&self) -> StoreId {
        self.inner.id
    }

    /// The file's path, or a bracketed name for other backends.
    pub fn path(&self) -> &Path {
        &self.inner.path
    }

    /// The disk failure that closed the store, if any. It must be reopened to recover.
    pub fn failure(&self) -> Option<&str> {
        self.inner.failure.get().map(String::as_str)
    }

    /// Like [`Store::failure`], but also detects failed snapshot reads. Cheap.
    pub fn look_for_failure(&self) -> Option<&str> {
        // redb reports only that some I/O failed earlier, not which.
        let begun = self.inner.db.try_begin_write();
        if let Err(TransactionError::Storage(StorageError::PreviousIo)) = begun {
            let fault = StoreFault::Disk(io::Error::other("it could not be read"));
            self.error("read", fault.into());
        }
        self.failure()
    }

    /// Writes a batch in one transaction, which is durable on return (`STO-8`). Refuses if the disk
    /// is nearly full.
    ///
    /// On error nothing is written, unless [`Store::failure`] is set: then the whole batch may
    /// appear after reopening.
    pub fn commit(&self, batch: &Batch) -> Result<Committed, StoreError> {
        const DOING: &str = "commit entries to";
        disk_space::check(&self.inner.path, self.inner.options.leaves_free)
            .map_err(|fault| self.error(DOING, fault.into()))?;
        self.write(DOING, |txn| {
            if self.projections().iter().all(|it| it.catches_up()) {
                txn.redo = wal::record::encode(batch);
            }
            commit::run(txn, batch)
        })
    }

    /// A snapshot of a topic as of the last durable batch. An unknown topic is an empty one.
    pub fn snapshot(&self, topic: TopicId) -> Result<Snapshot, StoreError> {
        self.read("read", |txn| Snapshot::take(self, txn, topic))
    }

    /// A read transaction over the whole file, for projections and backups.
    pub fn begin_read(&self) -> Result<ReadTransaction, StoreError> {
        self.read("read", |_| Ok(self.inner.db.begin_read()?))
    }

    pub(crate) fn read<T>(
        &self,
        doing: &'static str,
        read: impl FnOnce(&ReadTransaction) -> Result<T>,
    ) -> Result<T, StoreError> {
        let run = || read(&self.inner.db.begin_read()?);
        run().map_err(|cause| self.error(doing, cause))
    }

    /// Reads one topic's rows. An unknown topic has none.
    pub(crate) fn read_topic<T>(
        &self,
        doing: &'static str,
        topic: TopicId,
        read: impl FnOnce(&ReadTables, TopicNo) -> Result<T>,
    ) -> Result<T, StoreError> {
        self.read(doing, |txn| {
            let tables = ReadTables::open(txn)?;
            read(&tables, tables.number_or_unknown(&topic)?)
        })
    }

    /// Runs a write and commits it, or rolls it back on error.
    pub(crate) fn write<T>(
        &self,
        doing: &'static str,
        write: impl FnOnce(&mut WriteTxn<'_>) -> Result<T>,
    ) -> Result<T, StoreError> {
        let mut wal = self.wait_for_writer();
        self.guarded(|| {
            if let Some(why) = self.failure() {
                return Err(StoreFault::Closed(why.to_owned()).into());
            }
            let inner = self.inner.db.begin_write()?;
            let (value, redo) = {
                let mut txn = WriteTxn::open(self, &inner)?;
                let value = write(&mut txn)?;
                (value, txn.redo.filter(|_| !txn.tables.cold.was_used()))
            };
            wal.commit(inner, redo.as_deref())?;
            Ok(value)
        })
        .map_err(|cause| self.error(doing, cause))
    }

    /// Runs a transaction and notifies the projections of its end, even after a panic.
    fn guarded<T>(&self, run: impl FnOnce() -> Result<T>) -> Result<T> {
        // A panic must not kill the disk thread, which other tasks are waiting on.
        let done = catch_unwind(AssertUnwindSafe(run));
        let done = done.unwrap_or_else(|_| Err(StoreFault::Panicked.into()));
        for projection in self.projections() {
            projection.ended(done.is_ok());
        }
        done
    }

    fn wait_for_writer(&self) -> MutexGuard<'_, Wal> {
        let _next = self.inner.next.lock();
        self.inner.writer.lock()
    }

    #[cfg(test)]
    pub(crate) fn has_waiting_writer(&self) -> bool {
        self.inner.next.is_locked()
    }

    /// Attaches context to an error. Errors that follow a disk failure report that failure.
    pub(crate) fn error(&self, doing: &'static str, cause: Cause) -> StoreError {
        let failure = &self.inner.failure;
        let mut error = StoreError::new(doing, &self.inner.path, cause);
        match &mut error.reason {
            fault @ (StoreFault::Disk(_) | StoreFault::DiskFull(_) | StoreFault::NoAccess(_)) => {
                failure.get_or_init(|| fault.to_string());
            }
            StoreFault::Closed(why) => why.clone_from(failure.get_or_init(|| why.clone())),
            _ => {}
        }
        error
    }

    pub(crate) fn backups(&self) -> MutexGuard<'_, BTreeSet<PathBuf>> {
        self.inner.backups.lock()
    }

    pub(crate) fn projections(&self) -> &[Arc<dyn Projection>] {
        &self.inner.options.projections
    }

    pub(crate) fn offloader(&self) -> &Offloader {
        &self.inner.offloader
    }

    pub(crate) fn indexes(&self) -> &IndexCache {
        &self.inner.indexes
    }
}

/// A write transaction with all tables open.
pub(crate) struct WriteTxn<'txn> {
    pub(crate) store: &'txn Store,
    pub(crate) inner: &'txn WriteTransaction,
    pub(crate) tables: Tables<'txn>,
    /// A record for the write-ahead log that reproduces the whole transaction, if there is one.
    pub(crate) redo: Option<Vec<u8>>,
}

impl<'txn> WriteTxn<'txn> {
    fn open(store: &'txn Store, inner: &'txn WriteTransaction) -> Result<Self> {
        Ok(Self {
            store,
            inner,
            tables: Tables::open(inner)?.with_buckets(store),
            redo: None,
        })
    }
}

/// Runs and commits a redb transaction.
pub(crate) fn transact<T>(
    db: &Database,
    write: impl FnOnce(&WriteTransaction) -> Result<T>,
) -> Result<T> {
    let txn = db.begin_write()?;
    let value = write(&txn)?;
    commit_durably(txn)?;
    Ok(value)
}

pub(crate) fn commit_durably(mut txn: WriteTransaction) -> Result<()> {
    // Otherwise opening after a crash walks the whole file (`STO-8`).
    txn.set_quick_repair(true);
    Ok(txn.commit()?)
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

//! The store: one redb file, one writer, snapshots for readers.

use std::{
    collections::BTreeSet,
    fs::File,
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use osier_core::{StoreId, TopicId};
use osier_view::{Source, View, ViewError};
use parking_lot::{Mutex, MutexGuard};
use redb::{
    Database, ReadTransaction, ReadableDatabase, StorageError, TransactionError, WriteTransaction,
};

use crate::{
    commit,
    commit::batch::{Batch, Committed, Urgency},
    error::{Cause, Result, StoreError, StoreFault},
    file::{disk_space, format, open::StoreOptions},
    index::{order::cache::IndexCache, projection::Projection},
    maintenance::{scrub, scrub::TrackedFile},
    offload::{Offloader, storage::Fetched},
    retraction,
    schema::{ReadTables, Tables, key, key::TopicNo, table::Scan},
    snapshot::Snapshot,
    wal,
    wal::{
        Wal,
        deferred::{Backlog, ChainEnd},
        write_behind::WriteBehind,
    },
};

/// A handle to a node's store; clones share it. Reads use snapshots and never wait for a sync.
/// Writes are serialised.
#[derive(Clone)]
pub struct Store {
    pub(crate) inner: Arc<Inner>,
    /// See [`Store::with_entries`].
    pub(crate) fetched: Option<Arc<Fetched>>,
    /// `None` only in the guard's own handle.
    _guard: Option<Arc<CloseGuard>>,
}

pub(crate) struct Inner {
    pub(crate) db: Database,
    /// The file under `db`, unless it has another backend.
    pub(crate) file: Mutex<Option<TrackedFile>>,
    /// The same file, if it had a name at the start. Some file systems count no names.
    pub(crate) named_file: OnceLock<Arc<File>>,
    pub(crate) write_behind: Arc<WriteBehind>,
    /// See [`Store::take_scrub_flag`].
    pub(crate) scrub_flag: AtomicBool,
    /// See [`Store::take_retraction_flag`].
    pub(crate) retraction_flag: AtomicBool,
    /// See [`Store::hosting_version`].
    pub(crate) hosting_version: AtomicU64,
    /// See [`Store::topics_version`].
    pub(crate) topics_version: AtomicU64,
    path: PathBuf,
    id: StoreId,
    options: StoreOptions,
    /// Held until a transaction has ended and the projections have been notified.
    writer: Mutex<WriteState>,
    /// Held while waiting for `writer`, so that a multi-step job cannot starve other writers.
    next: Mutex<()>,
    /// Filled only under `writer`, which empties it before it begins a transaction.
    pub(crate) backlog: Mutex<Option<Backlog>>,
    indexes: IndexCache,
    offloader: Offloader,
    /// Destinations of running backups.
    backups: Mutex<BTreeSet<PathBuf>>,
    /// The first disk failure. All writes are refused after it.
    pub(crate) failure: OnceLock<String>,
}

/// The state that only the holder of the write lock may use.
pub(crate) struct WriteState {
    pub(crate) wal: Wal,
    /// Set while the last write was a deferred commit.
    pub(crate) chain: Option<ChainEnd>,
}

/// Closes the store with its last handle.
struct CloseGuard(Store);

impl Drop for CloseGuard {
    fn drop(&mut self) {
        let store = &self.0;
        // If this is skipped or fails, the next open recovers as after a crash.
        if !std::thread::panicking() {
            let _ = store.final_scrub();
            let _ = store.close_wal(&mut store.wait_for_writer());
        }
        for projection in store.projections() {
            projection.invalidate();
        }
    }
}

impl Store {
    pub(crate) fn new(
        (db, write_behind): (Database, Arc<WriteBehind>),
        wal: Wal,
        path: PathBuf,
        id: StoreId,
        options: StoreOptions,
    ) -> Self {
        let inner = Arc::new(Inner {
            db,
            file: Mutex::new(None),
            named_file: OnceLock::new(),
            write_behind,
            scrub_flag: AtomicBool::new(false),
            retraction_flag: AtomicBool::new(false),
            hosting_version: AtomicU64::new(0),
            topics_version: AtomicU64::new(0),
            path,
            id,
            options,
            writer: Mutex::new(WriteState { wal, chain: None }),
            next: Mutex::new(()),
            backlog: Mutex::new(None),
            indexes: IndexCache::new(),
            offloader: Offloader::default(),
            backups: Mutex::new(BTreeSet::new()),
            failure: OnceLock::new(),
        });
        let guard = CloseGuard(Self {
            inner: Arc::clone(&inner),
            fetched: None,
            _guard: None,
        });
        Self {
            inner,
            fetched: None,
            _guard: Some(Arc::new(guard)),
        }
    }

    /// Replays the write-ahead log after a crash, in one transaction (`STO-219`).
    pub(crate) fn recover(&self) -> Result<()> {
        let wal = &self.wait_for_writer().wal;
        let position = format::wal_position(&self.inner.db.begin_read()?)?;
        if let Some(at) = position {
            let batches = wal.read(at)?;
            // The batches and the removal of the position become durable together. After a crash
            // during replay, the next open therefore starts from the same place.
            let replay = |txn: &mut WriteTxn<'_>| {
                for batch in &batches {
                    commit::run(txn, batch)?;
                }
                Ok(())
            };
            self.transaction(replay, |txn, _| wal::detach(txn))?;
        }
        // Also without a position: a crash can leave a file that the store does not refer to.
        wal.discard();
        let is_unscrubbed = scrub::is_unscrubbed(&self.inner.db.begin_read()?)?;
        self.inner.scrub_flag.store(is_unscrubbed, Ordering::SeqCst);
        let has_work = is_unscrubbed || retraction::is_any_due(&self.inner.db.begin_read()?)?;
        self.inner.retraction_flag.store(has_work, Ordering::SeqCst);
        Ok(())
    }

    /// Leaves the store as one self-contained file.
    pub(crate) fn close_wal(&self, writer: &mut WriteState) -> Result<()> {
        if !writer.wal.is_active() {
            return Ok(());
        }
        self.apply_backlog()?;
        if self.check_file().is_err() {
            writer.wal.give_up_path();
        }
        self.transaction(|_| Ok(()), |txn, _| writer.wal.close(txn))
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

    /// Like [`Store::failure`], but also detects failed snapshot reads (`STO-205`). Cheap.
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
        self.check_quota("commit entries to", batch)?;
        let run = || {
            self.check_file()?;
            let writer = &mut *self.writer()?;
            // The store may be reopened without a projection, which then misses the replay. So the
            // write-ahead log is used only if every projection can catch up afterwards.
            let is_logged = self
                .projections()
                .iter()
                .all(|projection| projection.catches_up());
            if is_logged && let Some(committed) = catch_panic(|| self.defer(writer, batch))? {
                return Ok(committed);
            }
            self.check_disk_space(batch)?;
            self.write_with(writer, |txn| {
                if is_logged {
                    txn.redo = wal::record::encode(batch, false);
                }
                commit::run(txn, batch)
            })
        };
        run().map_err(|cause| self.error("commit entries to", cause))
    }

    pub fn urgency(&self, batch: &Batch) -> Urgency {
        batch.urgency(&|entry| {
            self.projections()
                .iter()
                .any(|projection| projection.cleans_up(entry))
        })
    }

    /// Fails if the store's file has been deleted, so that nothing can be made durable (`STO-232`).
    pub fn check_file(&self) -> Result<(), StoreFault> {
        match self.inner.named_file.get() {
            Some(file) if osier_fs::is_deleted(file) => Err(StoreFault::Deleted),
            _ => Ok(()),
        }
    }

    /// Whether the disk has room for messages.
    pub fn has_room(&self) -> bool {
        disk_space::check(&self.inner.path, self.inner.options.leaves_free).is_ok()
    }

    pub(crate) fn check_disk_space(&self, batch: &Batch) -> Result<(), StoreFault> {
        if self.has_room() {
            return Ok(());
        }
        let share = match self.urgency(batch) {
            Urgency::Message => 1,
            Urgency::Removal => disk_space::RESERVE_SHARE / 2,
            Urgency::Record => disk_space::RESERVE_SHARE,
        };
        disk_space::check(&self.inner.path, self.inner.options.leaves_free / share)
    }

    /// The bytes that a topic's entries take here, without indexes. Reads them all.
    pub fn topic_bytes(&self, topic: TopicId) -> Result<u64, StoreError> {
        self.read_topic("measure a topic in", topic, |tables, no| {
            let mut bytes = 0;
            for row in tables.log.scan(key::prefix(no))? {
                bytes += row?.1.value().len() as u64;
            }
            for row in tables.body.scan(key::prefix(no))? {
                bytes += row?.1.value().len() as u64;
            }
            Ok(bytes)
        })
    }

    /// A snapshot of a topic as of the last durable batch. An unknown topic is an empty one.
    pub fn snapshot(&self, topic: TopicId) -> Result<Snapshot, StoreError> {
        self.read("read", |txn| Snapshot::take(self, txn, topic))
    }

    /// A read transaction over the whole file, for projections and backups.
    pub fn begin_read(&self) -> Result<ReadTransaction, StoreError> {
        self.apply_deferred()?;
        self.inner
            .db
            .begin_read()
            .map_err(|error| self.error("read", error.into()))
    }

    pub(crate) fn read<T>(
        &self,
        doing: &'static str,
        read: impl FnOnce(&Arc<ReadTransaction>) -> Result<T>,
    ) -> Result<T, StoreError> {
        let run = || {
            self.apply_backlog()?;
            read(&Arc::new(self.inner.db.begin_read()?))
        };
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
            let tables = ReadTables::lazy(txn);
            read(&tables, tables.number_or_unknown(&topic)?)
        })
    }

    /// Runs a write and commits it, or rolls it back on error.
    pub(crate) fn write<T>(
        &self,
        doing: &'static str,
        write: impl FnOnce(&mut WriteTxn<'_>) -> Result<T>,
    ) -> Result<T, StoreError> {
        let run = || {
            self.check_file()?;
            self.write_with(&mut *self.writer()?, write)
        };
        run().map_err(|cause| self.error(doing, cause))
    }

    pub(crate) fn write_with<T>(
        &self,
        writer: &mut WriteState,
        write: impl FnOnce(&mut WriteTxn<'_>) -> Result<T>,
    ) -> Result<T> {
        // This write may change anything that the cached chain end assumes.
        writer.chain = None;
        // Deferred entries were promised their positions, so they go first.
        self.apply_backlog()?;
        self.transaction(write, |txn, redo| writer.wal.commit(txn, redo))
    }

    /// Runs a transaction and notifies the projections of its end, even after a panic. `commit`
    /// gets [`WriteTxn::redo`].
    pub(crate) fn transaction<T>(
        &self,
        write: impl FnOnce(&mut WriteTxn<'_>) -> Result<T>,
        commit: impl FnOnce(WriteTransaction, Option<&[u8]>) -> Result<()>,
    ) -> Result<T> {
        for projection in self.projections() {
            projection.invalidate();
        }
        let done = catch_panic(|| {
            let inner = self.inner.db.begin_write()?;
            let (value, redo) = {
                let mut txn = WriteTxn {
                    store: self,
                    inner: &inner,
                    tables: Tables::open(&inner)?.with_buckets(self.offload_reader_in_write()),
                    redo: None,
                };
                let value = write(&mut txn)?;
                // Replay runs while the store opens, when it has no bucket to read from.
                if txn.tables.offloaded.was_used() {
                    txn.redo = None;
                }
                (value, txn.redo)
            };
            commit(inner, redo.as_deref())?;
            Ok(value)
        });
        for projection in self.projections() {
            projection.ended(done.is_ok());
        }
        done
    }

    /// The right to write, unless the store has failed.
    pub(crate) fn writer(&self) -> Result<MutexGuard<'_, WriteState>> {
        let writer = self.wait_for_writer();
        match self.failure() {
            Some(why) => Err(StoreFault::Closed(why.to_owned()).into()),
            None => Ok(writer),
        }
    }

    /// The right to write, if nobody has it now.
    pub(crate) fn idle_writer(&self) -> Option<MutexGuard<'_, WriteState>> {
        let writer = self.inner.writer.try_lock()?;
        if self.failure().is_some() {
            return None;
        }
        Some(writer)
    }

    fn wait_for_writer(&self) -> MutexGuard<'_, WriteState> {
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

    pub(crate) fn options(&self) -> &StoreOptions {
        &self.inner.options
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

/// A panic must not kill the disk thread, which other tasks are waiting on.
pub(crate) fn catch_panic<T>(run: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|_| Err(StoreFault::Panicked.into()))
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
    fn offloads(&self, topic: TopicId) -> bool {
        self.is_offloading(topic)
    }

    fn is_backlogged(&self, topic: TopicId) -> bool {
        self.has_offload_backlog(topic)
    }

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

//! A file that can queue the writes of one redb commit, so that nobody waits for the disk
//! (`STO-26`).
//!
//! Queued operations reach the file in their order, and before any later one. Whenever the power
//! fails, the file is therefore in a state that redb itself would have left.

use std::{
    collections::BTreeMap,
    io,
    sync::Arc,
    thread::{self, ThreadId},
};

use parking_lot::{Condvar, Mutex};
use redb::{BackendError, StorageBackend};

use crate::file::forward_locks;

/// Writes between two syncs of [`QueuedWrites::write_out`]. A sync of the write-ahead log may have
/// to wait for this many.
const PACED_WRITES: usize = 64;

/// Bytes of other writes that may join the queue. Once redb's cache is full, each read of the file
/// writes a changed page to make room, and would otherwise wait for the whole queue.
const JOINED_BYTES_MAX: usize = 8 * 1024 * 1024;

#[derive(Debug)]
pub(crate) struct WriteBehind {
    file: Box<dyn StorageBackend>,
    queue: Mutex<Queue>,
    /// Signals that the queue's commit has ended.
    committed: Condvar,
    /// Held while a queued operation is carried out, which keeps them in order.
    writing: Mutex<()>,
}

/// Bounded by redb's write buffer, because it takes a single commit, and by [`JOINED_BYTES_MAX`].
#[derive(Debug, Default)]
struct Queue {
    commit: Option<Commit>,
    operations: Vec<Operation>,
    done: usize,
    joined_bytes: usize,
    /// The latest bytes for each offset.
    writes: BTreeMap<u64, Arc<[u8]>>,
    /// After a failed sync the kernel may have dropped the pages, so nothing is tried again.
    failure: Option<(io::ErrorKind, String)>,
}

/// The commit that fills the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Commit {
    Expected,
    RunningOn(ThreadId),
}

impl Queue {
    /// Whether the caller is the commit. Any other thread relies on its syncs.
    fn is_filled_by_caller(&self) -> bool {
        matches!(self.commit, Some(Commit::RunningOn(id)) if id == thread::current().id())
    }

    fn is_busy(&self) -> bool {
        let has_work = self.commit.is_some() || !self.operations.is_empty();
        has_work && self.failure.is_none()
    }
}

#[derive(Debug, Clone)]
enum Operation {
    Write(u64, Arc<[u8]>),
    Sync,
}

/// The writes of a flush that have yet to reach the disk.
#[derive(Debug)]
#[must_use = "otherwise the next flush waits for all of them"]
pub struct QueuedWrites(Arc<WriteBehind>);

impl QueuedWrites {
    /// Writes them a few at a time. Call it on another thread than the writer's. The next
    /// flush reports a failure.
    pub fn write_out(self) {
        let mut unsynced = 0;
        while matches!(self.0.step(), Ok(true)) {
            unsynced += 1;
            if unsynced == PACED_WRITES {
                unsynced = 0;
                let _writing = self.0.writing.lock();
                if let Err(error) = self.0.file.sync_data() {
                    self.0.fail(&error.into());
                }
            }
        }
    }
}

impl WriteBehind {
    pub(crate) fn new(file: impl StorageBackend) -> Arc<Self> {
        Arc::new(Self {
            file: Box::new(file),
            queue: Mutex::default(),
            committed: Condvar::new(),
            writing: Mutex::new(()),
        })
    }

    /// Reserves the queue for a commit that is about to run, perhaps on another thread.
    pub(crate) fn reserve(self: &Arc<Self>) -> io::Result<Reservation> {
        // The queue holds one commit at a time, which bounds its memory.
        self.wait_for_commit();
        self.drain()?;
        self.queue.lock().commit = Some(Commit::Expected);
        Ok(Reservation(Arc::clone(self)))
    }

    pub(crate) fn is_reserved(&self) -> bool {
        self.queue.lock().commit.is_some()
    }

    /// Waits until the queue is not reserved.
    pub(crate) fn wait_for_commit(&self) {
        let mut queue = self.queue.lock();
        while queue.commit.is_some() {
            self.committed.wait(&mut queue);
        }
    }

    /// Whether a commit is still on its way to the disk.
    pub(crate) fn is_busy(&self) -> bool {
        self.queue.lock().is_busy()
    }

    /// Carries out all queued operations on this thread.
    fn drain(&self) -> io::Result<()> {
        while self.step()? {}
        Ok(())
    }

    /// Carries out the next operation. Returns false if there is none.
    fn step(&self) -> io::Result<bool> {
        let _writing = self.writing.lock();
        let operation = {
            let mut queue = self.queue.lock();
            if let Some((kind, cause)) = &queue.failure {
                return Err(io::Error::new(*kind, cause.clone()));
            }
            let Some(next) = queue.operations.get(queue.done).cloned() else {
                let finished = (
                    std::mem::take(&mut queue.operations),
                    std::mem::take(&mut queue.writes),
                );
                queue.done = 0;
                queue.joined_bytes = 0;
                // Freeing megabytes must not hold up readers.
                drop(queue);
                drop(finished);
                return Ok(false);
            };
            next
        };
        let outcome = match operation {
            Operation::Write(offset, bytes) => self.file.write(offset, &bytes),
            Operation::Sync => self.file.sync_data(),
        };
        outcome
            .map_err(io::Error::from)
            .inspect_err(|error| self.fail(error))?;
        self.queue.lock().done += 1;
        Ok(true)
    }

    fn fail(&self, error: &io::Error) {
        let failure = (error.kind(), error.to_string());
        self.queue.lock().failure.get_or_insert(failure);
    }
}

/// The right to fill the queue with one commit.
#[derive(Debug)]
pub(crate) struct Reservation(Arc<WriteBehind>);

impl Reservation {
    /// Queues what `commit` writes.
    pub(crate) fn fill<E>(self, commit: impl FnOnce() -> Result<(), E>) -> Result<QueuedWrites, E> {
        self.0.queue.lock().commit = Some(Commit::RunningOn(thread::current().id()));
        commit()?;
        Ok(QueuedWrites(Arc::clone(&self.0)))
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.0.queue.lock().commit = None;
        self.0.committed.notify_all();
    }
}

/// The handle that redb owns.
#[derive(Debug, Clone)]
pub(crate) struct WriteBehindFile(pub(crate) Arc<WriteBehind>);

impl std::ops::Deref for WriteBehindFile {
    type Target = WriteBehind;

    fn deref(&self) -> &WriteBehind {
        &self.0
    }
}

impl StorageBackend for WriteBehindFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let queue = self.queue.lock();
        // redb believes that the queued pages are written, so reads must see them.
        let last = queue.writes.range(..offset + out.len() as u64).next_back();
        let overlap = last.filter(|(start, bytes)| **start + bytes.len() as u64 > offset);
        let Some((start, bytes)) = overlap else {
            drop(queue);
            return self.file.read(offset, out);
        };
        if *start == offset && bytes.len() == out.len() {
            out.copy_from_slice(bytes);
            return Ok(());
        }
        // The read does not match one queued write exactly, so the file has to answer it.
        drop(queue);
        self.drain()?;
        self.file.read(offset, out)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        self.drain()?;
        self.file.set_len(length)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut queue = self.queue.lock();
        if queue.is_filled_by_caller() {
            // redb relies on syncs to order its writes, so each keeps its place in the queue.
            queue.operations.push(Operation::Sync);
            return Ok(());
        }
        drop(queue);
        self.drain()?;
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut queue = self.queue.lock();
        let may_join = queue.is_busy() && queue.joined_bytes < JOINED_BYTES_MAX;
        let is_commit = queue.is_filled_by_caller();
        if is_commit || may_join {
            if !is_commit {
                queue.joined_bytes += data.len();
            }
            let bytes: Arc<[u8]> = data.into();
            queue.writes.insert(offset, Arc::clone(&bytes));
            queue.operations.push(Operation::Write(offset, bytes));
            return Ok(());
        }
        drop(queue);
        self.drain()?;
        self.file.write(offset, data)
    }

    fn close(&self) -> Result<(), BackendError> {
        let drained = self.drain();
        self.file.close()?;
        Ok(drained?)
    }

    forward_locks!(bool: try_lock_range try_lock_shared_range query_lock_range);
    forward_locks!((): lock_range lock_shared_range unlock_range);
}

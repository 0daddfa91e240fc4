//! A file that can queue the writes of one redb commit, so that nobody waits for the disk
//! (`STO-26`).
//!
//! Queued operations reach the file in their order, and before any later one. Whenever the power
//! fails, the file is therefore in a state that redb itself would have left.

use std::{collections::BTreeMap, io, sync::Arc};

use parking_lot::Mutex;
use redb::StorageBackend;

use crate::file::forward_locks;

/// Writes between two syncs of [`QueuedWrites::write_out`]. A sync of the write-ahead log may have
/// to wait for this many.
const PACED_WRITES: usize = 64;

#[derive(Debug)]
pub(crate) struct WriteBehind {
    file: Box<dyn StorageBackend>,
    queue: Mutex<Queue>,
    /// Held while a queued operation is carried out, which keeps them in order.
    writing: Mutex<()>,
}

/// Bounded by redb's write buffer, because it takes a single commit.
#[derive(Debug, Default)]
struct Queue {
    is_open: bool,
    operations: Vec<Operation>,
    done: usize,
    /// The latest bytes for each offset.
    writes: BTreeMap<u64, Arc<[u8]>>,
    /// After a failed sync the kernel may have dropped the pages, so nothing is tried again.
    failure: Option<(io::ErrorKind, String)>,
}

#[derive(Debug, Clone)]
enum Operation {
    Write(u64, Arc<[u8]>),
    Sync,
}

/// The writes of a flush that have yet to reach the disk.
#[derive(Debug)]
#[must_use = "otherwise the next flush waits for all of them"]
pub struct QueuedWrites(pub(crate) Arc<WriteBehind>);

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
                    self.0.fail(&error);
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
            writing: Mutex::new(()),
        })
    }

    /// Queues what `commit` writes.
    pub(crate) fn queue<T>(&self, commit: impl FnOnce() -> T) -> io::Result<T> {
        // The queue holds one commit at a time, which bounds its memory.
        self.drain()?;
        self.queue.lock().is_open = true;
        let _closes = CloseQueue(self);
        Ok(commit())
    }

    /// Whether queued operations are still on their way to the disk.
    pub(crate) fn is_busy(&self) -> bool {
        let queue = self.queue.lock();
        !queue.operations.is_empty() && queue.failure.is_none()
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
        outcome.inspect_err(|error| self.fail(error))?;
        self.queue.lock().done += 1;
        Ok(true)
    }

    fn fail(&self, error: &io::Error) {
        let failure = (error.kind(), error.to_string());
        self.queue.lock().failure.get_or_insert(failure);
    }
}

/// Closes the queue even after a panic.
struct CloseQueue<'a>(&'a WriteBehind);

impl Drop for CloseQueue<'_> {
    fn drop(&mut self) {
        self.0.queue.lock().is_open = false;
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
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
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

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.drain()?;
        self.file.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut queue = self.queue.lock();
        if queue.is_open {
            // redb relies on syncs to order its writes, so each keeps its place in the queue.
            queue.operations.push(Operation::Sync);
            return Ok(());
        }
        drop(queue);
        self.drain()?;
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let mut queue = self.queue.lock();
        if queue.is_open {
            let bytes: Arc<[u8]> = data.into();
            queue.writes.insert(offset, Arc::clone(&bytes));
            queue.operations.push(Operation::Write(offset, bytes));
            return Ok(());
        }
        drop(queue);
        self.drain()?;
        self.file.write(offset, data)
    }

    fn close(&self) -> io::Result<()> {
        let drained = self.drain();
        self.file.close().and(drained)
    }

    forward_locks!(bool: try_lock_range try_lock_shared_range query_lock_range);
    forward_locks!((): lock_range lock_shared_range unlock_range);
}

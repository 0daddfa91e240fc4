//! Flushes that do not hold up a steady stream of small commits (`STO-26`).
//!
//! Each small commit changes a few random index pages. A flush of thousands takes a tenth of a
//! second, most of it for the disk. So another thread commits it to a queue and writes that out,
//! and the write-ahead log goes on meanwhile. Only a flush that has few commits left to cover is
//! waited for, and rewinds the log.

use redb::WriteTransaction;

use crate::{
    error::{Cause, Result, StoreError, StoreFault},
    store::{Store, WriteState, catch_panic, commit_durably},
    wal::write_behind::{QueuedWrites, Reservation},
};

/// Transactions after which a flush is due. The next one waits while their pages are copied to the
/// queue, which takes about as long as ten commits. Deferred commits do not wait, so they do not
/// count: the rarer the flushes, the more changes share a page.
const DUE_TRANSACTIONS: u32 = 1_024;

/// Records after which a flush is due once the log is half full. Fewer and larger records are a
/// bulk load, which fills the log faster than a queue would be written.
const DUE_RECORDS_WHEN_HALF_FULL: u32 = 256;

/// Records for whose pages it is acceptable to wait.
const WAITED_RECORDS_MAX: u32 = 8;

/// Queued flushes in a row. Each covers the commits made while the one before was written, so
/// they shrink, unless the disk is too slow.
const QUEUED_MAX: u8 = 4;

/// What has happened since the write-ahead log was last rewound.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct FlushProgress {
    /// Records since the last flush of either kind.
    pub(crate) records: u32,
    /// Those of them whose commits were not deferred.
    pub(crate) transactions: u32,
    /// Queued flushes in a row.
    queued: u8,
}

impl FlushProgress {
    fn is_due(self, is_half_full: bool) -> bool {
        let is_filling_up = is_half_full && self.records >= DUE_RECORDS_WHEN_HALF_FULL;
        // A queued flush does not rewind the log, so flushes stay due until an ordinary one has.
        self.queued > 0 || is_filling_up || self.transactions >= DUE_TRANSACTIONS
    }

    fn is_worth_queueing(self) -> bool {
        self.records > WAITED_RECORDS_MAX && self.queued < QUEUED_MAX
    }
}

/// A flush that has begun. Until it is committed or dropped, the store can only defer commits.
#[must_use = "it holds the store's only write transaction"]
pub struct QueuedFlush {
    txn: WriteTransaction,
    reservation: Reservation,
}

impl QueuedFlush {
    /// Commits it to a queue in memory. Call it on another thread than the writer's. After an
    /// error, the store refuses every transaction.
    pub fn commit(self) -> Result<QueuedWrites, StoreFault> {
        let commit = || catch_panic(|| commit_durably(self.txn));
        self.reservation.fill(commit).map_err(Cause::into_fault)
    }
}

impl std::fmt::Debug for QueuedFlush {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("QueuedFlush")
    }
}

impl Store {
    /// Whether calling [`Store::flush_wal`] now would spare a later commit a long wait. Cheap.
    pub fn is_flush_due(&self) -> bool {
        let Some(mut writer) = self.idle_writer() else {
            return false;
        };
        let is_half_full = writer.wal.is_half_full();
        let progress = writer.wal.progress();
        progress.is_some_and(|progress| progress.is_due(is_half_full))
            && !self.inner.write_behind.is_busy()
    }

    /// Moves the write-ahead log's commits to the store's file. If that is much work, it returns
    /// the flush for another thread, and is due again when that is written.
    pub fn flush_wal(&self) -> Result<Option<QueuedFlush>, StoreError> {
        let run = || {
            let writer = &mut *self.writer()?;
            let progress = writer.wal.progress();
            if progress.is_some_and(|progress| progress.is_worth_queueing()) {
                return self.queue_flush(writer).map(Some);
            }
            // An empty transaction has no record, so it is an ordinary flush.
            self.write_with(writer, |_| Ok(None))
        };
        run().map_err(|cause| self.error("flush the write-ahead log of", cause))
    }

    /// Begins a flush whose writes go to the queue instead of the disk.
    fn queue_flush(&self, writer: &mut WriteState) -> Result<QueuedFlush> {
        // Otherwise the last flush, which is waited for, would get the whole backlog.
        self.apply_backlog()?;
        // The transaction changes no row, so the projections need not know of it. Nor does it
        // rewind the WAL: until the queue is written, a crash recovers from the previous flush, and
        // needs every record since then.
        let txn = self.inner.db.begin_write()?;
        let reservation = self.inner.write_behind.reserve()?;
        if let Some(progress) = writer.wal.progress() {
            *progress = FlushProgress {
                queued: progress.queued + 1,
                ..FlushProgress::default()
            };
        }
        Ok(QueuedFlush { txn, reservation })
    }
}

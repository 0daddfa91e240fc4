//! Flushes that do not hold up a steady stream of small commits (`STO-26`).
//!
//! Each small commit changes a few random index pages. A flush of thousands takes a tenth of a
//! second, nearly all of it for the disk. So it is queued, and the write-ahead log goes on
//! meanwhile. Only a flush that has few commits left to cover is waited for, and rewinds the log.

use std::sync::Arc;

use crate::{
    error::{Result, StoreError},
    file::format,
    store::{Store, WriteState, commit_durably},
    wal::write_behind::QueuedWrites,
};

/// Records after which a flush is due. Copying their pages to the queue takes about as long as
/// ten commits. Fewer would shorten that little, and write the same pages more often.
const DUE_RECORDS: u32 = 1_024;

/// The same once the log is half full. Fewer and larger records are a bulk load, which fills the
/// log faster than a queue would be written.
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
    /// Queued flushes in a row.
    queued: u8,
}

impl FlushProgress {
    fn is_due(self, is_half_full: bool) -> bool {
        let records_min = if is_half_full {
            DUE_RECORDS_WHEN_HALF_FULL
        } else {
            DUE_RECORDS
        };
        // A queued flush does not rewind the log, so flushes stay due until an ordinary one has.
        self.queued > 0 || self.records >= records_min
    }

    fn is_worth_queueing(self) -> bool {
        self.records > WAITED_RECORDS_MAX && self.queued < QUEUED_MAX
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
    /// the writes for another thread, and is due again when they are done.
    pub fn flush_wal(&self) -> Result<Option<QueuedWrites>, StoreError> {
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

    /// Commits a flush whose writes go to the queue instead of the disk.
    fn queue_flush(&self, writer: &mut WriteState) -> Result<QueuedWrites> {
        // The position is after the records of the backlog, so the flush must contain their
        // entries.
        self.apply_backlog()?;
        let file = &self.inner.write_behind;
        // The WAL is not rewound. Until the queue is written, a crash recovers from the previous
        // flush, and needs every record since then.
        let position = writer.wal.position();
        self.transaction(
            |_| Ok(()),
            |txn, _| {
                format::set_wal_position(&txn, position)?;
                file.queue(|| commit_durably(txn))?
            },
        )?;
        if let Some(progress) = writer.wal.progress() {
            progress.records = 0;
            progress.queued += 1;
        }
        Ok(QueuedWrites(Arc::clone(file)))
    }
}

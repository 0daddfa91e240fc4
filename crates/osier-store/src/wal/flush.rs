//! Checkpoints that do not hold up a steady stream of small commits (`STO-26`).
//!
//! Each small commit changes a few random index pages. A checkpoint of thousands takes a tenth of a
//! second, nearly all of it for the disk. So it is queued, and the write-ahead log goes on meanwhile.
//! Only a checkpoint that has few commits left to cover is waited for, and rewinds the log.

use std::sync::Arc;

use crate::{
    error::{Result, StoreError},
    file::format,
    store::{Store, Writer, commit_durably},
    wal::write_behind::QueuedWrites,
};

/// Records after which a checkpoint is due. Copying their pages to the queue takes about as long as
/// ten commits. Fewer would shorten that little, and write the same pages more often.
const DUE_RECORDS: u32 = 1_024;

/// The same once the log is half full. Fewer and larger records are a bulk load, which fills the log
/// faster than a queue would be written.
const DUE_RECORDS_WHEN_HALF_FULL: u32 = 256;

/// Records for whose pages it is acceptable to wait.
const WAITED_RECORDS_MAX: u32 = 8;

/// Queued checkpoints in a row. Each covers the commits made while the one before was written, so
/// they shrink, unless the disk is too slow.
const QUEUED_MAX: u8 = 4;

/// What has happened since the write-ahead log was last rewound.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Progress {
    /// Records since the last checkpoint of either kind.
    pub(crate) records: u32,
    queued: u8,
}

impl Progress {
    fn is_due(self, is_half_full: bool) -> bool {
        let records_min = if is_half_full {
            DUE_RECORDS_WHEN_HALF_FULL
        } else {
            DUE_RECORDS
        };
        self.queued > 0 || self.records >= records_min
    }

    fn is_worth_queueing(self) -> bool {
        self.records > WAITED_RECORDS_MAX && self.queued < QUEUED_MAX
    }
}

impl Store {
    /// Whether calling [`Store::checkpoint`] now would spare a later commit a long wait. Cheap.
    pub fn is_flush_due(&self) -> bool {
        let Some(mut writer) = self.idle_writer() else {
            return false;
        };
        let is_half_full = writer.wal.is_half_full();
        let progress = writer.wal.progress();
        progress.is_some_and(|it| it.is_due(is_half_full)) && !self.inner.write_behind.is_busy()
    }

    /// Moves the write-ahead log's commits to the store's file. If that is much work, it returns
    /// the writes for another thread, and is due again when they are done.
    pub fn flush_wal(&self) -> Result<Option<QueuedWrites>, StoreError> {
        let run = || {
            let writer = &mut *self.writer()?;
            if writer
                .wal
                .progress()
                .is_some_and(|it| it.is_worth_queueing())
            {
                return self.queue_checkpoint(writer).map(Some);
            }
            self.write_with(writer, |_| Ok(None))
        };
        run().map_err(|cause| self.error("write a checkpoint of", cause))
    }

    /// The checkpoint keeps the log's position, because its records are needed until it is written.
    fn queue_checkpoint(&self, writer: &mut Writer) -> Result<QueuedWrites> {
        self.apply_backlog()?;
        let file = &self.inner.write_behind;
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

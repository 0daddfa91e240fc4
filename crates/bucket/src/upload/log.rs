//! Reads ranges of the local log on blocking threads.

use std::sync::Arc;

use bytes::Bytes;
use osier_core::SetSum;
use osier_proto::{Lsn, View};
use parking_lot::Mutex;

use crate::{
    error::Result,
    limit::{BLOCK_BYTES, BLOCK_ENTRIES_MAX},
    seal::{Hash, Keys},
    segment::{Row, RowDigest, Segment, SegmentBuilder},
};

pub(super) struct Log(Arc<Mutex<Box<dyn View>>>);

/// The positions greater than `after`, up to and including `last`.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogRange {
    pub(super) after: Lsn,
    pub(super) last: Lsn,
}

impl Log {
    pub(super) fn new(view: Box<dyn View>) -> Self {
        Self(Arc::new(Mutex::new(view)))
    }

    /// Builds the first segment of a range, unless the range is empty.
    pub(super) async fn segment(
        &self,
        keys: Arc<Keys>,
        mut range: LogRange,
    ) -> Result<Option<(Segment, Bytes)>> {
        self.read(move |view| {
            let mut builder = SegmentBuilder::default();
            while !builder.is_full()
                && let Some(rows) = range.next_block(view)?
            {
                builder.push_block(&keys, &rows)?;
            }
            Ok(builder.finish(&keys))
        })
        .await
    }

    /// The sum and content hash that a segment of the whole range would have.
    pub(super) async fn fingerprint(&self, mut range: LogRange) -> Result<(SetSum, Hash)> {
        self.read(move |view| {
            let (mut set, mut content) = (SetSum::EMPTY, RowDigest::default());
            while let Some(rows) = range.next_block(view)? {
                set.add(&rows.iter().map(|(_, entry)| entry.hash()).collect());
                content.update(&rows);
            }
            Ok((set, content.finish()))
        })
        .await
    }

    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn View) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let view = Arc::clone(&self.0);
        tokio::task::spawn_blocking(move || read(&**view.lock())).await?
    }
}

impl LogRange {
    fn next_block(&mut self, view: &dyn View) -> Result<Option<Vec<Row>>> {
        if self.after >= self.last {
            return Ok(None);
        }
        let mut rows = view
            .log(self.after, BLOCK_ENTRIES_MAX, BLOCK_BYTES)?
            .entries;
        rows.retain(|(lsn, _)| *lsn <= self.last);
        self.after = rows.last().map_or(self.last, |(lsn, _)| *lsn);
        Ok((!rows.is_empty()).then_some(rows))
    }
}

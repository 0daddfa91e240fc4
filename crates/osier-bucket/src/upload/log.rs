//! Reads ranges of the local log (`BKT-204`).
//!
//! A snapshot stops the store from reusing pages, so none is held during a request.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use osier_core::{Entry, OrderKey, SetSum, TopicId, Verified};
use osier_session::{LogRow, Lsn, Source, View};

use crate::{
    blocking::blocking,
    error::Result,
    limit::{BLOCK_BYTES, BLOCK_ENTRIES_MAX},
    offload::OffloadSources,
    seal::Hash,
    segment::{Row, RowDigest, Segment, SegmentBuilder},
    topic_copy::TopicCopy,
};

/// Lost entries per placeholder: as many as a segment of the smallest ones has.
const PLACEHOLDER_ENTRIES_MAX: usize = 65_536;

/// It blocks on the disk.
type Keeper = dyn Fn(&[Verified<Entry>]) -> Result<()> + Send + Sync;

/// One topic's log, and the copies that have its offloaded entries.
#[derive(Clone)]
pub struct Log {
    source: Arc<dyn Source>,
    topic: TopicId,
    sources: Arc<OffloadSources>,
    /// Takes the revoked entries that leave the bucket.
    keeper: Option<Arc<Keeper>>,
}

/// The positions greater than `after`, up to and including `last`.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogRange {
    pub(super) after: Lsn,
    pub(super) last: Lsn,
}

/// What the disk alone says of a range.
#[derive(Debug, Clone, Copy)]
pub(super) struct Survey {
    pub(super) set: SetSum,
    /// The content hash that a segment of the range would have. `None` if an entry is offloaded.
    pub(super) content: Option<Hash>,
    pub(super) dropped_items: u64,
}

impl Log {
    pub fn new(source: Arc<dyn Source>, topic: TopicId, sources: Arc<OffloadSources>) -> Self {
        Self {
            source,
            topic,
            sources,
            keeper: None,
        }
    }

    #[cfg(feature = "service")]
    #[must_use]
    pub(crate) fn with_keeper(self, keeper: Arc<Keeper>) -> Self {
        Self {
            keeper: Some(keeper),
            ..self
        }
    }

    pub(super) async fn set_aside(&self, entries: Vec<Verified<Entry>>) -> Result<()> {
        let Some(keeper) = self.keeper.clone().filter(|_| !entries.is_empty()) else {
            return Ok(());
        };
        blocking(move || keeper(&entries)).await
    }

    /// Builds the first segment of a range, unless the range is empty. If it begins with entries
    /// that are lost, that is a placeholder, which has no object.
    pub(super) async fn segment(
        &self,
        copy: &TopicCopy,
        mut range: LogRange,
    ) -> Result<Option<(Segment, Option<Bytes>)>> {
        let mut builder = SegmentBuilder::default();
        let sizes = copy.sizes;
        while builder.entry_bytes() < sizes.segment_bytes {
            let rows = self.block(range, sizes.block_entries).await?;
            let Some((last, _)) = rows.last() else { break };
            range.after = *last;
            let keys = Arc::clone(&copy.keys);
            let push = move || builder.push_block(&keys, &rows).map(|()| builder);
            builder = blocking(push).await?;
        }
        let keys = Arc::clone(&copy.keys);
        if let Some((segment, object)) = blocking(move || Ok(builder.finish(&keys))).await? {
            return Ok(Some((segment, Some(object))));
        }
        let lost = self.lost_run(range).await?;
        let placeholder = Segment::placeholder(&lost, sizes.segment_bytes);
        Ok(placeholder.map(|segment| (segment, None)))
    }

    pub(super) async fn survey(&self, mut range: LogRange) -> Result<Survey> {
        self.read(move |view| {
            let mut set = SetSum::EMPTY;
            let mut dropped_items = 0;
            let mut content = Some(RowDigest::default());
            loop {
                let rows = range.rows(view, BLOCK_ENTRIES_MAX)?;
                let Some((last, _)) = rows.last() else { break };
                range.after = *last;
                for (lsn, row) in rows {
                    set.insert(&row.hash());
                    dropped_items += row.dropped_items() as u64;
                    match (row, &mut content) {
                        (LogRow::Local(entry), Some(content)) => content.update(&(lsn, entry)),
                        _ => content = None,
                    }
                }
            }
            Ok(Survey {
                set,
                content: content.map(|digest| digest.finish()),
                dropped_items,
            })
        })
        .await
    }

    /// Runs `read` on a snapshot of its own.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn View) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let source = Arc::clone(&self.source);
        let topic = self.topic;
        blocking(move || read(&*source.view(topic)?)).await
    }

    /// The first block of a range. It ends before an entry that is lost.
    async fn block(&self, range: LogRange, entries_max: usize) -> Result<Vec<Row>> {
        let mut block = Vec::new();
        let mut bytes = 0;
        for (lsn, row) in self.read(move |view| range.rows(view, entries_max)).await? {
            let entry = match row {
                LogRow::Local(entry) => entry,
                LogRow::Offloaded(stub) => match self.sources.entry(&stub.key).await? {
                    Some(entry) => stub.restore(&entry),
                    None => break,
                },
            };
            bytes += entry.size();
            if bytes > BLOCK_BYTES && !block.is_empty() {
                break;
            }
            block.push((lsn, entry));
        }
        Ok(block)
    }

    /// The entries at the start of a range that no copy has. The first counts as lost, since
    /// [`Self::block`] has just found so, and the upload must get past it.
    async fn lost_run(&self, mut range: LogRange) -> Result<Vec<(Lsn, OrderKey)>> {
        let mut lost = Vec::new();
        while lost.len() < PLACEHOLDER_ENTRIES_MAX {
            let read = move |view: &dyn View| range.rows(view, BLOCK_ENTRIES_MAX);
            let rows = self.read(read).await?;
            let Some((last, _)) = rows.last() else { break };
            range.after = *last;
            for (lsn, row) in rows {
                let LogRow::Offloaded(stub) = row else {
                    return Ok(lost);
                };
                if !lost.is_empty() && self.sources.entry(&stub.key).await?.is_some() {
                    return Ok(lost);
                }
                lost.push((lsn, stub.key));
            }
        }
        Ok(lost)
    }
}

impl LogRange {
    /// The first rows of the range, at most a block of them.
    fn rows(self, view: &dyn View, rows_max: usize) -> Result<Vec<(Lsn, LogRow)>> {
        if self.after >= self.last {
            return Ok(Vec::new());
        }
        let mut rows = view.rows(self.after, rows_max, BLOCK_BYTES)?.rows;
        rows.retain(|(lsn, _)| *lsn <= self.last);
        Ok(rows)
    }
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Log({:?})", self.topic)
    }
}

//! The index's files.
//!
//! tantivy deletes a document by marking it, and its words stay until the segment is rewritten. To
//! put a deadline on that, we run all merges ourselves and keep segments small.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    path::Path,
    time::Instant,
};

use osier_nostr::{Event, EventId};
use tantivy::{
    Index, IndexReader, IndexWriter, ReloadPolicy, Searcher, TantivyError,
    directory::{MmapDirectory, error::OpenReadError},
    error::DataCorruption,
    index::SegmentId,
    indexer::{IndexWriterOptions, LogMergePolicy, MergePolicy, NoMergePolicy},
};

use crate::fulltext::{directory, error::Result, limit, schema, segment};

pub(super) struct SearchWriter {
    inner: IndexWriter,
    reader: IndexReader,
    has_uncommitted: bool,
    uncommitted_bytes: usize,
    /// Segments to rewrite with the next commit.
    erase_now: BTreeSet<SegmentId>,
    /// Segments to rewrite after a deadline, one per commit.
    erase_later: BTreeMap<SegmentId, Instant>,
}

/// When a deleted event's words leave the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Erase {
    Now,
    After(Instant),
}

impl SearchWriter {
    /// Opens the index, or starts an empty one if it is missing, damaged or of another format.
    pub(super) fn open(dir: &Path, now: Instant) -> Result<Self> {
        Self::try_open(dir, now).or_else(|error| {
            if is_environmental(&error) {
                return Err(error.into());
            }
            tracing::warn!(%error, "rebuilding the search index");
            directory::remove(dir)?;
            Ok(Self::try_open(dir, now)?)
        })
    }

    fn try_open(dir: &Path, now: Instant) -> tantivy::Result<Self> {
        osier_fs::create_private_dir(dir)?;
        let index = Index::open_or_create(MmapDirectory::open(dir)?, schema::schema())?;
        if let Some(file) = index.validate_checksum()?.into_iter().next() {
            let damage = DataCorruption::new(file, "wrong checksum".to_owned());
            return Err(TantivyError::DataCorruption(damage));
        }
        let options = IndexWriterOptions::builder()
            .memory_budget_per_thread(limit::WRITER_BYTES)
            .num_merge_threads(1);
        let inner = index.writer_with_options(options.build())?;
        inner.set_merge_policy(Box::new(NoMergePolicy));
        // A crash may have interrupted an erasure.
        inner.garbage_collect_files().wait()?;
        let segments = index.searchable_segment_metas()?;
        let unerased = segments.iter().filter(|segment| segment.has_deletes());
        let reader = index.reader_builder().reload_policy(ReloadPolicy::Manual);
        Ok(Self {
            inner,
            reader: reader.try_into()?,
            has_uncommitted: false,
            uncommitted_bytes: 0,
            erase_now: BTreeSet::new(),
            erase_later: unerased.map(|segment| (segment.id(), now)).collect(),
        })
    }

    /// The index as of the last commit.
    pub(super) fn searcher(&self) -> Searcher {
        self.reader.searcher()
    }

    /// Adds an event unless the last commit has it.
    pub(super) fn add(&mut self, event: &Event) -> Result<()> {
        let key = schema::key(&event.id());
        for segment in self.searcher().segment_readers() {
            if segment::find(segment, &key)?.is_some_and(|doc| !segment.is_deleted(doc)) {
                return Ok(());
            }
        }
        self.inner.add_document(schema::document(event))?;
        self.has_uncommitted = true;
        self.uncommitted_bytes += event.json().len();
        // tantivy bounds its queue by documents, not by bytes.
        if self.uncommitted_bytes > limit::WRITER_BYTES {
            self.inner.commit()?;
            self.uncommitted_bytes = 0;
        }
        Ok(())
    }

    pub(super) fn delete(&mut self, id: &EventId, erase: Erase) -> Result<()> {
        let key = schema::key(id);
        for segment in self.searcher().segment_readers() {
            if segment::find(segment, &key)?.is_none() {
                continue;
            }
            self.inner.delete_term(key.clone());
            self.has_uncommitted = true;
            if let Erase::After(deadline) = erase {
                let due = self
                    .erase_later
                    .entry(segment.segment_id())
                    .or_insert(deadline);
                *due = deadline.min(*due);
            } else {
                self.erase_now.insert(segment.segment_id());
            }
        }
        Ok(())
    }

    /// Makes the changes durable and erases what is due. Touches no file if there is nothing to do.
    pub(super) fn commit(&mut self, now: Instant) -> Result<()> {
        if !take(&mut self.has_uncommitted) && self.most_overdue(now).is_none() {
            return Ok(());
        }
        self.inner.commit()?;
        self.uncommitted_bytes = 0;
        // The commit has dropped the segments without a live document.
        let segments = self.inner.index().searchable_segment_ids()?;
        self.erase_later.retain(|id, _| segments.contains(id));
        self.erase_now.extend(self.most_overdue(now));
        for segment in take(&mut self.erase_now) {
            if segments.contains(&segment) {
                self.inner.merge(&[segment]).wait()?;
            }
        }
        self.merge_small_segments()?;
        self.inner.garbage_collect_files().wait()?;
        let segments = self.inner.index().searchable_segment_ids()?;
        self.erase_later.retain(|id, _| segments.contains(id));
        Ok(self.reader.reload()?)
    }

    fn most_overdue(&self, now: Instant) -> Option<SegmentId> {
        let (segment, deadline) = self.erase_later.iter().min_by_key(|(_, at)| **at)?;
        (*deadline <= now).then_some(*segment)
    }

    fn merge_small_segments(&mut self) -> Result<()> {
        let mut policy = LogMergePolicy::default();
        policy.set_max_docs_before_merge(limit::MERGED_EVENTS_MAX);
        // Most commits are tiny. With the defaults, every seventh would rewrite 10,000 events.
        policy.set_min_layer_size(64);
        policy.set_level_log_size(2.0);
        let segments = self.inner.index().searchable_segment_metas()?;
        for candidate in policy.compute_merge_candidates(&segments) {
            self.inner.merge(&candidate.0).wait()?;
        }
        Ok(())
    }
}

/// Whether the cause lies outside the files, as with a full disk, so that a rebuild would not help.
fn is_environmental(error: &TantivyError) -> bool {
    match error {
        TantivyError::IoError(io_error)
        | TantivyError::OpenReadError(OpenReadError::IoError { io_error, .. }) => {
            io_error.raw_os_error().is_some()
        }
        TantivyError::LockFailure(..) | TantivyError::SystemError(_) => true,
        _ => false,
    }
}

//! Deferred commits (`STO-24`).
//!
//! Even in memory, a transaction copies and checksums dozens of pages. But most small batches just
//! continue one author's chain, and their result can be computed without the tables. Such a batch
//! is only logged. It waits in the *backlog*, which every read and every other write applies first.

use osier_core::{Entry, EntryHash, Kind, NodeId, TopicId, frontier_leaf, frontier_root};
use osier_view::Lsn;
use redb::ReadableDatabase;

use crate::{
    acl, commit,
    commit::batch::{Batch, Committed, CommittedTopic, InsertOutcome},
    error::{Result, StoreError, StoreFault, ensure},
    index::frontier_tree::MerklePath,
    retraction,
    schema::{
        ReadTables,
        key::TopicNo,
        row::{Tip, TopicStats},
    },
    store::{Store, WriteState, WriteTxn},
    wal,
    wal::record::Position,
};

/// Bytes of entries in the backlog, which bounds a reader's wait to a few milliseconds. A batch
/// that does not fit is committed directly.
const BACKLOG_BYTES_MAX: usize = 64 * 1024;

/// About twenty events, which can be applied in the pause between two of a busy relay.
const LONG_BACKLOG_BYTES: usize = 16 * 1024;

/// Durable entries that the tables lack.
pub(crate) struct Backlog {
    batch: Batch,
    /// The position after their records.
    wal: Position,
    /// The totals that the last commit reported.
    reported: TopicStats,
}

impl Store {
    /// Brings the tables up to date with all commits. Reads do this themselves; it is needed only
    /// to find out whether an earlier read transaction is still current.
    pub fn apply_deferred(&self) -> Result<(), StoreError> {
        self.apply_backlog()
            .map_err(|cause| self.error("update the indexes of", cause))
    }

    /// Whether calling [`Store::apply_deferred`] now would spare one of the next commits the wait.
    pub fn has_long_backlog(&self) -> bool {
        self.backlog_bytes() > LONG_BACKLOG_BYTES && !self.inner.write_behind.is_reserved()
    }

    fn backlog_bytes(&self) -> usize {
        self.inner
            .backlog
            .lock()
            .as_ref()
            .map_or(0, |backlog| backlog.batch.bytes())
    }

    /// Runs the transaction that the deferred commits have postponed.
    pub(crate) fn apply_backlog(&self) -> Result<()> {
        if self.inner.backlog.lock().is_none() {
            return Ok(());
        }
        // A queued flush has the only write transaction. To wait for it with the lock held would
        // hold up the deferred commits too.
        self.inner.write_behind.wait_for_commit();
        // The lock is held until the transaction has ended. A second reader thus waits here, and
        // cannot take a snapshot that lacks acknowledged entries.
        let mut slot = self.inner.backlog.lock();
        let Some(backlog) = &*slot else { return Ok(()) };
        let apply = |txn: &mut WriteTxn<'_>| {
            let mut topics = commit::run(txn, &backlog.batch)?.topics.into_values();
            // The callers were given results that `ChainEnd` predicted. The real ones must agree.
            let reported = (backlog.reported.summary(), backlog.reported.last);
            ensure(
                topics.all(|topic| (topic.summary, topic.point.last) == reported),
                "a deferred commit",
            )
        };
        if let Err(cause) = self.transaction(apply, |txn, _| wal::commit_logged(txn, backlog.wal)) {
            // The entries were acknowledged, so the store cannot go on without them.
            let why = self
                .inner
                .failure
                .get_or_init(|| cause.into_fault().to_string());
            return Err(StoreFault::Closed(why.clone()).into());
        }
        *slot = None;
        Ok(())
    }

    /// Commits a batch to the backlog. Returns `None` if it needs a transaction.
    pub(crate) fn defer(
        &self,
        writer: &mut WriteState,
        batch: &Batch,
    ) -> Result<Option<Committed>> {
        let waiting = self.backlog_bytes();
        if !writer.wal.is_active() || waiting + batch.bytes() > BACKLOG_BYTES_MAX {
            return Ok(None);
        }
        let Some(entries @ [first, ..]) = batch.only_entries() else {
            return Ok(None);
        };
        // Once per backlog is enough, because a backlog is small.
        if waiting == 0 {
            self.check_disk_space(batch)?;
        }

        // The writer gets the chain back only after the record is durable. Every early return below
        // discards it, together with the entries that were pushed but not committed.
        let mut chain = match writer.chain.take() {
            Some(chain) if chain.is_continued_by(first) => chain,
            _ => {
                // A backlog holds one chain, and the next one is loaded from up-to-date tables.
                self.apply_backlog()?;
                let tables = ReadTables::lazy(&self.inner.db.begin_read()?.into());
                let Some(chain) = ChainEnd::load(&tables, first)? else {
                    return Ok(None);
                };
                chain
            }
        };
        // The projections would be told of text that the transaction then leaves out.
        if chain.has_retractions && retraction::names_any(self, chain.topic.1, entries)? {
            return Ok(None);
        }
        let mut stored = Vec::with_capacity(entries.len());
        for entry in entries {
            let Some(lsn) = chain.push(entry) else {
                return Ok(None);
            };
            stored.push((lsn, entry));
        }
        // Any projection can insist on a transaction. The others learn that the entries exist only
        // from their callbacks, which run after the sync.
        let mut callbacks = Vec::new();
        for projection in self.projections() {
            let Some(on_durable) = projection.defer(self, chain.topic, &stored) else {
                return Ok(None);
            };
            callbacks.push(on_durable);
        }
        let Some(redo) = wal::record::encode(batch, true) else {
            return Ok(None);
        };
        let Some(wal) = writer.wal.append(&redo)? else {
            return Ok(None);
        };

        // The batch is durable and would be replayed after a crash, so nothing below may fail.
        let topic = chain.topic.0;
        let reported = chain.totals();
        writer.chain = Some(chain);
        let mut backlog = self.inner.backlog.lock();
        let mut batch = backlog.take().map_or_default(|earlier| earlier.batch);
        batch.extend(entries.iter().cloned());
        *backlog = Some(Backlog {
            batch,
            wal,
            reported,
        });
        // The backlog is still locked, so no reader can apply it before the projections know of it.
        for on_durable in callbacks {
            on_durable();
        }
        let outcomes = stored
            .iter()
            .map(|(lsn, entry)| (entry.hash(), InsertOutcome::New(*lsn)));
        let report = CommittedTopic::new(outcomes.collect(), &reported, self.id());
        Ok(Some(Committed {
            topics: [(topic, report)].into(),
        }))
    }
}

/// All that is needed to append to one author's chain.
pub(crate) struct ChainEnd {
    topic: (TopicId, TopicNo),
    author: NodeId,
    tip: Tip,
    /// Dependencies that are known to be stored.
    deps: Vec<EntryHash>,
    stats: TopicStats,
    path: MerklePath,
    has_retractions: bool,
}

impl ChainEnd {
    /// The chain of `next`, unless holes, forks, retention or write access could affect an append.
    fn load(tables: &ReadTables, next: &Entry) -> Result<Option<Self>> {
        let header = next.header();
        let no = tables.number_or_unknown(&header.topic())?;
        let author = header.author();
        let stats = tables.stats(no)?;
        let head = tables.head(no, &author)?.unwrap_or_default();
        let [tip] = head.tips[..] else {
            return Ok(None);
        };
        // With a hole, the entry might close it. With a floor, it might be rejected or evict the
        // old tip. If the tip is not the highest seq, the entry might be a fork. Only a transaction
        // finds out.
        let is_plain = stats.hole_rows == 0
            && stats.floor.is_none()
            && (head.max_seq, head.dropped_seq) == (tip.0.get(), 0);
        let may_write = acl::owner(tables, no)?.is_none_or(|owner| owner == author)
            || acl::access::read(tables, no, &author)?
                .is_some_and(|access| access.revoked.is_none());
        if !is_plain || !may_write {
            return Ok(None);
        }
        // A missing dependency would open a hole.
        for dep in header.deps() {
            if tables.find(no, dep)?.is_none() {
                return Ok(None);
            }
        }
        Ok(Some(Self {
            topic: (header.topic(), no),
            author,
            tip,
            deps: header.deps().to_vec(),
            stats,
            path: MerklePath::load(&tables.frontier, no, &author)?,
            has_retractions: tables.has_retractions(no)?,
        }))
    }

    fn is_continued_by(&self, entry: &Entry) -> bool {
        let header = entry.header();
        (header.topic(), header.author()) == (self.topic.0, self.author)
            && (Some(header.seq()), header.prev()) == (self.tip.0.next(), Some(self.tip.1))
            && header.deps().iter().all(|dep| self.deps.contains(dep))
    }

    /// Appends an entry in memory, and returns the position that a transaction will give it.
    /// Returns `None` if it does not continue the chain, lacks text, or is a retraction.
    fn push(&mut self, entry: &Entry) -> Option<Lsn> {
        let is_retraction = entry.header().kind() == Kind::RETRACTION;
        if !self.is_continued_by(entry) || !entry.has_all_text() || is_retraction {
            return None;
        }
        self.tip = (entry.header().seq(), entry.hash());
        self.stats.set.insert(&entry.hash());
        self.stats.last = Lsn::new(self.stats.last.get() + 1);
        Some(self.stats.last)
    }

    fn totals(&self) -> TopicStats {
        // Only this author's leaf has changed, so the rest of its Merkle path still holds.
        let root = self.path.root(frontier_leaf(&self.author, &[self.tip]));
        TopicStats {
            state: frontier_root(self.stats.authors.into(), &root),
            ..self.stats
        }
    }
}

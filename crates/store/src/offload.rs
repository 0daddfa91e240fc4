//! Offloading: a ring with a bucket moves old entries there instead of pruning them (`TIE-1`).
//!
//! The log row becomes a `stub`, which `cold` resolves on reads. No other row changes, so sessions
//! and the engine see an ordinary log without a floor.

pub(crate) mod cold;
mod lift_floor;
pub(crate) mod stub;
#[cfg(any(test, feature = "testing"))]
pub(crate) mod testing;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    ops::Bound,
    sync::{Arc, OnceLock},
};

use osier_core::{Entry, Item, Kind, TopicId, Verified};
use osier_proto::Lsn;
use parking_lot::Mutex;
use redb::ReadableTable;

use self::{cold::ColdStorage, stub::Stub};
use crate::{
    acl, disk_space,
    error::{Result, StoreError},
    format, key,
    key::TopicNo,
    log,
    retention::Retention,
    schema::{ReadTables, TableSet, Tables, Transaction},
    store::{Store, WriteTxn},
    table::{Scan, remove_range},
    topic_txn::TopicTxn,
};

const DOING: &str = "move entries between the bucket and";

/// Log rows visited per step: as many as the largest commit has, because each step rewrites index
/// pages all over the file.
const STEP_ROWS: usize = 16_384;

/// Like [`STEP_ROWS`], in bytes of entries.
const STEP_BYTES: usize = 16 * 1024 * 1024;

/// Replaces [`STEP_BYTES`] once the bucket turns out to be slow.
const SLOW_STEP_BYTES: usize = 256 * 1024;

/// Offloaded bytes after which free pages are worth returning to the file system.
const RECLAIM_BYTES_MIN: usize = 16 * 1024 * 1024;

/// The backlog from which writers wait for offloading. A first sync would otherwise outrun it and
/// fill the disk.
const BACKLOG_ENTRIES_MAX: u64 = 1_024;

/// The steps that a writer waits for: more than the largest commit needs.
const WRITER_STEPS_MAX: usize = 2;

/// Entries with their positions, in log order.
type Entries = Vec<(Lsn, Verified<Entry>)>;

#[derive(Default)]
pub(crate) struct Offloader {
    storage: OnceLock<Arc<dyn ColdStorage>>,
    /// Never locked while the bucket is read. Concurrent steps only repeat work.
    sweeps: Mutex<BTreeMap<TopicNo, Sweep>>,
    unreclaimed: Mutex<Unreclaimed>,
}

/// Bytes offloaded since free space was last reclaimed.
#[derive(Default)]
struct Unreclaimed {
    bytes: usize,
    /// As of the last [`Store::reclaim_offloaded`].
    bytes_before: usize,
}

/// A pass over a topic's log. After a restart it begins again, and skips what is done.
#[derive(Debug, Clone, Copy)]
struct Sweep {
    retention: Retention,
    after: Lsn,
    /// Where to look again once the bucket has changed, because it lacked an entry.
    retry_after: Option<Lsn>,
    revision: u64,
    /// Whether the last step reached the end.
    is_idle: bool,
    has_failed: bool,
}

impl Store {
    /// Connects the store to its topics' buckets. A second storage is ignored.
    pub fn set_cold_storage(&self, storage: Arc<dyn ColdStorage>) -> Result<(), StoreError> {
        let storage = self.offloader().storage.get_or_init(|| storage);
        for (topic, no) in self.topics_where(has_stubs)? {
            storage.connect(self, topic, no);
        }
        Ok(())
    }

    /// The topics for which [`Store::offload_step`] can have work: rings, and former ones.
    pub fn offloading_topics(&self) -> Result<Vec<TopicId>, StoreError> {
        let topics = self.topics_where(|tables, no| {
            Ok(retention(tables, no)? != Retention::All || has_stubs(tables, no)?)
        })?;
        Ok(topics.into_iter().map(|(topic, _)| topic).collect())
    }

    /// Whether some of a topic's entries are only in its bucket.
    pub fn has_offloaded(&self, topic: TopicNo) -> Result<bool, StoreError> {
        self.read(DOING, |txn| has_stubs(&ReadTables::open(txn)?, topic))
    }

    /// Whether that is so for any topic.
    pub fn has_offloaded_topics(&self) -> Result<bool, StoreError> {
        Ok(!self.topics_where(has_stubs)?.is_empty())
    }

    fn topics_where(
        &self,
        matches: impl Fn(&ReadTables, TopicNo) -> Result<bool>,
    ) -> Result<Vec<(TopicId, TopicNo)>, StoreError> {
        self.read("list the topics of", |txn| {
            let (tables, mut topics) = (ReadTables::open(txn)?, Vec::new());
            for (topic, no) in tables.numbers()? {
                topics.extend(matches(&tables, no)?.then_some((topic, no)));
            }
            Ok(topics)
        })
    }

    /// Offloads some entries of a ring, or recalls some if the topic now keeps everything. Returns
    /// whether there is more to do. Blocks on the bucket, but not within a transaction.
    pub fn offload_step(&self, topic: TopicId) -> Result<bool, StoreError> {
        let Some((no, mut sweep, due)) = self.sweep(topic)? else {
            return Ok(false);
        };
        let done = match sweep.retention {
            Retention::All => self.recall(topic, &mut sweep, due),
            _ => self.offload(topic, &mut sweep, due),
        };
        (sweep.is_idle, sweep.has_failed) = (sweep.after >= due, done.is_err());
        self.offloader().sweeps.lock().insert(no, sweep);
        done.map(|()| !sweep.is_idle)
    }

    /// Returns free pages to the file system once a burst of offloading has calmed down. Call it
    /// every few seconds.
    pub fn reclaim_offloaded(&self) -> Result<(), StoreError> {
        let mut unreclaimed = self.offloader().unreclaimed.lock();
        let bytes = unreclaimed.bytes;
        let recent = bytes - std::mem::replace(&mut unreclaimed.bytes_before, bytes);
        if bytes < RECLAIM_BYTES_MIN || recent > 0 {
            return Ok(());
        }
        *unreclaimed = Unreclaimed::default();
        drop(unreclaimed);
        self.scrub()
    }

    pub(crate) fn is_offloading(&self, topic: TopicId) -> bool {
        self.offloader().storage.get().is_some() && matches!(self.sweep(topic), Ok(Some(_)))
    }

    fn is_slow(&self, no: TopicNo) -> bool {
        self.offloader()
            .storage
            .get()
            .is_some_and(|it| it.is_slow(no))
    }

    /// Takes the place of pruning. Returns false if the topic has no bucket, and is to be pruned.
    pub(crate) fn offload_backlog(&self, topic: TopicId) -> Result<bool, StoreError> {
        for _ in 0..WRITER_STEPS_MAX {
            let Some((no, sweep, due)) = self.sweep(topic)? else {
                return Ok(false);
            };
            // All topics share the writer, so it waits only for a healthy bucket.
            let is_healthy = !sweep.has_failed && !self.is_slow(no);
            let backlog = due.get().saturating_sub(sweep.after.get());
            if !is_healthy || backlog < BACKLOG_ENTRIES_MAX {
                break;
            }
            self.offload_step(topic)?;
        }
        Ok(true)
    }

    /// The topic's sweep and the position where it ends, unless the topic has no use for one.
    fn sweep(&self, topic: TopicId) -> Result<Option<(TopicNo, Sweep, Lsn)>, StoreError> {
        self.read_topic(DOING, topic, |tables, no| {
            let Offloader {
                storage, sweeps, ..
            } = self.offloader();
            let (retention, has_stubs) = (retention(tables, no)?, has_stubs(tables, no)?);
            let kept = match retention {
                Retention::Newest { entries } => entries,
                Retention::All if has_stubs => 0,
                _ => return Ok(None),
            };
            let has_bucket = storage.get().is_some_and(|it| it.connect(self, topic, no));
            if !has_bucket && !has_stubs {
                return Ok(None);
            }
            let known = sweeps.lock().get(&no).copied();
            let sweep = known
                .filter(|it| it.retention == retention)
                .unwrap_or(Sweep {
                    retention,
                    after: Lsn::START,
                    retry_after: None,
                    revision: 0,
                    is_idle: false,
                    has_failed: false,
                });
            // A withdrawn bucket may still be read, but nothing more is left to it.
            let is_paused = !has_bucket && retention != Retention::All;
            let due = tables.stats(no)?.last.get().saturating_sub(kept);
            Ok(Some((
                no,
                sweep,
                if is_paused {
                    sweep.after
                } else {
                    Lsn::new(due)
                },
            )))
        })
    }

    fn offload(&self, topic: TopicId, sweep: &mut Sweep, due: Lsn) -> Result<(), StoreError> {
        let (no, entries, mut last) = self.read_topic(DOING, topic, |tables, no| {
            if sweep.has_failed || sweep.is_idle && sweep.retry_after.is_some() {
                let revision = self.cold().refresh(no)?;
                if std::mem::replace(&mut sweep.revision, revision) != revision {
                    sweep.after = sweep.retry_after.take().unwrap_or(sweep.after);
                }
            }
            let (mut entries, last) = self.page(tables, no, sweep.after, due, false)?;
            // Commits evict tips below a floor, and must not need the bucket for that.
            let floor = tables.stats(no)?.floor;
            entries.retain(|(_, entry)| Some(entry.order_key()) >= floor && !self.pins(entry));
            Ok((no, entries, last))
        })?;
        let (mut confirmed, mut bytes) = (Vec::new(), 0);
        for (lsn, entry) in entries {
            let copy = self.cold().find(no, &entry.order_key());
            match copy.map_err(|cause| self.error(DOING, cause))? {
                // A stub would hide the copy's text for good. The entry stays until it is filled.
                Some(copy) if self.has_missing_text(topic, lsn, &entry, &copy)? => {}
                Some(copy) if reproduces(&copy, &entry) => {
                    bytes += entry.size();
                    confirmed.push((lsn, entry));
                }
                Some(_) => {}
                None => sweep.retry_after = sweep.retry_after.or(Some(sweep.after)),
            }
            if bytes >= SLOW_STEP_BYTES && self.is_slow(no) {
                last = lsn;
                break;
            }
        }
        if !confirmed.is_empty() {
            self.write(DOING, |txn| write_stubs(txn, topic, no, confirmed))?;
            self.offloader().unreclaimed.lock().bytes += bytes;
        }
        sweep.after = last;
        Ok(())
    }

    /// Whether `copy` has text that `entry` arrived without (`CMP-43`).
    fn has_missing_text(
        &self,
        topic: TopicId,
        lsn: Lsn,
        entry: &Entry,
        copy: &Entry,
    ) -> Result<bool, StoreError> {
        if entry.has_all_text() {
            return Ok(false);
        }
        let missing = self.read_topic(DOING, topic, |tables, no| tables.missing_items(no, lsn))?;
        Ok(missing.into_iter().any(|item| copy.has_text(item)))
    }

    fn recall(&self, topic: TopicId, sweep: &mut Sweep, due: Lsn) -> Result<(), StoreError> {
        let (no, (entries, last)) = self.read_topic(DOING, topic, |tables, no| {
            disk_space::check(self.path(), disk_space::FREE_BYTES_MIN)?;
            Ok((no, self.page(tables, no, sweep.after, due, true)?))
        })?;
        self.write(DOING, |WriteTxn { tables, .. }| {
            for (lsn, entry) in &entries {
                // Items may have been dropped since the page was read.
                if let Some(stub) = tables.stub_at(no, *lsn)? {
                    let entry = log::trusted(stub.restore(entry))?;
                    log::rewrite(tables, no, *lsn, &entry)?;
                }
            }
            if last >= due {
                forget(tables, no)?;
            }
            Ok(())
        })?;
        sweep.after = last;
        Ok(())
    }

    /// One step's entries that are `offloaded`, or those that are not, and the position reached.
    fn page(
        &self,
        tables: &ReadTables,
        no: TopicNo,
        after: Lsn,
        due: Lsn,
        offloaded: bool,
    ) -> Result<(Entries, Lsn)> {
        let (mut entries, mut bytes, cold) = (Vec::new(), 0, self.cold());
        for (row, rows) in tables.log.scan(log::after(no, after))?.zip(1..) {
            let (key, row) = row?;
            let lsn: Lsn = key::fields(key.value())?;
            if lsn > due {
                break;
            }
            if stub::is_stub(row.value()) == offloaded {
                let entry = log::read(&tables.body, &cold, no, lsn, row.value())?;
                bytes += entry.size();
                entries.push((lsn, log::trusted(entry)?));
            }
            if rows >= STEP_ROWS || bytes >= STEP_BYTES {
                return Ok((entries, lsn));
            }
        }
        Ok((entries, due))
    }

    /// Records that govern the topic must be readable while the bucket is not.
    fn pins(&self, entry: &Entry) -> bool {
        entry.header().kind() == Kind::CONTROL || self.projections().iter().any(|it| it.pins(entry))
    }
}

/// Whether a stub and the bucket's copy yield exactly the bodies that the local entry has.
fn reproduces(copy: &Entry, local: &Entry) -> bool {
    let mut items = copy.items().iter().zip(local.items());
    items.all(|(copy, local)| matches!(local, Item::Gone(..)) || copy.bytes() == local.bytes())
}

fn write_stubs(txn: &mut WriteTxn<'_>, id: TopicId, no: TopicNo, confirmed: Entries) -> Result<()> {
    let topic = &mut TopicTxn::open(txn, id, no)?;
    let tables = &mut *topic.tables;
    // The topic or its entries may have changed while the bucket was read.
    if retention(tables, no)? == Retention::All {
        return Ok(());
    }
    let mut entries = Vec::new();
    for (lsn, entry) in confirmed {
        match tables.local_entry_at(no, lsn)? {
            Some(stored) if stored == entry.to_wire() => entries.push((lsn, entry)),
            Some(stored) => entries.push((lsn, log::trusted(stored)?)),
            None => {}
        }
    }
    // A revocation reads every header, including those that it has removed from the bucket.
    let keeps_headers = acl::owner(tables, no)?.is_some();
    for run in entries.chunk_by(|(a, _), (b, _)| a.get() + 1 == b.get()) {
        let (first, last) = (run[0].0, run[run.len() - 1].0);
        // Overwriting the rows would leave their pages nearly empty.
        remove_range(&mut tables.log, key::between((no, first), (no, last)))?;
        remove_range(&mut tables.body, key::between((no, first), (no, last)))?;
        let start = key::log(no, first);
        let mut cursor = tables.log.lower_bound_mut(Bound::Included(&start))?;
        for (lsn, entry) in run {
            let row = Stub::of(entry, keeps_headers).encode();
            cursor.insert_before(&key::log(no, *lsn), row.as_slice())?;
        }
        cursor.close()?;
    }
    tables.meta.insert(flag(no).as_str(), [].as_slice())?;
    let version = format::WITH_STUBS.to_be_bytes();
    tables.meta.insert(format::FORMAT, version.as_slice())?;
    for projection in topic.store.projections() {
        projection.offloaded(&topic.log_change(), &entries)?;
    }
    Ok(())
}

fn retention(tables: &TableSet<impl Transaction>, no: TopicNo) -> Result<Retention> {
    Ok(tables.record(no)?.map_or(Retention::All, |it| it.retention))
}

fn has_stubs(tables: &ReadTables, no: TopicNo) -> Result<bool> {
    Ok(ReadableTable::get(&tables.meta, flag(no).as_str())?.is_some())
}

/// Records that a topic has no stubs left.
pub(crate) fn forget(tables: &mut Tables<'_>, no: TopicNo) -> Result<()> {
    tables.meta.remove(flag(no).as_str())?;
    Ok(())
}

/// The `meta` row that marks a topic with stubs.
fn flag(no: TopicNo) -> String {
    format!("offloaded {}", no.get())
}

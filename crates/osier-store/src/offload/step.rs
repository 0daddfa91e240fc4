//! One step of offloading or recalling (`TIE-1`, `TIE-3`).
//!
//! The store names the entries, its caller reads them back from the bucket, and the store acts on
//! the answer. No transaction is open in between.

use std::{ops::Bound, sync::Arc};

use osier_core::{Entry, Item, Kind, OrderKey, Thread, TopicId, Verified};
use osier_view::{Copies, LogRow, Lsn};

use super::{DOING, flag, forget, retention, stub::Stub, sweep::Sweep};
use crate::{
    acl,
    commit::topic_txn::TopicTxn,
    error::{Result, StoreError},
    file::{disk_space, format},
    log,
    offload::storage::unavailable,
    retention::Retention,
    schema::{
        ReadTables, key,
        key::TopicNo,
        table::{Scan, remove_range},
    },
    store::{Store, WriteTxn},
};

/// Log rows visited per step: as many as the largest commit has, because each step rewrites index
/// pages all over the file.
pub(super) const STEP_ROWS: usize = 16_384;

/// Like [`STEP_ROWS`], in bytes of entries.
const STEP_BYTES: usize = 16 * 1024 * 1024;

/// Entries with their positions, in log order.
type Entries = Vec<(Lsn, Verified<Entry>)>;

/// The positions that the bucket has answered for, with its copy of each.
type Answers = Vec<(Lsn, Option<Arc<Verified<Entry>>>)>;

/// Entries that the store wants to have read back from a topic's bucket.
#[derive(Debug)]
pub struct OffloadStep {
    pub(super) topic: TopicId,
    pub(super) no: TopicNo,
    pub(super) sweep: Sweep,
    pub(super) wanted: Vec<(Lsn, OrderKey)>,
    /// The position that the step reaches if all are answered.
    pub(super) last: Lsn,
    /// Whether it only looks for values, and leaves the sweep as it is.
    pub(super) is_search: bool,
}

impl OffloadStep {
    /// In log order. If there are none, the store only asks whether the bucket has changed.
    pub fn keys(&self) -> Vec<OrderKey> {
        self.wanted.iter().map(|(_, key)| *key).collect()
    }
}

impl Store {
    /// Begins to offload some entries of a replay node, or to recall some if the topic now keeps
    /// everything. Returns `None` if there is nothing to do. Sends no request.
    pub fn next_offload_step(&self, topic: TopicId) -> Result<Option<OffloadStep>, StoreError> {
        let Some((no, sweep)) = self.sweep(topic)? else {
            return Ok(None);
        };
        if let Some(step) = self.next_search_step(topic, no, sweep)? {
            return Ok(Some(step));
        }
        if sweep.is_finished() {
            return Ok(None);
        }
        let mut step = OffloadStep {
            topic,
            no,
            sweep,
            wanted: Vec::new(),
            last: sweep.due,
            is_search: false,
        };
        self.read(DOING, |txn| self.select(&ReadTables::lazy(txn), &mut step))?;
        Ok(Some(step))
    }

    /// Ends a step with the bucket's answer, or with why there is none. Returns whether the next
    /// step can follow at once.
    #[expect(clippy::needless_pass_by_value, reason = "a step ends only once")]
    pub fn finish_offload_step(
        &self,
        step: OffloadStep,
        copies: Result<Copies, String>,
    ) -> Result<bool, StoreError> {
        if step.is_search {
            return self.finish_search_step(&step, copies);
        }
        let no = step.no;
        let mut sweep = step.sweep;
        let applied = match copies {
            Ok(copies) => self.apply(&step, copies),
            Err(why) => Err(self.error(DOING, unavailable(why))),
        };
        match &applied {
            Ok(advanced) => sweep = *advanced,
            Err(_) => sweep.has_failed = true,
        }
        self.offloader().sweeps.lock().insert(no, sweep);
        applied.map(|sweep| !sweep.is_at_end())
    }

    /// Runs both halves of a step, and waits for the bucket between them. Returns whether there is
    /// more to do.
    pub fn offload_step(&self, topic: TopicId) -> Result<bool, StoreError> {
        let Some(step) = self.next_offload_step(topic)? else {
            return Ok(false);
        };
        let copies = match self.offloader().storage.get() {
            Some(storage) => storage.copies(step.no, &step.keys()),
            None => Err("the store was opened without its buckets".to_owned()),
        };
        self.finish_offload_step(step, copies)
    }

    /// Lists the entries that are on the wrong side: on disk when offloading, and in the bucket
    /// when recalling.
    fn select(&self, tables: &ReadTables, step: &mut OffloadStep) -> Result<()> {
        let no = step.no;
        let sweep = step.sweep;
        let mut bytes = 0;
        let is_recall = sweep.retention == Retention::All;
        let floor = tables.stats(no)?.floor;
        for (row, rows) in tables.log.scan(log::after(no, sweep.after))?.zip(1..) {
            let (key, row) = row?;
            let lsn: Lsn = key::fields(key.value())?;
            if lsn > sweep.due {
                break;
            }
            if is_recall {
                let stub = Stub::decode(row.value())?;
                step.wanted.extend(stub.map(|stub| (lsn, stub.key)));
            } else if let LogRow::Local(entry) = log::read_row(&tables.body, no, lsn, row.value())?
            {
                let entry = log::trusted(entry)?;
                bytes += entry.size();
                // Commits evict tips below a floor, and must not need the bucket for that.
                if Some(entry.order_key()) >= floor
                    && !self.pins(&entry)
                    && !may_be_reply_without_pointer(tables, no, &entry)?
                {
                    step.wanted.push((lsn, entry.order_key()));
                }
            }
            if rows >= STEP_ROWS || bytes >= STEP_BYTES {
                step.last = lsn;
                break;
            }
        }
        Ok(())
    }

    /// Records that govern the topic must be readable while the bucket is not. Values are small, and one
    /// screen would read them from all over the bucket.
    fn pins(&self, entry: &Entry) -> bool {
        matches!(
            entry.header().kind(),
            Kind::CONTROL | Kind::RETRACTION | Kind::MODERATION | Kind::VALUE
        ) || self
            .projections()
            .iter()
            .any(|projection| projection.pins(entry))
    }

    /// Returns the sweep after the step.
    fn apply(&self, step: &OffloadStep, copies: Copies) -> Result<Sweep, StoreError> {
        let mut sweep = step.sweep;
        let mut answers = Answers::new();
        for ((lsn, key), copy) in step.wanted.iter().zip(copies.entries) {
            // The copy will replace the local entry, so one with another hash counts as missing.
            answers.push((*lsn, copy.filter(|copy| copy.hash() == key.hash)));
        }
        // The bucket may answer for only the first keys. The next step resumes after them.
        let reached = match step.wanted.get(answers.len()) {
            Some((unanswered, _)) => Lsn::new(unanswered.get() - 1),
            None => step.last,
        };
        let lacked_entries = answers.iter().any(|(_, copy)| copy.is_none());
        sweep.advance(reached, copies.revision, lacked_entries);
        if sweep.retention == Retention::All {
            self.recall(step.no, &answers, sweep.is_finished())?;
        } else {
            self.offload(step, &answers)?;
        }
        Ok(sweep)
    }

    fn offload(&self, step: &OffloadStep, answers: &Answers) -> Result<(), StoreError> {
        // The copies are compared on a snapshot, so that other writers do not wait for it.
        let confirmed = self.read(DOING, |txn| {
            confirmed(&ReadTables::lazy(txn), step.no, answers)
        })?;
        if confirmed.is_empty() {
            return Ok(());
        }
        let bytes: usize = confirmed.iter().map(|(_, entry)| entry.size()).sum();
        self.write(DOING, |txn| {
            write_stubs(txn, step.topic, step.no, confirmed)
        })?;
        self.offloader().unreclaimed.lock().bytes += bytes;
        Ok(())
    }

    fn recall(&self, no: TopicNo, answers: &Answers, is_last: bool) -> Result<(), StoreError> {
        if !is_last && answers.iter().all(|(_, copy)| copy.is_none()) {
            return Ok(());
        }
        self.write(DOING, |WriteTxn { tables, .. }| {
            // Unlike offloading, a recall makes the file grow.
            disk_space::check(self.path(), disk_space::FREE_BYTES_MIN)?;
            for (lsn, copy) in answers {
                // Items may have been dropped since the step began.
                if let (Some(stub), Some(copy)) = (tables.stub_at(no, *lsn)?, copy) {
                    let entry = log::trusted(stub.restore(copy))?;
                    if !self.adopt_value(tables, no, *lsn, &entry)? {
                        log::rewrite(tables, no, *lsn, &entry)?;
                    }
                }
            }
            // In the transaction that restores the last entries, so that a crash cannot separate
            // the two.
            if is_last {
                forget(tables, no)?;
            }
            Ok(())
        })
    }
}

/// Only its own items lead to such a reply (`THR-3`), and a stub has none.
fn may_be_reply_without_pointer(tables: &ReadTables, no: TopicNo, entry: &Entry) -> Result<bool> {
    match entry.header().prev() {
        Some(prev) if Thread::fits(entry.header()) => Ok(tables.find(no, &prev)?.is_none()),
        _ => Ok(false),
    }
}

/// The entries on disk that their copies can stand in for.
fn confirmed(tables: &ReadTables, no: TopicNo, answers: &Answers) -> Result<Entries> {
    let mut confirmed = Entries::new();
    for (lsn, copy) in answers {
        let Some(copy) = copy else { continue };
        let Some(entry) = tables.local_entry_at(no, *lsn)? else {
            continue;
        };
        let entry = log::trusted(entry)?;
        // A stub would hide the copy's text for good. The entry stays until it is filled
        // (`CMP-43`).
        let has_more_text = !entry.has_all_text() && {
            let missing = tables.missing_items(no, *lsn)?;
            missing.into_iter().any(|item| copy.has_text(item))
        };
        if reproduces(copy, &entry) && !has_more_text {
            confirmed.push((*lsn, entry));
        }
    }
    Ok(confirmed)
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
        let first = run[0].0;
        let last = run[run.len() - 1].0;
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
    // The format changes together with the first stub, so that a release that cannot read stubs
    // never opens a file with one.
    tables.meta.insert(flag(no).as_str(), [].as_slice())?;
    format::raise(tables, format::WITH_STUBS)?;
    for projection in topic.store.projections() {
        projection.offloaded(&topic.log_change(), &entries)?;
    }
    Ok(())
}

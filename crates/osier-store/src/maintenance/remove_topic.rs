//! Removes a topic in steps, so that a long history does not block other commits (`STO-206`).
//!
//! The first step unregisters the topic's number; rejoining assigns a new one. Later steps delete
//! the rows. After a crash, [`Store::clear_removed`] finishes the job.

use osier_core::TopicId;
use osier_view::Lsn;
use redb::ReadableTable;

use super::scrub::{self, UNSCRUBBED};
use crate::{
    error::{Result, StoreError},
    index::projection::LogChange,
    log::item::LogItems,
    offload,
    schema::{
        Fixed, ReadTables, Tables, key,
        key::TopicNo,
        table::{Scan, remove_first, remove_range},
    },
    store::{Store, WriteTxn},
};

const DOING: &str = "remove a topic from";

/// Entries reported to projections per step.
const STEP_ENTRIES: usize = 4096;

/// Bytes removed per step, counting [`ROW_BYTES`] extra per row.
const STEP_BYTES: usize = 8 * 1024 * 1024;

/// The fixed cost of removing a row, in bytes. Wild guess.
const ROW_BYTES: usize = 512;

impl Store {
    /// Removes a topic and its history, and returns whether it existed. The topic disappears at
    /// once and its rows are deleted before this returns; other writes proceed in between. Existing
    /// snapshots are unaffected. Projections see the entries as dropped.
    pub fn remove_topic(&self, topic: TopicId) -> Result<bool, StoreError> {
        let Some(no) = self.unregister_topic(topic)? else {
            return Ok(false);
        };
        while !self.clear_step(no, STEP_BYTES)? {}
        Ok(true)
    }

    /// Runs one step of an interrupted removal, and returns whether there was one.
    pub fn clear_removed(&self) -> Result<bool, StoreError> {
        let left = self.read(DOING, |txn| unfinished(&ReadTables::lazy(txn)))?;
        let Some((_, no)) = left.first() else {
            return Ok(false);
        };
        self.clear_step(*no, STEP_BYTES)?;
        Ok(true)
    }

    pub(crate) fn unregister_topic(&self, topic: TopicId) -> Result<Option<TopicNo>, StoreError> {
        self.write_records(DOING, |WriteTxn { tables, .. }| {
            let Some(no) = tables.number(&topic)? else {
                return Ok(None);
            };
            tables.topic_number.remove(topic.as_bytes())?;
            tables.leaving.insert(&key::topic(no), topic.as_bytes())?;
            self.indexes().remove(no);
            Ok(Some(no))
        })
    }

    /// Removes about `bytes` of a topic's rows and returns whether it is finished.
    pub(crate) fn clear_step(&self, no: TopicNo, bytes: usize) -> Result<bool, StoreError> {
        self.write(DOING, |txn| {
            let topic = match txn.tables.leaving.get(&key::topic(no))? {
                Some(row) => TopicId::from_bytes(*row.value()),
                None => return Ok(true),
            };
            // Without projections, the log is cleared like any other table.
            if !self.projections().is_empty() && drop_entries(txn, topic, no, bytes)? {
                return Ok(false);
            }
            let tables = &mut txn.tables;
            let mut budget = bytes;
            clear_rows(tables, no, &mut budget)?;
            // Only a later transaction can rebuild the pages that the topic has shared with its neighbours (`STO-220`).
            if budget < bytes {
                return Ok(false);
            }
            scrub::rewrite_around(&mut tables.log, key::prefix(no))?;
            scrub::rewrite_around(&mut tables.body, key::prefix(no))?;
            scrub::rewrite_around(&mut tables.waiting, key::prefix(no))?;
            scrub::rewrite_around(&mut tables.screen_entry, key::prefix(no))?;
            tables.meta.insert(UNSCRUBBED, [].as_slice())?;
            self.raise_retraction_flag();
            // `point` goes last: projections read it for as long as the topic is listed.
            tables.point.remove(&key::topic(no))?;
            offload::forget(tables, no)?;
            tables.leaving.remove(&key::topic(no))?;
            Ok(true)
        })
    }
}

/// Topics whose removal is unfinished, with their former numbers.
pub(crate) fn unfinished(tables: &ReadTables) -> Result<Vec<(TopicId, TopicNo)>> {
    let mut topics = Vec::new();
    for row in tables.leaving.iter()? {
        let (no, topic) = row?;
        let no = TopicNo(u32::from_be_bytes(*no.value()));
        topics.push((TopicId::from_bytes(*topic.value()), no));
    }
    Ok(topics)
}

/// Removes the oldest log rows and notifies the projections. Returns whether there were any.
fn drop_entries(txn: &mut WriteTxn<'_>, topic: TopicId, no: TopicNo, bytes: usize) -> Result<bool> {
    let mut page = Vec::new();
    let mut size = 0;
    let mut last = None;
    for lsn in txn
        .tables
        .log
        .keys::<Lsn>(key::prefix(no))?
        .take(STEP_ENTRIES)
    {
        let lsn = *last.insert(lsn?);
        // Leaving must work without the bucket.
        if let Some(entry) = txn.tables.local_entry_at(no, lsn)? {
            size += entry.size();
            page.push((lsn, entry));
        }
        if size >= bytes {
            break;
        }
    }
    let Some(last) = last else {
        return Ok(false);
    };
    remove_range(&mut txn.tables.log, key::between(no, (no, last)))?;
    remove_range(&mut txn.tables.body, key::between(no, (no, last)))?;
    // Not through `TopicTxn`, which would refuse a topic with a damaged `point` row.
    let change = LogChange {
        txn: txn.inner,
        items: LogItems::of(&txn.tables),
        topic,
        number: no,
        is_revocation: false,
    };
    for projection in txn.store.projections() {
        projection.dropped(&change, &page)?;
    }
    Ok(true)
}

/// Removes the topic's rows, except `point`, until the budget is spent.
fn clear_rows(tables: &mut Tables<'_>, no: TopicNo, budget: &mut usize) -> Result<()> {
    clear_in_bulk(&mut tables.log, no, budget)?;
    clear_in_bulk(&mut tables.body, no, budget)?;
    clear_in_bulk(&mut tables.by_hash, no, budget)?;
    clear_in_bulk(&mut tables.chain, no, budget)?;
    clear_in_bulk(&mut tables.order, no, budget)?;
    clear(&mut tables.chunk, no, budget)?;
    clear(&mut tables.head, no, budget)?;
    clear(&mut tables.tip, no, budget)?;
    clear(&mut tables.frontier, no, budget)?;
    clear(&mut tables.hole, no, budget)?;
    clear(&mut tables.awaited, no, budget)?;
    clear(&mut tables.token, no, budget)?;
    clear(&mut tables.trust, no, budget)?;
    clear(&mut tables.control, no, budget)?;
    clear(&mut tables.writer, no, budget)?;
    clear(&mut tables.cut, no, budget)?;
    clear(&mut tables.waiting, no, budget)?;
    clear(&mut tables.waiting_share, no, budget)?;
    clear(&mut tables.waiting_target, no, budget)?;
    clear(&mut tables.waiting_due, no, budget)?;
    clear(&mut tables.spare, no, budget)?;
    // After `head`, from which `list_forks` could add rows again.
    clear(&mut tables.fork, no, budget)?;
    clear(&mut tables.fork_count, no, budget)?;
    clear(&mut tables.completeness, no, budget)?;
    clear(&mut tables.known_peer, no, budget)?;
    clear(&mut tables.ledger, no, budget)?;
    clear(&mut tables.ledger_run, no, budget)?;
    clear(&mut tables.loss, no, budget)?;
    clear(&mut tables.missing_text, no, budget)?;
    clear(&mut tables.retraction, no, budget)?;
    clear(&mut tables.retraction_due, no, budget)?;
    clear(&mut tables.retraction_searched, no, budget)?;
    clear(&mut tables.moderation_entry, no, budget)?;
    clear(&mut tables.value, no, budget)?;
    clear(&mut tables.value_claim, no, budget)?;
    clear_in_bulk(&mut tables.value_order, no, budget)?;
    clear(&mut tables.records_searched, no, budget)?;
    clear(&mut tables.settings, no, budget)?;
    clear(&mut tables.read_mark, no, budget)?;
    clear(&mut tables.write_key, no, budget)?;
    clear(&mut tables.roster, no, budget)?;
    clear(&mut tables.device, no, budget)?;
    clear(&mut tables.space_note, no, budget)?;
    clear(&mut tables.screen_entry, no, budget)?;
    clear(&mut tables.screen_due, no, budget)?;
    clear(&mut tables.screen, no, budget)?;
    clear(&mut tables.cache, no, budget)?;
    clear(&mut tables.omitted, no, budget)?;
    clear(&mut tables.topic, no, budget)
}

/// The faster way has much code for each type of table, which every browser would download.
fn clear<const N: usize, V: redb::Value + 'static>(
    table: &mut redb::Table<'_, Fixed<N>, V>,
    no: TopicNo,
    budget: &mut usize,
) -> Result<()> {
    while *budget > 0
        && let Some(bytes) = remove_first(table, key::prefix(no))?
    {
        *budget = budget.saturating_sub(ROW_BYTES + bytes);
    }
    Ok(())
}

/// For the tables that have a row for each entry.
fn clear_in_bulk<const N: usize, V: redb::Value + 'static>(
    table: &mut redb::Table<'_, Fixed<N>, V>,
    no: TopicNo,
    budget: &mut usize,
) -> Result<()> {
    let (from, to) = key::prefix(no).into_inner();
    // Only the rows that the iterator yields are removed.
    let mut rows = table.extract_if(&from..=&to, |_, _| true)?;
    while *budget > 0 {
        let Some((_, value)) = rows.next().transpose()? else {
            break;
        };
        let bytes = V::as_bytes(&value.value()).as_ref().len();
        *budget = budget.saturating_sub(ROW_BYTES + bytes);
    }
    Ok(())
}

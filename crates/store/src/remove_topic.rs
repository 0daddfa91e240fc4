//! Forgetting a topic (`STO-8`), in steps: a long history must not hold up the entries of other
//! topics that wait for the writer.
//!
//! The first step takes the topic's number away: from then on the topic is unknown, and if it is
//! joined anew it gets another one. The others remove what has the old number. What a crash leaves
//! of it is in nobody's way, and goes by [`Store::clear_removed`].

use osier_core::TopicId;
use osier_proto::Lsn;
use redb::ReadableTable;

use crate::{
    error::{Cause, StoreError},
    item,
    key::{self, TopicNo},
    projection::LogChange,
    schema::{ReadTables, Tables},
    store::{Store, WriteTxn},
    topic,
};

const DOING: &str = "remove a topic from";

/// Entries of which a projection is told in one step.
const STEP_ENTRIES: usize = 4096;

/// Bytes that one step removes, rows counted as [`ROW_BYTES`] more than they have. Over it: more
/// steps follow, and others write in between.
const STEP_BYTES: usize = 8 * 1024 * 1024;

/// Bytes of a value that take as long to remove as a row without any. Wild guess.
const ROW_BYTES: usize = 512;

impl Store {
    /// Forgets a topic with its whole history; whether there was one. It is gone at once, and on
    /// return its rows are, too; others write meanwhile. Snapshots that were taken before keep it.
    /// The projections are told of its entries as dropped.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn remove_topic(&self, topic: TopicId) -> Result<bool, StoreError> {
        let Some(no) = self.unregister_topic(topic)? else {
            return Ok(false);
        };
        while !self.clear_step(no, STEP_BYTES)? {}
        Ok(true)
    }

    /// One step of removing what is left of topics whose removal was cut off; whether there was
    /// anything to do.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn clear_removed(&self) -> Result<bool, StoreError> {
        let left = self.read(DOING, |txn| leaving(&ReadTables::open(txn)?.leaving))?;
        let Some((_, no)) = left.first() else {
            return Ok(false);
        };
        self.clear_step(*no, STEP_BYTES)?;
        Ok(true)
    }

    /// Makes a topic unknown; which number it had.
    pub(crate) fn unregister_topic(&self, topic: TopicId) -> Result<Option<TopicNo>, StoreError> {
        self.write(DOING, |writing| {
            let mut tables = Tables::open(writing.txn)?;
            let Some(no) = topic::number(&tables.topic_number, &topic)? else {
                return Ok(None);
            };
            tables.topic_number.remove(topic.as_bytes())?;
            tables.leaving.insert(&key::topic(no), topic.as_bytes())?;
            writing.indexes.insert(no, (0, None));
            Ok(Some(no))
        })
    }

    /// Removes about so many bytes of what has a number; whether nothing is left.
    pub(crate) fn clear_step(&self, no: TopicNo, bytes: usize) -> Result<bool, StoreError> {
        self.write(DOING, |writing| {
            let mut tables = Tables::open(writing.txn)?;
            let topic = tables.leaving.get(&key::topic(no))?;
            let Some(topic) = topic.map(|topic| TopicId::from_bytes(*topic.value())) else {
                return Ok(true);
            };
            if drop_entries(writing, &mut tables, (topic, no), bytes)? {
                return Ok(false);
            }
            let mut budget = bytes;
            clear_rows(&mut tables, no, &mut budget)?;
            if budget == 0 {
                return Ok(false);
            }
            // Together: as long as the topic is listed, projections read here how long its log was.
            tables.point.remove(&key::topic(no))?;
            tables.leaving.remove(&key::topic(no))?;
            Ok(true)
        })
    }
}

/// Topics of which rows are left, with the numbers that they had.
pub(crate) fn leaving(
    table: &impl ReadableTable<&'static [u8; 4], &'static [u8; 32]>,
) -> Result<Vec<(TopicId, TopicNo)>, Cause> {
    let number_of = |no: &[u8; 4]| TopicNo(u32::from_be_bytes(*no));
    let mut leaving = Vec::new();
    for row in table.iter()? {
        let (no, topic) = row?;
        leaving.push((TopicId::from_bytes(*topic.value()), number_of(no.value())));
    }
    Ok(leaving)
}

/// Removes the first entries of the log, and tells the projections of them; whether there were any.
/// Without projections they go with the other rows.
fn drop_entries(
    writing: &WriteTxn<'_>,
    tables: &mut Tables<'_>,
    (topic, no): (TopicId, TopicNo),
    bytes: usize,
) -> Result<bool, Cause> {
    let projections = writing.store.projections();
    if projections.is_empty() {
        return Ok(false);
    }
    let (log, body) = (&tables.log, &tables.body);
    let page = item::entries(log, body, no, Lsn::START, STEP_ENTRIES, bytes)?;
    let Some(&(last, _)) = page.last() else {
        return Ok(false);
    };
    let (from, to) = (key::log(no, Lsn::START), key::log(no, last));
    tables
        .log
        .retain_in::<&[u8; 12], _>(&from..=&to, |_, _| false)?;
    let (from, to) = (key::body(no, Lsn::START, 0), key::body(no, last, u16::MAX));
    tables
        .body
        .retain_in::<&[u8; 14], _>(&from..=&to, |_, _| false)?;
    let change = LogChange::of(writing.txn, tables, topic, no);
    for projection in projections {
        projection.dropped(&change, &page)?;
    }
    Ok(true)
}

/// Removes rows whose key starts with the topic's number, as long as there is room in the step; all
/// but `point`.
fn clear_rows(tables: &mut Tables<'_>, no: TopicNo, budget: &mut usize) -> Result<(), Cause> {
    clear(&mut tables.log, no, budget)?;
    clear(&mut tables.body, no, budget)?;
    clear(&mut tables.by_hash, no, budget)?;
    clear(&mut tables.chain, no, budget)?;
    clear(&mut tables.order, no, budget)?;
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
    clear(&mut tables.waiting, no, budget)?;
    clear(&mut tables.waiting_share, no, budget)?;
    clear(&mut tables.spare, no, budget)?;
    // After `head`, from which rows may still be added here.
    clear(&mut tables.fork, no, budget)?;
    clear(&mut tables.fork_count, no, budget)?;
    clear(&mut tables.completeness, no, budget)?;
    clear(&mut tables.known_peer, no, budget)?;
    clear(&mut tables.topic, no, budget)
}

/// Removes them from one table.
fn clear<const N: usize, V: redb::Value + 'static>(
    table: &mut redb::Table<'_, &'static [u8; N], V>,
    no: TopicNo,
    budget: &mut usize,
) -> Result<(), Cause> {
    let (mut from, mut to) = ([0; N], [0xff; N]);
    from[..4].copy_from_slice(&key::topic(no));
    to[..4].copy_from_slice(&key::topic(no));
    // What is not taken from the iterator stays.
    let mut rows = table.extract_from_if::<&[u8; N], _>(&from..=&to, |_, _| true)?;
    while *budget > 0 {
        let Some((_, value)) = rows.next().transpose()? else {
            break;
        };
        let bytes = V::as_bytes(&value.value()).as_ref().len();
        *budget = budget.saturating_sub(ROW_BYTES + bytes);
    }
    Ok(())
}

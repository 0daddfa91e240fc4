//! Indexes the values that an older release has stored as entries of an unknown kind (`VAL-4`).
//!
//! Such a release may have offloaded them, and its stubs need not say their kind. Reading a whole history
//! back from a bucket costs time and money, so the store only notes which part of the log is in doubt. It
//! reads that part once somebody asks for the topic's values.

use osier_core::{Entry, Kind, OrderKey, Retraction};
use osier_view::Lsn;
use redb::ReadableTable;

use crate::{
    commit::topic_txn::TopicTxn,
    error::Result,
    log,
    maintenance::scrub::UNSCRUBBED,
    offload::stub::Stub,
    retraction,
    schema::{TableSet, Tables, Transaction, codec, codec::fixed, key, key::TopicNo, table::Scan},
};

/// The positions after the first, up to the second, may have stubs of values that are not indexed.
pub(crate) type Unindexed = (Lsn, Lsn);

/// Brings the index up to date with what an older release has done after `after`.
pub(crate) fn search(topic: &mut TopicTxn<'_, '_>, after: Lsn) -> Result<()> {
    let no = topic.no;
    let tables = &mut *topic.tables;
    super::remove_where(tables, no, |tables, lsn| {
        Ok(!tables.log.contains(&key::log(no, lsn))?)
    })?;
    for lsn in log::search::positions_of(tables, no, Kind::VALUE, after)? {
        let entry = log::trusted(tables.entry_at(no, lsn)?)?;
        super::index(tables, no, lsn, &entry)?;
    }
    let last = topic.stats.last;
    if !doubtful_stubs(tables, no, (after, last), 1)?.is_empty() {
        let first = tables.unindexed(no)?.map_or(after, |(first, _)| first);
        set_unindexed(tables, no, Some((first, last)))?;
    }
    // That release has not applied retractions to values.
    if tables.has_values(no)? {
        retraction::apply_all(topic)?;
    }
    Ok(())
}

/// Up to `max` offloaded entries of a range that may be values.
pub(crate) fn doubtful_stubs(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    (after, last): Unindexed,
    max: usize,
) -> Result<Vec<(Lsn, OrderKey)>> {
    let mut stubs = Vec::new();
    for row in tables.log.scan(log::after(no, after))? {
        let (key, row) = row?;
        let lsn: Lsn = key::fields(key.value())?;
        if lsn > last || stubs.len() == max {
            break;
        }
        if let Some(stub) = Stub::decode(row.value())?
            && (stub.header.is_empty() || log::decode_header(row.value())?.0.kind() == Kind::VALUE)
        {
            stubs.push((lsn, stub.key));
        }
    }
    Ok(stubs)
}

/// Puts a value back on disk that has come from the bucket, and indexes it. Returns whether it is retracted, so
/// that a scrub is due: free pages may have its text from before it was offloaded.
pub(crate) fn adopt(tables: &mut Tables<'_>, no: TopicNo, lsn: Lsn, entry: &Entry) -> Result<bool> {
    if !tables.is_retracted(no, entry)? {
        log::rewrite(tables, no, lsn, entry)?;
        super::index(tables, no, lsn, entry)?;
        return Ok(false);
    }
    let erased = Retraction::erase(entry);
    log::rewrite(tables, no, lsn, &erased)?;
    retraction::excuse_text(tables, no, lsn, &erased)?;
    super::index(tables, no, lsn, &erased)?;
    tables.meta.insert(UNSCRUBBED, [].as_slice())?;
    Ok(true)
}

pub(crate) fn set_unindexed(
    tables: &mut Tables<'_>,
    no: TopicNo,
    range: Option<Unindexed>,
) -> Result<()> {
    let name = row_name(no);
    match range {
        Some(range) => {
            let row: [u8; 16] = fixed(&range);
            tables.meta.insert(name.as_str(), row.as_slice())?
        }
        None => tables.meta.remove(name.as_str())?,
    };
    Ok(())
}

impl<T: Transaction> TableSet<T> {
    pub(crate) fn unindexed(&self, no: TopicNo) -> Result<Option<Unindexed>> {
        let row = self.meta.get(row_name(no).as_str())?;
        row.map(|row| codec::decode("unindexed row", row.value()))
            .transpose()
    }
}

fn row_name(no: TopicNo) -> String {
    format!("unindexed {}", no.get())
}

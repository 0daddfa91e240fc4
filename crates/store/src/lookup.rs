//! Finding entries: by hash, and what stands at a place that an index names.
//!
//! `by_hash` keys carry the first 8 bytes of a hash, the log tells the rest (`STO-2`). Whoever
//! mines equal prefixes costs one log read for each.

use osier_core::{EntryHash, EntryHeader, OrderKey};
use osier_proto::Lsn;
use redb::{AccessGuard, ReadableTable};

use crate::{
    error::Cause,
    key::{self, TopicNo},
    log,
};

/// The `log` table, open for reading or writing.
pub(crate) trait Log: ReadableTable<&'static [u8; 12], &'static [u8]> {}
impl<T: ReadableTable<&'static [u8; 12], &'static [u8]>> Log for T {}

/// Where an entry stands in the log; none if it is not held.
pub(crate) fn lsn_of(
    by_hash: &impl ReadableTable<&'static [u8; 20], ()>,
    log_table: &impl Log,
    no: TopicNo,
    hash: &EntryHash,
) -> Result<Option<Lsn>, Cause> {
    let from = key::by_hash(no, hash, Lsn::START);
    let to = key::by_hash(no, hash, Lsn::new(u64::MAX));
    for row in by_hash.range::<&[u8; 20]>(&from..=&to)? {
        let lsn = key::lsn_of_by_hash(row?.0.value());
        if hash_at(log_table, no, lsn)? == *hash {
            return Ok(Some(lsn));
        }
    }
    Ok(None)
}

/// The row of an entry at a place that an index names.
pub(crate) fn row_at(
    log_table: &impl Log,
    no: TopicNo,
    lsn: Lsn,
) -> Result<AccessGuard<'_, &'static [u8]>, Cause> {
    let row = log_table.get(&key::log(no, lsn))?;
    row.ok_or(Cause::damaged("a log row that an index names"))
}

/// Its header and hash.
pub(crate) fn header_at(
    log_table: &impl Log,
    no: TopicNo,
    lsn: Lsn,
) -> Result<(EntryHeader, EntryHash), Cause> {
    log::decode_header(row_at(log_table, no, lsn)?.value())
}

/// Its hash.
pub(crate) fn hash_at(log_table: &impl Log, no: TopicNo, lsn: Lsn) -> Result<EntryHash, Cause> {
    log::hash(row_at(log_table, no, lsn)?.value())
}

/// Its place in the range order.
pub(crate) fn place_at(log_table: &impl Log, no: TopicNo, lsn: Lsn) -> Result<OrderKey, Cause> {
    let (header, hash) = header_at(log_table, no, lsn)?;
    let time = header.time();
    Ok(key::clamp(&OrderKey { time, hash }))
}

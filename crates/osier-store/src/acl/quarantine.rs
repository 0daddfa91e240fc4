//! Entries that lack write permission (`ENT-211`). They are never indexed, served or shown, and are
//! re-evaluated when their author's access changes.
//!
//! Anyone with the topic's secret can send them, so space is limited. Entries over a limit are
//! dropped and the topic is flagged, so that a later grant triggers a sync.

use osier_core::{Entry, EntryHash, NodeId, Verified, decode_canonical, limit};

use crate::{
    error::{Cause, Result},
    log,
    schema::{
        TableSet, Tables, Transaction,
        codec::{Row, fixed, struct_fields},
        key,
        key::TopicNo,
        table::Scan,
    },
};

/// Entries per author and topic: enough for what a node writes before its grant arrives.
pub const QUARANTINE_PER_AUTHOR_MAX: u32 = 1024;

/// Bytes per author and topic: four entries of the maximum size.
pub const QUARANTINE_BYTES_PER_AUTHOR_MAX: u64 = 4 * 1024 * 1024 + 64 * 1024;

/// Entries per topic, because author keys are free to create.
pub const QUARANTINE_MAX: u32 = 8 * 1024;

/// Bytes per topic.
pub const QUARANTINE_BYTES_MAX: u64 = 32 * 1024 * 1024;

/// The pseudo-author under which a topic's total usage is stored.
pub(crate) const TOTAL: NodeId = NodeId::NOBODY;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct QuarantineUsage {
    pub(crate) entries: u32,
    pub(crate) bytes: u64,
    /// An entry was dropped. Set only on [`TOTAL`].
    pub(crate) missed: bool,
}

struct_fields!(QuarantineUsage: entries, bytes, missed);

impl Row for QuarantineUsage {
    const NAME: &'static str = "waiting_share row";
}

impl QuarantineUsage {
    const fn fits(self, bytes: u64, entries_max: u32, bytes_max: u64) -> bool {
        self.entries < entries_max && self.bytes + bytes <= bytes_max
    }
}

pub(crate) fn usage(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    author: &NodeId,
) -> Result<QuarantineUsage> {
    let row = tables.waiting_share.row(&key::node(no, author))?;
    Ok(row.unwrap_or_default())
}

/// Quarantines an entry if it fits, or `is_spared`.
pub(crate) fn put(
    tables: &mut Tables<'_>,
    no: TopicNo,
    entry: &Entry,
    is_spared: bool,
) -> Result<()> {
    let author = entry.header().author();
    let key = key::waiting(no, &author, entry.header().seq().get(), &entry.hash());
    if tables.waiting.contains(&key)? {
        return Ok(());
    }
    let row = osier_core::encode_canonical(&entry.to_wire());
    let bytes = row.len() as u64;
    let mut own = usage(tables, no, &author)?;
    let mut all = usage(tables, no, &TOTAL)?;
    let fits = is_spared
        || own.fits(
            bytes,
            QUARANTINE_PER_AUTHOR_MAX,
            QUARANTINE_BYTES_PER_AUTHOR_MAX,
        ) && all.fits(bytes, QUARANTINE_MAX, QUARANTINE_BYTES_MAX);
    if fits {
        tables.waiting.insert(&key, row.as_slice())?;
        for usage in [&mut own, &mut all] {
            usage.entries += 1;
            usage.bytes += bytes;
        }
        set_usage(tables, no, &author, own)?;
    }
    all.missed |= !fits;
    set_usage(tables, no, &TOTAL, all)
}

/// Records that an entry was dropped instead of quarantined.
pub(super) fn record_missed(tables: &mut Tables<'_>, no: TopicNo) -> Result<()> {
    let mut all = usage(tables, no, &TOTAL)?;
    all.missed = true;
    set_usage(tables, no, &TOTAL, all)
}

/// An author's quarantined entries in seq order.
pub(super) fn entries(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    author: NodeId,
) -> Result<Vec<Verified<Entry>>> {
    let mut entries = Vec::new();
    for row in tables.waiting.scan(key::prefix((no, author)))? {
        let wire = decode_canonical("waiting row", row?.1.value(), limit::ENTRY_WIRE_BYTES_MAX);
        entries.push(log::trusted(wire.map_err(Cause::invalid)?)?);
    }
    Ok(entries)
}

/// Whether an entry is here, and so are its predecessors back to the log or the start of its chain.
pub(super) fn holds_chain(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    author: NodeId,
    tip: &EntryHash,
) -> Result<bool> {
    let keys = tables
        .waiting
        .keys::<(NodeId, u64, EntryHash)>(key::prefix((no, author)))?;
    if keys
        .collect::<Result<Vec<_>>>()?
        .iter()
        .all(|(_, _, hash)| hash != tip)
    {
        return Ok(false);
    }
    let mut next = Some(*tip);
    for entry in entries(tables, no, author)?.iter().rev() {
        if next == Some(entry.hash()) {
            next = entry.header().prev();
        }
    }
    match next {
        Some(hash) => Ok(tables.find(no, &hash)?.is_some()),
        None => Ok(true),
    }
}

pub(crate) fn remove(tables: &mut Tables<'_>, no: TopicNo, entry: &Entry) -> Result<()> {
    let author = entry.header().author();
    let key = key::waiting(no, &author, entry.header().seq().get(), &entry.hash());
    let Some(bytes) = tables.waiting.remove(&key)?.map(|row| row.value().len()) else {
        return Ok(());
    };
    for account in [author, TOTAL] {
        let mut usage = usage(tables, no, &account)?;
        usage.entries -= 1;
        usage.bytes -= bytes as u64;
        set_usage(tables, no, &account, usage)?;
    }
    Ok(())
}

fn set_usage(
    tables: &mut Tables<'_>,
    no: TopicNo,
    author: &NodeId,
    usage: QuarantineUsage,
) -> Result<()> {
    let key = key::node(no, author);
    if usage == QuarantineUsage::default() {
        tables.waiting_share.remove(&key)?;
    } else {
        tables.waiting_share.insert(&key, &fixed(&usage))?;
    }
    Ok(())
}

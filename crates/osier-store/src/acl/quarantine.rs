//! Entries that a node keeps outside its log (`ENT-211`). They are never indexed, served or shown, and are
//! re-evaluated when their author's access changes.
//!
//! Anyone with the topic's secret can send entries that lack write permission, so space for those is limited. Entries
//! over a limit are dropped and the topic is flagged, so that a later grant triggers a sync. Entries that come from the
//! log may be the last copies, and are *set aside* whatever their number.

use osier_core::{
    Entry, EntryHash, Head, NodeId, Retraction, Seq, Verified, WireEntry, decode_canonical, limit,
};
use redb::ReadableTable;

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

/// Quarantines an entry if it fits.
pub(crate) fn put(tables: &mut Tables<'_>, no: TopicNo, entry: &Entry) -> Result<()> {
    insert(tables, no, entry, false)
}

/// Quarantines an entry beyond all limits.
pub(crate) fn set_aside(tables: &mut Tables<'_>, no: TopicNo, entry: &Entry) -> Result<()> {
    insert(tables, no, entry, true)
}

fn insert(tables: &mut Tables<'_>, no: TopicNo, entry: &Entry, is_spared: bool) -> Result<()> {
    let place = place_of(entry);
    let author = place.author;
    let key = key_of(no, &place);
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
        for (target, _) in Retraction::targets_for(entry) {
            tables
                .waiting_target
                .insert(&key::waiting_target(no, &target, &place), ())?;
        }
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
pub(crate) fn entries(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    author: NodeId,
) -> Result<Vec<Verified<Entry>>> {
    let mut entries = Vec::new();
    for row in tables.waiting.scan(key::prefix((no, author)))? {
        entries.push(log::trusted(decode(row?.1.value())?)?);
    }
    Ok(entries)
}

pub(crate) fn get(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    place: &Head,
) -> Result<Option<WireEntry>> {
    let row = tables.waiting.get(&key_of(no, place))?;
    row.map(|row| decode(row.value())).transpose()
}

pub(crate) fn authors(tables: &TableSet<impl Transaction>, no: TopicNo) -> Result<Vec<NodeId>> {
    let mut authors: Vec<NodeId> = tables.waiting_share.rows(no, |author, _| Ok(author))?;
    authors.retain(|author| *author != TOTAL);
    Ok(authors)
}

pub(crate) fn chain(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    author: NodeId,
    from: Seq,
) -> Result<Vec<Head>> {
    let mut chain = Vec::new();
    for row in tables
        .waiting
        .keys(key::between((no, author, from), (no, author)))?
    {
        let (author, seq, hash) = row?;
        chain.push(Head { author, seq, hash });
    }
    Ok(chain)
}

/// The entries that a retraction of `target` may erase.
pub(crate) fn named_by(tables: &Tables<'_>, no: TopicNo, target: EntryHash) -> Result<Vec<Head>> {
    let mut named = Vec::new();
    for row in tables.waiting_target.keys(key::prefix((no, target)))? {
        let (_, author, seq, hash): (EntryHash, NodeId, Seq, EntryHash) = row?;
        named.push(Head { author, seq, hash });
    }
    Ok(named)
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

/// The next scrub clears the old bytes from the page, which a retraction could not reach any more.
pub(crate) fn remove(tables: &mut Tables<'_>, no: TopicNo, entry: &Entry) -> Result<()> {
    let place = place_of(entry);
    let key = key_of(no, &place);
    let Some(bytes) = tables.waiting.remove(&key)?.map(|row| row.value().len()) else {
        return Ok(());
    };
    tables.waiting_due.insert(&key, ())?;
    for (target, _) in Retraction::targets_for(entry) {
        tables
            .waiting_target
            .remove(&key::waiting_target(no, &target, &place))?;
    }
    for account in [place.author, TOTAL] {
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

pub(crate) fn place_of(entry: &Entry) -> Head {
    Head {
        author: entry.header().author(),
        seq: entry.header().seq(),
        hash: entry.hash(),
    }
}

fn key_of(no: TopicNo, place: &Head) -> [u8; 76] {
    key::waiting(no, &place.author, place.seq.get(), &place.hash)
}

fn decode(row: &[u8]) -> Result<WireEntry> {
    decode_canonical("waiting row", row, limit::ENTRY_WIRE_BYTES_MAX).map_err(Cause::invalid)
}

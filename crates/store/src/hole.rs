//! Holes (`STO-2`): hashes that a held entry names as `prev` or `dep` and that are not held.
//!
//! A row counts its referrers, so that it goes when the last of them does. A hash that is known to
//! lie below the floor of a ring keeps its row as *boundary*: it is not a hole.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, EntryHeader, NodeId};
use osier_proto::Lsn;
use redb::ReadableTable;

use crate::{
    error::Cause,
    key::{self, TopicNo},
    row::{HoleRow, TopicStats},
    schema::Tables,
};

/// What a batch names and does not find.
#[derive(Debug, Default)]
pub(crate) struct Missing {
    referrers: BTreeMap<EntryHash, Referrers>,
}

#[derive(Debug, Default)]
struct Referrers {
    /// Places of the entries that name it, ascending.
    by: Vec<Lsn>,
    /// Authors who name it by `prev`, and how often.
    awaited: BTreeMap<NodeId, u64>,
}

impl Missing {
    /// An entry at a place names a hash that is not held. Entries come in the order of the log.
    pub(crate) fn add(&mut self, hash: EntryHash, lsn: Lsn, awaited_by: Option<NodeId>) {
        let referrers = self.referrers.entry(hash).or_default();
        referrers.by.push(lsn);
        if let Some(author) = awaited_by {
            *referrers.awaited.entry(author).or_insert(0) += 1;
        }
    }

    /// Writes the rows; the places of the entries that opened holes, ascending.
    pub(crate) fn store(
        &self,
        tables: &mut Tables<'_>,
        no: TopicNo,
        stats: &mut TopicStats,
    ) -> Result<Vec<Lsn>, Cause> {
        let mut opened = BTreeSet::new();
        for (hash, referrers) in &self.referrers {
            let since = *referrers
                .by
                .first()
                .expect("what is named is named by an entry");
            let key = key::hole(no, hash);
            let row = read(tables, &key)?;
            let new = row.is_none();
            let mut row = row.unwrap_or(HoleRow {
                refs: 0,
                since,
                boundary: false,
            });
            if new {
                opened.extend(&referrers.by);
            }
            row.refs += referrers.by.len() as u64;
            tables.hole.insert(&key, &row.encode())?;
            stats.holes += u64::from(new);
            stats.hole_rows += u64::from(new);
            for (author, count) in &referrers.awaited {
                let key = key::awaited(no, hash, author);
                let before = count_of(tables, &key)?;
                tables
                    .awaited
                    .insert(&key, &(before + count).to_be_bytes())?;
            }
        }
        Ok(opened.into_iter().collect())
    }
}

/// What an entry names, each hash once: `prev` first.
pub(crate) fn links(header: &EntryHeader) -> impl Iterator<Item = EntryHash> + '_ {
    let prev = header.prev();
    let deps = header
        .deps()
        .iter()
        .copied()
        .filter(move |dep| Some(*dep) != prev);
    prev.into_iter().chain(deps)
}

/// Whether an entry of the author names the hash, which is not held, as its `prev`.
pub(crate) fn is_awaited(
    tables: &Tables<'_>,
    no: TopicNo,
    hash: &EntryHash,
    author: &NodeId,
) -> Result<bool, Cause> {
    Ok(tables
        .awaited
        .get(&key::awaited(no, hash, author))?
        .is_some())
}

/// Takes the row of an entry away that has come; whether there was a hole.
pub(crate) fn close(
    tables: &mut Tables<'_>,
    no: TopicNo,
    stats: &mut TopicStats,
    hash: &EntryHash,
) -> Result<bool, Cause> {
    if stats.hole_rows == 0 {
        return Ok(false);
    }
    let Some(row) = read(tables, &key::hole(no, hash))? else {
        return Ok(false);
    };
    remove(tables, no, stats, hash, &row)?;
    Ok(!row.boundary)
}

/// Settles holes that are known to lie below the floor.
pub(crate) fn settle(
    tables: &mut Tables<'_>,
    no: TopicNo,
    stats: &mut TopicStats,
    below: &BTreeSet<EntryHash>,
) -> Result<(), Cause> {
    for hash in below {
        let key = key::hole(no, hash);
        if let Some(row) = read(tables, &key)?.filter(|row| !row.boundary) {
            tables.hole.insert(
                &key,
                &HoleRow {
                    boundary: true,
                    ..row
                }
                .encode(),
            )?;
            stats.holes -= 1;
        }
    }
    Ok(())
}

/// An entry that named hashes goes: what only it named is no hole any more.
pub(crate) fn unlink(
    tables: &mut Tables<'_>,
    no: TopicNo,
    stats: &mut TopicStats,
    header: &EntryHeader,
    lsn: Lsn,
) -> Result<(), Cause> {
    for hash in links(header) {
        if stats.hole_rows == 0 {
            break;
        }
        let key = key::hole(no, &hash);
        let Some(mut row) = read(tables, &key)?.filter(|row| row.since <= lsn) else {
            continue;
        };
        row.refs -= 1;
        if row.refs == 0 {
            remove(tables, no, stats, &hash, &row)?;
            continue;
        }
        tables.hole.insert(&key, &row.encode())?;
        if header.prev() == Some(hash) {
            let key = key::awaited(no, &hash, &header.author());
            match count_of(tables, &key)? {
                0 | 1 => drop(tables.awaited.remove(&key)?),
                more => drop(tables.awaited.insert(&key, &(more - 1).to_be_bytes())?),
            }
        }
    }
    Ok(())
}

fn read(tables: &Tables<'_>, key: &[u8; 36]) -> Result<Option<HoleRow>, Cause> {
    tables
        .hole
        .get(key)?
        .map(|row| HoleRow::decode(row.value()))
        .transpose()
}

fn count_of(tables: &Tables<'_>, key: &[u8; 68]) -> Result<u64, Cause> {
    Ok(tables
        .awaited
        .get(key)?
        .map_or(0, |row| u64::from_be_bytes(*row.value())))
}

fn remove(
    tables: &mut Tables<'_>,
    no: TopicNo,
    stats: &mut TopicStats,
    hash: &EntryHash,
    row: &HoleRow,
) -> Result<(), Cause> {
    tables.hole.remove(&key::hole(no, hash))?;
    let from = key::awaited(no, hash, &NodeId::NOBODY);
    let to = key::awaited(no, hash, &NodeId::from_bytes([0xff; 32]));
    tables
        .awaited
        .retain_in::<&[u8; 68], _>(&from..=&to, |_, _| false)?;
    stats.hole_rows -= 1;
    stats.holes -= u64::from(!row.boundary);
    Ok(())
}

//! Holes: missing entries that a stored entry links to as `prev` or `dep` (`STO-2`).
//!
//! Rows are reference-counted. An entry known to be below a replay node's floor keeps its row as a
//! *boundary*, which does not count as a hole (`STO-223`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, EntryHeader, NodeId};
use osier_view::Lsn;

use crate::{
    commit::{Stored, topic_txn::TopicTxn},
    error::Result,
    schema::{
        codec::fixed,
        key,
        row::HoleRow,
        table::{Scan, counter, remove_each},
    },
};

/// Links to missing entries, by target.
#[derive(Debug, Default)]
pub(crate) struct Missing(pub(crate) BTreeMap<EntryHash, Vec<Referrer>>);

#[derive(Debug)]
pub(crate) struct Referrer {
    pub(crate) lsn: Lsn,
    /// The referrer's author, if the link is its `prev`.
    awaited_by: Option<NodeId>,
}

impl Missing {
    /// Records that the entry at `lsn` links to `hash`. Must be called in log order.
    pub(crate) fn add(&mut self, hash: EntryHash, lsn: Lsn, header: &EntryHeader) {
        let awaited_by = (header.prev() == Some(hash)).then(|| header.author());
        let referrer = Referrer { lsn, awaited_by };
        self.0.entry(hash).or_default().push(referrer);
    }

    /// Writes the rows and returns the entries that opened new holes, ascending.
    pub(crate) fn open_holes(&self, topic: &mut TopicTxn<'_, '_>) -> Result<Vec<Lsn>> {
        let mut opened = BTreeSet::new();
        for (hash, referrers) in &self.0 {
            let mut row = read(topic, hash)?.unwrap_or(HoleRow {
                refs: 0,
                since: referrers[0].lsn,
                boundary: false,
            });
            if row.refs == 0 {
                opened.extend(referrers.iter().map(|referrer| referrer.lsn));
                topic.stats.holes += 1;
                topic.stats.hole_rows += 1;
            }
            row.refs += referrers.len() as u64;
            write(topic, hash, &row)?;
            for (author, count) in prev_links(referrers) {
                let key = key::awaited(topic.no, hash, &author);
                let total = counter(&topic.tables.awaited, &key)? + count;
                topic.tables.awaited.insert(&key, &fixed(&total))?;
            }
        }
        Ok(opened.into_iter().collect())
    }
}

/// Counts `prev` links per author.
pub(crate) fn prev_links(referrers: &[Referrer]) -> BTreeMap<NodeId, u64> {
    let mut counts = BTreeMap::new();
    for author in referrers.iter().filter_map(|referrer| referrer.awaited_by) {
        *counts.entry(author).or_default() += 1;
    }
    counts
}

/// An entry's distinct links, `prev` first.
pub(crate) fn links(header: &EntryHeader) -> impl Iterator<Item = EntryHash> + '_ {
    let prev = header.prev();
    let deps = header.deps().iter().filter(move |dep| Some(**dep) != prev);
    prev.into_iter().chain(deps.copied())
}

/// Removes the rows of entries that have arrived. Returns the closed holes, sorted.
pub(crate) fn close(topic: &mut TopicTxn<'_, '_>, stored: &[Stored<'_>]) -> Result<Vec<EntryHash>> {
    let mut closed = Vec::new();
    for hash in stored.iter().map(|(_, entry)| entry.hash()) {
        if let Some(row) = read(topic, &hash)? {
            remove(topic, &hash, &row)?;
            closed.extend((!row.boundary).then_some(hash));
        }
    }
    closed.sort_unstable();
    Ok(closed)
}

pub(crate) fn mark_boundaries(
    topic: &mut TopicTxn<'_, '_>,
    below_floor: impl Iterator<Item = EntryHash>,
) -> Result<()> {
    for hash in below_floor {
        if let Some(mut row) = read(topic, &hash)?.filter(|row| !row.boundary) {
            row.boundary = true;
            write(topic, &hash, &row)?;
            topic.stats.holes -= 1;
        }
    }
    Ok(())
}

/// Releases the references of an entry that is being removed.
pub(crate) fn unlink(topic: &mut TopicTxn<'_, '_>, header: &EntryHeader, lsn: Lsn) -> Result<()> {
    for hash in links(header) {
        let Some(mut row) = read(topic, &hash)?.filter(|row| row.since <= lsn) else {
            continue;
        };
        row.refs -= 1;
        if row.refs == 0 {
            remove(topic, &hash, &row)?;
            continue;
        }
        write(topic, &hash, &row)?;
        if header.prev() == Some(hash) {
            let key = key::awaited(topic.no, &hash, &header.author());
            match counter(&topic.tables.awaited, &key)? {
                0 | 1 => topic.tables.awaited.remove(&key)?,
                count => topic.tables.awaited.insert(&key, &fixed(&(count - 1)))?,
            };
        }
    }
    Ok(())
}

fn read(topic: &TopicTxn<'_, '_>, hash: &EntryHash) -> Result<Option<HoleRow>> {
    // Saves a lookup per entry in the usual case.
    if topic.stats.hole_rows == 0 {
        return Ok(None);
    }
    topic.tables.hole.row(&key::hole(topic.no, hash))
}

fn write(topic: &mut TopicTxn<'_, '_>, hash: &EntryHash, row: &HoleRow) -> Result<()> {
    let key = key::hole(topic.no, hash);
    topic.tables.hole.insert(&key, &fixed(row))?;
    Ok(())
}

fn remove(topic: &mut TopicTxn<'_, '_>, hash: &EntryHash, row: &HoleRow) -> Result<()> {
    topic.tables.hole.remove(&key::hole(topic.no, hash))?;
    topic.stats.hole_rows -= 1;
    topic.stats.holes -= u64::from(!row.boundary);
    remove_each(&mut topic.tables.awaited, key::prefix((topic.no, *hash)))
}

//! Moves revoked entries from the log to quarantine, as if they had never been accepted (`ENT-212`).
//!
//! Unlike pruning, this can remove tips, whole authors and linked entries. It therefore rereads the
//! affected chains, and every header of the topic to find the new holes.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, NodeId};
use osier_view::Lsn;

use super::{access, quarantine};
use crate::{
    commit::topic_txn::TopicTxn,
    error::Result,
    index::{fork, frontier_tree, hole, hole::Missing},
    log,
    schema::{
        ReadTables, key,
        key::TopicNo,
        row::{Fork, HeadRow, Tip},
        table::{Scan, remove_each},
    },
};

/// Removes the entries, given in seq order per author, and returns their hashes. Those of the `erased`
/// authors are not set aside.
pub(super) fn remove(
    topic: &mut TopicTxn<'_, '_>,
    revoked: &BTreeMap<NodeId, Vec<Lsn>>,

    erased: &BTreeSet<NodeId>,
) -> Result<Vec<EntryHash>> {
    let no = topic.no;
    let tables = &mut *topic.tables;
    for (author, lsns) in revoked {
        if erased.contains(author) {
            continue;
        }
        for &lsn in lsns {
            match tables
                .local_entry_at(no, lsn)?
                .map(log::trusted)
                .transpose()?
            {
                Some(entry) => quarantine::set_aside(tables, no, &entry)?,

                None => quarantine::record_missed(tables, no)?,
            }
        }
    }
    unstore(topic, revoked, true)
}

/// Leaves the tables as if these entries had never arrived, and returns their hashes.
pub(crate) fn unstore(
    topic: &mut TopicTxn<'_, '_>,
    by_author: &BTreeMap<NodeId, Vec<Lsn>>,
    is_revocation: bool,
) -> Result<Vec<EntryHash>> {
    if by_author.is_empty() {
        return Ok(Vec::new());
    }
    let lsns: Vec<Lsn> = by_author.values().flatten().copied().collect();
    let mut removed = BTreeSet::new();
    let mut predecessors = BTreeSet::new();
    for &lsn in &lsns {
        let (header, hash) = topic.tables.header_at(topic.no, lsn)?;
        removed.insert(hash);
        predecessors.extend(header.prev());
    }
    topic.remove(&lsns, is_revocation)?;
    // Reload the authors: `remove` marked these seqs as pruned, but they can come back.
    topic.authors.clear();
    let mut all_remain = true;
    for id in by_author.keys() {
        all_remain &= rebuild_author(topic, *id, &predecessors)?;
    }
    if all_remain {
        frontier_tree::update(topic)?;
    } else {
        // The tree cannot delete leaves.
        topic.save_authors()?;
        frontier_tree::rebuild(topic)?;
    }
    open_holes(topic, &removed)?;
    topic.save()?;
    Ok(removed.into_iter().collect())
}

/// Recomputes an author's row from the remaining entries. If there are none, deletes it and returns
/// false.
pub(crate) fn rebuild_author(
    topic: &mut TopicTxn<'_, '_>,
    id: NodeId,
    predecessors: &BTreeSet<EntryHash>,
) -> Result<bool> {
    let no = topic.no;
    let has_floor = topic.stats.floor.is_some();
    let (author, tables) = topic.author(id)?;
    let number = author.row.number;
    let old_tips: BTreeSet<Tip> = tables.tips(no, &author.row)?.collect::<Result<_>>()?;
    remove_each(&mut tables.tip, key::prefix((no, number)))?;
    // Saving the author lists it again if a fork remains.
    fork::set(tables, no, &id, false)?;

    let mut entries = Vec::new();
    let mut linked = BTreeSet::new();
    for row in tables.chain(no, number, 0..=u64::MAX)? {
        let (header, hash) = tables.header_at(no, row?.1)?;
        entries.push((header.seq(), hash));
        linked.extend(header.prev());
    }
    entries.sort_unstable();
    let Some(max_seq) = entries.last().map(|(seq, _)| seq.get()) else {
        tables.head.remove(&key::node(no, &id))?;
        tables.spare.insert(&key::spare(no, number), ())?;
        return Ok(false);
    };
    let siblings = entries.windows(2).find(|pair| pair[0].0 == pair[1].0);
    let mut fork = siblings.map(|pair| Fork {
        seq: pair[0].0,
        first: pair[0].1,
        second: pair[1].1,
    });
    if fork.is_none() && has_floor {
        // The evidence of a fork may have been pruned.
        fork = author.row.fork;
    }
    author.row = HeadRow {
        number,
        max_seq,
        // The permitted chain may arrive again even if pruning had gone past its end.
        dropped_seq: author.row.dropped_seq.min(max_seq),
        fork,
        ..HeadRow::default()
    };
    entries.retain(|(_, hash)| !linked.contains(hash));
    for tip in &entries {
        // With a floor, an entry may be unlinked only because its successor was pruned.
        if !has_floor || old_tips.contains(tip) || predecessors.contains(&tip.1) {
            author.add_tip(&mut tables.tip, *tip)?;
        }
    }
    if author.row.tips.is_empty()
        && let Some(tip) = entries.last()
    {
        author.add_tip(&mut tables.tip, *tip)?;
    }
    Ok(true)
}

/// A plain cut ends a fork. A ring may have pruned the entries that tell the branches apart, so it drops the older tips as
/// it drops those before gaps (`STO-222`).
pub(super) fn forget_cut_fork(topic: &mut TopicTxn<'_, '_>, id: NodeId) -> Result<()> {
    let no = topic.no;
    let (author, tables) = topic.author(id)?;
    if author.row.fork.is_none() || !access::cut(tables, no, &id)?.is_some_and(|cut| cut.is_plain())
    {
        return Ok(());
    }
    let mut previous = None;
    for row in tables.chain(no, author.row.number, 0..=u64::MAX)? {
        let seq = row?.0;
        // The rest of the chain has yet to show which of the two counts.
        if previous.replace(seq) == Some(seq) {
            return Ok(());
        }
    }
    author.forget_fork();
    fork::set(tables, no, &id, false)
}

/// Links to removed entries become holes, as on a node that never had them (`STO-202`).
fn open_holes(topic: &mut TopicTxn<'_, '_>, removed: &BTreeSet<EntryHash>) -> Result<()> {
    let mut missing = Missing::default();
    for row in topic.tables.log.scan(key::prefix(topic.no))? {
        let (key, row) = row?;
        let (header, _) = log::decode_header(row.value())?;
        for hash in hole::links(&header).filter(|hash| removed.contains(hash)) {
            missing.add(hash, key::fields(key.value())?, &header);
        }
    }
    missing.open_holes(topic).map(drop)
}

/// See [`osier_view::View::is_revoked_tip`].
pub(crate) fn is_revoked_tip(tables: &ReadTables, no: TopicNo, hash: &EntryHash) -> Result<bool> {
    for (author, row) in access::all(tables, no)? {
        if row.revoked.is_none() || row.is_chain_partial() {
            continue;
        }
        let is_dropped = row.last_withheld.1 == *hash && row.orders_erasure(tables, no)?;
        if is_dropped || quarantine::holds_chain(tables, no, author, hash)? {
            return Ok(true);
        }
    }
    Ok(false)
}

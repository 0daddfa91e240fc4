//! Links new entries into their authors' chains.

use osier_core::{EntryHash, EntryHeader, ForkProof, NodeId, Seq};

use super::pending::Pending;
use crate::{
    commit::topic_txn::TopicTxn,
    error::Result,
    schema::{
        Tables, key,
        key::TopicNo,
        row::{Fork, HeadRow},
        table::Scan,
    },
};

/// Updates tips and returns the newly detected forks.
pub(super) fn link(
    topic: &mut TopicTxn<'_, '_>,
    pending: &mut Pending<'_>,
) -> Result<Vec<ForkProof>> {
    update_tips(topic, pending)?;
    detect_forks(topic, pending)
}

/// Demotes tips that gained a successor and adds the new ones. Returns, by batch index, whether
/// each new entry has a successor.
pub(crate) fn update_tips(
    topic: &mut TopicTxn<'_, '_>,
    pending: &mut Pending<'_>,
) -> Result<Vec<bool>> {
    let entries = pending.entries;
    let mut superseded = vec![false; entries.len()];
    // A rejected entry still proves that its `prev` has a successor.
    for &at in pending.rejected.iter().chain(&pending.new) {
        let header = entries[at].header();
        let Some(prev) = header.prev() else { continue };
        if let Some(&prev) = pending.positions.get(&prev) {
            // Only the same author's entry counts as a successor. Otherwise one author could demote
            // the tip of another.
            superseded[prev] |= entries[prev].header().author() == header.author();
        } else if let Some(seq) = demote(topic, header, &prev)? {
            pending.demoted.insert((header.author(), (seq, prev)));
        }
    }
    let no = topic.no;
    let has_holes = topic.stats.hole_rows > 0;
    for &at in &pending.new {
        if superseded[at] {
            continue;
        }
        let header = entries[at].header();
        let hash = entries[at].hash();
        let id = header.author();
        let (author, tables) = topic.author(id)?;
        // The successor may have arrived earlier, and may even have been pruned since.
        superseded[at] = header.seq().get() < author.row.dropped_seq
            || has_holes && tables.awaited.contains(&key::awaited(no, &hash, &id))?;
        if !superseded[at] {
            author.add_tip(&mut tables.tip, (header.seq(), hash))?;
        }
    }
    Ok(superseded)
}

/// Removes `prev` from the author's tips. Returns its seq if it was one.
fn demote(
    topic: &mut TopicTxn<'_, '_>,
    header: &EntryHeader,
    prev: &EntryHash,
) -> Result<Option<Seq>> {
    let no = topic.no;
    let (author, tables) = topic.author(header.author())?;
    let removed = author.remove_tip(&mut tables.tip, prev, Seq::new(header.seq().get() - 1))?;
    if removed.is_some() || author.row.overflow == 0 {
        return Ok(removed);
    }
    // A dishonest author may link to an entry that is not one seq below.
    let seq = tables.find_header(no, prev)?.map(|header| header.seq());
    author.remove_tip(&mut tables.tip, prev, seq)
}

/// Finds authors who have two entries at one seq for the first time.
pub(crate) fn detect_forks(
    topic: &mut TopicTxn<'_, '_>,
    pending: &Pending<'_>,
) -> Result<Vec<ForkProof>> {
    let new = pending.new.iter().map(|&at| &pending.entries[at]);
    let mut by_seq: Vec<_> = new
        .map(|entry| (entry.header().author(), entry.header().seq(), entry.hash()))
        .collect();
    by_seq.sort_unstable();
    let mut forked = Vec::new();
    let no = topic.no;
    for chain in by_seq.chunk_by(|a, b| a.0 == b.0) {
        let (id, last_seq, _) = chain[chain.len() - 1];
        let (author, tables) = topic.author(id)?;
        // One proof per author is kept, so a known fork needs no second look.
        if author.row.fork.is_none()
            && let Some(fork) = first_fork(tables, no, &author.row, chain)?
        {
            author.record_fork(fork);
            forked.push(fork.proof(id));
        }
        // After the comparison, which needs the highest seq from before this batch.
        author.record_seq(last_seq);
    }
    Ok(forked)
}

/// Compares one author's sorted new entries with each other and with the stored chain.
fn first_fork(
    tables: &Tables<'_>,
    no: TopicNo,
    head: &HeadRow,
    new: &[(NodeId, Seq, EntryHash)],
) -> Result<Option<Fork>> {
    let mut previous = None;
    for &(_, seq, hash) in new {
        let sibling = match previous.replace((seq, hash)) {
            Some((previous_seq, sibling)) if previous_seq == seq => Some(sibling),
            // The usual case: nothing is stored at this seq, so no lookup is needed.
            _ if seq.get() > head.max_seq => None,
            _ => tables
                .chain(no, head.number, seq.get()..=seq.get())?
                .next()
                .map(|row| tables.hash_at(no, row?.1))
                .transpose()?,
        };
        if let Some(sibling) = sibling {
            // Sorted, so that the proof does not depend on which of the two arrived first.
            let first = sibling.min(hash);
            let second = sibling.max(hash);
            return Ok(Some(Fork { seq, first, second }));
        }
    }
    Ok(None)
}

//! Decides which entries of a batch a ring accepts (`STO-222`).
//!
//! The node dates its own new entries so that they are not below the floor (`STO-224`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, EntryHeader, ForkProof, Kind, NodeId, OrderKey};

use super::lasting_tips;
use crate::{
    commit::{chain, pending::Pending, topic_txn::TopicTxn},
    error::{Cause, Result},
    schema::{key, row::Tip, table::Scan},
    topic::control,
};

/// The chain step of a commit, for a topic with a floor. Below the floor it rejects new entries
/// that are not tips, and evicts stored entries that stop being tips.
pub(crate) fn link_or_reject(
    topic: &mut TopicTxn<'_, '_>,
    pending: &mut Pending<'_>,
    floor: OrderKey,
) -> Result<Vec<ForkProof>> {
    let controls = BTreeSet::from_iter(control::retained(topic.tables, topic.no)?);
    let mut lasting = BTreeMap::new();
    for id in topic.authors.keys() {
        lasting.insert(*id, lasting_tips(topic.tables, topic.no, id)?);
    }
    let is_old = |key: OrderKey| key::clamp(&key) < floor && !controls.contains(&key.hash);
    let is_prunable =
        |entry: &Entry| is_old(entry.order_key()) && entry.header().kind() != Kind::MODERATION;

    // These may have been pruned before, and must not come back as tips.
    pending.reject_if(|_, entry| {
        let header = entry.header();
        is_prunable(entry)
            && header.seq().get() <= topic.authors[&header.author()].row.dropped_seq
            && !lasting[&header.author()].contains(&(header.seq(), entry.hash()))
    });
    // Tips are known only after linking. A new entry below the floor is kept only if it is one.
    let mut superseded = chain::update_tips(topic, pending)?;
    restore_lasting_tips(topic, pending, &lasting, &mut superseded)?;
    pending.reject_if(|at, entry| superseded[at] && is_prunable(entry));
    restore_last_tips(topic, pending)?;

    // Forks come before gap tips, so that an author who forks in this batch keeps all tips.
    let forked = chain::detect_forks(topic, pending)?;
    // The entries in a gap are either below the floor and never arrive, or arrive and supersede the
    // tip anyway.
    for (id, author) in &mut topic.authors {
        for (seq, hash) in author.remove_gap_tips(&mut topic.tables.tip, &lasting[id])? {
            if let Some(&at) = pending.positions.get(&hash) {
                superseded[at] = true;
            } else {
                pending.demoted.insert((*id, (seq, hash)));
            }
        }
    }
    pending.reject_if(|at, entry| superseded[at] && is_prunable(entry));

    // Remember the rejected seqs, so that a predecessor that arrives later is not taken for a tip.
    for entry in pending.rejected() {
        let (author, _) = topic.author(entry.header().author())?;
        author.record_dropped(entry.header().seq());
    }
    // Pruning starts at the floor and never sees these again, so this commit has to evict them.
    for (_, (_, hash)) in &pending.demoted {
        let lsn = topic.tables.lsn_of(topic.no, hash)?;
        let row = key::log(topic.no, lsn);
        if is_old(topic.tables.order_key_at(topic.no, lsn)?)
            && !topic.tables.moderation_entry.contains(&row)?
        {
            pending.evicted.push(lsn);
        }
    }
    Ok(forked)
}

/// Before the cut, or beside later entries that were pruned, these were not taken for tips.
fn restore_lasting_tips(
    topic: &mut TopicTxn<'_, '_>,
    pending: &mut Pending<'_>,
    lasting: &BTreeMap<NodeId, Vec<Tip>>,
    superseded: &mut [bool],
) -> Result<()> {
    for (id, author) in &mut topic.authors {
        for &(seq, hash) in &lasting[id] {
            // A cut can name any hash.
            let is_named = |header: &EntryHeader| (header.author(), header.seq()) == (*id, seq);
            match pending.positions.get(&hash) {
                Some(&at) if is_named(pending.entries[at].header()) => superseded[at] = false,
                None if topic
                    .tables
                    .find_header(topic.no, &hash)?
                    .as_ref()
                    .is_some_and(is_named) =>
                {
                    pending.demoted.remove(&(*id, (seq, hash)));
                }
                _ => continue,
            }
            author.add_tip(&mut topic.tables.tip, (seq, hash))?;
        }
    }
    Ok(())
}

/// Every author needs a tip. If links don't follow seqs, a rejected entry can demote the last one.
fn restore_last_tips(topic: &mut TopicTxn<'_, '_>, pending: &mut Pending<'_>) -> Result<()> {
    for (id, author) in &mut topic.authors {
        if author.row.tips.is_empty() {
            let last = pending.demoted.iter().rfind(|(author, _)| author == id);
            let (_, tip) = *last.ok_or(Cause::Damaged("an author without tips"))?;
            pending.demoted.remove(&(*id, tip));
            author.add_tip(&mut topic.tables.tip, tip)?;
        }
    }
    Ok(())
}

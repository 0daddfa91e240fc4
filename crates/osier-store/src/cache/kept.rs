//! What a light node keeps of the entries that leave its cache: its own (`LGT-17`), and those that an archive has
//! rejected (`LGT-18`). They go to the quarantine, so they cost nothing until an archive turns out to lack them.

use std::collections::BTreeSet;

use osier_core::{Entry, EntryHash, Head, Kind, Label, NodeId, Retraction, Seq, Verified};
use osier_view::{Lsn, OwnBudget, QuarantineEdit};
use redb::ReadableTable;

use crate::{
    acl::quarantine,
    commit::{
        self,
        batch::{CommittedTopic, InsertOutcome},
        topic_txn::TopicTxn,
    },
    error::Result,
    log, retraction,
    schema::key::TopicNo,
};

/// A trim reads all own entries of a topic, so it frees this part of their room.
const TRIMMED_SHARE: u64 = 8;

/// Sets aside this node's entries among those that are about to leave the log.
pub(super) fn keep_own(
    topic: &mut TopicTxn<'_, '_>,
    me: NodeId,
    leaving: &[Lsn],
    budget: OwnBudget,
) -> Result<()> {
    let mut added = 0;
    for &lsn in leaving {
        if topic.tables.header_at(topic.no, lsn)?.0.author() == me {
            added += set_aside(topic, lsn)?;
        }
        // A browser's file may have no room for a second copy of them all.
        if added > budget.bytes / TRIMMED_SHARE {
            trim(topic, me, budget)?;
            added = 0;
        }
    }
    trim(topic, me, budget)
}

/// While no archive serves it a cache, a light node prunes like a replay node (`LGT-2`). Its own entries outlast that too.
pub(crate) fn keep_pruned(topic: &mut TopicTxn<'_, '_>, pruned: &[Lsn]) -> Result<()> {
    if !pruned.is_empty()
        && let Some(me) = light_node(topic)?
    {
        // Pending entries are not pruned.
        let outbox = Seq::new(u64::MAX).expect("not zero");
        keep_own(
            topic,
            me,
            pruned,
            OwnBudget {
                bytes: OwnBudget::BYTES_MAX,
                outbox,
            },
        )?;
    }
    Ok(())
}

/// The same for an entry that a new grant has released, and that lies below the floor.
pub(crate) fn keep_rejected(topic: &mut TopicTxn<'_, '_>, entry: &Verified<Entry>) -> Result<()> {
    if topic.me == Some(entry.signer()) && light_node(topic)?.is_some() {
        let entry = retraction::without_retracted_text(topic, entry)?;
        quarantine::set_aside(topic.tables, topic.no, &entry)?;
    }
    Ok(())
}

fn light_node(topic: &TopicTxn<'_, '_>) -> Result<Option<NodeId>> {
    let is_light = topic.tables.is_light(topic.no)?;
    Ok(topic.me.filter(|_| is_light))
}

/// `leaving` has the entries that are about to leave the log.
pub(super) fn edit(
    topic: &mut TopicTxn<'_, '_>,
    edit: &QuarantineEdit,
    leaving: &BTreeSet<&EntryHash>,
) -> Result<()> {
    for hash in edit.rejected.iter().filter(|hash| leaving.contains(hash)) {
        if let Some(lsn) = topic.tables.find(topic.no, hash)? {
            set_aside(topic, lsn)?;
        }
    }
    for place in &edit.erased {
        match read(topic, place)? {
            // The provider does not say which of its events was deleted.
            Some(entry) if entry.header().kind() == Kind::NOSTR => delete(topic, &entry)?,
            Some(entry) if Retraction::is_retractable(entry.header().kind()) => {
                retraction::erase_quarantined(topic, &entry)?;
            }
            _ => {}
        }
    }
    for place in &edit.dropped {
        if let Some(entry) = read(topic, place)? {
            delete(topic, &entry)?;
        }
    }
    Ok(())
}

/// Moves the quarantine into the log of an open topic that is no cache any more.
pub(super) fn release_all(topic: &mut TopicTxn<'_, '_>) -> Result<CommittedTopic> {
    let mut entries = Vec::new();
    for author in quarantine::authors(topic.tables, topic.no)? {
        entries.extend(quarantine::entries(topic.tables, topic.no, author)?);
    }
    for entry in &entries {
        quarantine::remove(topic.tables, topic.no, entry)?;
    }
    let mut report = commit::insert(topic, &entries)?;
    for (hash, outcome) in std::mem::take(&mut report.entries) {
        if let InsertOutcome::New(lsn) = outcome {
            report.released.push((lsn, hash));
        }
    }
    report.released.sort_unstable();
    Ok(report)
}

/// Deletes overwritten values and then the oldest messages, if the topic has more than its room.
fn trim(topic: &mut TopicTxn<'_, '_>, me: NodeId, budget: OwnBudget) -> Result<()> {
    let used = |topic: &TopicTxn<'_, '_>| {
        quarantine::usage(topic.tables, topic.no, &me).map(|usage| usage.bytes)
    };
    if used(topic)? == 0 {
        return Ok(());
    }
    let room = room(topic, me, budget.bytes)?;
    if used(topic)? <= room {
        return Ok(());
    }
    for place in expendable(topic, me)? {
        if used(topic)? <= room - room / TRIMMED_SHARE {
            break;
        }
        if place.seq < budget.outbox
            && let Some(entry) = read(topic, &place)?
        {
            delete(topic, &entry)?;
        }
    }
    Ok(())
}

/// What the other caches leave of the budget, but at least an equal part of it.
fn room(topic: &TopicTxn<'_, '_>, me: NodeId, budget: u64) -> Result<u64> {
    let mut caches = 1;
    let mut elsewhere = 0;
    for row in topic.tables.cache.iter()? {
        let no = TopicNo::new(u32::from_be_bytes(*row?.0.value()));
        if no != topic.no {
            caches += 1;
            elsewhere += quarantine::usage(topic.tables, no, &me)?.bytes;
        }
    }
    Ok(budget.saturating_sub(elsewhere).max(budget / caches))
}

/// The own entries that may go, in that order. Without a retraction or a current value, a restored archive would show
/// what its author has taken back.
fn expendable(topic: &TopicTxn<'_, '_>, me: NodeId) -> Result<Vec<Head>> {
    let mut slots = BTreeSet::new();
    let mut overwritten = Vec::new();
    let mut messages = Vec::new();
    for place in quarantine::chain(topic.tables, topic.no, me, Seq::FIRST)?
        .into_iter()
        .rev()
    {
        let Some(entry) = read(topic, &place)? else {
            continue;
        };
        match Label::of(&entry) {
            Some(label) if slots.insert((label.subject, label.slot)) => {}
            Some(_) => overwritten.push(place),
            None if entry.header().kind() == Kind::RETRACTION => {}
            None => messages.push(place),
        }
    }
    Ok(messages.into_iter().chain(overwritten).rev().collect())
}

/// Returns the entry's size.
fn set_aside(topic: &mut TopicTxn<'_, '_>, lsn: Lsn) -> Result<u64> {
    let entry = log::trusted(topic.tables.entry_at(topic.no, lsn)?)?;
    // It may have been set aside before, and have returned to the cache with less text.
    if !entry.has_all_text() && topic.tables.missing_items(topic.no, lsn)?.is_empty() {
        quarantine::remove(topic.tables, topic.no, &entry)?;
    }
    quarantine::set_aside(topic.tables, topic.no, &entry)?;
    Ok(entry.size() as u64)
}

fn read(topic: &TopicTxn<'_, '_>, place: &Head) -> Result<Option<Verified<Entry>>> {
    quarantine::get(topic.tables, topic.no, place)?
        .map(log::trusted)
        .transpose()
}

fn delete(topic: &mut TopicTxn<'_, '_>, entry: &Entry) -> Result<()> {
    quarantine::remove(topic.tables, topic.no, entry)?;
    retraction::mark_unscrubbed(topic)
}

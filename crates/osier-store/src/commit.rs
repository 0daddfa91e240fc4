//! The write path. `Store::commit` calls [`run`], and [`insert`] lists the steps.
//!
//! Only LSNs depend on arrival order. Tips, holes and sums are functions of the set (`STO-202`).
//!
//! | module | purpose |
//! | --- | --- |
//! | `batch` | the input and the result |
//! | `topic_txn` | one topic's state during the transaction |
//! | `pending` | which entries are new, rejected or duplicates |
//! | `chain` | tips and forks |
//! | `causal` | the order in which new entries get their LSNs |
//! | `append` | the log's rows |

pub(crate) mod append;
pub(crate) mod batch;
mod causal;
pub(crate) mod chain;
pub(crate) mod pending;
pub(crate) mod topic_txn;

use osier_core::{Entry, Note, TopicId, Verified};
use osier_reconcile::Item as RangeItem;
use osier_view::{Lsn, range_item};

use self::pending::Pending;
use crate::{
    acl, cache,
    commit::{
        batch::{Batch, Committed, CommittedTopic, TopicBatch},
        topic_txn::TopicTxn,
    },
    error::Result,
    index::{frontier_tree, hole},
    log::missing_text,
    retention, retraction,
    schema::{Tables, key::TopicNo},
    store::WriteTxn,
    topic,
    topic::{control, note, token, trust, write_key},
};

/// Applies a batch within a transaction. Replay calls this too, so the LSNs must depend only on
/// the batch and the tables.
pub(crate) fn run(txn: &mut WriteTxn<'_>, batch: &Batch) -> Result<Committed> {
    let mut committed = Committed::default();
    for (&id, part) in &batch.topics {
        let no = topic::number_or_create(&mut txn.tables, &id)?;
        // Metadata goes first, because retention must recognise the batch's control entries.
        write_metadata(&mut txn.tables, (id, no), part)?;
        retraction::apply_new_devices(txn, &part.notes)?;
        // Control records alone can change the log: a grant releases quarantined entries, and a
        // revocation removes stored ones.
        let has_records = !part.controls.is_empty() || part.notes.iter().any(Note::changes_log);
        if part.entries.is_empty() && !has_records && part.cache.is_none() {
            continue;
        }
        let topic = &mut TopicTxn::open(txn, id, no)?;
        topic.me = part.spared;
        retraction::apply_roster(topic, &part.notes)?;
        let report = match acl::owner(topic.tables, no)? {
            _ if part.cache.is_some() || topic.tables.is_cache(no)? => cache::commit(topic, part)?,
            Some(owner) => acl::insert_permitted(topic, owner, part)?,
            None if part.entries.is_empty() => continue,
            None => insert(topic, &part.entries)?,
        };
        write_key::keep(topic.tables, no, &part.notes, &report)?;
        committed.topics.insert(id, report);
    }
    Ok(committed)
}

/// Stores entries whose authors are allowed to write.
pub(crate) fn insert(
    topic: &mut TopicTxn<'_, '_>,
    entries: &[Verified<Entry>],
) -> Result<CommittedTopic> {
    let mut pending = Pending::new(topic, entries)?;

    // 1. Chain: update each author's tips and detect forks. This comes first because a topic with
    // a floor decides by tips which entries to accept.
    let forked = match topic.stats.floor {
        None => chain::link(topic, &mut pending)?,
        Some(floor) => retention::link_or_reject(topic, &mut pending, floor)?,
    };
    // Rejected entries and duplicates get no LSN, so positions are assigned without gaps.
    let stored = pending.assign_lsns(&mut topic.stats.last);
    if !stored.is_empty() {
        // 2. Append to the log, its lookup tables and the projections, and apply retractions.
        append::append(topic, &stored)?;
        // 3. Order: extend the index that reconciliation reads.
        topic.edit_order(&range_items(&stored), &[])?;
    }
    for entry in pending.rejected() {
        retraction::apply_rejected(topic, entry)?;
    }
    // 4. Frontier: hash the changed tips into the state hash.
    frontier_tree::update(topic)?;
    // 5. Holes: record links to missing entries, and close the holes that were filled.
    let opened = pending.missing_links(topic, &stored)?.open_holes(topic)?;
    let closed = hole::close(topic, &stored)?;
    // An entry that was rejected as below the floor will never be stored. A link to it must stop
    // counting as a hole, or the topic would ask for it forever.
    hole::mark_boundaries(topic, pending.rejected().map(|entry| entry.hash()))?;

    // Former tips below the floor go only now, because step 5 treats them as stored.
    topic.remove_entries(&pending.evicted)?;
    // 6. Text: complete the stored entries of which the batch has fuller copies.
    missing_text::fill(topic, entries, &mut pending.outcomes)?;
    // The totals and the authors' rows have so far changed in memory only.
    topic.save()?;
    for projection in topic.store.projections() {
        projection.linked(topic.id, topic.stats.holes);
    }
    Ok(CommittedTopic {
        missing_text: Some(topic.tables.missing_text(topic.no)?),
        forked,
        opened,
        closed,
        ..CommittedTopic::new(pending.outcomes, &topic.stats, topic.store.id())
    })
}

/// A new entry and its position in the log.
pub(crate) type Stored<'b> = (Lsn, &'b Verified<Entry>);

fn range_items(stored: &[Stored<'_>]) -> Vec<RangeItem> {
    let mut items: Vec<_> = stored
        .iter()
        .map(|(_, entry)| range_item(&entry.order_key()))
        .collect();
    items.sort_unstable();
    items
}

fn write_metadata(
    tables: &mut Tables<'_>,
    (id, no): (TopicId, TopicNo),
    part: &TopicBatch,
) -> Result<()> {
    for row in &part.controls {
        control::put(tables, no, row)?;
    }
    for (provider, token) in &part.tokens {
        token::put(tables, no, provider, token)?;
    }
    for row in &part.trust {
        trust::put(tables, no, row)?;
    }
    for note in &part.notes {
        note::put(tables, no, note)?;
        if matches!(note, Note::Ledger(_)) {
            topic::replaced::forget(tables, id)?;
        }
    }
    Ok(())
}

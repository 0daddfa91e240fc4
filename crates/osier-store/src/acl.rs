//! Write access in granted topics (`ENT-40`).
//!
//! `access` stores each node's latest grant or revocation. Entries without permission go to
//! `quarantine`, and `revoke` removes those already in the log. The result does not depend on the
//! order in which entries and control records arrive.
//!
//! | module | purpose |
//! | --- | --- |
//! | `access` | who may write |
//! | `spans` | the cut record of a revocation |
//! | `walk` | which entries a cut links |
//! | `quarantine` | entries outside the log |
//! | `revoke` | removes the entries that a revocation excludes |
//! | `set_aside` | lists those entries |
//! | `undelivered` | this node's own among them |

pub(crate) mod access;
pub(crate) mod quarantine;
pub(crate) mod revoke;
pub(crate) mod set_aside;
mod spans;
mod undelivered;
pub(crate) mod walk;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, NodeId, Note, Verified, Writing};
use osier_view::Lsn;

use self::walk::Walk;
use crate::{
    cache::{kept, screen},
    commit,
    commit::{
        batch::{CommittedTopic, InsertOutcome, TopicBatch},
        topic_txn::TopicTxn,
    },
    error::Result,
    retraction,
    schema::{TableSet, Transaction, key, key::TopicNo, row::HeadRow, table::Scan},
};

/// The owner of a granted topic, or `None` for an open one. The ticket is authoritative because the
/// topic id is derived from it. Nobody owns a topic of a closed space.
pub(crate) fn owner(tables: &TableSet<impl Transaction>, no: TopicNo) -> Result<Option<NodeId>> {
    let ticket = tables.ticket(no)?;
    let granted = ticket.filter(|ticket| ticket.writing() == Writing::Granted);
    Ok(granted.map(|ticket| ticket.owner()))
}

/// Applies the batch's grants and revocations, then inserts the permitted entries.
pub(crate) fn insert_permitted(
    topic: &mut TopicTxn<'_, '_>,
    owner: NodeId,
    batch: &TopicBatch,
) -> Result<CommittedTopic> {
    let mut authors: BTreeMap<NodeId, AuthorBatch<'_>> = BTreeMap::new();
    for node in access::apply_batch(topic.tables, topic.no, batch)? {
        authors.entry(node).or_default().access_changed = true;
    }
    for entry in &batch.entries {
        let author = entry.header().author();
        authors.entry(author).or_default().entries.push(entry);
    }
    let decision = AclDecision {
        drops_unlinked: batch.notes.contains(&Note::DropUnlinked),
        is_closed: owner == NodeId::NOBODY,
        sets_aside: batch.notes.contains(&Note::SetAside),
        ..AclDecision::default()
    };
    apply(
        topic,
        owner,
        authors,
        &batch.entries,
        batch.spared,
        decision,
    )
}

/// Judges all stored entries by the records that are here, as if they had just arrived.
pub(crate) fn enforce(
    topic: &mut TopicTxn<'_, '_>,
    owner: NodeId,
    spared: Option<NodeId>,
) -> Result<CommittedTopic> {
    let mut authors: BTreeMap<NodeId, AuthorBatch<'_>> = BTreeMap::new();
    let heads = topic
        .tables
        .heads(topic.no)?
        .into_iter()
        .map(|(author, _)| author);
    for author in heads.chain(quarantine::authors(topic.tables, topic.no)?) {
        authors.entry(author).or_default().access_changed = true;
    }
    let decision = AclDecision {
        drops_unlinked: owner == NodeId::NOBODY && topic.stats.floor.is_some(),
        ..AclDecision::default()
    };
    apply(topic, owner, authors, &[], spared, decision)
}

fn apply<'b>(
    topic: &mut TopicTxn<'_, '_>,
    owner: NodeId,
    mut authors: BTreeMap<NodeId, AuthorBatch<'b>>,
    entries: &[Verified<Entry>],
    spared: Option<NodeId>,
    mut decision: AclDecision<'b>,
) -> Result<CommittedTopic> {
    // The owner may always write.
    authors.remove(&owner);
    let mut erased = BTreeSet::new();
    for (id, batch) in &authors {
        decision.decide(topic, *id, batch)?;
        if spared != Some(*id) && access::keeps_nothing(topic.tables, topic.no, id)? {
            erased.insert(*id);
        }
    }

    let removed = revoke::remove(topic, &decision.revoked, &erased)?;
    for entry in &decision.withheld {
        if !erased.contains(&entry.signer()) {
            let entry = retraction::without_retracted_text(topic, entry)?;
            if decision.sets_aside {
                quarantine::set_aside(topic.tables, topic.no, &entry)?;
            } else {
                quarantine::put(topic.tables, topic.no, &entry)?;
            }
        }
    }
    for id in erased.iter().filter(|id| authors[id].access_changed) {
        screen::remove_author(topic, *id)?;
        if decision.revoked.contains_key(id) {
            retraction::mark_unscrubbed(topic)?;
        }
        for entry in quarantine::entries(topic.tables, topic.no, *id)? {
            quarantine::remove(topic.tables, topic.no, &entry)?;
            retraction::mark_unscrubbed(topic)?;
        }
    }
    for entry in decision.released.iter().chain(decision.returned) {
        quarantine::remove(topic.tables, topic.no, entry)?;
    }
    let withheld: BTreeSet<_> = decision.withheld.iter().map(|entry| entry.hash()).collect();
    let mut permitted = entries.to_vec();
    permitted.retain(|entry| !withheld.contains(&entry.hash()));
    permitted.extend_from_slice(&decision.released);
    // A ring's tips depend on the cut, and the insertion revises those of each loaded author.
    for (id, batch) in &authors {
        if batch.access_changed
            && topic.stats.floor.is_some()
            && topic.tables.head(topic.no, id)?.is_some()
        {
            topic.author(*id)?;
            revoke::forget_cut_fork(topic, *id)?;
        }
    }
    let mut report = commit::insert(topic, &permitted)?;

    // Callers expect one outcome per batch entry, in batch order. The rest were released.
    let mut outcomes = std::mem::take(&mut report.entries).into_iter();
    for hash in entries.iter().map(|entry| entry.hash()) {
        if withheld.contains(&hash) {
            report.entries.push((hash, InsertOutcome::Withheld));
        } else {
            report.entries.extend(outcomes.next());
        }
    }
    for ((hash, outcome), entry) in outcomes.zip(&decision.released) {
        match outcome {
            InsertOutcome::New(lsn) => report.released.push((lsn, hash)),
            InsertOutcome::BelowFloor => kept::keep_rejected(topic, entry)?,
            InsertOutcome::Duplicate | InsertOutcome::Withheld => {}
        }
    }
    report.released.sort_unstable();
    report.removed = removed;
    report.is_chain_partial = decision.is_chain_partial;
    report.missed = authors.values().any(|batch| batch.access_changed)
        && quarantine::usage(topic.tables, topic.no, &quarantine::TOTAL)?.missed;
    for (id, batch) in &authors {
        if batch.access_changed && !erased.contains(id) {
            report.missed |= access::lacks_withheld(topic.tables, topic.no, id)?;
        }
    }
    Ok(report)
}

#[derive(Default)]
struct AuthorBatch<'b> {
    entries: Vec<&'b Verified<Entry>>,
    access_changed: bool,
}

#[derive(Default)]
struct AclDecision<'b> {
    /// Batch entries that go to quarantine.
    withheld: Vec<&'b Verified<Entry>>,
    /// Quarantined entries that are now permitted.
    released: Vec<Verified<Entry>>,
    /// Permitted batch entries of revoked authors, of which the quarantine may have a copy.
    returned: Vec<&'b Verified<Entry>>,
    /// Stored entries that are no longer permitted, in seq order.
    revoked: BTreeMap<NodeId, Vec<Lsn>>,
    /// Whether a new cut also removes the entries below it that are not linked to it. A replay node of a closed
    /// space never gets the chain that would disprove them, so it asks an archive again (`CLO-8`).
    drops_unlinked: bool,
    /// Whether the topic is closed. A node that prunes then takes entries below a cut only on an archive's word.
    is_closed: bool,
    /// Whether the limits of the quarantine spare the withheld entries.
    sets_aside: bool,
    is_chain_partial: BTreeMap<NodeId, bool>,
}

impl<'b> AclDecision<'b> {
    fn decide(
        &mut self,
        topic: &mut TopicTxn<'_, '_>,
        id: NodeId,
        batch: &AuthorBatch<'b>,
    ) -> Result<()> {
        let no = topic.no;
        let tables = &*topic.tables;
        let Some(mut access) = access::read(tables, no, &id)? else {
            self.withheld.extend(&batch.entries);
            // Only a former cache has entries without their author's grant.
            if let Some(head) = tables.head(no, &id)? {
                for row in tables.chain(no, head.number, 0..=u64::MAX)? {
                    self.revoked.entry(id).or_default().push(row?.1);
                }
            }
            return Ok(());
        };
        // Only a control record can release quarantined entries.
        let quarantined = if batch.access_changed {
            quarantine::entries(tables, no, id)?
        } else {
            Vec::new()
        };
        let Some(mut walk) = Walk::read(tables, no, &id, &access)? else {
            self.released.extend(quarantined);
            if batch.access_changed {
                self.is_chain_partial.insert(id, false);
            }
            return Ok(());
        };

        // A former cache may have evicted what an earlier walk has passed.
        if batch.access_changed {
            walk = walk.restarted();
        }
        let earlier = walk.clone();
        let candidates: Vec<&Verified<Entry>> =
            batch.entries.iter().copied().chain(&quarantined).collect();
        let on_chain = walk.follow(tables, no, id, &candidates)?;

        let head = tables.head(no, &id)?;
        let mut unlinked = BTreeSet::new();
        if let Some(head) = &head {
            let judged = if batch.access_changed {
                let every_seq = 0..=u64::MAX;
                vec![every_seq]
            } else {
                walk.passed_since(&earlier)
            };
            let is_strict = self.drops_unlinked && batch.access_changed;
            for seqs in judged {
                for row in tables.chain(no, head.number, seqs)? {
                    let (seq, lsn) = row?;
                    let hash = tables.hash_at(no, lsn)?;
                    if !on_chain.contains(&hash) && (is_strict || !walk.tolerates(seq, hash, 0)) {
                        unlinked.insert((seq, lsn, hash));
                    }
                }
            }
        }
        // The span of another branch may have passed them in an earlier batch.
        if !unlinked.is_empty() && !batch.access_changed && !walk.cut().is_plain() {
            let mut again = walk.restarted();
            let linked = again.follow(tables, no, id, &candidates)?;
            unlinked.retain(|(seq, _, hash)| {
                !linked.contains(hash) && !again.tolerates(*seq, *hash, 0)
            });
        }
        let mut revoked = BTreeSet::new();
        for (seq, lsn, hash) in unlinked {
            revoked.insert(hash);
            self.revoked.entry(id).or_default().push(lsn);
            access.last_withheld = access.last_withheld.max((seq.get(), hash));
        }

        let mut dropped_seq = head.as_ref().map_or(0, |head| head.dropped_seq);
        // The removal forgets what was pruned beyond the remaining chain, so retention would not reject that any more.
        if let Some(head) = &head
            && let Some(removed) = self.revoked.get(&id)
        {
            dropped_seq = dropped_seq.min(last_seq_without(tables, no, head, removed)?);
        }
        // After a wrong clock, the later part of a chain can be the one that is pruned. A batch that brings the cut may
        // also have entries that were taken before it.
        let is_vouched_for = self.is_closed && !batch.access_changed;
        let mut admit = |entry: &Entry, is_vouched_for: bool| -> Result<bool> {
            let seq = entry.header().seq();
            let key = key::clamp(&entry.order_key());
            let permitted = on_chain.contains(&key.hash)
|| walk.tolerates(seq, key.hash, dropped_seq) || is_vouched_for && walk.tolerates(seq, key.hash, 0)
|| !revoked.contains(&key.hash) && tables.order.contains(&key::order(no, &key))?
// Possibly pruned already: let retention reject it (`STO-222`).
|| Some(key) < topic.stats.floor && seq.get() <= dropped_seq;
            if !permitted {
                access.last_withheld = access.last_withheld.max((seq.get(), key.hash));
            }
            Ok(permitted)
        };
        for entry in &batch.entries {
            if admit(entry, is_vouched_for)? {
                self.returned.push(entry);
            } else {
                self.withheld.push(entry);
            }
        }
        for entry in quarantined {
            if admit(&entry, false)? {
                self.released.push(entry);
            }
        }
        access.revoked = Some(walk.write(topic.tables, no, &id)?);
        self.is_chain_partial.insert(id, access.is_chain_partial());
        access::write(topic.tables, no, &id, &access)
    }
}

/// The highest seq that an author has once these entries are gone, or 0.
fn last_seq_without(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    head: &HeadRow,
    removed: &[Lsn],
) -> Result<u64> {
    let removed: BTreeSet<&Lsn> = removed.iter().collect();
    for row in tables.chain(no, head.number, 0..=u64::MAX)?.rev() {
        let (seq, lsn) = row?;
        if !removed.contains(&lsn) {
            return Ok(seq.get());
        }
    }
    Ok(0)
}

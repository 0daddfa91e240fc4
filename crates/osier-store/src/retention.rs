//! Retention for *rings*, topics that keep only recent history (`STO-12`).
//!
//! Everything at or above the *floor* is kept. Below it only tips, control entries and
//! moderation records are, so a ring and an archive that are in sync have the same state hash and
//! the same rules. The floor never falls, but
//! `lift_floor` removes it from a topic that is to keep more. A ring with a bucket
//! offloads instead (`TIE-1`).
//!
//! `floor` chooses the floor, this module prunes up to it, and `admit` enforces it on commits.

mod admit;
mod floor;
mod lift_floor;
pub(crate) mod moderation;
pub(crate) mod omitted;
mod unseen;

use std::collections::{BTreeSet, btree_map::Entry};

use osier_core::{EntryHash, Kind, NodeId, OrderKey, Timestamp, TopicId};
use osier_view::{Lsn, MissingText, Summary, Unreplicated};
use serde::{Deserialize, Serialize};

pub(crate) use self::{admit::link_or_reject, lift_floor::lift_floor};
pub use self::{floor::FUTURE_SLACK_MS, unseen::Unseen};
use crate::{
    acl::access,
    commit::topic_txn::TopicTxn,
    error::{Result, StoreError},
    index::{author::Author, frontier_tree},
    schema::{Tables, key, key::TopicNo, row::Tip, table::Scan},
    store::Store,
    topic::control,
};

/// Entries removed per transaction, rounded up to a whole millisecond. Bounds how long commits wait
/// behind a prune.
const PRUNE_STEP_ENTRIES: usize = 16_384;

/// How much history a topic keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Retention {
    /// Everything.
    All,
    /// The newest entries in range order.
    Newest {
        /// The target size. Tips below the floor and entries from the future are extra, as is the
        /// rest of the oldest millisecond, up to twice the size.
        entries: u64,
    },
    /// Entries not older than this by their authors' clocks.
    Within {
        /// Milliseconds.
        ms: u64,
    },
}

impl Retention {
    /// Whether it may keep entries that `other` has pruned.
    pub const fn keeps_more_than(self, other: Self) -> bool {
        match (self, other) {
            (_, Self::All) => false,
            (Self::Newest { entries: new }, Self::Newest { entries: old })
            | (Self::Within { ms: new }, Self::Within { ms: old }) => new > old,
            _ => true,
        }
    }
}

/// The result of a prune, and the topic's state after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PruneReport {
    /// Entries removed.
    pub removed: u64,
    /// `None` if nothing was ever pruned.
    pub floor: Option<OrderKey>,
    /// The topic's summary.
    pub summary: Summary,
    /// The number of holes.
    pub holes: u64,
    /// The text that is still missing.
    pub missing_text: MissingText,
    /// The last LSN assigned.
    pub last: Lsn,
    /// Whether nothing is left to prune.
    pub done: bool,
}

impl Store {
    /// Applies the topic's retention, sparing unreplicated entries (`STO-225`).
    /// Existing snapshots are unaffected.
    pub fn prune(
        &self,
        topic: TopicId,
        now_ms: u64,
        unreplicated: Option<Unreplicated>,
    ) -> Result<PruneReport, StoreError> {
        let mut removed = 0;
        loop {
            let step = self.prune_step(topic, now_ms, unreplicated)?;
            removed += step.removed;
            if step.done {
                return Ok(PruneReport { removed, ..step });
            }
        }
    }

    /// Runs one transaction of [`Store::prune`], which removes up to about 16,000 entries.
    pub fn prune_step(
        &self,
        topic: TopicId,
        now_ms: u64,
        unreplicated: Option<Unreplicated>,
    ) -> Result<PruneReport, StoreError> {
        // A topic with a bucket offloads its old entries, so its floor must not rise.
        let has_bucket = self.sweep(topic)?.is_some();
        self.write("prune", |txn| {
            let no = txn.tables.number_or_unknown(&topic)?;
            let topic = &mut TopicTxn::open(txn, topic, no)?;
            topic.me = unreplicated.map(|own| own.author);
            let pruned_before = topic.stats.pruned;
            let done = match floor::target(topic, now_ms, unreplicated)? {
                Some(target) if !has_bucket && Some(target) > topic.stats.floor => {
                    raise_floor(topic, target)?
                }
                _ => true,
            };
            let stats = topic.stats;
            Ok(PruneReport {
                removed: stats.pruned - pruned_before,
                floor: stats.floor,
                summary: stats.summary(),
                holes: stats.holes,
                missing_text: topic.tables.missing_text(no)?,
                last: stats.last,
                done,
            })
        })
    }
}

/// Prunes one step towards `target` and returns whether it is finished.
fn raise_floor(topic: &mut TopicTxn<'_, '_>, target: OrderKey) -> Result<bool> {
    let (lsns, floor) = sweep(topic, target)?;
    // With nothing to remove, the floor stays where it is. A topic that has never lost an entry
    // thus has no floor, and goes on accepting old entries.
    if lsns.is_empty() {
        return Ok(true);
    }
    // The floor rises in the transaction that removes the entries. After a crash between two steps,
    // the topic is therefore a valid ring with a lower floor.
    if topic.stats.floor.replace(floor).is_none() {
        load_authors_with_several_tips(topic)?;
    }
    topic.remove_entries(&lsns)?;
    remove_gap_tips(topic, floor)?;
    // Demoting gap tips changes the state hash.
    frontier_tree::update(topic)?;
    topic.save()?;
    Ok(floor == target)
}

/// A topic without a floor keeps its gap tips, also those of authors that the first prune does not touch. The entry
/// that would close such a gap may lie below the floor, and then never arrives.
fn load_authors_with_several_tips(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    for (author, head) in topic.tables.heads(topic.no)? {
        if head.tips.len() > 1 {
            topic.author(author)?;
        }
    }
    Ok(())
}

/// The tips before the gaps of an author's cut. No archive fills those gaps, so it has these tips too (`STO-222`).
fn lasting_tips(tables: &Tables<'_>, no: TopicNo, author: &NodeId) -> Result<Vec<Tip>> {
    let cut = access::cut(tables, no, author)?;
    Ok(cut.map_or_default(|cut| cut.tips_before_gaps()))
}

/// Demotes the gap tips that the sweep left, and evicts those below the floor. The sweep misses
/// tips that were in overflow when it passed them, or below the old floor.
fn remove_gap_tips(topic: &mut TopicTxn<'_, '_>, floor: OrderKey) -> Result<()> {
    let no = topic.no;
    let tables = &mut *topic.tables;
    let controls = BTreeSet::from_iter(control::retained(tables, no)?);
    let mut evicted = Vec::new();
    for (id, author) in &mut topic.authors {
        let lasting = lasting_tips(tables, no, id)?;
        for (_, hash) in author.remove_gap_tips(&mut tables.tip, &lasting)? {
            let lsn = tables.lsn_of(no, &hash)?;
            let is_record =
                controls.contains(&hash) || tables.moderation_entry.contains(&key::log(no, lsn))?;
            if tables.order_key_at(no, lsn)? < floor && !is_record {
                evicted.push(lsn);
            }
        }
    }
    topic.remove_entries(&evicted)
}

/// Selects one step's entries and returns them with the floor reached. Starts at the old floor,
/// because commits evict the tips below it.
fn sweep(topic: &mut TopicTxn<'_, '_>, target: OrderKey) -> Result<(Vec<Lsn>, OrderKey)> {
    let no = topic.no;
    let tables = &mut *topic.tables;
    let controls = BTreeSet::from_iter(control::retained(tables, no)?);
    let from = key::order(no, &topic.stats.floor.unwrap_or(OrderKey::MIN));
    let mut lsns = Vec::new();
    let mut previous_time = None;
    for key in tables.order.keys(from..key::order(no, &target))? {
        let (time, hash): (Timestamp, EntryHash) = key?;
        // A step ends only between two milliseconds, because a floor must start one.
        if lsns.len() >= PRUNE_STEP_ENTRIES && previous_time != Some(time) {
            return Ok((lsns, floor::start_of(time.as_millis())));
        }
        previous_time = Some(time);
        let lsn = tables.lsn_of(no, &hash)?;
        let (header, _) = tables.header_at(no, lsn)?;
        let id = header.author();
        let seq = header.seq();
        let author = match topic.authors.entry(id) {
            Entry::Occupied(slot) => slot.into_mut(),
            Entry::Vacant(slot) => slot.insert(Author::load(tables, no, &id)?),
        };
        if controls.contains(&hash) || header.kind() == Kind::MODERATION {
            continue;
        }
        if author.gap_tips(&[]).contains(&(seq, hash))
            && !lasting_tips(tables, no, &id)?.contains(&(seq, hash))
        {
            author.remove_tip(&mut tables.tip, &hash, Some(seq))?;
        }
        // Tips stay below the floor, because the state hash is computed from them.
        if !author.has_tip(&tables.tip, (seq, hash))? {
            lsns.push(lsn);
        }
    }
    Ok((lsns, target))
}

#[cfg(test)]
mod tests {
    use osier_core::{
        Role, StoreId,
        testing::{Chain, topic},
    };

    use super::*;
    use crate::{Batch, TopicRecord};

    fn ring(entries: u64) -> Store {
        let store = Store::in_memory(StoreId::from_bytes([1; 16])).unwrap();
        let record = TopicRecord {
            ticket: Vec::new(),
            role: Role::Replay,
            retention: Retention::Newest { entries },
            policy: Vec::new(),
        };
        store.set_topic(topic(), &record).unwrap();
        store
    }

    /// STO-222: the missing entry is dated below the floor, so no session brings it.
    #[test]
    fn the_first_prune_demotes_the_gap_tips_of_authors_that_lose_no_entry() {
        let (mut old, mut new) = (Chain::new(1), Chain::new(2));
        let held = [
            old.at(10).next(b"pruned"),
            old.at(20).next(b"tip"),
            new.at(100).next(b"before the gap"),
        ];
        let missing = new.at(5).next(b"missing");
        let after = new.at(110).next(b"after the gap");
        let state_after_pruning = |extra: &[_]| {
            let store = ring(2);
            let mut batch = Batch::new();
            for entry in held.iter().chain(extra) {
                batch.push(entry.clone());
            }
            store.commit(&batch).unwrap();
            let report = store.prune(topic(), 2_000, None).unwrap();
            assert!(report.floor.is_some());
            assert_eq!(store.check(&mut |_, _| {}).unwrap().findings, []);
            report.summary.state
        };
        let with_gap = state_after_pruning(std::slice::from_ref(&after));
        assert_eq!(with_gap, state_after_pruning(&[missing, after]));
    }

    /// STO-222: the author's clock runs backwards, so the sweep meets overflowed tips first.
    #[test]
    fn demoted_gap_tips_do_not_stay_below_the_floor() {
        let store = ring(0);
        let mut chain = Chain::new(1);
        let mut batch = Batch::new();
        for n in 0..40 {
            chain.next(b"missing");
            batch.push(chain.at(1_000 - 10 * n).next(b"tip"));
        }
        store.commit(&batch).unwrap();
        assert_eq!(store.prune(topic(), 2_000, None).unwrap().removed, 39);
        assert_eq!(store.check(&mut |_, _| {}).unwrap().findings, []);
    }
}

//! What a node knows of each archive's store: the newest checkpoint, how much of it is held here,
//! and whether the store was seen to go away (`POL-204`, `POL-205`).
//!
//! The caller feeds in only checkpoints of trusted archives, and of this node's earlier stores.
//!
//! A checkpoint is *covered* once all of its entries are known to be held here. The ledger exists
//! so that an announcement outlives the connection that brought it. If an archive announces 1,000
//! entries and then dies, this node must not report "complete" with 100, even after a restart.
//!
//! [`Ledger`] handles what concerns several stores. `record` holds the state of a single one, and
//! `lineage` tells the copies of a store apart.

mod lineage;
mod record;
#[cfg(test)]
mod tests;

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use osier_core::{
    Checkpoint, Cover, Currency, EntryHash, NodeId, Seq, SetSum, Signed, StateHash, StoreId,
    Timestamp, Version, decode_canonical, encode_canonical, limit::CHECKPOINT_COVERS_MAX,
};
use serde::{Deserialize, Serialize};

use self::{lineage::Lineage, record::Record};
pub use self::{lineage::RunStart, record::Heard};
use crate::{
    archived::Archived,
    limit::{LEDGER_STORES_MAX, SEQUENCES_PER_RUN},
};

/// The version of the stored form.
const FORMAT: u8 = 1;
/// The same, followed by the archived entries and the lineage. Used only if either has something.
const FORMAT_EXTENDED: u8 = 2;

/// Whether this node has all that another may hold (`POL-204`). Worse ones sort later.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Account {
    /// Each of its stores is covered, and is in reach or was seen to go away. A node that was never
    /// heard of counts too: nothing shows that it holds anything.
    #[default]
    Settled,
    /// Everything announced is held, but a store went out of reach while nobody was watching.
    Open,
    /// It has announced entries that are not known to be held.
    Ahead,
}

/// How soon a change must be stored. More urgent ones sort later.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Change {
    /// Nothing, or only times have moved on.
    #[default]
    None,
    /// An archive holds more than before, or this node covers more.
    Progress,
    /// A store came or went, or this node's own changed.
    Standing,
}

/// A store, by its node and id.
pub type StoreKey = (NodeId, StoreId);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// This node's present store.
    store: StoreId,
    /// The last sequence number that it has signed.
    sequence: u64,
    records: BTreeMap<StoreKey, Record>,
    hints: BTreeMap<NodeId, Hint>,
    /// The local log position up to which each source was asked for missing text (`CMP-209`).
    text_asked: BTreeMap<(NodeId, TextSource), u64>,
    recovery: Option<Recovery>,
    /// When a person last declared the history complete.
    declared: Option<Timestamp>,
    /// This and the lineage are stored after the other fields, if at all.
    #[serde(skip)]
    archived: Archived,
    #[serde(skip)]
    lineage: Lineage,
    #[serde(skip)]
    change: Change,
}

/// An announcement without a checkpoint, from an older release or in passing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Hint {
    entries: u64,
    state: Option<StateHash>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TextSource {
    Node,
    Bucket,
}

/// This node has lost entries, perhaps its own, and has yet to get back what is left of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// The members that it has not synced with since.
    pub unmet: BTreeSet<NodeId>,
    /// Whether a person has accepted that a write may fork its chain.
    pub allows_writes: bool,
}

/// A checkpoint that is covered if the local store holds these entries and their chains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TipsToCheck {
    pub store: StoreKey,
    pub version: Version,
    pub tips: Vec<EntryHash>,
}

/// This node's own store.
impl Ledger {
    pub fn new(store: StoreId) -> Self {
        Self {
            store,
            sequence: 0,
            records: BTreeMap::new(),
            hints: BTreeMap::new(),
            text_asked: BTreeMap::new(),
            recovery: None,
            declared: None,
            archived: Archived::default(),
            lineage: Lineage::default(),
            change: Change::None,
        }
    }

    /// Reads what [`Self::encode`] wrote in an earlier run, unless a later release wrote it.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (format, rest) = bytes.split_first()?;
        let mut ledger: Self = match *format {
            FORMAT => decode_canonical("ledger", rest, rest.len()).ok()?,
            FORMAT_EXTENDED => {
                let (ledger, archived, lineage): (Self, Archived, Lineage) =
                    decode_canonical("ledger", rest, rest.len()).ok()?;
                if !archived.is_well_formed() || !lineage.is_well_formed() {
                    return None;
                }
                Self {
                    archived,
                    lineage,
                    ..ledger
                }
            }
            _ => return None,
        };
        // The earlier run went on signing after it had stored this number.
        ledger.sequence = ledger.sequence.saturating_add(SEQUENCES_PER_RUN);
        Some(ledger)
    }

    pub fn encode(&self) -> Vec<u8> {
        if self.archived.is_empty() && self.lineage.is_empty() {
            encode_canonical(&(FORMAT, self))
        } else {
            encode_canonical(&(FORMAT_EXTENDED, self, &self.archived, &self.lineage))
        }
    }

    /// The most urgent change since the last call.
    pub fn take_change(&mut self) -> Change {
        std::mem::take(&mut self.change)
    }

    pub const fn store(&self) -> StoreId {
        self.store
    }

    pub const fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Numbers this node's next checkpoint.
    pub fn next_sequence(&mut self) -> u64 {
        self.sequence = self.sequence.saturating_add(1);
        self.sequence
    }

    /// Continues after a number that an earlier run used but did not store.
    pub fn skip_sequence(&mut self, used: u64) {
        self.sequence = self.sequence.max(used);
    }

    /// Starts a new store, because this one has lost entries (`STO-22`).
    pub fn renew(&mut self, store: StoreId) {
        self.store = store;
        self.note(Change::Standing);
    }

    /// Forgets what was held, because it may be gone. What was announced is remembered.
    pub fn forget_coverage(&mut self) {
        let mut has_changed = !self.text_asked.is_empty();
        self.text_asked.clear();
        for record in self.records.values_mut() {
            has_changed |= record.forget_coverage();
        }
        if has_changed {
            self.note(Change::Standing);
        }
    }

    pub const fn recovery(&self) -> Option<&Recovery> {
        self.recovery.as_ref()
    }

    pub fn set_recovery(&mut self, recovery: Recovery) {
        if self.recovery.as_ref() != Some(&recovery) {
            self.recovery = Some(recovery);
            self.note(Change::Standing);
        }
    }

    /// Ends the recovery. Nothing more is expected of the earlier stores of this node, `me`.
    pub fn end_recovery(&mut self, me: NodeId) {
        self.recovery = None;
        for (_, record) in self.records.range_mut(stores_of(me)) {
            record.mark_left();
        }
        self.note(Change::Standing);
    }

    fn note(&mut self, change: Change) {
        self.change = self.change.max(change);
    }
}

/// This store's runs (`CMP-221`).
impl Ledger {
    pub fn has_lineage(&self) -> bool {
        !self.lineage.is_empty()
    }

    /// Notes a run that is about to write. The ledger must be stored together with its first entries.
    pub fn begin_writing(&mut self, start: RunStart) {
        self.lineage.push(start);
    }

    /// The list for this node's next checkpoint: the other stores, then its own earlier runs.
    pub fn covers_and_runs(&self, me: NodeId, current: RunStart) -> Vec<Cover> {
        let mut covers = self.covers();
        covers.extend(self.lineage.covers((me, self.store), current.position));
        covers.truncate(CHECKPOINT_COVERS_MAX);
        covers
    }

    /// Whether a checkpoint of this store describes another log than the one that `current` found.
    pub fn is_of_another_copy(&self, heard: &Heard, current: RunStart) -> bool {
        let ours = self.lineage.spans(current, current.position);
        lineage::disagree(&ours, &lineage::spans_of(heard))
    }
}

/// This node's own entries (`CMP-219`).
impl Ledger {
    pub const fn archived(&self) -> &Archived {
        &self.archived
    }

    /// Records that a trusted archive has stored these entries. Returns whether that is news.
    pub fn mark_archived(&mut self, range: RangeInclusive<Seq>) -> bool {
        let is_news = self.archived.insert(range);
        if is_news {
            self.note(Change::Progress);
        }
        is_news
    }

    /// Makes these positions pending again, because other entries may take them.
    pub fn forget_archived(&mut self, range: RangeInclusive<Seq>) {
        if self.archived.remove(range) {
            self.note(Change::Standing);
        }
    }

    /// The same for everything after `last`.
    pub fn forget_archived_after(&mut self, last: Option<Seq>) {
        let from = last.map_or(Some(Seq::FIRST), Seq::next);
        if let (Some(from), Some(end)) = (from, Seq::new(u64::MAX)) {
            self.forget_archived(from..=end);
        }
    }
}

/// Updates about the stores of other nodes.
impl Ledger {
    /// Remembers a checkpoint, whoever delivered it (`CMP-206`). An older one never replaces a
    /// newer.
    pub fn learn(&mut self, heard: &Heard) {
        let assigned = self.assign_store(heard);
        let is_new_copy =
            assigned.key() != heard.key() && !self.records.contains_key(&assigned.key());
        let heard = &*assigned;
        // The checkpoint says the same as the hint, and can be verified.
        self.cover_hint(heard.node, heard.checkpoint.set.count());
        let change = if let Some(record) = self.records.get_mut(&heard.key()) {
            let vacated = record.vacated();
            let change = record.learn(heard);
            if record.vacated() > vacated {
                // It may have gained text since it was asked.
                self.text_asked.remove(&(heard.node, TextSource::Node));
            }
            change
        } else {
            self.text_asked.remove(&(heard.node, TextSource::Node));
            self.make_room();
            let mut record = Record::new(heard.clone());
            if is_new_copy {
                // The copy takes a new store id as soon as it is shown the original's checkpoint,
                // so nobody will see it leave under this one.
                record.mark_left();
            }
            self.records.insert(heard.key(), record);
            Change::Standing
        };
        self.note(change);
        self.inherit_all();
    }

    /// Like [`Self::learn`], for an earlier store of this node. A declaration has given up all of
    /// those, including the ones that this node did not know of then.
    pub fn learn_own(&mut self, heard: &Heard) {
        self.learn(heard);
        let heard = &*self.assign_store(heard);
        let is_given_up = self
            .declared
            .is_some_and(|declared| heard.checkpoint.time <= declared);
        if is_given_up
            && let Some(record) = self.records.get_mut(&heard.key())
            && record.account(false) != Account::Settled
        {
            record.declare_lost();
            self.note(Change::Standing);
        }
    }

    /// Records that a node has presented its own checkpoint in a session, and so is in reach.
    pub fn meet(&mut self, heard: &Heard) {
        self.learn(heard);
        let heard = &*self.assign_store(heard);
        let mut change = Change::None;
        for (key, record) in self.records.range_mut(stores_of(heard.node)) {
            let made = if *key == heard.key() {
                record.visit(heard)
            } else {
                // The node has a new store, so this node has seen the old one go away.
                record.leave()
            };
            change = change.max(made);
        }
        self.note(change);
    }

    /// Records that a node went out of reach while this one was running.
    pub fn leave(&mut self, node: NodeId) {
        let records = self.records.range_mut(stores_of(node));
        let change = records.map(|(_, record)| record.leave()).max();
        self.note(change.unwrap_or_default());
    }

    /// Records that this node was not running, and so saw nothing.
    pub fn sleep(&mut self) {
        self.records.values_mut().for_each(Record::lose_contact);
    }

    /// Forgets the times that a clock which was ahead has left behind. They prove nothing, and
    /// would pass for the latest ones until real time caught up.
    pub fn forget_future(&mut self, now: Timestamp) {
        let before = self.clone();
        if self.declared.is_some_and(|at| at.is_far_ahead_of(now)) {
            self.declared = Some(now);
        }
        for record in self.records.values_mut() {
            record.forget_future(now);
        }
        if *self != before {
            self.note(Change::Standing);
        }
    }

    /// Records that a node holds at least this many entries. Returns whether that is news.
    pub fn hint(&mut self, node: NodeId, entries: u64, state: Option<StateHash>) -> bool {
        let is_news = entries > self.announced(node);
        if is_news {
            self.hints.insert(node, Hint { entries, state });
            self.note(Change::Progress);
        }
        is_news
    }

    /// Records that this node holds a snapshot of `node` with so many entries. Returns whether that
    /// settles a hint.
    pub fn cover_hint(&mut self, node: NodeId, entries: u64) -> bool {
        let is_covered = self
            .hints
            .get(&node)
            .is_some_and(|hint| hint.entries <= entries);
        if is_covered {
            self.hints.remove(&node);
            self.note(Change::Progress);
        }
        is_covered
    }

    /// Records that this node holds everything in a checkpoint, because a session has proved it.
    pub fn cover(&mut self, heard: &Heard) {
        self.learn(heard);
        let heard = &*self.assign_store(heard);
        if let Some(record) = self.records.get_mut(&heard.key()) {
            let change = record.cover(heard);
            self.note(change);
        }
        // It may have been superseded meanwhile, and then `inherit_all` would not see it.
        let covers: Vec<Cover> = heard.other_stores().copied().collect();
        self.inherit(&covers);
        self.inherit_all();
    }

    /// Covers the checkpoints that describe exactly this history. Returns whether there were any.
    pub fn cover_state(&mut self, set: SetSum, state: StateHash) -> bool {
        let hints = self.hints.len();
        self.hints.retain(|_, hint| hint.state != Some(state));
        let is_equal =
            |heard: &&Heard| heard.checkpoint.set == set && heard.checkpoint.state == state;
        let uncovered = self.records.values().flat_map(Record::uncovered);
        let equal: Vec<Heard> = uncovered.filter(is_equal).cloned().collect();
        for heard in &equal {
            self.cover(heard);
        }
        !equal.is_empty() || self.hints.len() < hints
    }

    /// The uncovered checkpoints that a store with so many entries may turn out to hold.
    pub fn tips_to_check(&self, entries: u64) -> Vec<TipsToCheck> {
        let mut found = Vec::new();
        for (store, record) in &self.records {
            for heard in record.uncovered() {
                let Checkpoint { tips, version, .. } = &heard.checkpoint;
                // The count is a cheap first test. The tips speak only for entries after
                // `tips.after`, so everything up to there must be covered already.
                if heard.checkpoint.set.count() <= entries
                    && tips.after <= record.covered_position()
                {
                    found.push(TipsToCheck {
                        store: *store,
                        version: *version,
                        tips: tips.hashes.clone(),
                    });
                }
            }
        }
        found
    }

    /// Covers a checkpoint whose tips are held.
    pub fn cover_tips(&mut self, checked: &TipsToCheck) {
        // Match the version. A newer checkpoint may have arrived while the store was checking the
        // tips, and the result says nothing about that one.
        let found = self.records.get(&checked.store).and_then(|record| {
            let mut uncovered = record.uncovered();
            uncovered
                .find(|heard| heard.checkpoint.version == checked.version)
                .cloned()
        });
        if let Some(heard) = found {
            self.cover(&heard);
        }
    }

    /// Gives up whatever the stores that are out of reach may hold.
    pub fn declare_lost(&mut self, now: Timestamp) {
        self.hints.clear();
        self.recovery = None;
        self.declared = Some(now);
        for record in self.records.values_mut() {
            if record.account(false) != Account::Settled {
                record.declare_lost();
            }
        }
        self.note(Change::Standing);
    }

    /// Forgets the nodes that are no longer trusted as archives.
    pub fn retain(&mut self, counts: impl Fn(NodeId) -> bool) {
        let before = self.records.len() + self.hints.len();
        self.records.retain(|(node, _), _| counts(*node));
        self.hints.retain(|node, _| counts(*node));
        self.text_asked.retain(|(node, _), _| counts(*node));
        if self.records.len() + self.hints.len() < before {
            self.note(Change::Standing);
        }
    }

    pub fn text_asked(&self, node: NodeId, source: TextSource) -> u64 {
        self.text_asked.get(&(node, source)).copied().unwrap_or(0)
    }

    /// Makes the node ask every source again, because old entries lack text.
    pub fn forget_text_asked(&mut self) {
        self.text_asked.clear();
        self.note(Change::Standing);
    }

    pub fn set_text_asked(&mut self, node: NodeId, source: TextSource, position: u64) {
        if position > self.text_asked(node, source) {
            self.text_asked.insert((node, source), position);
            self.note(Change::Progress);
        }
    }

    /// Gives a checkpoint the store id under which it is kept. Two copies of a store that have grown
    /// apart are two stores: neither makes up for what the other has announced.
    fn assign_store<'a>(&self, heard: &'a Heard) -> Cow<'a, Heard> {
        let Some(original) = self.records.get(&heard.key()).map(Record::newest) else {
            return Cow::Borrowed(heard);
        };
        // A copy that began its run at the original's position shows what it is only while it stays
        // there. Its later checkpoints would pass for the original's.
        let is_known_copy = heard.checkpoint.run != original.checkpoint.run
            && heard.checkpoint.run_start == original.checkpoint.version.position
            && self.records.contains_key(&heard.key_as_a_copy());
        if is_known_copy || heard.diverges_from(original) {
            Cow::Owned(heard.as_of_a_copy())
        } else {
            Cow::Borrowed(heard)
        }
    }

    /// Adopts what the covered checkpoints say of other stores, until nothing more follows.
    fn inherit_all(&mut self) {
        loop {
            // Coverage is transitive: covering A can cover B, whose checkpoint covers C in turn.
            let covered = self.records.values().filter_map(Record::newest_covered);
            let covers = covered.flat_map(Heard::other_stores);
            let covers: Vec<Cover> = covers.copied().collect();
            if !self.inherit(&covers) {
                break;
            }
        }
        self.retire_unnamed();
    }

    /// A cover counts only up to the newest checkpoint known here, so that a false one cannot
    /// outlive the trust in its signer. Returns whether anything changed.
    fn inherit(&mut self, covers: &[Cover]) -> bool {
        let mut has_changed = false;
        for cover in covers {
            let key = self.store_meant_by(cover);
            let Some(record) = self.records.get_mut(&key) else {
                continue;
            };
            let Some(change) = record.inherit(cover) else {
                continue;
            };
            if record.is_lost() {
                self.hints.remove(&cover.node);
            }
            self.note(change);
            has_changed = true;
        }
        has_changed
    }

    /// The store that a cover speaks of (`CMP-218`). Of two copies of a store, the one that a node
    /// hears of first keeps the id. The cover's signer may have heard of them in the other order.
    fn store_meant_by(&self, cover: &Cover) -> StoreKey {
        let named = (cover.node, cover.store);
        let mut records = self.records.range(stores_of(cover.node));
        let Some(original) = self.records.get(&named) else {
            // The id may be that of a copy, which names a run.
            let found = records.find(|(_, record)| record.newest().key_as_a_copy() == named);
            return found.map_or(named, |(key, _)| *key);
        };
        // Only an id that was signed is ambiguous. Two copies can reach the same version, and then
        // the id decides.
        let is_copy = original.newest().key_as_a_copy() == named;
        let mut known = original.checkpoints();
        if is_copy || known.any(|heard| heard.checkpoint.version == cover.version) {
            return named;
        }
        let mut copies = records.filter(|(_, record)| record.is_copy_listed_by(cover));
        match (copies.next(), copies.next()) {
            (Some((key, _)), None) => *key,
            _ => named,
        }
    }

    /// After an upgrade a store has a name. One that is not partial is the same store as before.
    fn retire_unnamed(&mut self) {
        let mut continued = Vec::new();
        for ((node, store), record) in &self.records {
            if *store != StoreId::UNNAMED
                && let Some(heard) = record.newest_covered()
                && heard.checkpoint.currency != Currency::Partial
                && let Some(unnamed) = self.records.get(&(*node, StoreId::UNNAMED))
                && unnamed.entries() <= record.entries()
            {
                continued.push(*node);
            }
        }
        for node in continued {
            self.records.remove(&(node, StoreId::UNNAMED));
            self.note(Change::Standing);
        }
    }

    /// Evicts the store that was heard from longest ago, preferring a settled one.
    fn make_room(&mut self) {
        if self.records.len() < LEDGER_STORES_MAX {
            return;
        }
        let records = self.records.iter();
        // Forgetting a store that is ahead forgets that entries are missing, so those go last.
        let oldest =
            records.min_by_key(|(_, record)| (record.account(true), record.newest().time()));
        if let Some(key) = oldest.map(|(key, _)| *key) {
            self.records.remove(&key);
        }
    }
}

/// Queries.
impl Ledger {
    /// `is_drained` says that a session with the node is valid evidence. What it has announced
    /// since is on its way by gossip, or the topic falls behind (`GOS-8`).
    pub fn account(&self, node: NodeId, is_drained: bool) -> Account {
        if !is_drained && self.hints.contains_key(&node) {
            return Account::Ahead;
        }
        // The worst store decides, because a node's new store does not answer for its old one.
        let accounts = self
            .records_of(node)
            .map(|record| record.account(is_drained));
        accounts.max().unwrap_or_default()
    }

    /// Whether anything announced is not known to be held.
    pub fn has_uncovered(&self) -> bool {
        let mut records = self.records.values();
        !self.hints.is_empty() || records.any(|record| record.account(false) == Account::Ahead)
    }

    /// Whether a node has signed any checkpoint that is known here.
    pub fn has_signed(&self, node: NodeId) -> bool {
        self.records_of(node)
            .any(|record| record.newest().signed.is_some())
    }

    /// The most entries that a node has shown.
    pub fn announced(&self, node: NodeId) -> u64 {
        let hinted = self.hints.get(&node).map_or(0, |hint| hint.entries);
        let signed = self.records_of(node).filter(|record| !record.is_lost());
        signed.map(Record::entries).fold(hinted, u64::max)
    }

    /// Until when this node is proven to have all that a node took. `None` if it knows no store.
    pub fn since(&self, node: NodeId) -> Option<Timestamp> {
        self.latest_stores(node).map(Record::covered_time).min()
    }

    /// Whether a node that is in reach has a second store that is not, as a clone would.
    pub fn has_absent_store(&self, node: NodeId) -> bool {
        let mut stores = self.latest_stores(node);
        stores.any(|record| !record.is_visiting() && !record.is_lost())
    }

    /// The latest time at which a covered archive was complete.
    pub fn complete_until(&self) -> Option<Timestamp> {
        self.records
            .values()
            .filter_map(Record::complete_until)
            .max()
    }

    /// The time up to which a node that is complete `now` can prove it. The stores that are in
    /// reach have gone on since their last checkpoints.
    pub fn proven_until(&self, now: Timestamp) -> Timestamp {
        let open = self.records.values().filter(|record| !record.has_ended());
        open.map(Record::covered_time).fold(now, Timestamp::min)
    }

    /// What this node holds of other stores, most recently heard first.
    pub fn covers(&self) -> Vec<Cover> {
        let mut covers: Vec<Cover> = self.by_age().into_iter().flat_map(Record::covers).collect();
        covers.truncate(CHECKPOINT_COVERS_MAX);
        covers
    }

    /// The checkpoints to pass on, most recently heard stores first.
    pub fn to_pass_on(&self) -> impl Iterator<Item = &Signed<Checkpoint>> {
        let known = self.by_age().into_iter().flat_map(Record::checkpoints);
        known.filter_map(|heard| heard.signed.as_ref())
    }

    /// Whether this very envelope is known, which saves verifying it.
    pub fn knows(&self, signed: &Signed<Checkpoint>) -> bool {
        let mut known = self
            .records_of(signed.claimed_signer())
            .flat_map(Record::checkpoints);
        known.any(|heard| heard.signed.as_ref() == Some(signed))
    }

    fn by_age(&self) -> Vec<&Record> {
        let mut records: Vec<&Record> = self.records.values().collect();
        records.sort_by_key(|record| std::cmp::Reverse(record.newest().time()));
        records
    }

    fn records_of(&self, node: NodeId) -> impl Iterator<Item = &Record> {
        self.records
            .range(stores_of(node))
            .map(|(_, record)| record)
    }

    /// A node's stores, without those that it has replaced. A successor lists its predecessor,
    /// whereas clones list each other.
    fn latest_stores(&self, node: NodeId) -> impl Iterator<Item = &Record> {
        self.records_of(node).filter(move |record| {
            let mut others = self.records_of(node);
            !others.any(|other| other.lists(record) && !record.lists(other))
        })
    }
}

fn stores_of(node: NodeId) -> RangeInclusive<StoreKey> {
    (node, StoreId::UNNAMED)..=(node, StoreId::from_bytes([u8::MAX; 16]))
}

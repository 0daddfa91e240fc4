//! Whether each store is in reach or was seen to go away, and until when it is proven (`POL-205`).
//!
//! Announcements say what an archive is known to have had. This says whether it may have taken more
//! without telling anybody.

use std::{cmp::Reverse, collections::BTreeMap, ops::RangeInclusive, sync::Arc};

use osier_core::{Cover, NodeId, Sequel, StoreId, Timestamp, Version, VersionVector};

use super::{Account, StoreKey, statement::Statement};
use crate::limit::LEDGER_STORES_MAX;

#[derive(Debug, Clone, Default)]
pub(super) struct Stores(BTreeMap<StoreKey, Store>);

#[derive(Debug, Clone)]
pub(super) struct Store {
    /// The checkpoint that was signed last. It need not include the others.
    pub(super) newest: Arc<Statement>,
    /// Another one, which may be held sooner. It is not stored.
    pub(super) earlier: Option<Arc<Statement>>,
    /// The last one that is held.
    pub(super) proven: Option<Arc<Statement>>,
    /// What the held checkpoints last said of their own completeness.
    pub(super) complete_until: Option<Timestamp>,
    pub(super) presence: Presence,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Presence {
    /// It may have gone on while no archive was watching.
    Unknown,
    /// It is in reach, and presented this checkpoint first.
    InReach(Arc<Statement>),
    /// It was seen to go away, and this node has not met it since.
    Left,
    /// A person has given it up, and this node has not met it since.
    Lost,
}

/// The order in which a store signed its checkpoints. It decides only which times and which
/// departure apply, and never whether entries are held.
const fn signing_order(version: Version) -> (u64, u64) {
    (version.sequence, version.position)
}

fn is_later(one: &Statement, other: &Statement) -> bool {
    let order = |of: &Statement| (signing_order(of.checkpoint.version), of.checkpoint.run);
    // Only sessions produce stand-ins, so the last one to arrive is the latest.
    one.signed.is_none() || order(one) > order(other)
}

impl Stores {
    pub(super) fn restore(all: impl Iterator<Item = Store>) -> Self {
        Self(all.map(|store| (store.newest.key(), store)).collect())
    }

    /// Returns whether the checkpoint is now the newest of its store.
    pub(super) fn learn(&mut self, statement: &Arc<Statement>) -> bool {
        let statement = Arc::clone(statement);
        let Some(store) = self.0.get_mut(&statement.key()) else {
            self.make_room();
            self.0.insert(statement.key(), Store::new(statement));
            return true;
        };
        if is_later(&statement, &store.newest) {
            let previous = std::mem::replace(&mut store.newest, statement);
            store.earlier = previous.signed.is_some().then_some(previous);
            return true;
        }
        if statement.signed != store.newest.signed {
            store.earlier = Some(statement);
        }
        false
    }

    /// Returns whether a store came back or went away.
    pub(super) fn meet(&mut self, presented: &Arc<Statement>) -> bool {
        let mut has_changed = false;
        for (key, store) in self.0.range_mut(keys_of(presented.node)) {
            has_changed |= if *key == presented.key() {
                store.meet(presented)
            } else {
                // The node has a new store, so this node has seen the old one go away.
                store.leave()
            };
        }
        has_changed
    }

    pub(super) fn leave(&mut self, node: NodeId) -> bool {
        let mut stores = self.0.range_mut(keys_of(node));
        // Only one store of a node is in reach at a time.
        stores.any(|(_, store)| store.leave())
    }

    pub(super) fn lose_contact(&mut self) {
        for store in self.0.values_mut().filter(|store| store.is_in_reach()) {
            store.presence = Presence::Unknown;
        }
    }

    pub(super) fn set_presence(&mut self, presence: &Presence, is_meant: impl Fn(&Store) -> bool) {
        for store in self.0.values_mut().filter(|store| is_meant(store)) {
            store.presence = presence.clone();
        }
    }

    /// Records that a checkpoint is held.
    pub(super) fn prove(&mut self, statement: &Arc<Statement>) {
        if let Some(store) = self.0.get_mut(&statement.key()) {
            store.prove(Arc::clone(statement));
        }
    }

    pub(super) fn prove_held(&mut self, vector: &VersionVector) {
        for store in self.0.values_mut() {
            if let Some(earlier) = store.earlier.take_if(|earlier| earlier.is_held(vector)) {
                store.prove(earlier);
            }
            if store.newest.is_held(vector) {
                store.prove(Arc::clone(&store.newest));
            }
        }
    }

    /// Believes the held checkpoints that say that another store is gone. Returns each
    /// such store, and whether it was declared lost.
    pub(super) fn adopt_departures(&mut self) -> Vec<(StoreKey, bool)> {
        let proven = self.0.values().filter_map(|store| store.proven.as_ref());
        let covers: Vec<Cover> = proven.flat_map(|held| held.covers.clone()).collect();
        let mut adopted = Vec::new();
        for cover in covers {
            let Some(store) = self.0.get_mut(&(cover.node, cover.store)) else {
                continue;
            };
            // The witness may have met the store again since it signed that.
            if signing_order(cover.version) < signing_order(store.newest.checkpoint.version) {
                continue;
            }
            store.presence = match (&store.presence, cover.sequel) {
                (Presence::Unknown, Sequel::Left) => Presence::Left,
                (Presence::Unknown | Presence::Left, Sequel::Lost) => Presence::Lost,
                _ => continue,
            };
            adopted.push(((cover.node, cover.store), cover.sequel == Sequel::Lost));
        }
        adopted
    }

    pub(super) fn forget_proofs(&mut self) {
        for store in self.0.values_mut() {
            store.proven = None;
            store.complete_until = None;
        }
    }

    /// Returns whether any time was forgotten.
    pub(super) fn forget_future(&mut self, now: Timestamp) -> bool {
        let mut has_changed = false;
        for store in self.0.values_mut() {
            let others = store.earlier.iter_mut().chain(&mut store.proven);
            for statement in others.chain([&mut store.newest]) {
                if statement.time().is_far_ahead_of(now) {
                    Arc::make_mut(statement).heard.at = Timestamp::default();
                    has_changed = true;
                }
            }
            let until = &mut store.complete_until;
            has_changed |= until.take_if(|time| time.is_far_ahead_of(now)).is_some();
        }
        has_changed
    }

    /// Returns whether any store was forgotten.
    pub(super) fn retain(&mut self, counts: impl Fn(NodeId) -> bool) -> bool {
        let before = self.0.len();
        self.0.retain(|(node, _), _| counts(*node));
        self.0.len() < before
    }

    pub(super) fn remove(&mut self, key: StoreKey) {
        self.0.remove(&key);
    }

    /// Evicts the store that was heard from longest ago, preferring one that is gone. What it has
    /// announced is kept elsewhere.
    fn make_room(&mut self) {
        if self.0.len() < LEDGER_STORES_MAX {
            return;
        }
        let oldest = self
            .all()
            .min_by_key(|store| (!store.has_ended(), store.newest.time()));
        if let Some(key) = oldest.map(|store| store.newest.key()) {
            self.0.remove(&key);
        }
    }
}

/// Queries.
impl Stores {
    pub(super) fn all(&self) -> impl Iterator<Item = &Store> {
        self.0.values()
    }

    pub(super) fn of(&self, node: NodeId) -> impl Iterator<Item = &Store> {
        self.0.range(keys_of(node)).map(|(_, store)| store)
    }

    /// A node's stores, without those that it has replaced. A successor lists its predecessor,
    /// whereas clones list each other.
    pub(super) fn unreplaced(&self, node: NodeId) -> impl Iterator<Item = &Store> {
        self.of(node).filter(move |store| {
            let mut others = self.of(node);
            !others.any(|other| other.lists(store.newest.key()) && !store.lists(other.newest.key()))
        })
    }

    /// Those in reach first, and then the most recently heard.
    pub(super) fn by_age(&self) -> Vec<&Store> {
        let mut stores: Vec<&Store> = self.all().collect();
        stores.sort_by_key(|store| Reverse(store.recency()));
        stores
    }

    /// The newest checkpoint of the store that a node has now, as far as is known.
    pub(super) fn latest(&self, node: NodeId) -> Option<&Arc<Statement>> {
        let store = self.of(node).max_by_key(|store| store.recency())?;
        Some(&store.newest)
    }

    pub(super) fn newest(&self) -> impl Iterator<Item = &Arc<Statement>> {
        self.all().map(|store| &store.newest)
    }

    pub(super) fn get(&self, key: StoreKey) -> Option<&Store> {
        self.0.get(&key)
    }

    pub(super) fn newest_of(&self, key: StoreKey) -> Option<&Arc<Statement>> {
        Some(&self.get(key)?.newest)
    }

    pub(super) fn statements(&self) -> impl Iterator<Item = &Arc<Statement>> {
        self.all().flat_map(|store| {
            let others = store.earlier.iter().chain(&store.proven);
            others.chain([&store.newest])
        })
    }

    /// Whether the very run that has signed a checkpoint is in reach.
    pub(super) fn is_signer_in_reach(&self, statement: &Statement) -> bool {
        match self.0.get(&statement.key()).map(|store| &store.presence) {
            Some(Presence::InReach(first)) => first.checkpoint.run == statement.checkpoint.run,
            _ => false,
        }
    }
}

impl Store {
    const fn new(newest: Arc<Statement>) -> Self {
        Self {
            newest,
            earlier: None,
            proven: None,
            complete_until: None,
            presence: Presence::Unknown,
        }
    }

    pub(super) fn account(&self, vector: &VersionVector) -> Account {
        match &self.presence {
            Presence::Unknown => Account::Open,
            // It has those entries, even if they were given up while it was away.
            Presence::InReach(first) if !self.is_covered(first, vector) => Account::Ahead,
            Presence::InReach(_) | Presence::Left | Presence::Lost => Account::Settled,
        }
    }

    /// A run's later checkpoint includes its first, even if it has no room to name the run that wrote that.
    fn is_covered(&self, first: &Statement, vector: &VersionVector) -> bool {
        let includes_first = |held: &Arc<Statement>| {
            held.signed.is_some()
                && held.checkpoint.run == first.checkpoint.run
                && held.point.position >= first.point.position
        };
        first.is_held(vector) || self.proven.as_ref().is_some_and(includes_first)
    }

    /// The start of 1970 if nothing is held.
    pub(super) fn proven_time(&self) -> Timestamp {
        let proven = self.proven.as_ref();
        proven.map_or_default(|held| held.time())
    }

    pub(super) const fn is_in_reach(&self) -> bool {
        matches!(self.presence, Presence::InReach(_))
    }

    pub(super) const fn has_ended(&self) -> bool {
        matches!(self.presence, Presence::Left | Presence::Lost)
    }

    /// Returns whether it had been gone.
    fn meet(&mut self, presented: &Arc<Statement>) -> bool {
        if let Presence::InReach(first) = &self.presence
            && first.checkpoint.run == presented.checkpoint.run
            && first.point.position <= presented.point.position
        {
            return false;
        }
        let had_ended = self.has_ended();
        self.presence = Presence::InReach(Arc::clone(presented));
        had_ended
    }

    /// Returns whether it had been in reach.
    fn leave(&mut self) -> bool {
        let was_in_reach = self.is_in_reach();
        if was_in_reach {
            self.presence = Presence::Left;
        }
        was_in_reach
    }

    fn prove(&mut self, held: Arc<Statement>) {
        if self
            .proven
            .as_ref()
            .is_some_and(|proven| !is_later(&held, proven))
        {
            return;
        }
        if let Some(until) = held.checkpoint.complete_until {
            // The signer's clock may be ahead (`CMP-44`).
            self.complete_until = Some(until.min(held.at));
        }
        self.proven = Some(held);
    }

    pub(super) fn lists(&self, other: StoreKey) -> bool {
        let mut covers = self.newest.covers.iter();
        covers.any(|cover| (cover.node, cover.store) == other)
    }

    fn recency(&self) -> (bool, Timestamp) {
        (self.is_in_reach(), self.newest.time())
    }
}

fn keys_of(node: NodeId) -> RangeInclusive<StoreKey> {
    (node, StoreId::UNNAMED)..=(node, StoreId::from_bytes([u8::MAX; 16]))
}

//! What follows from the ledger: accounts, proven times, and what to tell other nodes.

use std::{cmp::Reverse, sync::Arc};

use osier_core::{
    Checkpoint, Cover, Currency, EntryHash, NodeId, RunRow, Sequel, SetSum, Signed, Timestamp,
};

use super::{
    Account, Heard, Ledger, compat,
    statement::Statement,
    stores::{Presence, Store},
};
use crate::{
    facts::Absence,
    limit::{SHOWN_TO_SIGNER_MAX, STORES_LISTED_MAX},
};

/// Why a node is ahead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lack {
    /// It has announced a history of so many entries, which is not known to be held.
    Entries(u64),
    /// It has announced more separate histories than the ledger can keep.
    Overflow,
}

/// A checkpoint that is covered if the local store holds its tips and their chains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TipsToCheck(Arc<Statement>);

impl TipsToCheck {
    pub fn tips(&self) -> &[EntryHash] {
        &self.0.checkpoint.tips.hashes
    }

    /// The position in the signer's log after which the tips account for every entry.
    pub fn after(&self) -> u64 {
        self.0.checkpoint.tips.after
    }

    /// All entries of the checkpoint.
    pub fn set(&self) -> SetSum {
        self.0.checkpoint.set
    }

    pub(super) const fn statement(&self) -> &Arc<Statement> {
        &self.0
    }
}

/// For verdicts.
impl Ledger {
    /// `is_drained` says that a session with the node is valid evidence. What it has announced
    /// since is on its way by gossip, or the topic falls behind (`GOS-8`).
    pub fn account(&self, node: NodeId, is_drained: bool) -> Account {
        // A store that is filling up does not answer for the one that gave a hint. And with another store about, the drained one
        // may have gone since.
        let is_filling = self
            .latest(node)
            .is_some_and(|latest| latest.currency == Currency::Partial);
        let has_hint = !is_drained && self.is_hinted(node)
            || is_filling && self.hints.entries(node).is_some()
            || self.handshakes.entries(node).is_some() && self.has_absent_store(node);
        if has_hint || self.announcements.overflowed().contains(&node) {
            return Account::Ahead;
        }
        for owed in self.announcements.owed_by(node, &self.vector) {
            // A busy archive is always slightly ahead. That excuses neither another run of it, nor
            // the other runs that it stands in for. And with another store about, this one may be gone.
            let is_on_its_way = is_drained
                && !self.has_absent_store(node)
                && self.stores.is_signer_in_reach(&owed.statement)
                && owed.debt.assumed_upto <= self.vector.row(owed.statement.point.run).held;
            if !is_on_its_way {
                return Account::Ahead;
            }
        }
        // The worst store decides, because a node's new store does not answer for its old one.
        let stores = self.stores.of(node);
        let accounts = stores.map(|store| store.account(&self.vector));
        accounts.max().unwrap_or_default()
    }

    /// Whether a store of a node went out of reach while no archive was watching (`POL-205`).
    pub fn has_open_store(&self, node: NodeId) -> bool {
        let mut stores = self.stores.of(node);
        stores.any(|store| store.presence == Presence::Unknown)
    }

    pub fn absence(&self, node: NodeId) -> Absence {
        Absence {
            has_open_store: self.has_open_store(node),
            has_absent_store: self.has_absent_store(node),
        }
    }

    /// What is missing of a node that is ahead.
    pub fn lack(&self, node: NodeId) -> Lack {
        if self.announcements.overflowed().contains(&node) {
            return Lack::Overflow;
        }
        // A run that is out of reach is the lasting obstacle.
        let owed = self.announcements.owed_by(node, &self.vector);
        let owed = owed.map(|announcement| &announcement.statement);
        let absent = owed.filter(|owed| !self.stores.is_signer_in_reach(owed));
        let entries = absent
            .map(|owed| owed.entries())
            .max()
            .or(self.handshakes.entries(node));
        Lack::Entries(entries.unwrap_or_else(|| self.announced(node)))
    }

    /// Whether anything announced is not known to be held.
    pub fn has_uncovered(&self) -> bool {
        !self.hints.is_empty()
            || !self.announcements.overflowed().is_empty()
            || self.announcements.owed(&self.vector).next().is_some()
    }

    /// The node of each known store.
    pub fn signers(&self) -> impl Iterator<Item = NodeId> {
        self.stores.newest().map(|newest| newest.node)
    }

    /// Whether a node has signed any checkpoint that is known here.
    pub fn has_signed(&self, node: NodeId) -> bool {
        let mut stores = self.stores.of(node);
        stores.any(|store| store.newest.signed.is_some())
    }

    /// The most entries that a node has lately shown in any store that was not given up.
    pub fn announced(&self, node: NodeId) -> u64 {
        let hinted = self.hints.entries(node).unwrap_or(0);
        hinted.max(self.signed_entries(node))
    }

    /// The same by its checkpoints alone.
    pub(super) fn signed_entries(&self, node: NodeId) -> u64 {
        let stores = self.stores.of(node).filter(|store| !self.is_lost(store));
        let signed = stores.map(|store| store.newest.entries());
        signed.max().unwrap_or(0)
    }

    /// The last checkpoint of the store that a node has now, as far as is known.
    pub fn latest(&self, node: NodeId) -> Option<&Checkpoint> {
        Some(&self.stores.latest(node)?.checkpoint)
    }

    /// How far the local clock is at least behind a node's, by that checkpoint.
    pub fn clock_lag_ms(&self, node: NodeId, wall: Timestamp) -> Option<u64> {
        Some(self.stores.latest(node)?.clock_lag_ms(wall))
    }

    /// That checkpoint with its envelope.
    pub fn latest_signed(&self, node: NodeId) -> Option<(&Signed<Checkpoint>, &Checkpoint)> {
        let latest = self.stores.latest(node)?;
        Some((latest.signed.as_ref()?, &latest.checkpoint))
    }

    /// Until when this node is proven to have all that a node took. `None` if it knows no store.
    pub fn since(&self, node: NodeId) -> Option<Timestamp> {
        let since = self.stores.unreplaced(node).map(Store::proven_time).min()?;
        if self.owes_before(node, since) {
            return Some(Timestamp::default());
        }
        Some(since)
    }

    /// Whether a node that is in reach has a second store that is not, as a clone would.
    pub fn has_absent_store(&self, node: NodeId) -> bool {
        let mut stores = self.stores.unreplaced(node);
        stores.any(|store| !store.is_in_reach() && !self.is_lost(store))
    }

    /// Whether a node that has been drained must still be listed as away (`POL-207`): another of its stores is
    /// absent, or a majority has outvoted what it has announced.
    pub fn has_more_elsewhere(&self, node: NodeId) -> bool {
        self.has_absent_store(node) || self.account(node, true) == Account::Ahead
    }

    /// The latest time at which a covered archive was complete.
    pub fn complete_until(&self) -> Option<Timestamp> {
        let times = self.stores.all().filter_map(|store| {
            let until = store.complete_until?;
            (!self.owes_before(store.newest.node, until)).then_some(until)
        });
        times.max()
    }

    /// The time up to which a node that is complete `now` can prove it. The stores that are in
    /// reach have gone on since their last checkpoints.
    pub fn proven_until(&self, now: Timestamp) -> Timestamp {
        let open = self.stores.all().filter(|store| !store.has_ended());
        open.map(Store::proven_time).fold(now, Timestamp::min)
    }

    /// The uncovered checkpoints that a store with so many entries may turn out to hold.
    pub fn tips_to_check(&self, entries: u64) -> Vec<TipsToCheck> {
        let mut uncovered = self.uncovered();
        // The count is a cheap first test. The tips speak only for entries after `tips.after`, so
        // everything up to there must be held already.
        uncovered.retain(|statement| {
            let is_wanted =
                !statement.is_settled(&self.vector) || self.stores.is_signer_in_reach(statement);
            is_wanted
                && statement.entries() <= entries
                && statement.checkpoint.tips.after <= statement.held_prefix(&self.vector)
        });
        uncovered.into_iter().map(TipsToCheck).collect()
    }

    /// Whether entries from before `time` are missing, and no absence explains that: they were
    /// announced by this node, or by another run of a node that is in reach.
    pub fn has_lost_before(&self, time: Timestamp) -> bool {
        let mut owed = self.announcements.owed(&self.vector);
        owed.any(|owed| {
            let is_present =
                owed.node == self.own.node() || self.stores.of(owed.node).any(Store::is_in_reach);
            is_present && owed.checkpoint.time < time && !self.stores.is_signer_in_reach(owed)
        })
    }

    /// After a rollback, a node's later checkpoint is no proof for the time of the entries it lost.
    fn owes_before(&self, node: NodeId, time: Timestamp) -> bool {
        let mut owed = self.announcements.owed_by(node, &self.vector);
        owed.any(|owed| owed.statement.checkpoint.time < time)
    }

    /// Whether a store is gone, and a person has given up what it had last.
    fn is_lost(&self, store: &Store) -> bool {
        let is_declared = store.presence == Presence::Lost || !store.newest.is_held(&self.vector);
        store.has_ended() && is_declared && store.newest.is_settled(&self.vector)
    }
}

/// For other nodes.
impl Ledger {
    /// The covers of this node's next checkpoint. Only those of an archive need to list runs.
    pub fn covers(&self, is_archive: bool) -> Vec<Cover> {
        let mut listing = compat::Listing {
            point: self.own.point(),
            revision: self.vector.revision(),
            store: self.store(),
            stores: self.unambiguous_store_covers(),
            rows: Vec::new(),
            earlier_runs: &[],
            other_copies: Vec::new(),
        };
        if is_archive {
            listing.rows = self.listed_rows();
            listing.earlier_runs = self.own.earlier();
            listing.other_copies = self.covers_of_other_copies();
        }
        listing.into_covers()
    }

    /// What this node knows of other stores, most recently heard first.
    pub fn store_covers(&self) -> Vec<Cover> {
        let listed = self.stores.by_age().into_iter().take(STORES_LISTED_MAX);
        let covers = listed.filter_map(|store| {
            if self.is_lost(store) {
                return Some(cover_of(&store.newest, Sequel::Lost));
            }
            let has_left = store.has_ended() && store.newest.is_held(&self.vector);
            let sequel = if has_left { Sequel::Left } else { Sequel::Open };
            Some(cover_of(store.proven.as_ref()?, sequel))
        });
        covers.collect()
    }

    /// The checkpoints to pass on to `peer`, the most important first.
    pub fn to_pass_on(&self, peer: NodeId) -> Vec<&Signed<Checkpoint>> {
        // Only the stores that this node's checkpoint lists. It could not say what became of others.
        let stores = self.stores.by_age();
        let stores = stores.iter().take(STORES_LISTED_MAX);
        let newest = stores.clone().map(|store| &store.newest);
        let proven = stores.filter_map(|store| store.proven.as_ref());
        // The peer may have lost a run that this node holds, and should find that out.
        let mut of_peer = self.announcements_by_age();
        of_peer.retain(|statement| statement.node == peer);
        of_peer.truncate(SHOWN_TO_SIGNER_MAX);
        let owed = self.announcements.owed(&self.vector);
        let mut chosen = Vec::new();
        for statement in newest.chain(of_peer).chain(owed).chain(proven) {
            if let Some(signed) = &statement.heard.signed
                && !chosen.contains(&signed)
            {
                chosen.push(signed);
            }
        }
        chosen
    }

    /// Whether this very envelope is known, which saves verifying it.
    pub fn knows(&self, signed: &Signed<Checkpoint>) -> bool {
        let announced = self.announcements.statements();
        let mut known = self.stores.statements().chain(announced);
        known.any(|statement| statement.signed.as_ref() == Some(signed))
    }

    /// The rows of the runs that this node passes on, and of those that it has given up.
    fn listed_rows(&self) -> Vec<RunRow> {
        let mut statements = Vec::new();
        for store in self.stores.by_age() {
            statements.push(&store.newest);
            statements.extend(&store.proven);
        }
        let announced = self.announcements_by_age().into_iter();
        statements.extend(announced.filter(|statement| !statement.is_held(&self.vector)));
        let mut rows = Vec::new();
        for statement in statements {
            let row = self
                .announcements
                .announced_part(statement.point, &self.vector);
            if !rows.contains(&row) {
                rows.push(row);
            }
        }
        rows
    }

    fn announcements_by_age(&self) -> Vec<&Arc<Statement>> {
        let mut all: Vec<_> = self.announcements.statements().collect();
        all.sort_by_key(|statement| Reverse(statement.at));
        all
    }
}

pub(super) fn cover_of(heard: &Heard, sequel: Sequel) -> Cover {
    Cover {
        node: heard.node,
        store: heard.checkpoint.store,
        version: heard.checkpoint.version,
        time: match sequel {
            Sequel::Open | Sequel::Left => heard.time(),
            Sequel::Lost => Timestamp::default(),
        },
        sequel,
    }
}

//! What this node can show of the history: which checkpoints it holds in full, whether it has been complete, what it has
//! lost, and which of its own entries an archive has.
//!
//! It owns the ledger and the completeness record. Neither may get ahead of the entries on disk (`STO-22`), so every commit
//! is assembled here. A node that has pruned covers no checkpoint.

mod archives;
pub(super) mod checkpoint;
mod commit;
mod covering;
mod declaration;
pub(crate) mod inspection;
mod ledger_file;
mod own_bucket;
mod pending;
mod recovery;
pub(super) mod replaced;
mod replicated;
mod text;
mod wall_clock;

use std::{collections::BTreeMap, sync::Arc};

use osier_core::{
    Away, CompletenessRecord, Currency, Instant, KnownPeer, NodeId, ReplacedStore, Role, SetSum,
    StateHash, Timestamp,
};
use osier_policy::{Heard, Ledger, RunStart, StoredLedger};

use crate::{
    context::Context,
    engine::Now,
    input::{BatchId, TopicSetup},
    limit,
    topic::{
        base::Base,
        history::{
            checkpoint::Run, inspection::Inspections, ledger_file::LedgerFile,
            own_bucket::OwnBucket, pending::Pending,
        },
        peers::peer::Peer,
    },
};

#[derive(Debug)]
pub(crate) struct History {
    ledger: Ledger,
    ledger_file: LedgerFile,
    completeness: CompletenessRecord,
    /// The `complete_until` that was last written to disk.
    completeness_saved_ms: u64,
    /// What the notes say that this store has lost. Acted on when the topic starts.
    loss: Option<Loss>,
    /// The same for the stores that restores have replaced.
    replaced: Vec<ReplacedStore>,
    run: Run,
    own_bucket: OwnBucket,
    pending: Pending,
    inspections: Inspections,
    /// Each client's checkpoint that counts as covered once a commit has been reported.
    awaited_covers: BTreeMap<NodeId, (BatchId, Arc<Heard>)>,
    /// The last sign of another process with this node's key.
    duplicate_seen: Option<Instant>,
    /// The wall clock at the last event.
    last_wall: Option<Timestamp>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Loss {
    /// It was restored, or found damaged.
    Entries,
    /// The owner has joined its own topic, so its disk is new.
    Everything,
}

impl History {
    pub(crate) fn new(
        base: &Base,
        setup: TopicSetup,
        run: u64,
        is_evictable: bool,
        now: Now,
    ) -> Self {
        let me = base.me;
        let owner = setup.ticket.owner();
        // Older stores have no completeness record. Assume that the owner's is the original.
        let made_here = owner == me && setup.role == Role::Archive;
        let completeness = setup
            .notes
            .completeness
            .unwrap_or(CompletenessRecord::new(made_here, now.wall));
        let stored = setup.notes.ledger.as_deref().map(StoredLedger::decode);
        let is_upgraded = stored.is_none() && completeness.has_everything;
        let lacks_own_topic =
            owner == me && !completeness.has_everything && setup.summary.coverage.is_complete();
        // A ledger that a later release wrote says nothing of what this store has announced.
        let loss = if setup.notes.has_lost_entries || matches!(stored, Some(None)) {
            Some(Loss::Entries)
        } else {
            (stored.is_none() && lacks_own_topic).then_some(Loss::Everything)
        };
        let run = RunStart {
            run,
            position: setup.point.last.get(),
        };
        let store = setup.notes.restored_id.unwrap_or(setup.point.store);
        let stored = stored.flatten().unwrap_or_else(|| StoredLedger::new(store));
        let mut ledger = stored.open(setup.notes.runs, me, run, now.wall);
        if setup.notes.has_lost_entries {
            ledger.forget_own_departures();
        }

        let mut history = Self {
            run: Run::new(ledger.sequence(), now.wall),
            ledger,
            ledger_file: LedgerFile::default(),
            completeness,
            completeness_saved_ms: completeness.complete_until.as_millis(),
            loss,
            replaced: setup.notes.replaced,
            own_bucket: OwnBucket::new(setup.own_bucket),
            pending: Pending::new(is_evictable),
            inspections: Inspections::default(),
            awaited_covers: BTreeMap::new(),
            duplicate_seen: None,
            last_wall: None,
        };
        history.load_coverage(base, is_upgraded, &setup.notes.peers);
        history.load_pending(base, setup.own_tip);
        history
    }

    pub(super) const fn completeness(&self) -> &CompletenessRecord {
        &self.completeness
    }

    pub(super) const fn inspections(&self) -> &Inspections {
        &self.inspections
    }

    pub(super) const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    pub(super) const fn own_bucket(&self) -> &OwnBucket {
        &self.own_bucket
    }

    pub(super) const fn run(&self) -> &Run {
        &self.run
    }

    fn load_coverage(&mut self, base: &Base, is_upgraded: bool, peers: &[KnownPeer]) {
        if !base.commits.is_whole() {
            self.ledger.forget_coverage();
        } else if is_upgraded {
            self.migrate_archives(base, peers);
        }
    }

    /// Whether this store has been complete once, and can still read all of it.
    pub(super) fn has_everything(&self, base: &Base) -> bool {
        self.lists_everything(base) && !base.commits.is_unreadable()
    }

    /// Whether this store has been complete once, and has dropped nothing since.
    fn lists_everything(&self, base: &Base) -> bool {
        self.completeness.has_everything && base.commits.is_whole()
    }

    /// Only an archive may be complete without a provider.
    pub(super) fn vouches_for_itself(&self, base: &Base) -> bool {
        base.acts_as_archive() && self.has_everything(base) && !self.has_lost_entries()
    }

    /// Whether what this node holds proves the topic complete. A closed space may go on without one of its archives.
    pub(super) fn is_own_evidence(&self, base: &Base) -> bool {
        self.vouches_for_itself(base) && !base.authority.is_cut_off() && !base.doubts_cut()
    }

    pub(super) fn has_lost_entries(&self) -> bool {
        self.is_recovering() || self.own_bucket.is_ahead
    }

    /// The latest time up to which the history is proven (`CMP-44`).
    pub(super) fn complete_until(&self, base: &Base) -> Option<Timestamp> {
        // Even a node that has pruned holds the checkpoint of an empty store.
        if !base.commits.is_whole() {
            return None;
        }
        let own = self
            .has_everything(base)
            .then_some(self.completeness.complete_until);
        own.max(self.ledger.complete_until())
            .filter(|time| *time > Timestamp::default() && !self.ledger.has_lost_before(*time))
    }

    /// The archives that this node has no valid session with, and those that its voucher lists
    /// (`POL-207`).
    pub(super) fn away(&self, base: &Base, of_voucher: &[Away]) -> Vec<Away> {
        self.list_away(base, of_voucher, |node, peer| {
            let is_drained = peer.is_reached() && peer.proof().is_some();
            !is_drained || base.commits.is_whole() && self.ledger.has_more_elsewhere(node)
        })
    }

    /// Each time comes from a covered checkpoint, or else from the voucher. An archive of which
    /// nothing is known has been away since 1970.
    pub(super) fn list_away(
        &self,
        base: &Base,
        of_voucher: &[Away],
        is_away: impl Fn(NodeId, &Peer) -> bool,
    ) -> Vec<Away> {
        let mut away = self.away_at_voucher(base, of_voucher);
        for (node, peer) in base.peers.iter() {
            if !is_away(*node, peer) {
                away.remove(node);
            } else if base.authority.is_archive(*node) {
                let proven = if base.commits.is_whole() {
                    self.ledger.since(*node)
                } else {
                    None
                };
                let since = proven.or(away.get(node).copied());
                away.insert(*node, since.unwrap_or_default());
            }
        }
        away.into_iter()
            .map(|(node, since)| Away { node, since })
            .collect()
    }

    /// A voucher's marker can be older than the end of an archive's trust.
    pub(super) fn away_at_voucher(
        &self,
        base: &Base,
        listed: &[Away],
    ) -> BTreeMap<NodeId, Timestamp> {
        // The ledger knows only archives that were heard from, and so none with a mistyped id.
        let is_revoked = |node| {
            base.authority.records().grant(node) == Some(false) && !base.authority.is_archive(node)
        };
        listed
            .iter()
            .filter(|away| !self.ledger.has_lost_trust(away.node) && !is_revoked(away.node))
            .map(|away| (away.node, away.since))
            .collect()
    }

    /// Fills the ledger from what a release without one has stored. An archive that had left in
    /// sync counts as seen to go away, and one that was in reach does not.
    fn migrate_archives(&mut self, base: &Base, known: &[KnownPeer]) {
        for peer in known {
            if !base.authority.is_archive(peer.node) || peer.reached == Timestamp::default() {
                continue;
            }
            let until = self.completeness.complete_until;
            let time = peer.in_sync_until.map_or(until, |left| left.min(until));
            let nothing = (SetSum::EMPTY, StateHash::empty());
            let heard = Heard::unsigned((base.id(), peer.node), nothing, Currency::Outdated, time);
            self.ledger.meet(&heard);
            self.ledger.cover(&heard);
            if peer.in_sync_until.is_some() {
                self.ledger.leave(peer.node);
            }
        }
        self.ledger.sleep();
    }

    pub(super) fn is_recovering(&self) -> bool {
        self.ledger.recovery().is_some()
    }

    /// Whether another process was seen with this node's key a short while ago.
    pub(super) fn has_duplicate(&self, now: Instant) -> bool {
        self.duplicate_seen
            .is_some_and(|at| now.since(at) < limit::DUPLICATE_REPORTED_FOR)
    }

    /// Whether writes must wait, because the store may lack this node's last entry.
    pub(super) fn holds_writes(&self) -> bool {
        match self.ledger.recovery() {
            Some(recovery) => !recovery.allows_writes,
            None => self.own_bucket.is_in_doubt(),
        }
    }

    pub(super) const fn take_loss(&mut self) -> Option<Loss> {
        self.loss.take()
    }

    pub(super) fn take_replaced(&mut self) -> Vec<ReplacedStore> {
        std::mem::take(&mut self.replaced)
    }

    pub(super) const fn set_has_everything(&mut self, has_everything: bool) {
        self.completeness.has_everything = has_everything;
    }

    /// The history is complete at this moment.
    pub(super) fn note_complete(&mut self, wall: Timestamp) {
        self.completeness.complete_until = self.ledger.proven_until(wall);
    }

    /// This node has founded the space that the topic controls.
    pub(super) fn found(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        self.completeness = CompletenessRecord::new(true, cx.wall);
        self.save_notes(base, cx);
        base.facts_changed.set();
    }

    pub(super) fn assert_invariants(&self, base: &Base) {
        assert_eq!(
            self.ledger.point().position,
            base.commits.held().last.get(),
            "the ledger describes the durable log"
        );
    }
}

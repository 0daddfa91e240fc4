//! What the store holds, and the commits that are on their way to it.
//!
//! A batch leaves as `Output::Commit` and returns as `Input::Durable`. Nothing is acknowledged, gossiped or shown to
//! watchers before that. The end of the log never moves back.

mod room;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{
    CompletenessRecord, Entry, EntryHash, Forks, KeyedWrite, NodeId, OrderKey, Timestamp, Verified,
};
use osier_policy::{LedgerWrite, Owed};
use osier_session::{
    BucketEvidence, CacheEdit, LogEnd, Lsn, MissingText, Summary, Token, cache_coverage,
};

use crate::{
    input::{BatchId, CommandId, SessionKey, TopicReport, TopicSetup},
    output::ControlRecord,
    tips::{ChainLink, OwnTips},
    topic::{
        authority::{TrustChange, intake::Screening},
        commits::room::LackOfRoom,
    },
};

#[derive(Debug)]
pub(crate) struct Commits {
    /// Commits in flight. Boxed, because an emptied map keeps its room for 11 values.
    batches: BTreeMap<BatchId, Box<Batch>>,
    held: StoreState,
    tips: OwnTips,
    /// The newest entry held, in range order.
    newest: Option<OrderKey>,
    /// The latest timestamp committed, ignoring those that were in the future on arrival.
    recent: Option<Timestamp>,
    /// How far a prune that goes on after its commit may raise the floor.
    pruning_until: Option<Timestamp>,
    forks: Forks,
    /// Whether any chain has forked. `forks` follows a commit only after a while.
    has_forks: bool,
    /// Whether an offloaded entry cannot be read any more (`TIE-2`).
    is_unreadable: bool,
    refusal: Option<Box<LackOfRoom>>,
}

/// The store's state as of the last durable batch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StoreState {
    pub(super) summary: Summary,
    pub(crate) last: Lsn,
    pub(super) holes: u64,
    pub(super) missing_text: MissingText,
}

/// A person's decision about lost entries.
#[derive(Debug)]
pub(crate) enum Declaration {
    /// What this node holds is all there is. This was owed when the person decided so.
    Complete(Box<Owed>),
    /// Its own bucket and its members have all that is left.
    Restored,
    /// The members need no longer be told of an earlier declaration.
    Dismissed,
}

/// The source of a batch, which is notified of the result.
#[derive(Debug)]
pub(crate) enum Origin {
    /// This node's writes, with the entries to gossip once they are durable.
    Own(Vec<KeyedWrite>, Vec<Verified<Entry>>),
    Gossip,
    /// A session, its own batch number, and the resume token.
    Session((NodeId, SessionKey), u64, Option<Token>),
    /// A change to a light node's cache, and the refresh that calls for it.
    Edit(Option<(NodeId, SessionKey)>, CacheEdit),
    /// The log that a light node follows, up to this end.
    Subscription((NodeId, SessionKey), Box<LogEnd>),
    /// A light node's batch, with the entries to gossip for it.
    Delivered((NodeId, SessionKey), Vec<Verified<Entry>>),
    /// A batch of an offer.
    Offered((NodeId, SessionKey)),
    /// The final resume token of a drained session.
    Token(NodeId, Token),
    /// The end of a read that verified a bucket.
    BucketRead(SessionKey, Box<BucketEvidence>),
    Trust(CommandId, TrustChange),
    /// An operator's declaration that history is complete.
    Declared(Option<CommandId>, CompletenessRecord, Declaration),
    /// What the roster of the topic's closed space has changed in it.
    Roster,
    /// Only the completeness record and known peers.
    Notes,
    /// Those and the ledger.
    Ledger,
}

/// A commit in flight.
#[derive(Debug)]
pub(crate) struct Batch {
    pub(crate) origin: Origin,
    /// Its entries may be on disk from this time on.
    pub(super) issued: Timestamp,
    /// How far it may raise a replay node's floor.
    pub(super) floor_max: Option<Timestamp>,
    /// Each entry's place, for this node's tips and the dependencies of its later entries.
    pub(crate) links: Vec<ChainLink>,
    /// The greatest order key among the entries.
    pub(super) newest: Option<OrderKey>,
    /// The entries that are live by whichever path they came (`CMP-50`).
    pub(super) live: BTreeSet<EntryHash>,
    /// Applied once the batch is durable.
    pub(crate) control: Vec<ControlRecord>,
    /// Set if it carries the ledger.
    pub(super) ledger: Option<LedgerWrite>,
    /// In a topic of a closed space, what the roster says about its entries.
    pub(super) screening: Screening,
}

/// How far watchers had been told of committed entries at one moment.
///
/// Evidence must not overtake the entries that it covers (`CMP-30`), so it waits for the last
/// batch that was in flight when it arrived.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReportProgress {
    /// The oldest commit in flight that contains entries.
    oldest_in_flight: Option<BatchId>,
}

/// What has become of a durable batch's entries.
#[derive(Debug, Default)]
pub(super) struct BatchOutcome {
    /// Those whose authors lack write access, at least for now.
    pub(super) withheld: Vec<EntryHash>,
    /// Own entries that a replay node has rejected as older than its floor.
    pub(super) dropped: Vec<EntryHash>,
    pub(super) sent: u64,
    /// Those that were already here, or lie below the floor.
    pub(super) known: u64,
    pub(super) opened_holes: bool,
    /// Whether entries that count now were dropped earlier.
    pub(super) missed: bool,
}

impl Batch {
    /// A batch that changes no log has no `report`.
    pub(super) fn outcome(
        &self,
        report: Option<&TopicReport>,
        drops_unlinked: bool,
    ) -> BatchOutcome {
        let mut stored = BatchOutcome {
            withheld: self.screening.turned_away.clone(),
            sent: self.links.len() as u64,
            ..BatchOutcome::default()
        };
        let Some(report) = report else {
            return stored;
        };
        stored.withheld.extend(&report.withheld);
        stored.known = stored
            .sent
            .saturating_sub((report.appended.len() + report.withheld.len()) as u64);
        stored.opened_holes = report.holes_opened > 0;
        stored.missed = report.missed || drops_unlinked && !report.removed.is_empty();
        if matches!(self.origin, Origin::Own(..)) {
            stored.dropped = not_appended(self, report, &stored.withheld);
        }
        stored
    }

    fn is_of(&self, session: SessionKey) -> bool {
        match self.origin {
            Origin::Session((_, key), ..) | Origin::BucketRead(key, _) => key == session,
            _ => false,
        }
    }
}

impl ReportProgress {
    /// Whether the entries of `batch` and of all earlier batches have been reported.
    pub(super) fn has_reported(self, batch: BatchId) -> bool {
        self.oldest_in_flight.is_none_or(|oldest| oldest > batch)
    }
}

impl Commits {
    pub(super) fn new(setup: &TopicSetup) -> Self {
        Self {
            batches: BTreeMap::new(),
            held: StoreState {
                summary: setup.summary,
                last: setup.point.last,
                holes: setup.holes,
                missing_text: setup.missing_text,
            },
            tips: OwnTips::new(&setup.heads, setup.point.last),
            newest: setup.newest,
            recent: setup.newest.map(|newest| newest.time),
            pruning_until: None,
            forks: setup.forks.clone(),
            has_forks: !setup.forks.shown.is_empty(),
            is_unreadable: false,
            refusal: None,
        }
    }

    pub(super) const fn forks(&self) -> &Forks {
        &self.forks
    }

    pub(super) const fn has_forks(&self) -> bool {
        self.has_forks
    }

    pub(super) const fn held(&self) -> &StoreState {
        &self.held
    }

    pub(super) const fn is_unreadable(&self) -> bool {
        self.is_unreadable
    }

    /// Why the topic has failed, whatever its providers say (`STO-230`, `TIE-2`).
    pub(super) fn local_fault(&self) -> Option<&str> {
        let unreadable = "some entries are only in a bucket, and are missing there";
        self.lack_of_room()
            .or(self.is_unreadable.then_some(unreadable))
    }

    pub(super) const fn newest(&self) -> Option<OrderKey> {
        self.newest
    }

    pub(super) const fn recent(&self) -> Option<Timestamp> {
        self.recent
    }

    pub(super) const fn tips(&self) -> &OwnTips {
        &self.tips
    }

    /// Whether this node has dropped nothing. A replay node that has pruned covers no checkpoint,
    /// because it is complete only from its floor.
    pub(super) fn is_whole(&self) -> bool {
        self.held.summary.coverage.is_complete()
    }

    /// The commit of local entries in flight; there is at most one.
    pub(super) fn own_batch(&self) -> Option<BatchId> {
        let mut batches = self.batches.iter();
        batches.find_map(|(id, batch)| matches!(batch.origin, Origin::Own(..)).then_some(*id))
    }

    pub(super) fn entries_in_flight(&self) -> u64 {
        self.batches
            .values()
            .map(|batch| batch.links.len() as u64)
            .sum()
    }

    pub(super) fn is_storing_records(&self) -> bool {
        self.batches.values().any(|batch| !batch.control.is_empty())
    }

    pub(super) fn is_storing_roster(&self) -> bool {
        let mut batches = self.batches.values();
        batches.any(|batch| matches!(batch.origin, Origin::Roster))
    }

    /// Whether a commit is in flight for which the topic's space waits.
    pub(super) fn is_applying_roster(&self) -> bool {
        let mut batches = self.batches.values();
        batches.any(|batch| matches!(batch.origin, Origin::Roster | Origin::Declared(None, ..)))
    }

    pub(super) fn is_editing_cache(&self) -> bool {
        self.batches
            .values()
            .any(|batch| matches!(batch.origin, Origin::Edit(..)))
    }

    /// The commits in flight that contain entries, oldest first.
    pub(super) fn batches_with_entries(&self) -> impl DoubleEndedIterator<Item = BatchId> {
        self.batches
            .iter()
            .filter(|(_, batch)| !batch.links.is_empty())
            .map(|(id, _)| *id)
    }

    pub(super) fn report_progress(&self) -> ReportProgress {
        ReportProgress {
            oldest_in_flight: self.batches_with_entries().next(),
        }
    }

    /// The last time at which the store is known to have held no more than has been reported.
    pub(super) fn reported_until(&self, now: Timestamp) -> Timestamp {
        let pending = self
            .batches
            .values()
            .filter(|batch| !batch.links.is_empty());
        pending.map(|batch| batch.issued).fold(now, Timestamp::min)
    }

    pub(super) fn entries(&self) -> u64 {
        self.held.summary.set.count()
    }

    /// How far a replay node's floor may rise before the store reports it.
    pub(super) fn floor_max(&self) -> Option<Timestamp> {
        let batches = self.batches.values();
        let in_flight = batches.filter_map(|batch| batch.floor_max).max();
        in_flight.max(self.pruning_until)
    }

    pub(super) const fn end_prune(&mut self) {
        self.pruning_until = None;
    }

    /// Takes the entries that are about to be committed.
    pub(super) fn note_dates(&mut self, entries: &[Verified<Entry>], wall: Timestamp) {
        let near = near_future(wall);
        let times = entries.iter().map(|entry| entry.order_key().time);
        self.recent = self.recent.max(times.filter(|time| *time <= near).max());
    }

    pub(super) fn begin(&mut self, id: BatchId, batch: Batch) {
        let earlier = self.batches.insert(id, Box::new(batch));
        assert!(earlier.is_none(), "a batch id is used once");
    }

    pub(super) fn finish(&mut self, id: BatchId) -> Option<Box<Batch>> {
        self.batches.remove(&id)
    }

    /// Takes in what a commit has done to the log.
    pub(super) fn advance(&mut self, report: &mut TopicReport, batch: &Batch) {
        assert!(report.last >= self.held.last, "the log only grows");
        self.held.last = report.last;
        self.newest = self.newest.max(batch.newest);
        self.pruning_until = batch.floor_max.filter(|_| report.is_pruning);
        self.has_forks |= !report.forked.is_empty();
        if report.removed.is_empty() {
            let is_linear = report.holes == 0 && !self.has_forks;
            self.tips.append(&batch.links, &report.appended, is_linear);
            self.tips
                .set_unreported(std::mem::take(&mut report.unreported));
        } else {
            // The entries before the removed ones are tips now, and only the store knows them.
            self.tips = OwnTips::new(&report.heads, report.last);
        }
    }

    pub(super) fn set_summary(&mut self, mut summary: Summary, holes: u64) {
        // A cache's "complete" must end before the disk drops anything.
        for batch in self.batches.values() {
            if let Origin::Edit(_, CacheEdit::Refresh { floor, .. }) = batch.origin
                && summary.coverage.is_complete()
            {
                summary.coverage = cache_coverage(floor);
            }
        }
        self.held.summary = summary;
        self.held.holes = holes;
    }

    /// For a cache, whose links lead below a floor that may later fall.
    pub(super) const fn ignore_holes(&mut self) {
        self.held.holes = 0;
    }

    pub(super) const fn note_missing_text(&mut self, missing: MissingText) {
        self.held.missing_text = missing;
    }

    pub(super) fn set_forks(&mut self, forks: Forks) {
        self.forks = forks;
    }

    /// Returns whether that is a change.
    pub(super) const fn set_unreadable(&mut self, is_unreadable: bool) -> bool {
        std::mem::replace(&mut self.is_unreadable, is_unreadable) != is_unreadable
    }

    pub(super) fn is_idle(&self) -> bool {
        self.batches.is_empty()
    }

    pub(super) fn is_storing_for(&self, session: SessionKey) -> bool {
        self.batches.values().any(|batch| batch.is_of(session))
    }

    /// Whether the roster has taken entries out of a session's commits in flight.
    pub(super) fn has_turned_away_from(&self, session: SessionKey) -> bool {
        self.batches
            .values()
            .any(|batch| batch.is_of(session) && !batch.screening.turned_away.is_empty())
    }

    pub(super) fn assert_invariants(&self) {
        let count = |is_of_kind: fn(&Origin) -> bool| {
            let batches = self.batches.values();
            batches.filter(|batch| is_of_kind(&batch.origin)).count()
        };
        assert!(
            count(|origin| matches!(origin, Origin::Own(..))) <= 1,
            "own entries are committed in turn"
        );
        assert!(
            count(|origin| matches!(origin, Origin::Roster)) <= 1,
            "rosters are applied in turn"
        );
    }
}

/// The latest timestamp that a replay node does not treat as being in the future.
pub(super) const fn near_future(wall: Timestamp) -> Timestamp {
    Timestamp::from_millis(
        wall.as_millis()
            .saturating_add(crate::limit::FUTURE_SLACK_MS),
    )
}

/// The entries that a replay node rejected as older than its floor (`STO-222`).
fn not_appended(pending: &Batch, report: &TopicReport, withheld: &[EntryHash]) -> Vec<EntryHash> {
    let hashes = pending.links.iter().map(|link| &link.hash);
    let is_taken = |hash: &EntryHash| report.appended.iter().any(|(_, taken)| taken == hash);
    let missing = hashes.filter(|hash| !is_taken(hash) && !withheld.contains(hash));
    missing.copied().collect()
}

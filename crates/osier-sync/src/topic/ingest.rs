//! The commit path for entries and all other writes.
//!
//! A batch leaves as `Output::Commit` and returns as `Input::Durable`. Nothing is acknowledged,
//! gossiped or shown to watchers before that.

use std::collections::BTreeSet;

use osier_core::{
    CompletenessRecord, Entry, EntryHash, Head, KeyedWrite, NodeId, Note, OrderKey, Timestamp,
    Verified,
};
use osier_policy::LedgerWrite;
use osier_session::{BucketEvidence, CacheEdit, LogEnd, Summary, Token, ViewError, cache_coverage};
use osier_status::{BehindCause, CommandError, SyncEvent};

use super::{Topic, access::TrustChange, near_future};
use crate::{
    context::Context,
    input::{BatchId, CommandId, DiskError, PruneReport, SessionKey, TopicReport},
    output::{Commit, ControlRecord, Output, Reply},
    tips::{ChainLink, OwnTips},
    topic::{
        closed::Screening, completion::completeness::Declaration, sessions::result::SessionResult,
    },
};

/// The source of a batch, which is notified of the result.
#[derive(Debug)]
pub(super) enum Origin {
    Own(Vec<KeyedWrite>),
    Gossip,
    /// A session, its own batch number, and the resume token.
    Session((NodeId, SessionKey), u64, Option<Token>),
    /// A change to a light node's cache, and the refresh that calls for it.
    Edit(Option<(NodeId, SessionKey)>, CacheEdit),
    /// The log that a light node follows, up to this end.
    Subscription(NodeId, Box<LogEnd>),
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
pub(super) struct Batch {
    origin: Origin,
    /// Its entries may be on disk from this time on.
    issued: Timestamp,
    /// Each entry's place, for this node's tips and the dependencies of its later entries.
    links: Vec<ChainLink>,
    /// The greatest order key among the entries.
    newest: Option<OrderKey>,
    /// The entries that are live by whichever path they came (`CMP-50`).
    live: BTreeSet<EntryHash>,
    /// Applied once the batch is durable.
    control: Vec<ControlRecord>,
    /// Set if it carries the ledger.
    ledger: Option<LedgerWrite>,
    /// In a topic of a closed space, what the roster says about its entries.
    screening: Screening,
}

impl Batch {
    pub(super) fn is_of(&self, session: SessionKey) -> bool {
        match self.origin {
            Origin::Session((_, key), ..) | Origin::BucketRead(key, _) => key == session,
            _ => false,
        }
    }
}

/// How far watchers had been told of committed entries at one moment.
///
/// Evidence must not overtake the entries that it covers (`CMP-30`), so it waits for the last
/// batch that was in flight when it arrived.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReportProgress {
    /// The oldest commit in flight that contains entries.
    oldest_in_flight: Option<BatchId>,
}

impl ReportProgress {
    /// Whether the entries of `batch` and of all earlier batches have been reported.
    pub(super) fn has_reported(self, batch: BatchId) -> bool {
        self.oldest_in_flight.is_none_or(|oldest| oldest > batch)
    }
}

impl Topic {
    /// Emits [`Output::Commit`]. Unsaved peer records ride along, which saves a disk sync.
    pub(super) fn commit(
        &mut self,
        mut entries: Vec<Verified<Entry>>,
        origin: Origin,
        cx: &mut Context<'_>,
    ) {
        let batch = cx.next_batch();
        let screening = self.screen(&mut entries, &origin, cx.me);
        if let Origin::Session((_, key), ..) = &origin
            && let Some(session) = self.inbound.get_mut(key)
        {
            session.has_turned_away |= !screening.turned_away.is_empty();
        }
        let places = || entries.iter().map(|entry| entry.order_key());
        let near = near_future(cx.wall);
        let recent = places().map(|key| key.time).filter(|time| *time <= near);
        self.recent = self.recent.max(recent.max());
        self.note_message_times(&entries, cx);
        let mut token = None;
        let mut trust = None;
        let mut cache = None;
        let mut notes = self.take_unsaved(cx);
        match &origin {
            Origin::Session((peer, _), _, resume) => {
                token = resume.clone().map(|resume| (*peer, resume));
            }
            Origin::Token(peer, last) => token = Some((*peer, last.clone())),
            Origin::Trust(_, change) => trust = Some(*change),
            Origin::Declared(_, record, what) => {
                notes.extend(self.declaration_notes(*record, *what));
            }
            // Anybody with the ticket can make an offer, also the revoked writer.
            Origin::Offered((client, _)) => {
                let is_unlimited = self.closed.is_some()
                    || self.ticket.owner() == cx.me && self.access.grant(*client) == Some(true);
                notes.extend(is_unlimited.then_some(Note::SetAside));
            }
            Origin::Edit(_, edit) => cache = Some(edit.clone()),
            Origin::BucketRead(..) | Origin::Subscription(..) | Origin::Roster => {}
            Origin::Notes | Origin::Ledger => notes.push(Note::Completeness(self.completeness)),
            Origin::Own(keyed) => {
                notes.extend(self.completeness_due());
                notes.extend(keyed.iter().cloned().map(Note::Written));
            }
            Origin::Gossip | Origin::Delivered(..) => {
                notes.extend(self.completeness_due());
            }
        }
        // The disk must know which run has written each entry (`CMP-221`).
        // And a complete store that knows an archive but has no ledger would pass for one of 0.1.0.
        let is_archive =
            |note: &Note| matches!(note, Note::Peer(peer) if self.is_archive(peer.node));
        let names_archive = self.completeness.has_everything && notes.iter().any(is_archive);
        let begins_run = (!entries.is_empty() || names_archive) && !self.ledger.is_run_stored();
        let mut ledger = None;
        if begins_run || matches!(origin, Origin::Ledger) {
            let (ledger_notes, write) = self.ledger.to_notes();
            notes.extend(ledger_notes);
            ledger = Some(write);
        }
        let prunes = match &origin {
            Origin::Session((peer, key), ..) => self.fetch_of(*peer) == Some(*key),
            _ => false,
        };
        let control = self.control_records(&entries);
        if !control.is_empty() && !matches!(origin, Origin::Own(_)) {
            notes.extend(self.spared_writers(&entries, cx.me));
        }

        let may_prune = !entries.is_empty() && !self.is_whole();
        let may_remove =
            may_prune || !control.is_empty() || cache.is_some() || !screening.notes.is_empty();
        notes.extend(screening.notes.iter().cloned());
        let live = match origin {
            Origin::Own(_) => BTreeSet::new(),
            _ => self.live.among(&entries, cx.wall),
        };
        let pending = Batch {
            live,
            origin,
            issued: cx.wall,
            links: entries
                .iter()
                .map(|entry| ChainLink {
                    author: entry.signer(),
                    hash: entry.hash(),
                    seq: entry.header().seq(),
                    prev: entry.header().prev(),
                })
                .collect(),
            newest: places().max(),
            control: control.clone(),
            ledger,
            screening,
        };
        self.batches.insert(batch, Box::new(pending));
        cx.push(Output::Commit(Commit {
            batch,
            topic: self.id(),
            entries,
            spared: may_remove.then_some(cx.me),
            token,
            control,
            trust,
            unreplicated: self.unreplicated(cx.me),
            prunes,
            cache,
            notes,
        }));
    }

    pub(super) fn save_notes(&mut self, cx: &mut Context<'_>) {
        self.commit(Vec::new(), Origin::Notes, cx);
    }

    /// The commit of local entries in flight; there is at most one.
    pub(crate) fn own_batch(&self) -> Option<BatchId> {
        let mut batches = self.batches.iter();
        batches.find_map(|(id, batch)| matches!(batch.origin, Origin::Own(_)).then_some(*id))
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
    pub(crate) fn is_applying_roster(&self) -> bool {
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

    /// Handles `Input::Durable`, which also reports a failed commit.
    pub(super) fn durable(
        &mut self,
        batch: BatchId,
        result: Result<Vec<TopicReport>, DiskError>,
        cx: &mut Context<'_>,
    ) {
        let Some(pending) = self.batches.remove(&batch) else {
            return;
        };
        match result {
            Ok(reports) => {
                let report = reports.into_iter().find(|report| report.topic == self.id());
                self.end_refusal(&pending.links);
                self.on_committed(*pending, report, cx);
            }
            Err(error) => {
                if !pending.links.is_empty() && !matches!(pending.origin, Origin::Own(_)) {
                    self.note_refusal(&pending.links, &error, cx);
                }
                self.on_commit_failed(&pending.origin, &error, cx);
            }
        }
        self.cover_reported();
        self.end_settled_sessions(cx);
    }

    fn on_committed(
        &mut self,
        mut pending: Batch,
        report: Option<TopicReport>,
        cx: &mut Context<'_>,
    ) {
        if let Some(write) = &pending.ledger {
            self.ledger.mark_stored(write);
        }
        let is_live = match &pending.origin {
            Origin::Own(_) | Origin::Gossip | Origin::Subscription(..) => true,
            Origin::Delivered(_, to_gossip) => !to_gossip.is_empty(),
            _ => false,
        };
        let mut opened_holes = false;
        let mut missed = false;
        let mut withheld = pending.screening.turned_away.clone();
        let mut dropped = Vec::new();
        let mut missing_text = None;
        let sent = pending.links.len() as u64;
        let mut known = 0;
        if let Some(mut report) = report {
            opened_holes = report.holes_opened > 0;
            missed = report.missed || self.drops_unlinked(cx.me) && !report.removed.is_empty();
            missing_text = report.missing_text;
            // What was neither appended nor withheld was already here, or lies below the floor.
            known = sent.saturating_sub((report.appended.len() + report.withheld.len()) as u64);
            if !report.withheld.is_empty() || !report.removed.is_empty() {
                self.on_set_aside(cx.now);
            }
            withheld.append(&mut report.withheld);
            if matches!(pending.origin, Origin::Own(_)) {
                dropped = not_appended(&pending, &report, &withheld);
            }
            if let Origin::Delivered(_, to_gossip) = &mut pending.origin {
                to_gossip
                    .retain(|entry| report.appended.iter().any(|(_, new)| *new == entry.hash()));
            }
            let is_chain_partial = std::mem::take(&mut report.is_chain_partial);
            self.apply_report(report, is_live, &pending, &withheld, cx);
            self.note_partial_chains(&is_chain_partial, cx);
        }
        if let Some(missing) = missing_text {
            let sender = match &pending.origin {
                Origin::Session((peer, key), ..) if !self.inbound.contains_key(key) => Some(*peer),
                _ => None,
            };
            self.set_missing_text(missing, sender, cx);
        }
        self.note_stored_records(&pending.control);
        self.apply_control(pending.control, cx);
        self.on_roster_notes_stored(pending.screening.notes, cx);
        match pending.origin {
            Origin::Own(_) => self.on_own_committed(&withheld, &dropped, cx),
            Origin::Gossip if opened_holes => self.schedule_hole_check(cx),
            Origin::Gossip | Origin::Notes | Origin::Ledger | Origin::Roster => {}
            Origin::Edit(Some(session), _) => self.on_refresh_stored(session, cx),
            Origin::Edit(None, _) => self.on_cache_ended(cx),
            Origin::Subscription(node, end) => self.on_appended_stored(node, &end),
            Origin::Delivered(session, to_gossip) => {
                self.session_stored(session, 0, Ok(withheld), cx);
                self.gossip_own(to_gossip, cx);
                self.schedule_hole_check(cx);
            }
            Origin::Offered(session) => {
                self.session_stored(session, 0, Ok(pending.screening.turned_away), cx);
                self.schedule_hole_check(cx);
            }
            Origin::Token(peer, token) => self.tokens.extend([(peer, token)]),
            Origin::Session(session, batch, token) => {
                self.tokens.extend(token.map(|token| (session.0, token)));
                self.session_stored(session, batch, Ok(withheld), cx);
                self.update_split(session, sent, known, cx);
            }
            Origin::BucketRead(key, evidence) => self.read_stored(key, Ok(*evidence), cx),
            Origin::Trust(command, change) => self.trust_stored(command, change, cx),
            Origin::Declared(command, record, what) => {
                self.declared(record, what, cx);
                if let Some(command) = command {
                    cx.reply(command, Ok(Reply::Done));
                }
            }
        }
        if missed {
            // A new grant admits entries that were dropped earlier, so fetch them again.
            self.reset_buckets(cx);
            self.facts_changed = true;
            self.fall_behind(BehindCause::Gap, cx);
        }
    }

    /// Applies a pruning report, unless it dates from before the topic was reopened.
    pub(super) fn pruned(&mut self, report: &PruneReport) {
        if self.held.last == report.last {
            self.held.missing_text = report.missing_text;
            self.set_store_state(report.summary, report.holes);
        }
    }

    /// Updates the cached store state and announces new entries to watchers.
    fn apply_report(
        &mut self,
        report: TopicReport,
        is_live: bool,
        pending: &Batch,
        withheld: &[EntryHash],
        cx: &mut Context<'_>,
    ) {
        assert!(report.last >= self.held.last, "the log only grows");
        self.held.last = report.last;
        self.ledger.advance(report.last.get());
        self.set_store_state(report.summary, report.holes);
        self.newest = self.newest.max(pending.newest);
        self.has_forks |= !report.forked.is_empty();
        let has_removed = !report.removed.is_empty();
        if has_removed {
            self.own.forget_deps();
            // The entries before the removed ones are tips now, and only the store knows them.
            self.tips = OwnTips::new(&report.heads, report.last);
        } else {
            let is_linear = report.holes == 0 && !self.has_forks;
            self.tips
                .append(&pending.links, &report.appended, is_linear);
            self.tips.set_unreported(report.unreported);
        }
        for ChainLink {
            author, hash, seq, ..
        } in &pending.links
        {
            if withheld.contains(hash) {
                continue;
            }
            if *author == cx.me {
                self.own.advance_tip(*seq, *hash);
            } else {
                self.own.add_dependency(Head {
                    author: *author,
                    seq: *seq,
                    hash: *hash,
                });
            }
        }
        let is_written_here = matches!(pending.origin, Origin::Own(_));
        if !matches!(pending.origin, Origin::Edit(..) | Origin::Subscription(..)) {
            self.note_own_entries(&pending.links, &report.appended, is_written_here, cx);
        }
        if has_removed || !report.appended.is_empty() {
            self.on_history_changed(cx);
        }
        if has_removed {
            let entries = report.removed.len() as u64;
            self.emit(SyncEvent::Withdrawn { entries }, cx);
        }
        if report.appended.is_empty() {
            return;
        }
        let is_all_live = is_live && self.completion.is_synced();
        let is_live = |hash: &EntryHash| is_all_live || pending.live.contains(hash);
        self.emit_appended(&report.appended, is_live, cx);
        for fork in report.forked {
            let event = SyncEvent::AuthorForked {
                author: fork.author,
                one: fork.first,
                other: fork.second,
            };
            self.emit(event, cx);
        }
    }

    fn on_commit_failed(&mut self, origin: &Origin, error: &DiskError, cx: &mut Context<'_>) {
        let failed = || Err(CommandError::from(error));
        match *origin {
            Origin::Own(_) => {
                for (command, _) in self.own.abandon() {
                    cx.reply(command, failed());
                }
                self.write_own(cx);
            }
            Origin::Edit(Some(session), _)
            | Origin::Delivered(session, _)
            | Origin::Offered(session) => {
                self.session_stored(session, 0, Err(()), cx);
            }
            Origin::Edit(None, _) => self.facts_changed = true,
            Origin::Subscription(node, _) => {
                self.end_subscription(node, SessionResult::Redundant, cx);
            }
            Origin::Gossip => self.fall_behind(BehindCause::Gap, cx),
            Origin::Session(session, batch, _) => self.session_stored(session, batch, Err(()), cx),
            Origin::Trust(command, _) | Origin::Declared(Some(command), ..) => {
                cx.reply(command, failed());
            }
            Origin::BucketRead(key, _) => {
                let doing = "recording a bucket's marker";
                let cause = error.to_string();
                self.read_stored(key, Err(ViewError { doing, cause }.into()), cx);
            }
            Origin::Ledger => self.ledger_not_saved(cx),
            Origin::Roster => self.on_roster_not_stored(cx),
            // Losing a token or a note only slows down a later start. Without a declaration, the next change is
            // refused as incomplete, which tells the owner to make it again.
            Origin::Token(..) | Origin::Notes | Origin::Declared(None, ..) => {}
        }
    }

    pub(super) fn set_store_state(&mut self, mut summary: Summary, mut holes: u64) {
        // A cache's "complete" must end before the disk drops anything.
        for batch in self.batches.values() {
            if let Origin::Edit(_, CacheEdit::Refresh { floor, .. }) = batch.origin
                && summary.coverage.is_complete()
            {
                summary.coverage = cache_coverage(floor);
            }
        }
        if self.is_light() && !summary.coverage.is_complete() {
            // Its links lead below its floor, which may later fall.
            holes = 0;
            self.completeness.has_everything = false;
        }
        if self.is_whole() && !summary.coverage.is_complete() {
            // The first floor ends "complete".
            self.ledger.forget_coverage();
            self.facts_changed = true;
        }
        self.held.summary = summary;
        self.held.holes = holes;
        // A closed hole must not leave an allowance for a new one.
        self.completion.holes_accepted = self.completion.holes_accepted.min(holes);
        if holes <= self.completion.holes_accepted {
            self.live.holes_deferred = None;
        }
        self.settle_claims();
        self.cover_by_state();
    }
}

/// The entries that a replay node rejected as older than its floor (`STO-222`).
fn not_appended(pending: &Batch, report: &TopicReport, withheld: &[EntryHash]) -> Vec<EntryHash> {
    let hashes = pending.links.iter().map(|link| &link.hash);
    let is_taken = |hash: &EntryHash| report.appended.iter().any(|(_, taken)| taken == hash);
    let missing = hashes.filter(|hash| !is_taken(hash) && !withheld.contains(hash));
    missing.copied().collect()
}

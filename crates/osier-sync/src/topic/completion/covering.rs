//! Finds out which checkpoints this node covers, and stores the ledger (`CMP-206`, `CMP-207`).
//!
//! A session proves it for its own snapshot. Otherwise the local state hash does, or a lookup of
//! the checkpoint's tips. The ledger adds what the covered checkpoints say of each other.

use std::sync::Arc;

use osier_core::{Instant, NodeId, StateHash, Writing};
use osier_policy::{Account, Change, Heard};
use osier_session::{Lsn, Summary};

use crate::{
    context::Context,
    inspection::{Inspected, Inspection, Question, TipsQuestion},
    limit,
    output::Output,
    schedule::TopicTimer,
    topic::{Topic, ingest::Origin, peers::claim::agree},
};

/// The lookups of tips. One runs at a time.
#[derive(Debug, Default)]
pub(crate) struct Inspections {
    /// When the one in progress was requested.
    requested: Option<Instant>,
    /// Its result, until the entries that it saw have been reported to watchers.
    result: Option<Inspected>,
    /// The end of the log at the last request, and when that was. `None` after a new checkpoint.
    last: Option<(Lsn, Instant)>,
    /// The earliest time at which one may read whole chains.
    next_walk: Instant,
}

impl Inspections {
    /// Has the next lookup run even if the log has not grown.
    pub(crate) const fn repeat(&mut self) {
        self.last = None;
    }

    /// Until when a verdict should wait for the lookup in progress.
    pub(crate) fn awaited_until(&self) -> Option<Instant> {
        self.requested
            .map(|at| at.after(limit::ANNOUNCEMENT_SETTLE))
    }
}

/// What the disk lacks of the ledger.
#[derive(Debug, Default)]
pub(crate) struct LedgerFile {
    /// When it was last written in this run.
    saved: Option<Instant>,
    is_stale: bool,
    /// Whether it lacks something that must not wait for the next regular write.
    is_urgent: bool,
    /// When to decide whether to write it.
    due: Option<Instant>,
}

impl LedgerFile {
    pub(crate) const fn hurry(&mut self) {
        self.is_urgent = true;
    }
}

impl Topic {
    /// Whether this node has dropped nothing. A replay node that has pruned covers no checkpoint,
    /// because it is complete only from its floor.
    pub(crate) fn is_whole(&self) -> bool {
        self.held.summary.coverage.is_complete()
    }

    /// What the ledger says of a node, or of this node's earlier stores.
    pub(crate) fn account(&self, node: NodeId) -> Account {
        // A former archive could not declare lost what it has announced, and nobody counts on that any more.
        let is_former_archive = self.closed.is_some()
            && self.ledger.is_own(node)
            && !self.is_barred()
            && !self.answers_as_archive(node);
        if !self.is_whole() || is_former_archive {
            return Account::Settled;
        }
        self.ledger.account(node, self.is_drained(node))
    }

    /// Whether a session with a node is valid evidence.
    pub(crate) fn is_drained(&self, node: NodeId) -> bool {
        let peer = self.peers.get(&node);
        peer.is_some_and(|peer| peer.is_connected() && peer.proof().is_some())
    }

    /// The archives that have announced entries which are not held. This node may be among them.
    pub(crate) fn archives_ahead(&self, me: NodeId) -> Vec<NodeId> {
        let mut ahead = self.peers_where(|node, _| self.is_archive(node));
        ahead.push(me);
        ahead.retain(|node| self.account(*node) == Account::Ahead);
        ahead
    }

    /// Records that a session has proved that this node holds all of a peer's checkpoint.
    pub(crate) fn cover_presented(&mut self, heard: &Arc<Heard>) {
        let peer = self.peers.get_mut(&heard.node);
        if let Some(presented) = peer.and_then(|peer| peer.presented.as_mut()) {
            presented.is_covered |= presented.heard == *heard;
        }
        if self.is_archive(heard.node) {
            self.cover(heard);
        }
    }

    /// The same for a session that this node served. Its snapshot may hold commits of which
    /// watchers have not been told, and `complete_until` must not run ahead of them.
    pub(crate) fn cover_once_reported(&mut self, heard: Arc<Heard>) {
        let last = self.batches_with_entries().next_back();
        match last {
            Some(last) => {
                self.awaited_covers.insert(heard.node, (last, heard));
            }
            None => self.cover_presented(&heard),
        }
    }

    /// Covers the checkpoints whose commits have all been reported.
    pub(crate) fn cover_reported(&mut self) {
        let progress = self.report_progress();
        for (node, (last, heard)) in std::mem::take(&mut self.awaited_covers) {
            if progress.has_reported(last) {
                self.cover_presented(&heard);
            } else {
                self.awaited_covers.insert(node, (last, heard));
            }
        }
    }

    pub(crate) fn cover(&mut self, heard: &Heard) {
        if self.is_whole() {
            self.ledger.cover(heard);
            self.on_ledger_news();
        }
    }

    /// Remembers a summary that an archive has shown without a checkpoint.
    pub(crate) fn note_summary(&mut self, node: NodeId, theirs: &Summary, now: Instant) {
        let entries = theirs.set.count();
        if agree(&self.held.summary, theirs) {
            self.facts_changed |= self.ledger.cover_hint(node, entries);
        } else {
            self.hint(node, entries, Some(theirs.state), now);
        }
    }

    /// Remembers that an archive has announced one more entry.
    pub(crate) fn note_announced_entry(&mut self, node: NodeId, now: Instant) {
        let entries = self.ledger.announced(node).saturating_add(1);
        self.hint(node, entries, None, now);
    }

    fn hint(&mut self, node: NodeId, entries: u64, state: Option<StateHash>, now: Instant) {
        if self.is_archive(node) && self.is_whole() && self.ledger.hint(node, entries, state) {
            self.peer_mut(node, now).comparison.announced = now;
            self.facts_changed = true;
        }
    }

    /// Called when the ledger has a new checkpoint, or covers more.
    pub(crate) fn on_ledger_news(&mut self) {
        self.inspections.repeat();
        self.cover_by_state();
        self.facts_changed = true;
    }

    /// Called whenever the local state changes, since the next commit may change it again.
    pub(crate) fn cover_by_state(&mut self) {
        let Summary { set, state, .. } = self.held.summary;
        if self.is_whole() && self.ledger.cover_state(set, state) {
            self.facts_changed = true;
        }
    }

    pub(crate) fn on_inspected(&mut self, found: Inspected) {
        self.inspections.result = Some(found);
    }

    /// Applies the result of a lookup, and requests the next one if it could find anything new.
    pub(crate) fn inspect(&mut self, cx: &mut Context<'_>) {
        let last = self.held.last;
        if let Some(found) = self.inspections.result.take_if(|found| found.upto <= last) {
            self.inspections.requested = None;
            if found.has_walked {
                self.inspections.next_walk = cx.now.after(limit::WALK_GAP);
            }
            self.facts_changed = true;
            // This node may have begun to prune since the lookup was requested.
            if self.is_whole() {
                for checkpoint in &found.covered {
                    self.ledger.cover_tips(checkpoint);
                    // The tips of a later checkpoint may continue where this one ends.
                    self.inspections.repeat();
                }
            }
        }
        let is_repeat = self
            .inspections
            .last
            .is_some_and(|(position, _)| position == last);
        if is_repeat || self.inspections.requested.is_some() || !self.is_whole() || self.stopping {
            return;
        }
        let with_revoked = self.may_lack_only_revoked(cx.me);
        let entries = if with_revoked {
            u64::MAX
        } else {
            self.held.summary.set.count()
        };
        let checkpoints = self.ledger.tips_to_check(entries);
        if checkpoints.is_empty() {
            return;
        }
        // A snapshot makes the store apply its backlog, which a busy topic must not do per entry.
        let earliest = self
            .inspections
            .last
            .map(|(_, at)| at.after(limit::INSPECTION_GAP));
        if let Some(at) = earliest.filter(|at| *at > cx.now) {
            return cx.wake_at(TopicTimer::Inspect, at);
        }
        self.inspections.requested = Some(cx.now);
        self.inspections.last = Some((last, cx.now));
        let topic = self.id();
        // Most gaps close by themselves, so a walk is the last resort before asking a person.
        let may_walk = self.is_stuck() && self.inspections.next_walk <= cx.now;
        cx.push(Output::Inspect(Inspection(Question::Tips(TipsQuestion {
            topic,
            checkpoints,
            may_walk,
            with_revoked,
        }))));
    }

    /// Whether to allow for checkpoints from before a revocation, some of whose entries have left the log. An archive in
    /// reach signs another once it knows. In a closed space, the entries may count again under a later roster.
    fn may_lack_only_revoked(&self, me: NodeId) -> bool {
        let may_answer = |node: &NodeId| {
            self.peers.get(node).is_some_and(|peer| peer.is_reached()) && !self.is_drained(*node)
        };
        self.is_stuck()
            && self.closed.is_none()
            && self.ticket.writing() == Writing::Granted
            && !self.archives_ahead(me).iter().any(may_answer)
    }

    /// Stores the ledger at once if a store came or went, and soon after other changes.
    pub(crate) fn store_ledger(&mut self, cx: &mut Context<'_>) {
        // The next run must know which sequence numbers this one may have used.
        let has_begun_signing =
            self.ledger_file.saved.is_none() && self.ledger.sequence() > self.run.base_sequence;
        match self.ledger.take_change() {
            Change::Standing => {
                self.save_ledger(cx);
                if self.vouches_for_itself(cx.me) {
                    // Members learn from its next checkpoint who has left.
                    self.reset_trickle(cx);
                }
            }
            Change::Progress => self.save_ledger_soon(cx),
            Change::None if has_begun_signing => self.save_ledger_soon(cx),
            Change::None => {}
        }
    }

    pub(crate) fn ledger_due(&mut self, cx: &mut Context<'_>) {
        self.ledger_file.due = None;
        // If everything is covered, forgetting it only makes `since` earlier after a crash.
        let is_covered = !self.is_whole() || !self.ledger.has_uncovered();
        let may_wait = is_covered && !self.ledger_file.is_urgent;
        let next = self
            .ledger_file
            .saved
            .map(|at| at.after(limit::LEDGER_SAVE_EVERY));
        match next.filter(|at| may_wait && *at > cx.now) {
            Some(at) => self.save_ledger_at(at, cx),
            None => self.save_ledger(cx),
        }
    }

    /// Stores the notes when the topic stops. The ledger costs a full transaction, so a node that
    /// has met nobody leaves it out.
    pub(crate) fn save_at_stop(&mut self, cx: &mut Context<'_>) {
        if self.ledger_file.is_stale || self.ledger.sequence() > self.run.base_sequence {
            self.save_ledger(cx);
        } else {
            self.save_notes(cx);
        }
    }

    pub(crate) fn ledger_not_saved(&mut self, cx: &mut Context<'_>) {
        self.ledger_file.saved = None;
        self.save_ledger_soon(cx);
    }

    pub(crate) fn save_ledger(&mut self, cx: &mut Context<'_>) {
        cx.cancel(TopicTimer::SaveLedger);
        self.ledger_file = LedgerFile {
            saved: Some(cx.now),
            is_stale: false,
            is_urgent: false,
            due: None,
        };
        self.commit(Vec::new(), Origin::Ledger, cx);
    }

    fn save_ledger_soon(&mut self, cx: &mut Context<'_>) {
        self.save_ledger_at(cx.now.after(limit::PEER_SAVE_DELAY), cx);
    }

    fn save_ledger_at(&mut self, at: Instant, cx: &mut Context<'_>) {
        self.ledger_file.is_stale = true;
        if self.ledger_file.due.is_none_or(|due| at < due) {
            self.ledger_file.due = Some(at);
            cx.wake_at(TopicTimer::SaveLedger, at);
        }
    }
}

//! Resyncing after a sign that entries may be missing (`CMP-33`, `CMP-216`).
//!
//! Only a session that starts after the latest such sign can make the topic synced again.

use std::collections::BTreeMap;

use osier_core::{Duration, Instant, NodeId, Seq};
use osier_policy::no_provider_at;
use osier_session::MissingText;
use osier_status::{BehindCause, SyncEvent};

use crate::{
    context::Context,
    limit,
    schedule::TopicTimer,
    topic::{
        base::Base,
        completion::Completion,
        peers::{claim::Claim, evidence::Invalidation},
    },
};

/// A suspected loss that no session has resolved yet.
#[derive(Debug, Clone)]
pub(crate) struct Behind {
    /// When the latest sign of loss was seen.
    pub(super) since: Instant,
    /// Whether [`SyncEvent::Behind`] was emitted.
    pub(super) reported: bool,
    pub(super) cause: BehindCause,
    /// At least this many entries are missing; 0 when unknown.
    pub(super) lag_entries: u64,
}

/// Backs off resyncs of a topic that falls behind soon after it has caught up (`CMP-217`).
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ResyncBackoff {
    pub(super) count: u32,
    pub(super) caught_up: Option<Instant>,
}

impl ResyncBackoff {
    fn fell_behind(&mut self, now: Instant) {
        let soon = limit::RESYNC_BACKOFF_WITHIN;
        let again = self.caught_up.is_some_and(|at| now.since(at) < soon);
        self.count = if again { self.count + 1 } else { 0 };
        self.count = self.count.min(limit::RESYNC_DOUBLINGS_MAX);
    }

    pub(super) fn caught_up(&mut self, now: Instant) {
        self.caught_up = Some(now);
    }

    /// The delay before a resync, without jitter.
    fn settle(self) -> Duration {
        limit::BEHIND_SETTLE.times(1 << self.count)
    }
}

impl Completion {
    pub(super) fn note_partial_chains(
        &mut self,
        base: &mut Base,
        is_chain_partial: &BTreeMap<NodeId, bool>,
        cx: &mut Context<'_>,
    ) {
        let was_in_doubt = base.doubts_cut();
        let Some(closed) = base.authority.roster_mut() else {
            return;
        };
        let has_grown = closed.note_partial_chains(is_chain_partial, cx.now);
        let is_in_doubt = base.doubts_cut();
        if is_in_doubt != was_in_doubt {
            base.facts_changed.set();
        }
        if is_in_doubt && has_grown {
            self.fall_behind(base, BehindCause::Gap, cx);
        }
    }

    /// Handles a commit's report. `sender` is the provider whose session supplied the batch.
    pub(super) fn set_missing_text(
        &mut self,
        base: &mut Base,
        missing: MissingText,
        sender: Option<NodeId>,
        cx: &mut Context<'_>,
    ) {
        let has_grown = missing.last > base.commits.held().missing_text.last;
        base.commits.note_missing_text(missing);
        if !has_grown {
            return;
        }
        // An archive that has yet to drain is asked in that session.
        let drained = base.peers.matching(|node, peer| {
            Some(node) != sender
                && peer.proof().is_some()
                && self.history.may_have_missing_text(base, node)
        });
        if !drained.is_empty() {
            self.fall_behind(base, BehindCause::Gap, cx);
        }
    }

    /// Asks a drained archive again if its new checkpoint shows that it may have gained text.
    pub(super) fn ask_for_text_again(
        &mut self,
        base: &mut Base,
        archive: NodeId,
        cx: &mut Context<'_>,
    ) {
        let is_drained = base
            .peers
            .get(&archive)
            .is_some_and(|peer| peer.proof().is_some());
        if is_drained && self.history.may_have_missing_text(base, archive) {
            self.fall_behind(base, BehindCause::Gap, cx);
        }
    }

    /// Records that `signer` has announced an entry that is too large for gossip.
    pub(crate) fn on_announce(
        &self,
        base: &mut Base,
        signer: NodeId,
        author: NodeId,
        seq: Seq,
        now: Instant,
    ) {
        // Nothing else proves that the entry exists, so only its author's word counts.
        if signer == author {
            base.live.heard(author, seq);
        }
        if self.is_synced() {
            base.live.note_announcement(now);
        }
    }

    /// Whether a sign of loss that has waited since `deferred` may wait on, because an announced
    /// entry explains it.
    pub(crate) fn may_defer(&self, base: &Base, deferred: Option<Instant>, now: Instant) -> bool {
        self.is_synced() && base.live.explains(deferred, now)
    }

    /// Whether a claim has waited too long for its quiet fetch.
    pub(crate) fn is_quiet_fetch_overdue(&self, base: &Base, node: NodeId, now: Instant) -> bool {
        let peer = base.peers.get(&node);
        let deferred = peer.and_then(|peer| peer.comparison.deferred());
        deferred.is_some() && !self.may_defer(base, deferred, now)
    }

    /// Gives a quiet fetch time to close the holes. Returns `false` if the topic must fall behind
    /// instead.
    fn defer_holes(&self, base: &mut Base, cx: &mut Context<'_>) -> bool {
        if !self.may_defer(base, base.live.holes_deferred(), cx.now) {
            base.live.end_deferral();
            return false;
        }
        base.live.defer_holes(cx.now);
        cx.wake_at(TopicTimer::Holes, cx.now.after(limit::BEHIND_SETTLE));
        true
    }

    /// Withdraws "synced" and schedules sessions to fetch whatever is missing.
    pub(crate) fn fall_behind(
        &mut self,
        base: &mut Base,
        cause: BehindCause,
        cx: &mut Context<'_>,
    ) {
        if cause == BehindCause::LinkLost {
            base.live.on_away();
        }
        let was_synced = self.is_synced();
        if was_synced {
            self.resync_backoff.fell_behind(cx.now);
        }
        let lag_entries = take_trusted_claims(base, cx);
        if !self.ask_trusted_again(base, cx) {
            // No trusted provider is reachable, but other members may have the entries.
            for node in base.peers.matching(|_, peer| peer.is_reached()) {
                self.record_claim(base, node, Claim::entry(cx.now), cx);
            }
            return;
        }
        // Holes are checked again when the next session ends.
        cx.cancel(TopicTimer::Holes);
        let before = self.behind.take();
        self.behind = Some(Behind {
            since: cx.now,
            reported: was_synced || before.is_some_and(|behind| behind.reported),
            cause,
            lag_entries,
        });
        if was_synced {
            base.emit(SyncEvent::Behind { cause, lag_entries }, cx);
        }
        base.facts_changed.set();
    }

    /// The node was not running, so it did not see who came and went (`POL-205`). Its links may be
    /// dead, and only new sessions can tell.
    pub(crate) fn on_wake(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        base.wake(cx.now);
        self.history.lose_sight_of_archives();
        base.subscriptions.end_all(cx);
        // The machine may have been restored with its memory, and must not repeat a run (`CMP-208`).
        self.history.begin_run(base, cx);

        // A jump of the wall clock looks the same, and must not put off a report that is due.
        if no_provider_at(self.waiting_since) <= cx.now {
            self.waiting_since = cx.now;
        }
        self.fall_behind(base, BehindCause::LinkLost, cx);
        base.facts_changed.set();
    }

    /// The store lacks something that it was once sent, so what buckets have proved ends too.
    pub(crate) fn fetch_again(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        self.buckets.reset(base, &self.history, cx);
        self.fall_behind(base, BehindCause::Gap, cx);
        base.facts_changed.set();
    }

    /// Schedules new sessions with the trusted providers. Returns whether any is connected.
    pub(super) fn ask_trusted_again(&mut self, base: &mut Base, cx: &mut Context<'_>) -> bool {
        let ask_at = cx.after_jittered(self.resync_backoff.settle());
        self.last_loss = Some(cx.now);
        let mut any = false;
        for node in base.peers.matching(|id, _| base.authority.trusts(id)) {
            let peer = base.peer_mut(node, cx.now);
            any |= peer.is_connected();
            peer.invalidate(Invalidation::SignOfLoss {
                now: cx.now,
                ask_at,
            });
        }
        any
    }

    /// Starts a grace period for unexplained holes, since gossip reorders entries (`GOS-8`).
    pub(crate) fn schedule_hole_check(&self, base: &Base, cx: &mut Context<'_>) {
        let is_planned = cx.schedule.is_set((cx.topic, TopicTimer::Holes));
        if base.commits.held().holes > self.holes_accepted && !is_planned && base.mode.compares() {
            let at = cx.after_jittered(limit::BEHIND_SETTLE);
            cx.wake_at(TopicTimer::Holes, at);
        }
    }

    pub(crate) fn holes_due(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        if base.commits.held().holes > self.holes_accepted && !self.defer_holes(base, cx) {
            // Each hole causes one resync: an author can name entries that never existed.
            self.holes_accepted = base.commits.held().holes;
            self.fall_behind(base, BehindCause::Gap, cx);
        }
    }
}

/// Clears trusted peers' claims, since one resync covers them all. Returns the lag in entries.
fn take_trusted_claims(base: &mut Base, cx: &mut Context<'_>) -> u64 {
    let mut most = 0;
    for node in base
        .peers
        .matching(|id, peer| peer.comparison.claim().is_some() && base.authority.trusts(id))
    {
        if let Some(claim) = base
            .peers
            .unresolved_claim(&base.authority, &base.commits, node)
        {
            most = most.max(claim.entries());
        }
        base.peer_mut(node, cx.now).comparison.keep_claim(None);
    }
    most.saturating_sub(base.commits.entries())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Instant {
        Instant::from_nanos(0).after(Duration::from_millis(ms))
    }

    /// `CMP-217`.
    #[test]
    fn resync_backoff_doubles_to_a_cap_and_resets() {
        let mut backoff = ResyncBackoff::default();
        let mut waits = Vec::new();
        for round in 0..6 {
            backoff.fell_behind(at(1_000 * round));
            waits.push(backoff.settle().as_millis());
            backoff.caught_up(at(1_000 * round + 500));
        }
        assert_eq!(waits, [200, 400, 800, 1_600, 1_600, 1_600]);
        backoff.fell_behind(at(5_500).after(limit::RESYNC_BACKOFF_WITHIN));
        assert_eq!(backoff.settle(), limit::BEHIND_SETTLE);
    }
}

//! Resyncing after a sign that entries may be missing (`CMP-33`, `CMP-216`).
//!
//! Only a session that starts after the latest such sign can make the topic synced again.

use osier_core::{Duration, Instant};
use osier_policy::{Outcome, Phase};
use osier_status::{BehindCause, SyncEvent};

use super::claim::Claim;
use crate::{context::Context, limit, schedule::TopicTimer, topic::Topic};

/// A suspected loss that no session has resolved yet.
#[derive(Debug, Clone)]
pub(crate) struct Behind {
    /// When the latest sign of loss was seen.
    pub(crate) since: Instant,
    /// Whether [`SyncEvent::Behind`] was emitted.
    pub(crate) reported: bool,
    pub(crate) cause: BehindCause,
    /// At least this many entries are missing; 0 when unknown.
    pub(crate) lag_entries: u64,
}

/// Backs off resyncs of a topic that falls behind soon after it has caught up (`CMP-217`).
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ResyncBackoff {
    count: u32,
    caught_up: Option<Instant>,
}

impl ResyncBackoff {
    fn fell_behind(&mut self, now: Instant) {
        let soon = limit::RESYNC_BACKOFF_WITHIN;
        let again = self.caught_up.is_some_and(|at| now.since(at) < soon);
        self.count = if again { self.count + 1 } else { 0 };
        self.count = self.count.min(limit::RESYNC_DOUBLINGS_MAX);
    }

    pub(crate) fn caught_up(&mut self, now: Instant) {
        self.caught_up = Some(now);
    }

    /// The delay before a resync, without jitter.
    fn settle(self) -> Duration {
        limit::BEHIND_SETTLE.times(1 << self.count)
    }
}

impl Topic {
    /// Withdraws "synced" and schedules sessions to fetch whatever is missing.
    pub(crate) fn fall_behind(&mut self, cause: BehindCause, cx: &mut Context<'_>) {
        if cause == BehindCause::LinkLost {
            self.live.on_away();
        }
        let was_synced = self.completion.is_synced();
        if was_synced {
            self.completion.resync_backoff.fell_behind(cx.now);
        }
        let lag_entries = self.take_trusted_claims(cx);
        if !self.ask_trusted_again(cx) {
            // No trusted provider is reachable, but other members may have the entries.
            for node in self.peers_where(|_, peer| peer.is_reached()) {
                self.record_claim(node, Claim::entry(cx.now), cx);
            }
            return;
        }
        // Holes are checked again when the next session ends.
        cx.cancel(TopicTimer::Holes);
        let before = self.completion.behind.take();
        self.completion.behind = Some(Behind {
            since: cx.now,
            reported: was_synced || before.is_some_and(|behind| behind.reported),
            cause,
            lag_entries,
        });
        if was_synced {
            self.emit(SyncEvent::Behind { cause, lag_entries }, cx);
        }
        self.facts_changed = true;
    }

    /// Clears trusted peers' claims, since one resync covers them all. Returns the lag in entries.
    fn take_trusted_claims(&mut self, cx: &mut Context<'_>) -> u64 {
        let mut most = 0;
        for node in self.peers_where(|id, peer| peer.comparison.claim.is_some() && self.trusts(id))
        {
            if let Some(claim) = self.unresolved_claim(node) {
                most = most.max(claim.entries());
            }
            let comparison = &mut self.peer_mut(node, cx.now).comparison;
            comparison.claim = None;
            comparison.deferred = None;
        }
        most.saturating_sub(self.held.summary.set.count())
    }

    /// Schedules new sessions with the trusted providers. Returns whether any is connected.
    pub(crate) fn ask_trusted_again(&mut self, cx: &mut Context<'_>) -> bool {
        let at = cx.after_jittered(self.completion.resync_backoff.settle());
        self.completion.last_loss = Some(cx.now);
        let mut any = false;
        for node in self.peers_where(|id, _| self.trusts(id)) {
            let peer = self.peer_mut(node, cx.now);
            if !peer.is_connected() {
                peer.invalidate_evidence();
                continue;
            }
            any = true;
            match &peer.outcome {
                // A failed provider keeps its backoff and is not waited for.
                Outcome::Refused { .. }
                | Outcome::Cut(_)
                | Outcome::Silent { .. }
                | Outcome::Lost => {}
                // It may have refused a verification, of which watchers were not told. They must not wait out that pause.
                Outcome::Drained(_) if peer.session.is_none() => {
                    let due = peer.retry_at.filter(|due| *due > cx.now);
                    peer.retry_at = Some(due.map_or(at, |due| due.min(at)));
                    peer.outcome = Outcome::Unasked;
                }
                // Keep an existing deadline, or a stream of losses would postpone it forever.
                _ if peer.session.is_none() => {
                    let due = peer.retry_at.filter(|due| *due > cx.now);
                    peer.retry_at = Some(due.unwrap_or(at));
                    peer.outcome = Outcome::Unasked;
                }
                // Promote a running verification to a normal session, so that it can be hedged.
                Outcome::Drained(_) => {
                    peer.outcome = Outcome::Streaming {
                        since: cx.now,
                        last_progress: cx.now,
                        phase: Phase::Sending,
                    };
                }
                Outcome::Unasked | Outcome::Streaming { .. } => {}
            }
        }
        any
    }

    /// Starts a grace period for unexplained holes, since gossip reorders entries (`GOS-8`).
    pub(crate) fn schedule_hole_check(&self, cx: &mut Context<'_>) {
        let is_planned = cx.schedule.is_set((cx.topic, TopicTimer::Holes));
        if self.held.holes > self.completion.holes_accepted && !is_planned && !self.is_light() {
            let at = cx.after_jittered(limit::BEHIND_SETTLE);
            cx.wake_at(TopicTimer::Holes, at);
        }
    }

    pub(crate) fn holes_due(&mut self, cx: &mut Context<'_>) {
        if self.held.holes > self.completion.holes_accepted && !self.defer_holes(cx) {
            // Each hole causes one resync: an author can name entries that never existed.
            self.completion.holes_accepted = self.held.holes;
            self.fall_behind(BehindCause::Gap, cx);
        }
    }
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

//! Being behind: there is history that this node may not have (`CMP-33`).
//!
//! "Synced" then no longer holds, and only a session that began after the last reason can end it.

use osier_core::{Duration, Instant};
use osier_policy::{Outcome, Phase};

use super::{Topic, claim::Claim};
use crate::{
    context::Context,
    event::{BehindCause, SyncEvent},
    limit,
    schedule::TopicTimer,
};

/// What stands between a topic and "synced" until a session has looked into it.
#[derive(Debug, Clone)]
pub(super) struct Behind {
    /// The last reason came then; a session that began before proves nothing about it.
    pub(super) since: Instant,
    /// Whether watchers know.
    pub(super) told: bool,
    /// The reason that was told, or would have been.
    pub(super) cause: BehindCause,
    /// At least this many entries are missing; 0 when unknown.
    pub(super) lag_entries: u64,
}

/// Backs off resyncs of a topic that falls behind soon after it has caught up (`CMP-33`).
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ResyncBackoff {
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

    pub(super) fn caught_up(&mut self, now: Instant) {
        self.caught_up = Some(now);
    }

    /// Time between a reason to be behind and the session that catches up, before jitter.
    fn settle(self) -> Duration {
        limit::BEHIND_SETTLE.times(1 << self.count)
    }
}

impl Topic {
    /// There is history that this node may not have.
    pub(super) fn fall_behind(&mut self, cause: BehindCause, cx: &mut Context<'_>) {
        let was_synced = self.completion.is_synced();
        if was_synced {
            self.completion.resync_backoff.fell_behind(cx.now);
        }
        if matches!(cause, BehindCause::GossipLagged | BehindCause::Gap) {
            // The lost messages may have been anybody's.
            for peer in self.peers.values_mut() {
                (peer.comparison.in_sync, peer.comparison.shown) = (false, None);
            }
        }
        let lag_entries = self.take_trusted_claims(cx);
        if !self.ask_trusted_again(cx) {
            // No provider that counts is here, but other members may hold what is missing.
            for node in self.peers_where(|_, peer| peer.is_reached()) {
                self.claims(node, Claim::entry(cx.now), cx);
            }
            return;
        }
        // The end of the next session looks at the holes again.
        cx.cancel(TopicTimer::Holes);
        let before = self.completion.behind.take();
        self.completion.behind = Some(Behind {
            since: cx.now,
            told: was_synced || before.is_some_and(|behind| behind.told),
            cause,
            lag_entries,
        });
        if was_synced {
            self.tell(SyncEvent::Behind { cause, lag_entries }, cx);
        }
        self.facts_changed = true;
    }

    /// One resync answers the claims of all trusted peers. How many entries they show to be missing.
    fn take_trusted_claims(&mut self, cx: &mut Context<'_>) -> u64 {
        let mut most = 0;
        for node in self.peers_where(|id, it| it.comparison.claim.is_some() && self.trusts(id)) {
            if let Some(claim) = self.standing_claim(node) {
                most = most.max(claim.entries());
                self.set_in_sync(node, false, cx);
            }
            self.peer_mut(node, cx.now).comparison.claim = None;
        }
        most.saturating_sub(self.held.summary.set.count())
    }

    /// Every trusted provider that has answered is to be asked again, after the time in which a
    /// reason to be behind may settle by itself. Whether any can be reached.
    pub(super) fn ask_trusted_again(&mut self, cx: &mut Context<'_>) -> bool {
        let at = cx.after_about(self.completion.resync_backoff.settle());
        self.completion.doubted = Some(cx.now);
        let mut any = false;
        for node in self.peers_where(|id, _| self.trusts(id)) {
            let peer = self.peer_mut(node, cx.now);
            if !peer.is_connected() {
                peer.invalidate_evidence();
                continue;
            }
            any = true;
            match &peer.outcome {
                // Asked again when its backoff says so; till then nobody waits for it.
                Outcome::Refused { .. }
                | Outcome::Cut(_)
                | Outcome::Silent { .. }
                | Outcome::Lost => {}
                // A further reason does not put off what is due already, or nothing would ever be
                // asked while reasons go on coming.
                _ if peer.session.is_none() => {
                    let due = peer.retry_at.filter(|due| *due > cx.now);
                    peer.retry_at = Some(due.unwrap_or(at));
                    peer.outcome = Outcome::Unasked;
                }
                // A verification is under way: from now on it is a session like any other, and
                // another provider is asked as well if it is slow.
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

    /// Gives holes that no session accounts for some time to close: gossip reorders (`GOS-8`).
    pub(super) fn look_into_holes(&self, cx: &mut Context<'_>) {
        let is_planned = cx.schedule.is_set((cx.topic, TopicTimer::Holes));
        if self.held.holes > self.completion.holes_accepted && !is_planned {
            let at = cx.after_about(limit::BEHIND_SETTLE);
            cx.wake_at(TopicTimer::Holes, at);
        }
    }

    pub(super) fn holes_due(&mut self, cx: &mut Context<'_>) {
        if self.held.holes > self.completion.holes_accepted {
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

    #[test]
    fn each_relapse_doubles_the_wait_up_to_a_bound_and_quiet_ends_it() {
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

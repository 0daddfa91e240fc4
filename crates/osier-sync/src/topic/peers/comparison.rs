//! How each peer's history relates to this node's, and the pace of comparisons.

use osier_core::{Duration, Instant, StateHash};
use osier_session::Summary;

use crate::{limit, topic::peers::claim::Claim};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ResyncReason {
    /// It claims entries that this node may lack (`GOS-8`).
    ClaimsMore,
    /// It is an archive that was incomplete when it was drained (`POL-5`).
    Incomplete,
    /// It is an archive that has lost entries, or whose completeness has changed, since it drained.
    Changed,
    /// It has listed an archive as away that is in reach now, and that this node does not trust and so cannot ask (`POL-207`).
    ArchiveReturned,
    /// It has given this node's connection to another process with the same key.
    Replaced,
    /// Both are archives, and their checkpoints of each other are getting old (`CMP-44`).
    Refresh,
    /// Trusted providers disagree, perhaps only because of a write between sessions (`POL-211`).
    Differs,
    /// It holds less and does not catch up, so gossip may not reach it (`GOS-8`).
    Stale,
}

/// Topic-wide pacing, which keeps the cost independent of the number of peers.
#[derive(Debug)]
pub(crate) struct Comparisons {
    /// Between two periodic comparisons; doubles while they find nothing.
    pub(super) interval: Duration,
    /// The last local change, which invalidates earlier agreement.
    pub(super) changed: Instant,
    /// When a stale peer was last asked.
    pub(super) last_nudge: Instant,
}

/// How a peer's history relates to ours.
#[derive(Debug, Clone, Default)]
pub(crate) struct Comparison {
    /// When it was last asked; periodic comparisons take turns.
    pub(super) asked: Instant,
    /// When it last announced entries without a checkpoint.
    pub(super) announced: Instant,
    /// When it last presented a checkpoint.
    pub(super) exchanged: Instant,
    /// Whether a later checkpoint says something else of its completeness, or it has left the swarm.
    pub(super) may_have_changed: bool,
    /// Whether it has replaced this node's connection since the last request.
    pub(super) has_replaced: bool,
    /// How many entries it lacked in the last session, if that had text to ask for.
    lacked_with_text: u64,
    /// Its unresolved claim.
    pub(super) claim: Option<Claim>,
    /// Since when that claim has waited for a quiet fetch (`GOS-20`).
    pub(super) deferred: Option<Instant>,
    /// When a watermark or session last showed equal histories.
    pub(super) agreed: Option<Instant>,
    /// Its state and ours when its watermark last differed.
    differed: Option<(StateHash, StateHash)>,
    pub(super) stale: Option<StalePeer>,
    pub(super) probe: Option<DivergenceProbe>,
    pub(super) next: Option<(Instant, ResyncReason)>,
}

/// The last session that was opened about a difference.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DivergenceProbe {
    pub(crate) at: Instant,
    pub(crate) theirs: StateHash,
    pub(crate) ours: StateHash,
}

/// A peer whose watermark showed less than this node holds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StalePeer {
    pub(crate) since: Instant,
    /// Its state at `since`.
    pub(crate) state: StateHash,
    /// Our entry count at `since`.
    pub(crate) entries: u64,
}

impl Comparisons {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            interval: limit::PERIODIC_MIN,
            changed: now,
            last_nudge: now,
        }
    }

    /// Returns whether the next periodic comparison must be brought forward.
    pub(crate) fn on_history_changed(&mut self, now: Instant) -> bool {
        self.changed = now;
        std::mem::replace(&mut self.interval, limit::PERIODIC_MIN) > limit::PERIODIC_MIN
    }

    pub(crate) fn slow_down(&mut self) {
        self.interval = self.interval.times(2).min(limit::PERIODIC_MAX);
    }

    pub(crate) const fn note_nudge(&mut self, now: Instant) {
        self.last_nudge = now;
    }

    pub(crate) const fn changed(&self) -> Instant {
        self.changed
    }

    pub(crate) const fn interval(&self) -> Duration {
        self.interval
    }

    pub(crate) const fn last_nudge(&self) -> Instant {
        self.last_nudge
    }
}

impl Comparison {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            asked: now,
            ..Self::default()
        }
    }

    /// When to ask again a provider that has been unsatisfactory since `began`. Waiting for as long
    /// as it has been so doubles the wait each time.
    pub(crate) fn next_retry(&self, began: Instant) -> Instant {
        let last = self.probe.map_or(began, |probe| probe.at.max(began));
        last.after(last.since(began).min(limit::PERIODIC_MIN))
    }

    /// The earliest time for a probe, given their state and ours. `None` if neither has changed
    /// since the last probe: two nodes can differ permanently.
    pub(crate) fn may_probe_from(
        &self,
        states: (StateHash, StateHash),
        wait: Duration,
    ) -> Option<Instant> {
        let Some(last) = self.probe else {
            return Some(Instant::START);
        };
        let has_changed = (last.theirs, last.ours) != states || self.agreed > Some(last.at);
        has_changed.then(|| last.at.after(wait))
    }

    pub(super) const fn on_request(&mut self, now: Instant) {
        self.asked = now;
        self.stale = None;
        self.has_replaced = false;
        self.may_have_changed = false;
    }

    pub(crate) const fn note_possible_change(&mut self) {
        self.may_have_changed = true;
    }

    pub(crate) const fn note_replacement(&mut self) {
        self.has_replaced = true;
    }

    pub(crate) const fn note_announcement(&mut self, now: Instant) {
        self.announced = now;
    }

    pub(crate) const fn note_agreement(&mut self, now: Instant) {
        self.agreed = Some(now);
    }

    /// Returns whether the difference is new.
    pub(crate) fn note_difference(&mut self, theirs: StateHash, ours: StateHash) -> bool {
        self.differed.replace((theirs, ours)) != Some((theirs, ours))
    }

    /// Returns whether the peer lacks some entries, and not as many as before.
    pub(crate) const fn note_lack(&mut self, lacked: u64) -> bool {
        let before = std::mem::replace(&mut self.lacked_with_text, lacked);
        lacked > 0 && lacked != before
    }

    pub(crate) const fn note_probe(&mut self, at: Instant, theirs: StateHash, ours: StateHash) {
        self.probe = Some(DivergenceProbe { at, theirs, ours });
    }

    pub(crate) const fn forget_probe(&mut self) {
        self.probe = None;
    }

    /// Handles a watermark that shows fewer than our `entries`.
    pub(crate) fn note_stale(&mut self, theirs: &Summary, entries: u64, now: Instant) {
        // A replay node's number of entries does not grow, so any change of its state is progress.
        let has_pruned = !theirs.coverage.is_complete();
        self.stale.take_if(|before| {
            theirs.set.count() >= before.entries || has_pruned && theirs.state != before.state
        });
        self.stale.get_or_insert(StalePeer {
            since: now,
            state: theirs.state,
            entries,
        });
    }

    pub(crate) const fn forget_stale(&mut self) {
        self.stale = None;
    }

    /// Returns whether `at` is now the time of the next comparison.
    pub(crate) fn bring_forward(&mut self, at: Instant, reason: ResyncReason) -> bool {
        let is_earlier = self.next.is_none_or(|(due, _)| at < due);
        if is_earlier {
            self.next = Some((at, reason));
        }
        is_earlier
    }

    pub(crate) fn take_due(&mut self) -> Option<ResyncReason> {
        self.next.take().map(|(_, reason)| reason)
    }

    pub(crate) const fn agreed(&self) -> Option<Instant> {
        self.agreed
    }

    pub(crate) const fn announced(&self) -> Instant {
        self.announced
    }

    pub(crate) const fn asked(&self) -> Instant {
        self.asked
    }

    pub(crate) const fn claim(&self) -> Option<Claim> {
        self.claim
    }

    pub(crate) const fn deferred(&self) -> Option<Instant> {
        self.deferred
    }

    pub(crate) const fn exchanged(&self) -> Instant {
        self.exchanged
    }

    pub(crate) const fn has_replaced(&self) -> bool {
        self.has_replaced
    }

    pub(crate) const fn may_have_changed(&self) -> bool {
        self.may_have_changed
    }

    pub(crate) const fn probe(&self) -> Option<DivergenceProbe> {
        self.probe
    }

    pub(crate) const fn stale(&self) -> Option<StalePeer> {
        self.stale
    }
}

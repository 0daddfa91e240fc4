//! Decides when to compare histories with a peer again.
//!
//! Each peer has one timer, set for the earliest [`ResyncReason`] that applies. The reason is
//! checked again when the timer fires, because most resolve themselves.

use osier_core::{Duration, Instant, NodeId, StateHash};
use osier_policy::{Account, Rule};
use osier_session::Summary;

use super::claim::Claim;
use crate::{context::Context, limit, schedule::TopicTimer, topic::Topic};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ResyncReason {
    /// It claims entries that this node may lack (`GOS-8`).
    ClaimsMore,
    /// It is an archive that was incomplete when it was drained (`POL-5`).
    Incomplete,
    /// It is an archive that has lost entries, or whose completeness has changed, since it drained.
    Changed,
    /// It has given this node's connection to another process with the same key.
    Replaced,
    /// Both are archives, and their checkpoints of each other are getting old (`CMP-44`).
    Refresh,
    /// Trusted providers disagree, perhaps only because of a write between sessions (`POL-211`).
    Differs,
    /// It holds less and does not catch up, so gossip may not reach it (`GOS-8`).
    Stale,
}

/// Every reason, with its grace period.
const REASONS: [(ResyncReason, Duration); 7] = [
    (ResyncReason::ClaimsMore, limit::BEHIND_SETTLE),
    (ResyncReason::Incomplete, limit::INCOMPLETE_RETRY),
    (ResyncReason::Changed, limit::INCOMPLETE_RETRY),
    (ResyncReason::Replaced, limit::REPLACED_RETRY),
    (ResyncReason::Refresh, limit::INCOMPLETE_RETRY),
    (ResyncReason::Differs, limit::DIVERGENCE_AFTER),
    (ResyncReason::Stale, limit::STALE_PEER_AFTER),
];

/// Topic-wide pacing, which keeps the cost independent of the number of peers.
#[derive(Debug)]
pub(crate) struct Comparisons {
    /// Between two periodic comparisons; doubles while they find nothing.
    interval: Duration,
    /// The last local change, which invalidates earlier agreement.
    changed: Instant,
    /// When a stale peer was last asked.
    last_nudge: Instant,
}

/// How a peer's history relates to ours.
#[derive(Debug, Clone, Default)]
pub(crate) struct Comparison {
    /// When it was last asked; periodic comparisons take turns.
    pub(crate) asked: Instant,
    /// When it last announced entries without a checkpoint.
    pub(crate) announced: Instant,
    /// When it last presented a checkpoint.
    pub(crate) exchanged: Instant,
    /// Whether a later checkpoint says something else of its completeness, or it has left the swarm.
    pub(crate) may_have_changed: bool,
    /// Whether it has replaced this node's connection since the last request.
    pub(crate) has_replaced: bool,
    /// How many entries it lacked in the last session, if that had text to ask for.
    pub(crate) lacked_with_text: u64,
    /// Its unresolved claim.
    pub(crate) claim: Option<Claim>,
    /// Since when that claim has waited for a quiet fetch (`GOS-20`).
    pub(crate) deferred: Option<Instant>,
    /// When a watermark or session last showed equal histories.
    pub(crate) agreed: Option<Instant>,
    /// Its state and ours when its watermark last differed.
    pub(crate) differed: Option<(StateHash, StateHash)>,
    pub(crate) stale: Option<StalePeer>,
    pub(crate) probe: Option<DivergenceProbe>,
    next: Option<(Instant, ResyncReason)>,
}

/// The last session that was opened about a difference.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DivergenceProbe {
    at: Instant,
    pub(crate) theirs: StateHash,
    ours: StateHash,
}

/// A peer whose watermark showed less than this node holds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StalePeer {
    since: Instant,
    /// Its state at `since`.
    state: StateHash,
    /// Our entry count at `since`.
    entries: u64,
}

impl Comparisons {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            interval: limit::PERIODIC_MIN,
            changed: now,
            last_nudge: now,
        }
    }
}

impl Comparison {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            asked: now,
            ..Self::default()
        }
    }

    /// When to ask again a provider that has been unsatisfactory since `began`. Waiting for as long
    /// as it has been so doubles the wait each time.
    fn next_retry(&self, began: Instant) -> Instant {
        let last = self.probe.map_or(began, |probe| probe.at.max(began));
        last.after(last.since(began).min(limit::PERIODIC_MIN))
    }

    /// The earliest time for a probe, given their state and ours. `None` if neither has changed
    /// since the last probe: two nodes can differ permanently.
    fn may_probe_from(&self, states: (StateHash, StateHash), wait: Duration) -> Option<Instant> {
        let Some(last) = self.probe else {
            return Some(Instant::START);
        };
        let has_changed = (last.theirs, last.ours) != states || self.agreed > Some(last.at);
        has_changed.then(|| last.at.after(wait))
    }
}

impl Topic {
    /// Moves a peer's next comparison forward to the earliest reason that applies.
    pub(crate) fn schedule_comparison(&mut self, node: NodeId, cx: &mut Context<'_>) {
        for (reason, settle) in REASONS {
            let Some((from, _)) = self.applies(reason, node, cx.me) else {
                continue;
            };
            let next = &mut self.peer_mut(node, cx.now).comparison.next;
            let at = cx.after_jittered(settle).max(from);
            if next.is_none_or(|(due, _)| at < due) {
                *next = Some((at, reason));
                cx.wake_at(TopicTimer::Compare(node), at);
            }
        }
    }

    /// Schedules a comparison with each drained trusted provider that needs one.
    pub(crate) fn schedule_comparisons(&mut self, cx: &mut Context<'_>) {
        for node in self.peers_where(|id, peer| peer.proof().is_some() && self.trusts(id)) {
            self.schedule_comparison(node, cx);
        }
    }

    /// If `why` applies, returns the earliest time to ask and the state in question.
    fn applies(&self, why: ResyncReason, node: NodeId, me: NodeId) -> Option<(Instant, StateHash)> {
        let peer = self.peers.get(&node)?;
        let known = &peer.comparison;
        let ours = self.held.summary.state;
        match why {
            ResyncReason::ClaimsMore => known.claim.map(|_| (Instant::START, ours)),
            _ if !peer.is_connected() || peer.session.is_some() => None,
            ResyncReason::Incomplete => {
                let proof = peer
                    .proof()
                    .filter(|proof| !proof.completeness.is_complete())?;
                let live = self
                    .completion
                    .synced()
                    .filter(|synced| synced.as_of.is_none());
                let voucher = live.map(|synced| synced.provider);
                let is_needed =
                    voucher.is_none_or(|voucher| voucher != me && !self.is_archive(voucher));
                let from = known.next_retry(proof.began);
                (is_needed && self.is_archive(node)).then(|| (from, proof.evidence.state()))
            }
            ResyncReason::Changed => {
                let proof = peer.proof()?;
                if !self.is_archive(node) {
                    return None;
                }
                if known.may_have_changed {
                    return Some((Instant::START, proof.evidence.state()));
                }
                let is_unsettled = self.account(node) != Account::Settled;
                is_unsettled.then(|| (known.next_retry(proof.began), proof.evidence.state()))
            }
            ResyncReason::Replaced => known.has_replaced.then_some((Instant::START, ours)),
            ResyncReason::Refresh => {
                if peer.proof().is_none() || !self.is_archive(node) || !self.vouches_for_itself(me)
                {
                    return None;
                }
                let last = known.exchanged.max(known.asked);
                Some((last.after(limit::CHECKPOINT_EXCHANGE_EVERY), ours))
            }
            ResyncReason::Differs | ResyncReason::Stale if self.is_light() => None,
            ResyncReason::Differs => {
                let theirs = peer.proof()?.evidence.state();
                let from = known.may_probe_from((theirs, ours), limit::DIVERGENCE_GAP)?;
                let differs = theirs != ours
                    && (self.completion.is_disputed() || self.awaits_agreement_with(theirs));
                (differs && self.trusts(node)).then_some((from, theirs))
            }
            ResyncReason::Stale => {
                let stale = known.stale?;
                if self.is_serving(node) {
                    return None;
                }
                let from = known.may_probe_from((stale.state, ours), limit::STALE_PEER_GAP)?;
                let since = stale.since.max(self.comparisons.last_nudge);
                let from = from.max(since.after(limit::STALE_PEER_AFTER));
                // Every member hears the watermark; only neighbours and archives act on it.
                (peer.neighbor || self.is_trusted_archive(me)).then_some((from, stale.state))
            }
        }
    }

    fn awaits_agreement(&self) -> bool {
        matches!(self.rule, Rule::StrictMajority | Rule::Quorum { .. })
            && !self.completion.is_synced()
    }

    /// Whether the rule is waiting for a third provider only because another has drained in a
    /// different state than `state`. That third one may never finish (`POL-211`).
    fn awaits_agreement_with(&self, state: StateHash) -> bool {
        let mut peers = self.peers.iter();
        self.awaits_agreement()
            && peers.any(|(node, peer)| {
                let drained = peer.proof().map(|proof| proof.evidence.state());
                drained.is_some_and(|other| other != state) && self.trusts(*node)
            })
    }

    pub(crate) fn comparison_due(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let peer = self.peers.get_mut(&node);
        let Some((_, reason)) = peer.and_then(|peer| peer.comparison.next.take()) else {
            return;
        };
        if reason == ResyncReason::ClaimsMore {
            self.check_claim(node, cx);
        } else if let Some((from, _)) = self.applies(reason, node, cx.me)
            && from <= cx.now
            && self.has_room_to_ask(node, cx.now)
        {
            let mut asked = vec![node];
            // In a busy topic, providers agree only if they take their snapshots together.
            if reason == ResyncReason::Differs && self.awaits_agreement() {
                asked.extend(self.peers_where(|other, _| other != node && self.trusts(other)));
            }
            for provider in asked {
                self.probe(provider, reason, cx);
            }
        }
        self.schedule_comparison(node, cx);
    }

    /// Opens a session if the reason applies.
    fn probe(&mut self, node: NodeId, reason: ResyncReason, cx: &mut Context<'_>) {
        let Some((_, theirs)) = self.applies(reason, node, cx.me) else {
            return;
        };
        if !self.has_room_to_ask(node, cx.now) {
            return;
        }
        let at = cx.now;
        let ours = self.held.summary.state;
        if reason == ResyncReason::Stale {
            self.comparisons.last_nudge = at;
        }
        let peer = self.peer_mut(node, at);
        if !matches!(reason, ResyncReason::Refresh | ResyncReason::Replaced) {
            peer.comparison.probe = Some(DivergenceProbe { at, theirs, ours });
        }
        let verifies = peer.proof().is_some();
        self.open_session(node, verifies, cx);
    }

    /// Speeds up watermarks and periodic comparisons after a change to the local history.
    pub(crate) fn on_history_changed(&mut self, cx: &mut Context<'_>) {
        self.reset_trickle(cx);
        self.comparisons.changed = cx.now;
        if self.comparisons.interval > limit::PERIODIC_MIN {
            self.comparisons.interval = limit::PERIODIC_MIN;
            self.schedule_periodic(cx);
        }
        // Only when diverged; otherwise every write would trigger useless sessions.
        if self.completion.is_diverged() {
            self.schedule_comparisons(cx);
        }
    }

    /// Handles a watermark that matches the local state.
    pub(crate) fn on_matching_watermark(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let is_awaited = self
            .applies(ResyncReason::Incomplete, node, cx.me)
            .is_some();
        let known = &mut self.peer_mut(node, cx.now).comparison;
        known.agreed = Some(cx.now);
        known.stale = None;
        // An archive sends a watermark soon after it has become complete: skip the backoff.
        if is_awaited {
            known.probe = None;
        }
        self.schedule_comparisons(cx);
    }

    /// Handles a watermark with fewer entries than we have.
    pub(crate) fn on_stale_watermark(
        &mut self,
        node: NodeId,
        theirs: &Summary,
        cx: &mut Context<'_>,
    ) {
        let entries = self.held.summary.set.count();
        let stale = &mut self.peer_mut(node, cx.now).comparison.stale;
        // A replay node's number of entries does not grow, so any change of its state is progress.
        let has_pruned = !theirs.coverage.is_complete();
        stale.take_if(|before| {
            theirs.set.count() >= before.entries || has_pruned && theirs.state != before.state
        });
        stale.get_or_insert(StalePeer {
            since: cx.now,
            state: theirs.state,
            entries,
        });
        self.schedule_comparison(node, cx);
    }

    pub(crate) fn schedule_periodic(&self, cx: &mut Context<'_>) {
        let half = Duration::from_nanos(self.comparisons.interval.as_nanos() / 2);
        let at = cx.after_jittered(half);
        cx.wake_at(TopicTimer::Periodic, cx.schedule.coalesce(at, cx.now));
    }

    /// Verifies the least recently asked provider, unless gossip shows that it agrees (`GOS-210`).
    /// This catches gossip partitions, inside which everything looks consistent. A replay node with
    /// unreplicated entries always needs the session (`STO-12`).
    pub(crate) fn periodic_due(&mut self, cx: &mut Context<'_>) {
        let interval = self.comparisons.interval;
        let changed = self.comparisons.changed;
        self.comparisons.interval = interval.times(2).min(limit::PERIODIC_MAX);
        self.schedule_periodic(cx);
        if self.completion.is_behind() || self.peers.values().any(|peer| peer.session.is_some()) {
            return;
        }
        let is_recent = |at: Instant| at >= changed && cx.now.since(at) < interval;
        // No state hash shows a retraction below the floor, which a new entry may fall under (`RET-5`).
        let has_pruned = !self.is_whole() && !self.is_light();
        let uncertain = self.peers.iter().filter(|(node, peer)| {
            let may_lack_retraction = has_pruned && peer.comparison.asked < changed;
            let is_certain = peer.comparison.agreed.is_some_and(is_recent)
                && cx.now.since(peer.comparison.asked) < limit::PERIODIC_FORCED
                && !may_lack_retraction
                && !self.is_unreplicated();
            let has_drained = peer.is_reached() && peer.proof().is_some();
            !is_certain && has_drained && peer.may_ask(cx.now) && self.trusts(**node)
        });
        if let Some((node, _)) = uncertain.min_by_key(|(_, peer)| peer.comparison.asked) {
            self.open_session(*node, true, cx);
        }
    }
}

//! Decides when to compare histories with a peer again.
//!
//! Each peer has one timer, set for the earliest [`ResyncReason`] that applies. The reason is checked again when the timer
//! fires, because most resolve themselves.

use osier_core::{Duration, Instant, NodeId, StateHash};
use osier_policy::{Account, Rule};
use osier_session::Summary;

use crate::{
    context::Context,
    limit,
    schedule::TopicTimer,
    topic::{
        base::Base,
        completion::Completion,
        peers::{claim::Claim, comparison::ResyncReason, peer::Peer},
    },
};

/// Every reason, with its grace period.
const REASONS: [(ResyncReason, Duration); 8] = [
    (ResyncReason::ClaimsMore, limit::BEHIND_SETTLE),
    (ResyncReason::Incomplete, limit::INCOMPLETE_RETRY),
    (ResyncReason::Changed, limit::INCOMPLETE_RETRY),
    (ResyncReason::ArchiveReturned, limit::INCOMPLETE_RETRY),
    (ResyncReason::Replaced, limit::REPLACED_RETRY),
    (ResyncReason::Refresh, limit::INCOMPLETE_RETRY),
    (ResyncReason::Differs, limit::DIVERGENCE_AFTER),
    (ResyncReason::Stale, limit::STALE_PEER_AFTER),
];

impl Completion {
    /// Merges `new` into the peer's pending claim and schedules a check.
    pub(crate) fn record_claim(
        &self,
        base: &mut Base,
        node: NodeId,
        new: Claim,
        cx: &mut Context<'_>,
    ) {
        // Its subscriptions tell a light node of every change.
        if !base.mode.compares() {
            return;
        }
        base.peer_mut(node, cx.now).comparison.add_claim(new);
        self.schedule_comparison(base, node, cx);
    }

    /// Moves a peer's next comparison forward to the earliest reason that applies.
    pub(crate) fn schedule_comparison(&self, base: &mut Base, node: NodeId, cx: &mut Context<'_>) {
        for (reason, settle) in REASONS {
            let Some((from, _)) = self.applies(base, reason, node) else {
                continue;
            };
            let at = cx.after_jittered(settle).max(from);
            if base
                .peer_mut(node, cx.now)
                .comparison
                .bring_forward(at, reason)
            {
                cx.wake_at(TopicTimer::Compare(node), at);
            }
        }
    }

    /// Schedules a comparison with each drained trusted provider that needs one.
    pub(crate) fn schedule_comparisons(&self, base: &mut Base, cx: &mut Context<'_>) {
        for node in base
            .peers
            .matching(|id, peer| peer.proof().is_some() && base.authority.trusts(id))
        {
            self.schedule_comparison(base, node, cx);
        }
    }

    /// If `why` applies, returns the earliest time to ask and the state in question.
    pub(crate) fn applies(
        &self,
        base: &Base,
        why: ResyncReason,
        node: NodeId,
    ) -> Option<(Instant, StateHash)> {
        let peer = base.peers.get(&node)?;
        let known = &peer.comparison;
        let ours = base.commits.held().summary.state;
        match why {
            ResyncReason::ClaimsMore => known.claim().map(|_| (Instant::START, ours)),
            _ if !peer.is_connected() || peer.session().is_some() => None,
            ResyncReason::Incomplete => {
                let proof = peer
                    .proof()
                    .filter(|proof| !proof.completeness.is_complete())?;
                let live = self.synced().filter(|synced| synced.as_of.is_none());
                let voucher = live.map(|synced| synced.provider);
                let is_needed = voucher.is_none_or(|voucher| {
                    voucher != base.me && !base.authority.is_archive(voucher)
                });
                let from = known.next_retry(proof.began);
                (is_needed && base.authority.is_archive(node))
                    .then(|| (from, proof.evidence.state()))
            }
            ResyncReason::Changed => {
                let proof = peer.proof()?;
                if !base.authority.is_archive(node) {
                    return None;
                }
                if known.may_have_changed() {
                    return Some((Instant::START, proof.evidence.state()));
                }
                let is_unsettled = self.history.account(base, node) != Account::Settled;
                is_unsettled.then(|| (known.next_retry(proof.began), proof.evidence.state()))
            }
            ResyncReason::ArchiveReturned => {
                let proof = peer.proof()?;
                self.lists_returned_archive(base, node)
                    .then(|| (known.next_retry(proof.began), proof.evidence.state()))
            }
            ResyncReason::Replaced => known.has_replaced().then_some((Instant::START, ours)),
            ResyncReason::Refresh => {
                if peer.proof().is_none()
                    || !base.authority.is_archive(node)
                    || !self.history.vouches_for_itself(base)
                {
                    return None;
                }
                let last = known.exchanged().max(known.asked());
                Some((last.after(limit::CHECKPOINT_EXCHANGE_EVERY), ours))
            }
            ResyncReason::Differs if !base.mode.compares() => None,
            ResyncReason::Differs => {
                let theirs = peer.proof()?.evidence.state();
                let from = known.may_probe_from((theirs, ours), limit::DIVERGENCE_GAP)?;
                let differs = theirs != ours
                    && (self.is_disputed() || self.awaits_agreement_with(base, theirs));
                (differs && base.authority.trusts(node)).then_some((from, theirs))
            }
            ResyncReason::Stale => {
                let stale = known.stale()?;
                if base.peers.is_serving(node) {
                    return None;
                }
                let from = known.may_probe_from((stale.state, ours), limit::STALE_PEER_GAP)?;
                let since = stale
                    .since
                    .max(base.mode.replica()?.comparisons.last_nudge());
                let from = from.max(since.after(limit::STALE_PEER_AFTER));
                // Every member hears the watermark; only neighbours and archives act on it.
                (peer.neighbor() || base.is_trusted_archive()).then_some((from, stale.state))
            }
        }
    }

    fn lists_returned_archive(&self, base: &Base, voucher: NodeId) -> bool {
        let Some(synced) = self.synced().filter(|synced| synced.provider == voucher) else {
            return false;
        };
        synced.away.iter().any(|away| {
            let peer = base.peers.get(&away.node);
            !base.authority.trusts(away.node) && peer.is_some_and(Peer::is_reached)
        })
    }

    pub(crate) fn awaits_agreement(&self, base: &Base) -> bool {
        // A bucket's confirmation only stands in for that of the providers.
        let is_confirmed = self.synced().is_some_and(|synced| synced.as_of.is_none());
        matches!(base.rule(), Rule::StrictMajority | Rule::Quorum { .. }) && !is_confirmed
    }

    /// Whether the rule is waiting for a third provider only because another has drained in a
    /// different state than `state`. That third one may never finish (`POL-211`).
    fn awaits_agreement_with(&self, base: &Base, state: StateHash) -> bool {
        let mut peers = base.peers.iter();
        self.awaits_agreement(base)
            && peers.any(|(node, peer)| {
                let drained = peer.proof().map(|proof| proof.evidence.state());
                drained.is_some_and(|other| other != state) && base.authority.trusts(*node)
            })
    }

    /// Speeds up watermarks and periodic comparisons after a change to the local history.
    pub(crate) fn on_history_changed(&self, base: &mut Base, cx: &mut Context<'_>) {
        base.reset_trickle(cx);
        if let Some(replica) = base.mode.replica_mut()
            && replica.comparisons.on_history_changed(cx.now)
        {
            base.schedule_periodic(cx);
        }
        // Only when diverged; otherwise every write would trigger useless sessions.
        if self.is_diverged() {
            self.schedule_comparisons(base, cx);
        }
    }

    /// Handles a watermark that matches the local state.
    pub(crate) fn on_matching_watermark(
        &self,
        base: &mut Base,
        node: NodeId,
        cx: &mut Context<'_>,
    ) {
        let is_awaited = self.applies(base, ResyncReason::Incomplete, node).is_some();
        let known = &mut base.peer_mut(node, cx.now).comparison;
        known.note_agreement(cx.now);
        known.forget_stale();
        // An archive sends a watermark soon after it has become complete: skip the backoff.
        if is_awaited {
            known.forget_probe();
        }
        self.schedule_comparisons(base, cx);
    }

    /// Handles a watermark with fewer entries than we have.
    pub(crate) fn on_stale_watermark(
        &self,
        base: &mut Base,
        node: NodeId,
        theirs: &Summary,
        cx: &mut Context<'_>,
    ) {
        let entries = base.commits.entries();
        base.peer_mut(node, cx.now)
            .comparison
            .note_stale(theirs, entries, cx.now);
        self.schedule_comparison(base, node, cx);
    }
}

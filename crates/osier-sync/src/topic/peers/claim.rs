//! Claims: hints from a peer that it has entries that we lack (`GOS-8`).
//!
//! Gossip reorders, so most resolve within a round trip. Only those that persist cause a resync.

use osier_core::{Instant, NodeId, SetSum, StateHash};
use osier_session::Summary;
use osier_status::BehindCause;

use crate::{context::Context, limit, topic::Topic};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Claim {
    /// When the peer last announced a single entry.
    named: Option<Instant>,
    /// The peer's latest summary, and when it arrived.
    holds: Option<(Instant, Summary)>,
}

impl Claim {
    pub(crate) fn entry(heard: Instant) -> Self {
        Self {
            named: Some(heard),
            holds: None,
        }
    }

    pub(crate) fn all(heard: Instant, summary: Summary) -> Self {
        Self {
            named: None,
            holds: Some((heard, summary)),
        }
    }

    /// The part of the claim that the local state does not satisfy.
    fn without(self, mine: &Summary) -> Option<Self> {
        let holds = self.holds.filter(|(_, theirs)| !agree(mine, theirs));
        (self.named.is_some() || holds.is_some()).then_some(Self { holds, ..self })
    }

    /// The part of the claim that arrived at or after `since`.
    pub(crate) fn after(self, since: Instant) -> Option<Self> {
        let left = Self {
            named: self.named.filter(|at| *at >= since),
            holds: self.holds.filter(|(at, _)| *at >= since),
        };
        (left.named.is_some() || left.holds.is_some()).then_some(left)
    }

    /// The peer's entry count, or 0 if unknown.
    pub(crate) fn entries(&self) -> u64 {
        self.holds.map_or(0, |(_, summary)| summary.set.count())
    }

    /// Whether the claim describes exactly this snapshot.
    fn is_of(&self, state: StateHash, set: SetSum) -> bool {
        let holds = self.holds.map(|(_, summary)| (summary.state, summary.set));
        self.named.is_none() && holds == Some((state, set))
    }
}

/// Whether two nodes have the same history. Equal tips can hide a hole on one side, so the sets
/// must match too, except for replay nodes, which may have pruned differently.
pub(crate) fn agree(mine: &Summary, theirs: &Summary) -> bool {
    let whole = mine.coverage.is_complete() && theirs.coverage.is_complete();
    mine.state == theirs.state && (!whole || mine.set == theirs.set)
}

impl Topic {
    /// Merges `new` into the peer's pending claim and schedules a check.
    pub(crate) fn record_claim(&mut self, node: NodeId, new: Claim, cx: &mut Context<'_>) {
        // Its subscriptions tell a light node of every change.
        if self.is_light() {
            return;
        }
        let known = &mut self.peer_mut(node, cx.now).comparison;
        let claim = known.claim.get_or_insert(new);
        claim.named = new.named.or(claim.named);
        claim.holds = new.holds.or(claim.holds);
        self.schedule_comparison(node, cx);
    }

    /// The part of a claim that no finished session covers. Checking the local state is not enough:
    /// a replay node may never match a full node.
    pub(crate) fn unanswered(&self, of: NodeId, claim: Claim) -> Option<Claim> {
        let answer = self.peers.get(&of).and_then(|peer| peer.proof());
        let claim = match answer {
            Some(proof) => claim.after(proof.began)?,
            None => claim,
        };
        let is_covered = self.peers.iter().any(|(node, peer)| {
            let counts = *node == of || (self.trusts(*node) && peer.is_connected());
            counts
                && peer
                    .proof()
                    .is_some_and(|proof| claim.is_of(proof.evidence.state(), proof.evidence.set()))
        });
        (!is_covered).then_some(claim)
    }

    /// The part of a peer's claim that neither a session nor the local state covers.
    pub(crate) fn unresolved_claim(&self, node: NodeId) -> Option<Claim> {
        let claim = self.peers.get(&node)?.comparison.claim?;
        self.unanswered(node, claim)?.without(&self.held.summary)
    }

    /// Drops the claims that the local state satisfies, before the next commit changes it.
    pub(crate) fn settle_claims(&mut self) {
        let mine = self.held.summary;
        for peer in self.peers.values_mut() {
            let comparison = &mut peer.comparison;
            comparison.claim = comparison.claim.and_then(|claim| claim.without(&mine));
            if comparison.claim.is_none() {
                comparison.deferred = None;
            }
        }
    }

    /// Acts on a claim whose grace period is over. A claim left in place is checked again later.
    pub(crate) fn check_claim(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let standing = self.unresolved_claim(node);
        let peer = self.peer_mut(node, cx.now);
        peer.comparison.claim = standing;
        let Some(claim) = standing else {
            peer.comparison.deferred = None;
            return;
        };
        let drained = peer.proof().map(|proof| proof.ended);
        if self.is_being_fetched(node, &claim, cx.now) && !self.is_quiet_fetch_overdue(node, cx.now)
        {
            return;
        }
        if self.trusts(node) {
            if !self.fetch_quietly(node, cx) {
                self.fall_behind(BehindCause::Watermark, cx);
            }
        } else if drained.is_none_or(|at| cx.now.since(at) >= limit::UNTRUSTED_RESYNC_GAP) {
            self.peer_mut(node, cx.now).comparison.claim = None;
            if self.has_room_to_ask(node, cx.now) && !self.is_serving(node) {
                self.open_session(node, false, cx);
            }
        }
    }

    /// Whether a running session is fetching the claimed snapshot. The wait is bounded, so that a
    /// slow or lying provider cannot mask an honest claim.
    fn is_being_fetched(&self, of: NodeId, claim: &Claim, now: Instant) -> bool {
        let is_fresh = |(heard, _)| now.since(heard) <= limit::CLAIM_WAIT_MAX;
        claim.holds.is_some_and(is_fresh)
            && self.peers.iter().any(|(node, peer)| {
                let counts = peer.is_answering() && (*node == of || self.trusts(*node));
                let granted = peer.session.as_ref().and_then(|session| session.granted());
                counts
                    && granted.is_some_and(|granted| {
                        claim.is_of(granted.snapshot.state, granted.snapshot.set)
                    })
            })
    }
}

//! Claims: hints from a peer that it has entries that we lack (`GOS-8`).
//!
//! Gossip reorders, so most resolve within a round trip. Only those that persist cause a resync.

use osier_core::{Instant, NodeId, SetSum, StateHash};
use osier_session::Summary;

use crate::{
    limit,
    topic::{
        authority::Authority,
        commits::Commits,
        peers::{Peers, comparison::Comparison},
    },
};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Claim {
    /// When the peer last announced a single entry.
    pub(super) named: Option<Instant>,
    /// The peer's latest summary, and when it arrived.
    pub(super) holds: Option<(Instant, Summary)>,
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
    fn after(self, since: Instant) -> Option<Self> {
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

impl Comparison {
    pub(crate) fn add_claim(&mut self, new: Claim) {
        let claim = self.claim.get_or_insert(new);
        claim.named = new.named.or(claim.named);
        claim.holds = new.holds.or(claim.holds);
    }

    /// Replaces the claim with the part that is still open.
    pub(crate) const fn keep_claim(&mut self, open: Option<Claim>) {
        self.claim = open;
        if open.is_none() {
            self.deferred = None;
        }
    }

    /// The claim waits for a quiet fetch.
    pub(crate) fn defer_claim(&mut self, now: Instant) {
        self.deferred.get_or_insert(now);
    }

    /// A quiet fetch that began at `opened` has drained.
    pub(crate) fn on_fetched(&mut self, opened: Instant) {
        self.claim = self.claim.and_then(|claim| claim.after(opened));
        self.deferred = None;
    }
}

impl Peers {
    /// The part of a claim that no finished session covers. Checking the local state is not enough:
    /// a replay node may never match a full node.
    pub(crate) fn unanswered(
        &self,
        authority: &Authority,
        of: NodeId,
        claim: Claim,
    ) -> Option<Claim> {
        let answer = self.known.get(&of).and_then(|peer| peer.proof());
        let claim = match answer {
            Some(proof) => claim.after(proof.began)?,
            None => claim,
        };
        let is_covered = self.known.iter().any(|(node, peer)| {
            let counts = *node == of || (authority.trusts(*node) && peer.is_connected());
            counts
                && peer
                    .proof()
                    .is_some_and(|proof| claim.is_of(proof.evidence.state(), proof.evidence.set()))
        });
        (!is_covered).then_some(claim)
    }

    /// The part of a peer's claim that neither a session nor the local state covers.
    pub(crate) fn unresolved_claim(
        &self,
        authority: &Authority,
        commits: &Commits,
        node: NodeId,
    ) -> Option<Claim> {
        let claim = self.known.get(&node)?.comparison.claim?;
        self.unanswered(authority, node, claim)?
            .without(&commits.held().summary)
    }

    /// Drops the claims that the local state satisfies, before the next commit changes it.
    pub(crate) fn settle_claims(&mut self, commits: &Commits) {
        let mine = commits.held().summary;
        for peer in self.known.values_mut() {
            let comparison = &mut peer.comparison;
            comparison.keep_claim(comparison.claim.and_then(|claim| claim.without(&mine)));
        }
    }

    /// Whether a running session is fetching the claimed snapshot. The wait is bounded, so that a
    /// slow or lying provider cannot mask an honest claim.
    pub(crate) fn is_being_fetched(
        &self,
        authority: &Authority,
        of: NodeId,
        claim: &Claim,
        now: Instant,
    ) -> bool {
        let is_fresh = |(heard, _)| now.since(heard) <= limit::CLAIM_WAIT_MAX;
        claim.holds.is_some_and(is_fresh)
            && self.known.iter().any(|(node, peer)| {
                let counts = peer.is_answering() && (*node == of || authority.trusts(*node));
                let granted = peer.session.as_ref().and_then(|session| session.granted());
                counts
                    && granted.is_some_and(|granted| {
                        claim.is_of(granted.snapshot.state, granted.snapshot.set)
                    })
            })
    }
}

/// Whether two nodes have the same history. Equal tips can hide a hole on one side, so the sets
/// must match too, except for replay nodes, which may have pruned differently.
pub(crate) fn agree(mine: &Summary, theirs: &Summary) -> bool {
    let whole = mine.coverage.is_complete() && theirs.coverage.is_complete();
    mine.state == theirs.state && (!whole || mine.set == theirs.set)
}

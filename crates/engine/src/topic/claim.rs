//! What peers say to hold that this node may not, until it is looked into (`GOS-8`).
//!
//! Gossip reorders, so a gap or a foreign watermark often mends itself within a round trip. A claim
//! is only looked at after a settling time; what then still stands is a reason to be behind.

use osier_core::{Instant, NodeId, SetSum, StateHash};
use osier_proto::Summary;

use super::{Topic, peer::Peer};
use crate::{context::Context, event::BehindCause, limit};

/// What a peer has said to hold that this node may not.
#[derive(Debug, Clone, Copy)]
pub(super) struct Claim {
    /// When it last named an entry, if it did.
    named: Option<Instant>,
    /// When it last said what it holds in all, and that.
    holds: Option<(Instant, Summary)>,
}

impl Claim {
    /// It names an entry.
    pub(super) fn entry(heard: Instant) -> Self {
        Self {
            named: Some(heard),
            holds: None,
        }
    }

    /// It says what it holds.
    pub(super) fn all(heard: Instant, summary: Summary) -> Self {
        Self {
            named: None,
            holds: Some((heard, summary)),
        }
    }

    /// What is left of it for one who holds this.
    fn without(self, mine: &Summary) -> Option<Self> {
        let holds = self.holds.filter(|(_, theirs)| !agree(mine, theirs));
        (self.named.is_some() || holds.is_some()).then_some(Self { holds, ..self })
    }

    /// What is left of it when all that was heard before `since` is known.
    fn after(self, since: Instant) -> Option<Self> {
        let left = Self {
            named: self.named.filter(|at| *at >= since),
            holds: self.holds.filter(|(at, _)| *at >= since),
        };
        (left.named.is_some() || left.holds.is_some()).then_some(left)
    }

    /// How many entries the peer holds, as far as it has said.
    pub(super) fn entries(&self) -> u64 {
        self.holds.map_or(0, |(_, summary)| summary.set.count())
    }

    /// Whether it is of these very entries, and of no other.
    fn is_of(&self, state: StateHash, set: SetSum) -> bool {
        let holds = self.holds.map(|(_, summary)| (summary.state, summary.set));
        self.named.is_none() && holds == Some((state, set))
    }
}

/// Whether two hold the same. Equal tips do not make equal sets: a hole may be open on one side
/// only. Rings with equal tips need not keep the same.
pub(super) fn agree(mine: &Summary, theirs: &Summary) -> bool {
    let whole = mine.coverage.is_complete() && theirs.coverage.is_complete();
    mine.state == theirs.state && (!whole || mine.set == theirs.set)
}

impl Topic {
    /// A peer seems to hold something that this node does not. What it claimed before stays claimed.
    pub(super) fn claims(&mut self, node: NodeId, new: Claim, cx: &mut Context<'_>) {
        let known = &mut self.peer_mut(node, cx.now).comparison;
        let claim = known.claim.get_or_insert(new);
        (claim.named, claim.holds) = (new.named.or(claim.named), new.holds.or(claim.holds));
        known.shown = new.holds.map(|(_, summary)| summary);
        self.schedule_comparison(node, cx);
    }

    /// What no session accounts for of what `of` claims: none with it that began later, and none
    /// that drained a provider that counts, or `of` itself, in that very state. This node's own
    /// state does not tell: a ring is never in that of one who keeps everything.
    pub(super) fn unanswered(&self, of: NodeId, claim: Claim) -> Option<Claim> {
        let answer = self.peers.get(&of).and_then(Peer::proof);
        let claim = match answer {
            Some(proof) => claim.after(proof.began)?,
            None => claim,
        };
        let drained_so = self.peers.iter().any(|(node, peer)| {
            let counts = *node == of || (self.trusts(*node) && peer.is_connected());
            let proof = peer.proof().filter(|_| counts);
            proof.is_some_and(|it| claim.is_of(it.evidence.state(), it.evidence.set()))
        });
        (!drained_so).then_some(claim)
    }

    /// What is left of a peer's claim now.
    pub(super) fn standing_claim(&self, node: NodeId) -> Option<Claim> {
        let claim = self.peers.get(&node)?.comparison.claim?;
        self.unanswered(node, claim)?.without(&self.held.summary)
    }

    /// A peer whose summary equals this node's is in sync, whatever this node takes in next.
    pub(super) fn settle_claims(&mut self, cx: &mut Context<'_>) {
        let mine = self.held.summary;
        let mut in_sync = Vec::new();
        for (node, Peer { comparison, .. }) in &mut self.peers {
            comparison.claim = comparison.claim.and_then(|claim| claim.without(&mine));
            let matched = comparison.shown.take_if(|theirs| agree(&mine, theirs));
            in_sync.extend(matched.map(|_| *node));
        }
        for node in in_sync {
            self.set_in_sync(node, true, cx);
        }
    }

    /// The settling time of a claim is over. It waits longer for a session that brings just that, and
    /// if it is of a stranger who was asked a moment ago.
    pub(super) fn look_into_claim(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let standing = self.standing_claim(node);
        let peer = self.peer_mut(node, cx.now);
        peer.comparison.claim = standing;
        let drained = peer.proof().map(|proof| proof.ended);
        if standing.is_none_or(|claim| self.is_being_settled(node, &claim, cx.now)) {
            return;
        }
        if self.trusts(node) {
            self.fall_behind(BehindCause::Watermark, cx);
        } else if drained.is_none_or(|at| cx.now.since(at) >= limit::STRANGER_AGAIN) {
            self.peer_mut(node, cx.now).comparison.claim = None;
            self.set_in_sync(node, false, cx);
            if self.has_room_to_ask(node, cx.now) && !self.is_serving(node) {
                self.open_session(node, false, cx);
            }
        }
    }

    /// Whether a session is under way that brings what `of` claims: with it or with a provider that
    /// counts, of a snapshot in that very state. Nobody's session is waited for longer than a
    /// moment: one that crawls, or a liar's, would hide what an honest signer says.
    fn is_being_settled(&self, of: NodeId, claim: &Claim, now: Instant) -> bool {
        let is_fresh = |(heard, _)| now.since(heard) <= limit::CLAIM_WAITS;
        claim.holds.is_some_and(is_fresh)
            && self.peers.iter().any(|(node, peer)| {
                let counts = peer.is_answering() && (*node == of || self.trusts(*node));
                let session = peer.session.as_ref().filter(|_| counts);
                let granted = session.and_then(|session| session.granted());
                granted.is_some_and(|it| claim.is_of(it.snapshot.state, it.snapshot.set))
            })
    }
}

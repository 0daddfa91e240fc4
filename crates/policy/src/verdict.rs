//! What the facts add up to.

use osier_core::{Coverage, NodeId, StateHash};

use crate::{
    facts::{Facts, Search},
    outcome::Proof,
    own_word::{OwnWord, own_word},
    reason::{Failure, Reason, reason},
    rule::{Rule, RuleResult},
    tally::{self, Candidate},
};

/// What a topic's facts add up to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict<P> {
    /// Not yet.
    Pending {
        /// Whom the rule waits for, best first; empty while it waits for a provider to turn up.
        waiting: Vec<NodeId>,
        /// Trusted, connected providers whose outcome is open.
        still_pending: u32,
    },
    /// The rule is satisfied.
    Synced {
        /// On whose word.
        by: Voucher<P>,
        /// How far back.
        coverage: Coverage,
        /// Whether others say the same.
        convergence: Convergence,
        /// Trusted, connected providers whose outcome is open.
        still_pending: u32,
    },
    /// Nobody is left to wait for, and those who drained disagree (`POL-6`). Only the rules that
    /// ask for agreement end so.
    Diverged {
        /// At least two, each with members best first, the camp of the best member first.
        camps: Vec<AgreementGroup>,
        /// Trusted, connected providers whose outcome is open.
        still_pending: u32,
    },
    /// Nobody is left to wait for (`POL-6`).
    Failed {
        /// Whether there was anyone at all.
        failure: Failure,
        /// Each trusted provider, best first, and why not.
        reasons: Vec<(NodeId, Reason)>,
        /// Trusted, connected providers whose outcome is open; they do not count for the rule.
        still_pending: u32,
    },
}

impl<P> Verdict<P> {
    /// The number of trusted, connected providers whose outcome is open (`POL-6`).
    pub const fn still_pending(&self) -> u32 {
        match self {
            Self::Pending { still_pending, .. }
            | Self::Synced { still_pending, .. }
            | Self::Diverged { still_pending, .. }
            | Self::Failed { still_pending, .. } => *still_pending,
        }
    }
}

/// On whose word a topic is synced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Voucher<P> {
    /// Our own: we are an archive that has everything any other was known to have (`POL-5`).
    Own,
    /// A provider's.
    Provider {
        /// Who.
        node: NodeId,
        /// What shows it.
        proof: P,
    },
}

/// Whether the drained trusted providers hold the same history (`POL-6`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Convergence {
    /// All of them do.
    Converged {
        /// How many. A provider that vouches is among them, and then they are at least 2.
        with: u32,
    },
    /// Nobody else has drained, or there is nobody else.
    Unverified,
    /// They do not.
    Diverged {
        /// At least two, each with members best first, the camp of the best member first.
        camps: Vec<AgreementGroup>,
    },
}

/// Providers who drained in the same state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgreementGroup {
    /// What they agree on.
    pub state: StateHash,
    /// Best first; never empty.
    pub members: Vec<NodeId>,
}

/// What the present facts add up to under a rule: a pure function of them (`POL-6`).
///
/// A verdict may go from `Synced` to `Pending`, when an archive turns up or a provider leaves.
/// What was said before stays true of the snapshot that it named.
pub fn verdict<P: Proof>(rule: Rule, facts: &Facts<P>) -> Verdict<P> {
    let candidates = tally::candidates(facts);
    let still_pending = tally::count(&tally::open(&candidates));
    // Where others must agree, the node's own word does only while it knows of nobody.
    if candidates.is_empty() || !rule.asks_for_agreement() {
        match own_word(facts, &candidates) {
            OwnWord::Complete => return complete(rule, facts, &candidates, still_pending),
            OwnWord::Waits(waiting) => {
                return Verdict::Pending {
                    waiting,
                    still_pending,
                };
            }
            OwnWord::Insufficient => {}
        }
    }
    match rule.judge(&candidates, facts.me.held) {
        RuleResult::Synced(candidate) => synced(candidate, &candidates, still_pending),
        RuleResult::Waits(waiting) => Verdict::Pending {
            waiting,
            still_pending,
        },
        RuleResult::Ended if may_change(&candidates, facts.search) => Verdict::Pending {
            waiting: Vec::new(),
            still_pending,
        },
        RuleResult::Ended => ended(rule, &candidates, still_pending),
    }
}

/// Whether a search that goes on may bring an answer (`POL-17`): someone who is trusted may turn
/// up, or, when nobody who is trusted is here, come to be; and an archive that has not everything
/// itself may get it.
fn may_change<P: Proof>(candidates: &[Candidate<'_, P>], search: Search) -> bool {
    let here = candidates
        .iter()
        .filter(|candidate| candidate.provider.connected)
        .count();
    search == Search::Looking
        && (here == 0
            || here < candidates.len()
            || candidates.iter().any(Candidate::is_incomplete_archive))
}

/// This node has everything. Where a complete archive has drained, its proof says so, too, and is
/// worth more to who looks than this node's own word.
fn complete<P: Proof>(
    rule: Rule,
    facts: &Facts<P>,
    candidates: &[Candidate<'_, P>],
    still_pending: u32,
) -> Verdict<P> {
    if let RuleResult::Synced(candidate) = rule.judge(candidates, facts.me.held)
        && candidate.coverage() == Some(Coverage::Complete)
    {
        return synced(candidate, candidates, still_pending);
    }
    let camps = tally::camps(candidates);
    let agree = tally::count(tally::camp(&camps, facts.me.state));
    let convergence = match (camps.len(), agree) {
        (0 | 1, 0) => Convergence::Unverified,
        (0 | 1, with) => Convergence::Converged { with },
        _ => Convergence::Diverged { camps },
    };
    Verdict::Synced {
        by: Voucher::Own,
        coverage: Coverage::Complete,
        convergence,
        still_pending,
    }
}

fn synced<P: Proof>(
    candidate: &Candidate<'_, P>,
    candidates: &[Candidate<'_, P>],
    still_pending: u32,
) -> Verdict<P> {
    let proof = candidate
        .proof()
        .expect("a rule is satisfied by a drained seat");
    Verdict::Synced {
        by: Voucher::Provider {
            node: candidate.node,
            proof: proof.clone(),
        },
        coverage: candidate.coverage().expect("a voucher has coverage"),
        convergence: convergence(proof.state(), tally::camps(candidates)),
        still_pending,
    }
}

/// `POL-6`. All drained trusted providers are heard, whether or not they count for the rule.
fn convergence(state: StateHash, camps: Vec<AgreementGroup>) -> Convergence {
    if camps.len() > 1 {
        return Convergence::Diverged { camps };
    }
    match tally::count(tally::camp(&camps, state)) {
        0 | 1 => Convergence::Unverified,
        with => Convergence::Converged { with },
    }
}

/// Nobody is left: a disagreement under a rule that asks for agreement, or a failure.
fn ended<P: Proof>(rule: Rule, candidates: &[Candidate<'_, P>], still_pending: u32) -> Verdict<P> {
    let camps = tally::camps(
        candidates
            .iter()
            .filter(|candidate| rule.counts(candidate.standing.role)),
    );
    if rule.asks_for_agreement() && camps.len() > 1 {
        return Verdict::Diverged {
            camps,
            still_pending,
        };
    }
    failed(rule, candidates, still_pending)
}

/// `POL-6`.
fn failed<P: Proof>(rule: Rule, candidates: &[Candidate<'_, P>], still_pending: u32) -> Verdict<P> {
    let why = |candidate: &Candidate<'_, P>| {
        if rule.counts(candidate.standing.role) {
            reason(candidate, rule)
        } else {
            Reason::RoleNotCounted
        }
    };
    let anyone = candidates
        .iter()
        .any(|candidate| candidate.provider.connected);
    Verdict::Failed {
        failure: if anyone {
            Failure::Exhausted
        } else {
            Failure::NoProvider
        },
        reasons: candidates
            .iter()
            .map(|candidate| (candidate.node, why(candidate)))
            .collect(),
        still_pending,
    }
}

#[cfg(test)]
mod tests;

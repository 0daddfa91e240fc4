//! Computes a topic's verdict from its facts.
//!
//! [`verdict()`] asks three questions in order:
//!
//! 1. Can this node vouch for itself (`self_check`)?
//! 2. If not, do the drained providers satisfy the topic's rule (`rule`)?
//! 3. If they do, has any archive announced entries that are still missing here (`ledger`)?
//!
//! A provider is *drained* when its whole snapshot is verified to be stored locally. The node whose
//! evidence the verdict rests on is the *voucher*.

use osier_core::{Coverage, NodeId, StateHash};

use crate::{
    candidate::{self, Candidate},
    facts::{Facts, ProviderWait},
    ledger::Account,
    outcome::Proof,
    reason::{Failure, Reason, reason},
    rule::{Rule, RuleResult},
    self_check::{SelfCheck, self_check},
};

/// Whether a topic's history is complete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict<P> {
    Pending {
        /// The awaited providers, best first. Empty while waiting for one to connect.
        waiting: Vec<NodeId>,
        still_pending: u32,
    },
    /// The rule is satisfied.
    Synced {
        by: Voucher<P>,
        coverage: Coverage,
        convergence: Convergence,
        still_pending: u32,
    },
    /// The rule requires agreement, and the providers have finished without it (`POL-210`).
    Diverged {
        /// At least two, best first.
        camps: Vec<AgreementGroup>,
        still_pending: u32,
    },
    /// No provider is left that could satisfy the rule (`POL-210`).
    Failed {
        failure: Failure,
        /// One for each trusted provider, best first.
        reasons: Vec<(NodeId, Reason)>,
        still_pending: u32,
    },
}

impl<P> Verdict<P> {
    /// The number of trusted, connected providers whose outcome is open (`POL-210`).
    pub const fn still_pending(&self) -> u32 {
        match self {
            Self::Pending { still_pending, .. }
            | Self::Synced { still_pending, .. }
            | Self::Diverged { still_pending, .. }
            | Self::Failed { still_pending, .. } => *still_pending,
        }
    }
}

/// The node whose evidence a synced verdict rests on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Voucher<P> {
    /// This node, an archive with everything that any other was known to have (`POL-5`).
    Own,
    Provider {
        node: NodeId,
        proof: P,
    },
}

/// Whether the drained trusted providers hold the same history (`POL-210`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Convergence {
    /// All of them do.
    Converged {
        /// How many agree. At least 2 if the voucher is a provider, since it is included.
        with: u32,
    },
    /// There is no second history to compare with.
    Unverified,
    /// They do not.
    Diverged {
        /// At least two, best first.
        camps: Vec<AgreementGroup>,
    },
}

/// Providers that drained in the same state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgreementGroup {
    pub state: StateHash,
    /// Best first; never empty.
    pub members: Vec<NodeId>,
}

/// Applies `rule` to the current facts (`POL-6`).
///
/// `Synced` can revert to `Pending` when an archive appears or a provider leaves. The earlier
/// verdict remains true of its snapshot.
pub fn verdict<P: Proof>(rule: Rule, facts: &Facts<P>) -> Verdict<P> {
    let candidates = candidate::candidates(facts);
    let still_pending = candidate::count(&candidate::open(&candidates));
    // Under a rule that requires agreement, a node vouches for itself only when alone. Otherwise
    // its own word would replace the votes that the rule asks for.
    if candidates.is_empty() || !rule.requires_agreement() {
        match self_check(facts, &candidates) {
            SelfCheck::Complete => return self_vouched(rule, facts, &candidates, still_pending),
            SelfCheck::Pending(waiting) => {
                return Verdict::Pending {
                    waiting,
                    still_pending,
                };
            }
            SelfCheck::Insufficient => {}
        }
    }
    match rule.evaluate(&candidates, facts.me.held) {
        // The voucher may be honest and still out of date. For example, archive A showed us 1,000
        // entries and died, and archive B, which never saw them, says "complete" with 100.
        RuleResult::Synced(voucher) if is_outdone(rule, voucher, facts, &candidates) => {
            outdone(rule, facts.provider_wait, &candidates, still_pending)
        }
        RuleResult::Synced(candidate) => synced(candidate, &candidates, still_pending),
        RuleResult::Pending(waiting) => Verdict::Pending {
            waiting,
            still_pending,
        },
        // Right after a start nobody is connected yet. Without this arm, every topic would report a
        // failure before its first dial had finished.
        RuleResult::Ended if may_change(&candidates, facts.provider_wait) => Verdict::Pending {
            waiting: Vec::new(),
            still_pending,
        },
        RuleResult::Ended => ended(rule, &candidates, still_pending),
    }
}

/// A drained archive that is complete, unless an announcement stands against it as in a verdict (`POL-206`).
///
/// Outdated archives can make up for each other, but none of them answers for an earlier store of
/// this node that nobody saw go (`STO-215`).
pub fn confirming_archive<P: Proof>(rule: Rule, facts: &Facts<P>) -> Option<NodeId> {
    let candidates = candidate::candidates(facts);
    let confirming = candidates.iter().find(|candidate| {
        let says_complete = |proof: &P| proof.completeness().is_complete();
        candidate.is_archive()
            && candidate.is_complete
            && (facts.me.account != Account::Open || candidate.proof().is_some_and(says_complete))
            && !is_contradicted(rule, candidate, facts, &candidates)
    });
    confirming.map(|candidate| candidate.node)
}

/// Whether the voucher says "complete" although an archive has announced more (`POL-5`, `POL-206`).
fn is_outdone<P: Proof>(
    rule: Rule,
    voucher: &Candidate<'_, P>,
    facts: &Facts<P>,
    candidates: &[Candidate<'_, P>],
) -> bool {
    // Only "complete" can be contradicted by an announcement. A voucher with a floor claims no more
    // than its own snapshot.
    voucher.coverage() == Some(Coverage::Complete)
        && is_contradicted(rule, voucher, facts, candidates)
}

/// Whether announced entries are missing, and those who agree with the voucher do not outvote that.
fn is_contradicted<P: Proof>(
    rule: Rule,
    voucher: &Candidate<'_, P>,
    facts: &Facts<P>,
    candidates: &[Candidate<'_, P>],
) -> bool {
    let ahead = candidate::ahead(facts, candidates);
    if ahead == 0 {
        return false;
    }
    let state = voucher.proof().map(Proof::state);
    let agreeing = candidates.iter().filter(|candidate| {
        rule.counts(candidate.standing.role) && candidate.proof().map(Proof::state) == state
    });
    // No archive votes against its own announcement, or for a store that it has lost. An intact archive here can take the
    // place of one that would.
    let disputed = agreeing
        .clone()
        .filter(|candidate| candidate.provider.has_more_elsewhere())
        .count();
    let stands_in = facts.me.has_everything && Some(facts.me.state) == state;
    let votes = agreeing.count() - disputed.saturating_sub(usize::from(stands_in));
    // A vote protects from liars, and this node has not lied about what it had.
    facts.me.account == Account::Ahead || !rule.outvotes(votes, ahead)
}

/// Waits for the archives that have announced more, and fails if they cannot send it.
fn outdone<P: Proof>(
    rule: Rule,
    provider_wait: ProviderWait,
    candidates: &[Candidate<'_, P>],
    still_pending: u32,
) -> Verdict<P> {
    let ahead = candidates
        .iter()
        .filter(|candidate| candidate.provider.account == Account::Ahead);
    // An archive that is ahead may be out of reach. It gets until the end of the provider wait to
    // connect.
    let waiting = candidate::open(ahead);
    if waiting.is_empty() && provider_wait == ProviderWait::Over {
        return failed(rule, candidates, still_pending);
    }
    Verdict::Pending {
        waiting,
        still_pending,
    }
}

/// Whether to defer failure: during the provider wait, a provider may still connect, gain trust,
/// or finish its own sync (`POL-214`).
fn may_change<P: Proof>(candidates: &[Candidate<'_, P>], provider_wait: ProviderWait) -> bool {
    let connected = candidates
        .iter()
        .filter(|candidate| candidate.provider.connected)
        .count();
    provider_wait == ProviderWait::Ongoing
        && (connected == 0
            || connected < candidates.len()
            || candidates.iter().any(Candidate::is_incomplete_archive))
}

/// The verdict for a node that has everything. Prefers another archive's independent evidence.
fn self_vouched<P: Proof>(
    rule: Rule,
    facts: &Facts<P>,
    candidates: &[Candidate<'_, P>],
    still_pending: u32,
) -> Verdict<P> {
    if let RuleResult::Synced(candidate) = rule.evaluate(candidates, facts.me.held)
        && candidate.coverage() == Some(Coverage::Complete)
    {
        return synced(candidate, candidates, still_pending);
    }
    let camps = candidate::groups_by_state(candidates);
    let agree = candidate::count(candidate::members_in(&camps, facts.me.state));
    // This node is not among the candidates, so a single provider in the same state already makes
    // two histories that agree.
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
        .expect("a rule is satisfied by a drained candidate");
    Verdict::Synced {
        by: Voucher::Provider {
            node: candidate.node,
            proof: proof.clone(),
        },
        coverage: candidate.coverage().expect("a voucher has coverage"),
        convergence: convergence(proof.state(), candidate::groups_by_state(candidates)),
        still_pending,
    }
}

/// Considers all drained trusted providers, even those that the rule ignores (`POL-210`).
fn convergence(state: StateHash, camps: Vec<AgreementGroup>) -> Convergence {
    if camps.len() > 1 {
        return Convergence::Diverged { camps };
    }
    // The voucher is in its own group, and agreeing with itself proves nothing.
    match candidate::count(candidate::members_in(&camps, state)) {
        0 | 1 => Convergence::Unverified,
        with => Convergence::Converged { with },
    }
}

/// The verdict when no provider is left to wait for.
fn ended<P: Proof>(rule: Rule, candidates: &[Candidate<'_, P>], still_pending: u32) -> Verdict<P> {
    let camps = candidate::groups_by_state(
        candidates
            .iter()
            .filter(|candidate| rule.counts(candidate.standing.role)),
    );
    // Report a disagreement only if it can be the reason why the rule is not satisfied. Providers
    // that the rule does not count were left out above for the same reason.
    if rule.requires_agreement() && camps.len() > 1 {
        return Verdict::Diverged {
            camps,
            still_pending,
        };
    }
    failed(rule, candidates, still_pending)
}

/// Lists why each trusted provider fell short (`POL-210`).
fn failed<P: Proof>(rule: Rule, candidates: &[Candidate<'_, P>], still_pending: u32) -> Verdict<P> {
    let why = |candidate: &Candidate<'_, P>| {
        if rule.counts(candidate.standing.role) {
            reason(candidate, rule)
        } else {
            Reason::RoleNotCounted
        }
    };
    let is_any_connected = candidates
        .iter()
        .any(|candidate| candidate.provider.connected);
    Verdict::Failed {
        failure: if is_any_connected {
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

//! Decides whether an archive can vouch for its own completeness (`POL-5`).
//!
//! Having had the whole history once is not enough, because other archives accept entries too. The
//! node must also account for each of them.

use std::collections::BTreeSet;

use osier_core::{Coverage, NodeId, Role};

use crate::{
    candidate::{self, Candidate},
    facts::{Facts, ProviderWait},
    ledger::Account,
    outcome::Proof,
    rule::Rule,
};

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SelfCheck {
    /// It holds everything that any archive was known to hold.
    Complete,
    /// Undecided until these nodes answer or, if there are none, its own bucket does.
    Pending(Vec<NodeId>),
    /// It lacks part of the history, or an unreachable archive may have more.
    Insufficient,
}

pub(crate) fn self_check<P: Proof>(facts: &Facts<P>, candidates: &[Candidate<'_, P>]) -> SelfCheck {
    if !facts.me.has_everything {
        return SelfCheck::Insufficient;
    }
    let archives = || candidates.iter().filter(|candidate| candidate.is_archive());
    // An archive with an open outcome may be about to show us entries that we lack.
    let open = candidate::open(archives());
    if !open.is_empty() {
        return SelfCheck::Pending(open);
    }
    // The worst account decides. This node's earlier stores count as well: after a restore from a
    // backup, it may lack entries that it had announced itself.
    let accounts = archives().map(|archive| archive.provider.account);
    if accounts.chain([facts.me.account]).max() != Some(Account::Settled) {
        return SelfCheck::Insufficient;
    }
    // Peers keep the entries that were written while this archive was down, and its own bucket may
    // be newer than a restored store.
    let others = still_to_compare(facts, facts.me.is_behind);
    if others.is_empty() && !facts.me.is_checking_bucket {
        SelfCheck::Complete
    } else {
        SelfCheck::Pending(others)
    }
}

/// The sorted nodes that may have history we lack, as listed in our markers (`CMP-3`). A marker
/// cannot wait, so this ignores open sessions with in-sync archives, and writers' latest entries.
pub fn unseen<P: Proof>(rule: Rule, facts: &Facts<P>) -> Vec<NodeId> {
    let candidates = candidate::candidates(facts);
    // A complete archive has accounted for the nodes that this one cannot reach.
    let is_vouched_for = candidates
        .iter()
        .any(|candidate| candidate.coverage() == Some(Coverage::Complete));
    let votes = candidates.iter().filter(|candidate| {
        rule.counts(candidate.standing.role)
            && !candidate.provider.has_more_elsewhere()
            && candidate.proof().map(Proof::state) == Some(facts.me.state)
    });
    // The 1 is this node, which is not among the candidates.
    let agreeing = 1 + votes.count();
    let outvotes = rule.outvotes(agreeing, candidate::ahead(facts, &candidates));
    let is_unaccounted = |candidate: &Candidate<'_, P>| candidate.is_open() || !is_vouched_for;
    let archives = candidates
        .iter()
        .filter(|candidate| match candidate.provider.account {
            Account::Settled => false,
            Account::Open => is_unaccounted(candidate),
            // A vote sets aside what an archive has announced, and not what it may have taken unseen (`POL-206`).
            Account::Ahead => {
                !outvotes || candidate.provider.absence.has_open_store && is_unaccounted(candidate)
            }
        });
    let mut unseen: BTreeSet<NodeId> = archives.map(|candidate| candidate.node).collect();
    if !is_vouched_for {
        unseen.extend(still_to_compare(facts, false));
    }
    unseen.into_iter().collect()
}

/// The connected peers to compare with first: known peers after a start, and trusted ones while
/// behind. Unlike archives, they are not waited for when unreachable.
fn still_to_compare<P: Proof>(facts: &Facts<P>, is_behind: bool) -> Vec<NodeId> {
    let is_starting = facts.provider_wait == ProviderWait::Ongoing;
    let is_awaited = |provider: &crate::ProviderFacts<P>| {
        let after_start = is_starting && provider.may_be_ahead;
        let while_behind = is_behind && provider.trust.is_some();
        provider.connected && provider.outcome.is_open() && (after_start || while_behind)
    };
    let awaited = facts
        .providers
        .iter()
        .filter(|(_, provider)| is_awaited(provider));
    awaited.map(|(node, _)| *node).collect()
}

impl<P: Proof> Candidate<'_, P> {
    pub(crate) fn is_archive(&self) -> bool {
        self.standing.role == Role::Archive
    }
}

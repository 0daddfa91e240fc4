//! Decides whether an archive can vouch for its own completeness (`POL-5`).

use std::collections::BTreeSet;

use osier_core::{Coverage, NodeId, Role};

use crate::{
    candidate::{
        Candidate, {self},
    },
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
    let open = candidate::open(archives());
    if !open.is_empty() {
        return SelfCheck::Pending(open);
    }
    let accounts = archives().map(|archive| archive.provider.account);
    if accounts.chain([facts.me.account]).max() != Some(Account::Settled) {
        return SelfCheck::Insufficient;
    }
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
        .any(|it| it.coverage() == Some(Coverage::Complete));
    let groups = candidate::groups_by_state(&candidates);
    let agreeing = 1 + candidate::members_in(&groups, facts.me.state).len();
    let outvotes = rule.outvotes(agreeing, candidate::ahead(facts, &candidates));
    let archives = candidates
        .iter()
        .filter(|candidate| match candidate.provider.account {
            Account::Settled => false,
            Account::Open => candidate.is_open() || !is_vouched_for,
            Account::Ahead => !outvotes,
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
    let starts = facts.provider_wait == ProviderWait::Ongoing;
    let is_awaited = |provider: &crate::ProviderFacts<P>| {
        let asked_for = starts && provider.may_be_ahead;
        let asked_again = is_behind && provider.trust.is_some();
        provider.connected && provider.outcome.is_open() && (asked_for || asked_again)
    };
    let awaited = facts.providers.iter().filter(|(_, it)| is_awaited(it));
    awaited.map(|(node, _)| *node).collect()
}

impl<P: Proof> Candidate<'_, P> {
    pub(crate) fn is_archive(&self) -> bool {
        self.standing.role == Role::Archive
    }
}

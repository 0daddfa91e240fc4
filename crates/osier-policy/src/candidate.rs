//! Ranks the trusted providers and groups them by state.

use osier_core::{Completeness, Coverage, NodeId, OrderKey, StateHash, limit::AWAY_LISTED_MAX};

use crate::{
    facts::{Facts, ProviderFacts},
    ledger::Account,
    outcome::{Outcome, Proof},
    trust::Standing,
    verdict::AgreementGroup,
};

/// The number of trusted, connected providers whose outcome is still open (`POL-210`).
pub fn still_pending<P: Proof>(facts: &Facts<P>) -> u32 {
    count(&open(&candidates(facts)))
}

/// How many nodes have announced entries that are not held. This node's earlier stores count.
pub(crate) fn ahead<P>(facts: &Facts<P>, candidates: &[Candidate<'_, P>]) -> usize {
    let accounts = candidates
        .iter()
        .map(|candidate| candidate.provider.account);
    let accounts = accounts.chain([facts.me.account]);
    accounts
        .filter(|account| *account == Account::Ahead)
        .count()
}

/// A trusted provider.
#[derive(Debug)]
pub(crate) struct Candidate<'a, P> {
    pub(crate) node: NodeId,
    pub(crate) standing: Standing,
    pub(crate) provider: &'a ProviderFacts<P>,
    /// Whether its proof shows that this node has the whole history.
    pub(crate) is_complete: bool,
}

impl<'a, P: Proof> Candidate<'a, P> {
    /// Its proof, which only counts while it is connected (`POL-202`).
    pub(crate) fn proof(&self) -> Option<&'a P> {
        self.provider.proof()
    }

    /// The coverage that its proof supports (`POL-208`). Only an archive promises to keep
    /// everything, so only an archive yields `Complete`. An incomplete archive yields `None`.
    pub(crate) fn coverage(&self) -> Option<Coverage> {
        let proof = self.proof()?;
        // What an archive lacks may be recent, so a client with a floor is no better off.
        if self.is_archive() && !proof.has_pruned() {
            return self.is_complete.then_some(proof.coverage());
        }
        match proof.coverage() {
            Coverage::Complete => Some(Coverage::From {
                floor: OrderKey::MIN,
            }),
            from @ Coverage::From { .. } => Some(from),
        }
    }

    /// Whether it may still drain by itself (`POL-209`).
    pub(crate) const fn is_open(&self) -> bool {
        self.provider.connected && self.provider.outcome.is_open()
    }

    /// Whether it has drained but may lack history itself.
    pub(crate) fn is_incomplete_archive(&self) -> bool {
        self.proof().is_some() && self.coverage().is_none()
    }

    /// Whether it counts towards the size of a majority (`POL-216`). Silent providers do not.
    pub(crate) const fn has_vote(&self) -> bool {
        self.provider.connected && !matches!(self.provider.outcome, Outcome::Silent { .. })
    }
}

/// Every trusted provider, best first: by rank, then role, then node id (`POL-201`).
pub(crate) fn candidates<P: Proof>(facts: &Facts<P>) -> Vec<Candidate<'_, P>> {
    let trusted = facts.providers.iter().filter_map(|(node, provider)| {
        Some(Candidate {
            node: *node,
            standing: provider.trust?,
            provider,
            is_complete: provider
                .proof()
                .is_some_and(|proof| completes(proof, facts)),
        })
    });
    let mut candidates: Vec<_> = trusted.collect();
    candidates.sort_unstable_by_key(|candidate| (candidate.standing, candidate.node));
    candidates
}

/// An outdated provider lacks only entries of the nodes that it lists. If we have drained those
/// too, we need not wait for it to catch up. That takes the very store that it has not seen: a node
/// that has lost entries since does not answer for it.
fn completes<P: Proof>(proof: &P, facts: &Facts<P>) -> bool {
    let has_drained = |node| {
        facts.providers.get(node).is_some_and(|unseen| {
            let is_whole = |proof: &P| match proof.completeness() {
                Completeness::Partial => false,
                // It has lost entries, and a client with a floor has no account that shows whether
                // those are here.
                Completeness::Outdated { unseen, .. } if unseen.is_empty() => {
                    proof.coverage().is_complete()
                }
                Completeness::Outdated { .. } | Completeness::Complete { .. } => true,
            };
            unseen.account == Account::Settled && unseen.proof().is_some_and(is_whole)
        })
    };
    match proof.completeness() {
        Completeness::Partial => false,
        // A full list may have been truncated.
        Completeness::Outdated { unseen, .. } => {
            (1..AWAY_LISTED_MAX).contains(&unseen.len()) && unseen.iter().all(has_drained)
        }
        Completeness::Complete { .. } => true,
    }
}

/// The candidates that may still drain, best first.
pub(crate) fn open<'a, P: Proof + 'a>(
    candidates: impl IntoIterator<Item = &'a Candidate<'a, P>>,
) -> Vec<NodeId> {
    candidates
        .into_iter()
        .filter(|candidate| candidate.is_open())
        .map(|candidate| candidate.node)
        .collect()
}

/// The drained candidate that reaches back furthest; ties go to the best (`POL-209`).
pub(crate) fn deepest<'a, P: Proof + 'a>(
    candidates: impl IntoIterator<Item = &'a Candidate<'a, P>>,
) -> Option<&'a Candidate<'a, P>> {
    candidates
        .into_iter()
        .filter(|candidate| candidate.coverage().is_some())
        .min_by_key(|candidate| candidate.coverage()?.floor())
}

/// Groups drained candidates by state hash, keeping the best first (`POL-209`).
pub(crate) fn groups_by_state<'a, P: Proof + 'a>(
    candidates: impl IntoIterator<Item = &'a Candidate<'a, P>>,
) -> Vec<AgreementGroup> {
    let mut groups: Vec<AgreementGroup> = Vec::new();
    for candidate in candidates {
        let Some(state) = candidate.proof().map(Proof::state) else {
            continue;
        };
        match groups.iter_mut().find(|group| group.state == state) {
            Some(group) => group.members.push(candidate.node),
            None => groups.push(AgreementGroup {
                state,
                members: vec![candidate.node],
            }),
        }
    }
    groups
}

/// The members of the group with this state.
pub(crate) fn members_in(groups: &[AgreementGroup], state: StateHash) -> &[NodeId] {
    let found = groups.iter().find(|group| group.state == state);
    found.map_or(&[], |group| &group.members)
}

/// Never saturates in practice: the trust list is far smaller.
pub(crate) fn count(nodes: &[NodeId]) -> u32 {
    u32::try_from(nodes.len()).unwrap_or(u32::MAX)
}

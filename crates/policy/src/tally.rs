//! Who counts, best first; who is open; which providers agree.

use osier_core::{Completeness, Coverage, NodeId, OrderKey, StateHash, limit::AWAY_LISTED_MAX};

use crate::{
    facts::{Facts, ProviderFacts},
    outcome::{Outcome, Proof},
    trust::Standing,
    verdict::AgreementGroup,
};

/// The number of trusted, connected providers whose outcome is still open (`POL-6`).
pub fn still_pending<P: Proof>(facts: &Facts<P>) -> u32 {
    count(&open(&candidates(facts)))
}

/// A trusted provider.
#[derive(Debug)]
pub(crate) struct Candidate<'a, P> {
    pub(crate) node: NodeId,
    pub(crate) standing: Standing,
    pub(crate) provider: &'a ProviderFacts<P>,
    /// Whether its proof shows that this node has the whole history.
    is_complete: bool,
}

impl<'a, P: Proof> Candidate<'a, P> {
    /// Its proof, if it counts: a provider that left no longer vouches for the present (`POL-2`).
    pub(crate) fn proof(&self) -> Option<&'a P> {
        self.provider.proof()
    }

    /// What its proof may be said to cover. Only an archive says `Complete`, since only an archive
    /// undertakes to keep everything, and only while it is itself complete; else it vouches for
    /// nothing (`POL-5`).
    pub(crate) fn coverage(&self) -> Option<Coverage> {
        let proof = self.proof()?;
        match proof.coverage() {
            Coverage::Complete if self.is_archive() => {
                self.is_complete.then_some(Coverage::Complete)
            }
            Coverage::Complete => Some(Coverage::From {
                floor: OrderKey::MIN,
            }),
            from @ Coverage::From { .. } => Some(from),
        }
    }

    /// Whether it may still drain by itself (`POL-6`).
    pub(crate) const fn is_open(&self) -> bool {
        self.provider.connected && self.provider.outcome.is_open()
    }

    /// Whether it has drained and is known to lack a part of the history, or may lack one.
    pub(crate) fn is_incomplete_archive(&self) -> bool {
        self.proof().is_some() && self.coverage().is_none()
    }

    /// Whether it is to be counted among the connected. A silent one is as if it were not in the
    /// trust list, until a late marker comes (`POL-17`).
    pub(crate) const fn has_vote(&self) -> bool {
        self.provider.connected && !matches!(self.provider.outcome, Outcome::Silent { .. })
    }
}

/// Every trusted provider, best first: by rank, then role, then node id (`POL-17`).
pub(crate) fn candidates<P: Proof>(facts: &Facts<P>) -> Vec<Candidate<'_, P>> {
    let trusted = facts.providers.iter().filter_map(|(node, provider)| {
        Some(Candidate {
            node: *node,
            standing: provider.trust?,
            provider,
            is_complete: provider.proof().is_some_and(|it| completes(it, facts)),
        })
    });
    let mut candidates: Vec<_> = trusted.collect();
    candidates.sort_unstable_by_key(|candidate| (candidate.standing, candidate.node));
    candidates
}

/// An outdated provider lacks at most what the nodes that it names hold. A client that has drained
/// those itself need not wait for the provider to catch up with them.
fn completes<P: Proof>(proof: &P, facts: &Facts<P>) -> bool {
    let has_drained = |node| {
        facts
            .providers
            .get(node)
            .is_some_and(|it| it.proof().is_some())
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

/// Those whose outcome is open, best first.
pub(crate) fn open<'a, P: Proof + 'a>(
    candidates: impl IntoIterator<Item = &'a Candidate<'a, P>>,
) -> Vec<NodeId> {
    let open = candidates
        .into_iter()
        .filter(|candidate| candidate.is_open());
    open.map(|candidate| candidate.node).collect()
}

/// The drained one that reaches back furthest; of equals the best (`POL-6`).
pub(crate) fn deepest<'a, P: Proof + 'a>(
    candidates: impl IntoIterator<Item = &'a Candidate<'a, P>>,
) -> Option<&'a Candidate<'a, P>> {
    let drained = candidates
        .into_iter()
        .filter_map(|candidate| Some((candidate, floor(candidate.coverage()?))));
    drained
        .min_by_key(|(_, floor)| *floor)
        .map(|(candidate, _)| candidate)
}

/// `None`, the lowest, when nothing has been dropped.
const fn floor(coverage: Coverage) -> Option<OrderKey> {
    match coverage {
        Coverage::Complete => None,
        Coverage::From { floor } => Some(floor),
    }
}

/// The drained ones by state hash: each camp and its members best first (`POL-6`).
pub(crate) fn camps<'a, P: Proof + 'a>(
    candidates: impl IntoIterator<Item = &'a Candidate<'a, P>>,
) -> Vec<AgreementGroup> {
    let mut camps: Vec<AgreementGroup> = Vec::new();
    for candidate in candidates {
        let Some(state) = candidate.proof().map(Proof::state) else {
            continue;
        };
        match camps.iter_mut().find(|camp| camp.state == state) {
            Some(camp) => camp.members.push(candidate.node),
            None => camps.push(AgreementGroup {
                state,
                members: vec![candidate.node],
            }),
        }
    }
    camps
}

/// The members of the camp with this state.
pub(crate) fn camp(camps: &[AgreementGroup], state: StateHash) -> &[NodeId] {
    let found = camps.iter().find(|camp| camp.state == state);
    found.map_or(&[], |camp| &camp.members)
}

/// How many; the trust list is bounded far below the range of `u32`.
pub(crate) fn count(nodes: &[NodeId]) -> u32 {
    u32::try_from(nodes.len()).unwrap_or(u32::MAX)
}

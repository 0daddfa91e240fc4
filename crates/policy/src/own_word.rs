//! Whether an archive can say by itself that its history is complete (`POL-5`).

use std::collections::BTreeSet;

use osier_core::{Coverage, NodeId, Role};

use crate::{
    facts::{Facts, Search},
    outcome::Proof,
    tally::{self, Candidate},
};

/// What an archive can say by itself.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum OwnWord {
    /// It holds everything that any archive was known to hold.
    Complete,
    /// It will, or will not, once these have answered; never empty.
    Waits(Vec<NodeId>),
    /// It lacks a part of the history, or an archive that is not here may hold more.
    Insufficient,
}

pub(crate) fn own_word<P: Proof>(facts: &Facts<P>, candidates: &[Candidate<'_, P>]) -> OwnWord {
    if !facts.me.has_everything {
        return OwnWord::Insufficient;
    }
    let archives = || candidates.iter().filter(|candidate| candidate.is_archive());
    let open = tally::open(archives());
    if !open.is_empty() {
        return OwnWord::Waits(open);
    }
    if !archives().all(Candidate::is_accounted_for) {
        return OwnWord::Insufficient;
    }
    let others = still_to_compare(facts, facts.me.is_behind);
    if others.is_empty() {
        OwnWord::Complete
    } else {
        OwnWord::Waits(others)
    }
}

/// The nodes that may hold history which a node that has had everything lacks, in order: what its
/// markers name (`CMP-3`). Unlike a verdict this cannot wait, so a session that is open with an
/// archive that is in sync does not count, and neither do the latest entries of writers.
pub fn unseen<P: Proof>(facts: &Facts<P>) -> Vec<NodeId> {
    let candidates = tally::candidates(facts);
    // A complete archive has accounted for the nodes that this one cannot reach.
    let is_vouched_for = candidates
        .iter()
        .any(|it| it.coverage() == Some(Coverage::Complete));
    let archives = candidates.iter().filter(|candidate| {
        candidate.is_archive()
            && !candidate.is_accounted_for()
            && (candidate.is_open() || !is_vouched_for)
    });
    let mut unseen: BTreeSet<NodeId> = archives.map(|candidate| candidate.node).collect();
    if !is_vouched_for {
        unseen.extend(still_to_compare(facts, false));
    }
    unseen.into_iter().collect()
}

/// Who else may hold entries that this node lacks, and can be asked now. Writers are no archives,
/// and whoever is away is not waited for; but those who are here are compared with first: after a
/// start, because they may have accepted entries meanwhile, and when this node is behind.
fn still_to_compare<P: Proof>(facts: &Facts<P>, is_behind: bool) -> Vec<NodeId> {
    let starts = facts.search == Search::Looking;
    let is_awaited = |provider: &crate::ProviderFacts<P>| {
        let asked_for = starts && provider.may_have_news;
        let asked_again = is_behind && provider.trust.is_some();
        provider.connected && provider.outcome.is_open() && (asked_for || asked_again)
    };
    let awaited = facts.providers.iter().filter(|(_, it)| is_awaited(it));
    awaited.map(|(node, _)| *node).collect()
}

impl<P: Proof> Candidate<'_, P> {
    /// Whether it is trusted to keep everything.
    pub(crate) fn is_archive(&self) -> bool {
        self.standing.role == Role::Archive
    }

    /// Whether all that it holds, as far as is known, is held here: it has drained, or nothing was
    /// missing when it last answered.
    fn is_accounted_for(&self) -> bool {
        self.proof().is_some() || self.provider.in_sync
    }
}

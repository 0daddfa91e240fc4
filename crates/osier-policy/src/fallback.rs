//! Falls back on checkpoints in buckets when no reachable archive confirms the history (`POL-40`).

use std::collections::BTreeMap;

use osier_core::{Coverage, NodeId, Role, StateHash, Timestamp};

use crate::{candidate, facts::Facts, outcome::Proof, rule::Rule, verdict::Verdict};

/// The buckets that may still confirm the history, by writer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BucketFacts {
    /// Those without a result yet. Their writers need not be trusted: the grant may be inside.
    pub open: Vec<NodeId>,
    /// The verified checkpoints of trusted archives that had the whole history.
    pub verified: BTreeMap<NodeId, (Timestamp, StateHash)>,
}

/// What replaces the providers' verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fallback {
    /// Waiting for these nodes or their buckets; never empty.
    Pending(Vec<NodeId>),
    /// Complete as of this writer's checkpoint.
    Confirmed(NodeId),
}

/// Returns `None` if `verdict`, the result of `rule` for `facts`, stands.
pub fn fallback<P: Proof>(
    rule: Rule,
    facts: &Facts<P>,
    verdict: &Verdict<P>,
    buckets: &BucketFacts,
) -> Option<Fallback> {
    let mut waiting = match verdict {
        _ if verdict.is_conclusive() || !rule.counts(Role::Archive) => return None,
        Verdict::Pending { waiting, .. } => waiting.clone(),
        _ => Vec::new(),
    };
    let newest = buckets
        .verified
        .iter()
        .filter(|(_, (_, state))| has_agreement(rule, facts, buckets, *state))
        .max_by_key(|(_, (time, _))| *time);
    // Only `storage-first` waits for more once it is satisfied.
    let is_satisfied = newest.is_some() || matches!(verdict, Verdict::Synced { .. });
    if rule == Rule::StorageFirst || !is_satisfied {
        waiting.retain(|node| !buckets.open.contains(node));
        waiting.extend(&buckets.open);
    }
    if waiting.is_empty() {
        newest.map(|(writer, _)| Fallback::Confirmed(*writer))
    } else {
        Some(Fallback::Pending(waiting))
    }
}

impl<P> Verdict<P> {
    /// Whether no checkpoint can improve on it. An old one must not settle a present disagreement.
    pub const fn is_conclusive(&self) -> bool {
        matches!(
            self,
            Self::Diverged { .. }
                | Self::Synced {
                    coverage: Coverage::Complete,
                    ..
                }
        )
    }
}

/// Whether enough nodes are in `state`. A checkpoint casts its writer's one vote.
fn has_agreement<P: Proof>(
    rule: Rule,
    facts: &Facts<P>,
    buckets: &BucketFacts,
    state: StateHash,
) -> bool {
    let mut votes: BTreeMap<NodeId, Option<StateHash>> = candidate::candidates(facts)
        .iter()
        .filter(|candidate| candidate.has_vote() && rule.counts(candidate.standing.role))
        .map(|candidate| (candidate.node, candidate.proof().map(Proof::state)))
        .collect();
    for (writer, (_, state)) in &buckets.verified {
        votes.insert(*writer, Some(*state));
    }
    let agreed = votes.values().filter(|vote| **vote == Some(state)).count();
    match rule {
        Rule::StorageFirst | Rule::FirstTrusted => true,
        Rule::StrictMajority => agreed * 2 > votes.len(),
        Rule::Quorum { n, .. } => agreed as u64 >= u64::from(n.get()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Outcome,
        testing::{TestOutcome, drained, facts, incomplete, node, state, trusted},
        verdict,
    };

    /// Node 1 is a connected archive. Each `verified` writer is in state 1, higher ones later.
    fn decide(rule: &str, live: TestOutcome, open: &[u64], verified: &[u64]) -> Option<Fallback> {
        let rule = rule.parse().unwrap();
        let facts = facts([(node(1), trusted(live))]);
        let checkpoint = |n: &u64| (node(*n), (Timestamp::from_millis(*n), state(1)));
        let buckets = BucketFacts {
            open: open.iter().copied().map(node).collect(),
            verified: verified.iter().map(checkpoint).collect(),
        };
        fallback(rule, &facts, &verdict(rule, &facts), &buckets)
    }

    /// `POL-40`.
    #[test]
    fn checkpoints_count_after_providers_and_under_the_same_rule() {
        let by = |n| Some(Fallback::Confirmed(node(n)));
        let waits = |n| Some(Fallback::Pending(vec![node(n)]));
        let complete = || drained(Coverage::Complete, 1);
        assert_eq!(decide("storage-first", complete(), &[2], &[3]), None);
        assert_eq!(
            decide("storage-first", Outcome::Unasked, &[], &[2]),
            waits(1)
        );
        assert_eq!(decide("storage-first", Outcome::Lost, &[2], &[3]), waits(2));
        assert_eq!(decide("storage-first", Outcome::Lost, &[], &[2, 3]), by(3));
        assert_eq!(decide("first-trusted", Outcome::Lost, &[2], &[3]), by(3));
        assert_eq!(decide("quorum:2", complete(), &[], &[2]), by(2));
        assert_eq!(decide("quorum:2", complete(), &[], &[1]), None);
        assert_eq!(decide("quorum:1:replay", Outcome::Lost, &[], &[2]), None);
        assert_eq!(decide("strict-majority", incomplete(2), &[], &[2]), None);
        assert_eq!(
            decide("strict-majority", incomplete(2), &[], &[2, 3]),
            by(3)
        );
    }
}

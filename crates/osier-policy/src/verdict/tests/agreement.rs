//! The rows of the matrix where providers must agree, or do not.

use std::assert_matches;

use osier_core::Role;

use super::{COMPLETE, failure, quorum, refused, said, storage_first, waiting};
use crate::{
    AgreementGroup, Convergence, Failure, Outcome, Reason, Rule, Verdict, Voucher,
    testing::{TestFacts, drained, facts, from, node, provider, state, streaming_since, untrusted},
    verdict,
};

/// Row "two providers disagree", `POL-209`, `POL-210`: both groups are reported, and the rule
/// decides whether the topic is still synced.
#[test]
fn two_providers_disagree() {
    let facts = facts([
        (node(1), provider(2, Role::Archive, drained(COMPLETE, 1))),
        (node(2), provider(1, Role::Archive, drained(COMPLETE, 2))),
    ]);
    let group = |n: u64, s: u8| AgreementGroup {
        state: state(s),
        members: vec![node(n)],
    };
    let both = vec![group(2, 2), group(1, 1)];
    let Verdict::Synced {
        by, convergence, ..
    } = storage_first(&facts)
    else {
        panic!("an archive has drained");
    };
    assert_matches!(by, Voucher::Provider { node: n, .. } if n == node(2));
    let diverged = Convergence::Diverged {
        camps: both.clone(),
    };
    assert_eq!(convergence, diverged);
    for rule in [Rule::StrictMajority, quorum(2, None)] {
        let expected = Verdict::Diverged {
            camps: both.clone(),
            still_pending: 0,
        };
        assert_eq!(verdict(rule, &facts), expected);
    }
}

/// Row "majority disagrees with the best rank", `POL-209`: the majority wins, and its best member
/// vouches.
#[test]
fn majority_disagrees_with_the_best_rank() {
    let mut facts = facts([
        (node(1), provider(1, Role::Archive, drained(COMPLETE, 1))),
        (node(2), provider(3, Role::Archive, drained(COMPLETE, 2))),
        (node(3), provider(2, Role::Archive, drained(COMPLETE, 2))),
    ]);
    let followed = verdict(Rule::StrictMajority, &facts);
    assert_eq!(said(&followed), Some((node(3), COMPLETE)));
    let Verdict::Synced { convergence, .. } = followed else {
        panic!("two of three agree");
    };
    let Convergence::Diverged { camps } = convergence else {
        panic!("one does not");
    };
    let members: Vec<_> = camps.into_iter().map(|group| group.members).collect();
    assert_eq!(members, [vec![node(1)], vec![node(3), node(2)]]);
    let fourth = provider(4, Role::Archive, refused(None));
    facts.providers.insert(node(4), fourth);
    let even = verdict(Rule::StrictMajority, &facts);
    assert_matches!(even, Verdict::Diverged { .. }, "half is no majority");
}

/// `POL-209`: all drained providers of the role count, and the better of two groups wins.
#[test]
fn quorum_counts_a_role() {
    let mut facts = facts([
        (node(1), provider(1, Role::Replay, drained(from(50), 1))),
        (node(2), provider(2, Role::Archive, drained(COMPLETE, 1))),
        (node(3), provider(3, Role::Archive, streaming_since(0, 0))),
    ]);
    let two_archives = quorum(2, Some(Role::Archive));
    let pending = verdict(two_archives, &facts);
    assert_eq!(waiting(&pending), Some(&[node(3)][..]));
    let best = said(&verdict(quorum(2, None), &facts));
    assert_eq!(
        best,
        Some((node(2), COMPLETE)),
        "the deepest of the group speaks"
    );
    facts
        .providers
        .insert(node(3), provider(3, Role::Archive, Outcome::Lost));
    let reasons = [
        (node(1), Reason::RoleNotCounted),
        (node(2), Reason::NotEnough),
        (node(3), Reason::Lost),
    ];
    let ended = verdict(two_archives, &facts);
    assert_eq!(failure(&ended), Some((Failure::Exhausted, &reasons[..])));
}

/// `POL-210`: the number of agreeing providers.
#[test]
fn convergence_counts_providers_drained_in_the_same_state() {
    let archive = |outcome| provider(1, Role::Archive, outcome);
    let mut facts = facts([(node(1), archive(drained(COMPLETE, 1)))]);
    let convergence_of = |facts: &TestFacts| match storage_first(facts) {
        Verdict::Synced { convergence, .. } => convergence,
        other => panic!("{other:?}"),
    };
    assert_eq!(convergence_of(&facts), Convergence::Unverified);
    let sending = provider(9, Role::Replay, streaming_since(0, 0));
    facts.providers.insert(node(2), sending);
    facts
        .providers
        .insert(node(3), untrusted(drained(COMPLETE, 9)));
    assert_eq!(convergence_of(&facts), Convergence::Unverified);
    let replay = provider(7, Role::Replay, drained(from(50), 1));
    facts.providers.insert(node(4), replay);
    let with = 2;
    assert_eq!(convergence_of(&facts), Convergence::Converged { with });
}

//! Every combination of provider states, against the oracle.

use std::{assert_matches, num::NonZeroU32};

use osier_core::{Coverage, OrderKey, Role};

use super::oracle::oracle;
use crate::{
    Account, Contiguous, CutReason, LocalFacts, Outcome, Phase, ProviderWait, Rank, RefuseReason,
    Rule, Verdict, Voucher, next_to_ask,
    testing::{
        Drain, TestFacts, TestOutcome, TestProvider, at_ms, drained, facts, from, incomplete, node,
        place, provider, state, streaming_since, untrusted,
    },
    verdict,
};

/// Between the floors that the tests use: the lower one joins, the higher one leaves a gap.
const HELD: Contiguous = Contiguous::UpTo(place(100));

fn rules() -> Vec<Rule> {
    let quorum = |n, role| Rule::Quorum {
        n: NonZeroU32::new(n).unwrap(),
        role,
    };
    vec![
        Rule::StorageFirst,
        Rule::FirstTrusted,
        Rule::StrictMajority,
        quorum(1, None),
        quorum(2, None),
        quorum(2, Some(Role::Archive)),
        quorum(1, Some(Role::Replay)),
    ]
}

/// The terminal outcomes.
fn ends() -> Vec<TestOutcome> {
    vec![
        drained(Coverage::Complete, 1),
        drained(Coverage::Complete, 2),
        drained(from(50), 1),
        drained(from(150), 1),
        drained(from(150), 2),
        drained(
            Coverage::From {
                floor: OrderKey::MIN,
            },
            1,
        ),
        Outcome::Cut(CutReason::Missing { entries: 3 }),
        Outcome::Refused {
            reason: RefuseReason::Overloaded,
            retry_at: Some(at_ms(9)),
        },
        Outcome::Silent {
            phase: Phase::Sending,
        },
        Outcome::Lost,
    ]
}

/// Every provider state. Rank is assigned by position.
fn all_states() -> Vec<TestProvider> {
    let open = [Outcome::Unasked, streaming_since(0, 0)];
    let outcomes: Vec<_> = open.into_iter().chain(ends()).collect();
    let of_role = |role| outcomes.iter().map(move |o| provider(0, role, o.clone()));
    let mut states: Vec<_> = of_role(Role::Archive)
        .chain(of_role(Role::Replay))
        .collect();
    states.push(provider(0, Role::Peer, drained(Coverage::Complete, 1)));
    states.push(provider(0, Role::Peer, Outcome::Unasked));
    states.push(provider(0, Role::Archive, incomplete(1)));
    states.push(untrusted(drained(Coverage::Complete, 2)));
    let absent = [
        Outcome::Unasked,
        drained(Coverage::Complete, 2),
        Outcome::Lost,
    ];
    states.extend(absent.map(|outcome| TestProvider {
        connected: false,
        ..provider(0, Role::Archive, outcome)
    }));
    let unsettled = [
        (Account::Open, false, Outcome::Lost),
        (Account::Ahead, false, Outcome::Lost),
        (Account::Ahead, true, Outcome::Unasked),
        // Its new store has drained, but an earlier one had more.
        (Account::Ahead, true, drained(Coverage::Complete, 1)),
    ];
    states.extend(unsettled.map(|(account, connected, outcome)| TestProvider {
        connected,
        account,
        ..provider(0, Role::Archive, outcome)
    }));
    states.push(TestProvider {
        may_be_ahead: true,
        ..untrusted(Outcome::Unasked)
    });
    states
}

/// The states that differ most, for larger groups.
fn few_states() -> Vec<TestProvider> {
    let mut states = fewest_states();
    states.push(untrusted(drained(Coverage::Complete, 2)));
    states.extend([Account::Open, Account::Ahead].map(|account| TestProvider {
        connected: false,
        account,
        ..provider(0, Role::Archive, Outcome::Unasked)
    }));
    states.push(provider(0, Role::Replay, drained(from(150), 2)));
    states.push(provider(0, Role::Archive, incomplete(1)));
    states
}

fn fewest_states() -> Vec<TestProvider> {
    vec![
        provider(0, Role::Archive, Outcome::Unasked),
        provider(0, Role::Archive, drained(Coverage::Complete, 1)),
        provider(0, Role::Archive, drained(Coverage::Complete, 2)),
        provider(0, Role::Archive, Outcome::Cut(CutReason::Closed)),
        provider(
            0,
            Role::Archive,
            Outcome::Silent {
                phase: Phase::Hello,
            },
        ),
        provider(0, Role::Replay, streaming_since(0, 0)),
        provider(0, Role::Replay, drained(from(50), 1)),
    ]
}

/// Calls `check` with every assignment of `states` to `count` providers. Ranks either reverse the
/// node id order or are equal, so that role and id decide.
fn each_group(states: &[TestProvider], count: u32, mut check: impl FnMut(&mut TestFacts)) {
    for ranked in [true, false] {
        for case in 0..states.len().pow(count) {
            let state = |i: u32| &states[case / states.len().pow(i) % states.len()];
            let provider = |i: u32| {
                let mut provider = state(i).clone();
                let rank = if ranked { count - i } else { 7 };
                if let Some(standing) = &mut provider.trust {
                    standing.rank = Rank::new(u16::try_from(rank).unwrap());
                }
                (node(i.into()), provider)
            };
            check(&mut facts((0..count).map(provider)));
        }
    }
}

fn compare(facts: &mut TestFacts, rules: &[Rule]) {
    for rule in rules {
        for provider_wait in [ProviderWait::Ongoing, ProviderWait::Over] {
            facts.provider_wait = provider_wait;
            let verdict = verdict(*rule, facts);
            assert_eq!(verdict, oracle(*rule, facts), "{rule} {facts:#?}");
            assert_truthful(*rule, &verdict, facts);
            assert_not_stuck(*rule, &verdict, facts);
        }
    }
}

/// `POL-202`, `POL-5`, `POL-209`: a verdict relies on an eligible voucher.
fn assert_truthful(rule: Rule, verdict: &Verdict<Drain>, facts: &TestFacts) {
    let trusted = facts.providers.values().filter(|p| p.trust.is_some());
    let open = trusted
        .filter(|p| p.connected && p.outcome.is_open())
        .count();
    assert_eq!(verdict.still_pending(), u32::try_from(open).unwrap());
    let Verdict::Synced { by, coverage, .. } = verdict else {
        return;
    };
    let accounts = facts.providers.values().map(|provider| provider.account);
    let worst = accounts.fold(facts.me.account, Account::max);
    let Voucher::Provider { node, proof } = by else {
        assert!(facts.me.has_everything && !facts.me.is_checking_bucket);
        assert_eq!(worst, Account::Settled);
        return;
    };
    if *coverage == Coverage::Complete && worst == Account::Ahead {
        assert_matches!(rule, Rule::StrictMajority | Rule::Quorum { .. });
    }
    let voucher = &facts.providers[node];
    assert!(voucher.connected);
    assert_eq!(voucher.outcome, Outcome::Drained(*proof));
    let is_archive = voucher.trust.unwrap().role == Role::Archive;
    let is_whole = proof.coverage == Coverage::Complete && proof.completeness.is_complete();
    assert_eq!(*coverage == Coverage::Complete, is_archive && is_whole);
    assert!(proof.coverage.reaches(coverage));
}

/// `POL-17`, `POL-210`: every wait can end, and every failure has reasons. An awaited provider is
/// in a session, about to be asked, or queued behind one that is.
fn assert_not_stuck(rule: Rule, verdict: &Verdict<Drain>, facts: &TestFacts) {
    let streams = |p: &TestProvider| matches!(p.outcome, Outcome::Streaming { .. });
    let is_busy = facts.providers.values().any(|p| p.connected && streams(p));
    match verdict {
        Verdict::Pending { waiting, .. } if waiting.is_empty() => {
            assert!(facts.provider_wait == ProviderWait::Ongoing || facts.me.is_checking_bucket);
        }
        Verdict::Pending { waiting, .. } if !is_busy => {
            let asked = next_to_ask(rule, facts, at_ms(0), 1);
            assert!(
                !asked.is_empty(),
                "{rule} waits for {waiting:?} and asks nobody"
            );
            // A starting archive also asks its known peers.
            let starts = facts.me.has_everything && facts.provider_wait == ProviderWait::Ongoing;
            let is_extra = |node: &&_| starts && facts.providers[*node].may_be_ahead;
            let planned: Vec<_> = asked.iter().filter(|node| !is_extra(node)).collect();
            assert!(planned.len() <= 1);
            assert!(
                starts
                    || planned
                        .iter()
                        .all(|node| facts.providers[*node].trust.is_some())
            );
        }
        Verdict::Failed { reasons, .. } => {
            let trusted = facts.providers.values().filter(|p| p.trust.is_some());
            assert_eq!(reasons.len(), trusted.count());
        }
        _ => {}
    }
}

#[test]
fn up_to_two_providers_in_every_state() {
    for count in 0..=2 {
        each_group(&all_states(), count, |facts| {
            for (has_everything, is_behind) in [(true, false), (true, true), (false, false)] {
                for held in [HELD, Contiguous::Nothing] {
                    facts.me = LocalFacts {
                        has_everything,
                        is_behind,
                        account: Account::Settled,
                        is_checking_bucket: false,
                        state: state(1),
                        held,
                    };
                    compare(facts, &rules());
                }
            }
        });
    }
}

#[test]
fn up_to_two_providers_of_a_node_that_may_have_lost_entries() {
    let doubts = [
        (Account::Open, false),
        (Account::Ahead, false),
        (Account::Settled, true),
        (Account::Ahead, true),
    ];
    for count in 0..=2 {
        each_group(&all_states(), count, |facts| {
            for has_everything in [true, false] {
                for (account, is_checking_bucket) in doubts {
                    facts.me = LocalFacts {
                        has_everything,
                        account,
                        is_checking_bucket,
                        ..facts.me
                    };
                    compare(facts, &rules());
                }
            }
        });
    }
}

#[test]
fn three_providers_in_every_state() {
    each_group(&all_states(), 3, |facts| {
        facts.me.held = HELD;
        compare(facts, &rules());
    });
}

#[test]
fn four_providers_in_the_states_that_differ_most() {
    each_group(&few_states(), 4, |facts| {
        facts.me.held = HELD;
        compare(facts, &rules());
    });
}

#[test]
fn five_providers_in_the_states_that_differ_most() {
    each_group(&fewest_states(), 5, |facts| {
        facts.me.held = HELD;
        compare(facts, &rules());
    });
}

/// No session result retracts a verdict, except one with a floor while announced entries are
/// missing. Unless the rule requires agreement, none reduces its coverage either.
#[test]
fn another_finished_session_never_retracts_synced() {
    each_group(&few_states(), 3, |facts| {
        facts.me.held = HELD;
        for rule in rules() {
            let Verdict::Synced { coverage, .. } = verdict(rule, facts) else {
                continue;
            };
            let is_open =
                |provider: &TestProvider| provider.connected && provider.outcome.is_open();
            let all = facts.providers.iter();
            let open: Vec<_> = all.filter(|(_, p)| is_open(p)).map(|(n, _)| *n).collect();
            for (node, end) in open
                .iter()
                .flat_map(|n| ends().into_iter().map(move |e| (n, e)))
            {
                let mut later = facts.clone();
                later.providers.get_mut(node).unwrap().outcome = end;
                let Verdict::Synced { coverage: then, .. } = verdict(rule, &later) else {
                    let is_ahead = |provider: &TestProvider| provider.account == Account::Ahead;
                    assert!(
                        coverage != Coverage::Complete && facts.providers.values().any(is_ahead),
                        "{rule} withdrew: {facts:#?} to {later:#?}"
                    );
                    continue;
                };
                assert!(rule.requires_agreement() || then.reaches(&coverage));
            }
        }
    });
}

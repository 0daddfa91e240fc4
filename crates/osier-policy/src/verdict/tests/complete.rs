//! Completeness in common situations (`POL-5`).

use std::assert_matches;

use osier_core::Role;

use super::{COMPLETE, failure, said, storage_first, waiting};
use crate::{
    Account, Failure, Outcome, Phase, ProviderWait, Reason, Rule, Verdict, Voucher,
    confirming_archive,
    testing::{
        TestFacts, TestOutcome, TestProvider, drained, facts, from, incomplete, node, outdated,
        provider, streaming_since, trusted, untrusted,
    },
    unseen, verdict,
};

/// An archive with the whole history and these providers.
fn archive(providers: impl IntoIterator<Item = (u64, TestProvider)>) -> TestFacts {
    let providers = providers.into_iter();
    let mut facts = facts(providers.map(|(n, provider)| (node(n), provider)));
    facts.me.has_everything = true;
    facts
}

/// An archive that cannot be reached.
fn away(account: Account) -> TestProvider {
    TestProvider {
        connected: false,
        account,
        ..trusted(Outcome::Lost)
    }
}

fn is_complete_by_itself(facts: &TestFacts) -> bool {
    let by_itself = |verdict: &Verdict<_>| matches!(verdict, Verdict::Synced { by: Voucher::Own, coverage, .. } if *coverage == COMPLETE);
    by_itself(&storage_first(facts))
}

#[test]
fn an_archive_that_never_had_everything_cannot_confirm_completeness() {
    let mut facts = facts([(node(1), trusted(incomplete(1)))]);
    let reasons = [(node(1), Reason::Incomplete)];
    for rule in [Rule::StorageFirst, Rule::FirstTrusted, Rule::StrictMajority] {
        let verdict = verdict(rule, &facts);
        assert_eq!(failure(&verdict), Some((Failure::Exhausted, &reasons[..])));
    }
    facts.provider_wait = ProviderWait::Ongoing;
    assert_eq!(
        waiting(&storage_first(&facts)),
        Some(&[][..]),
        "it may get the rest during the provider wait"
    );
}

#[test]
fn an_outdated_archive_counts_only_together_with_those_that_it_has_not_seen() {
    let mut facts = facts([
        (node(1), trusted(outdated(2))),
        (node(2), away(Account::Open)),
    ]);
    let reasons = [(node(1), Reason::Incomplete), (node(2), Reason::Lost)];
    assert_eq!(
        failure(&storage_first(&facts)),
        Some((Failure::Exhausted, &reasons[..]))
    );
    facts.providers.insert(node(2), trusted(outdated(3)));
    assert_eq!(said(&storage_first(&facts)), Some((node(1), COMPLETE)));
}

#[test]
fn an_archive_that_still_sends_is_waited_for_beside_a_complete_one() {
    let mut facts = facts([
        (node(1), trusted(drained(COMPLETE, 1))),
        (node(2), trusted(streaming_since(0, 0))),
    ]);
    assert_eq!(waiting(&storage_first(&facts)), Some(&[node(2)][..]));
    let second = |outcome| (node(2), trusted(outcome));
    let ends = [
        drained(COMPLETE, 1),
        incomplete(2),
        Outcome::Silent {
            phase: Phase::Sending,
        },
        // It would take more than an hour.
        Outcome::Streaming {
            since: crate::testing::at_ms(0),
            last_progress: crate::testing::at_ms(0),
            phase: Phase::Crawling,
        },
    ];
    for end in ends {
        facts.providers.extend([second(end)]);
        assert_eq!(said(&storage_first(&facts)), Some((node(1), COMPLETE)));
    }
}

#[test]
fn an_owner_that_lost_its_store_is_complete_only_by_an_archive() {
    let replay = provider(1, Role::Replay, drained(from(50), 1));
    let mut facts = facts([(node(1), replay)]);
    assert_eq!(said(&storage_first(&facts)), Some((node(1), from(50))));
    facts
        .providers
        .extend([(node(2), trusted(drained(COMPLETE, 1)))]);
    assert_eq!(said(&storage_first(&facts)), Some((node(2), COMPLETE)));
}

#[test]
fn an_owner_that_starts_compares_with_known_peers_first() {
    let known = TestProvider {
        may_be_ahead: true,
        ..untrusted(Outcome::Unasked)
    };
    let mut facts = archive([(1, known.clone()), (2, untrusted(Outcome::Unasked))]);
    facts.provider_wait = ProviderWait::Ongoing;
    assert_eq!(waiting(&storage_first(&facts)), Some(&[node(1)][..]));
    for outcome in [drained(COMPLETE, 2), Outcome::Lost] {
        let asked = TestProvider {
            outcome,
            ..known.clone()
        };
        facts.providers.extend([(node(1), asked)]);
        assert!(is_complete_by_itself(&facts));
    }
    facts.providers.extend([(node(1), known)]);
    facts.provider_wait = ProviderWait::Over;
    assert!(is_complete_by_itself(&facts), "it waits for 5 s at most");
}

#[test]
fn an_archive_stays_complete_when_others_were_seen_to_leave() {
    assert!(is_complete_by_itself(&archive([])), "there are no others");
    assert!(is_complete_by_itself(&archive([(
        1,
        away(Account::Settled)
    )])));
    let writer = provider(9, Role::Peer, Outcome::Lost);
    assert!(is_complete_by_itself(&archive([
        (1, away(Account::Settled)),
        (2, writer)
    ])));
}

#[test]
fn an_archive_that_may_have_missed_something_is_not_complete() {
    let alone = archive([(1, away(Account::Settled)), (2, away(Account::Open))]);
    let (failure, _) = failure(&storage_first(&alone)).unwrap();
    assert_eq!(failure, Failure::NoProvider);
    let silent = Outcome::Silent {
        phase: Phase::Hello,
    };
    let silent = TestProvider {
        account: Account::Open,
        ..trusted(silent)
    };
    let beside = archive([(1, away(Account::Settled)), (2, silent)]);
    assert_ne!(super::failure(&storage_first(&beside)), None);
}

#[test]
fn an_archive_that_is_behind_asks_writers_before_it_vouches() {
    let writer = |outcome| provider(1, Role::Peer, outcome);
    let mut facts = archive([(1, writer(Outcome::Unasked))]);
    assert!(is_complete_by_itself(&facts));
    facts.me.is_behind = true;
    assert_eq!(waiting(&storage_first(&facts)), Some(&[node(1)][..]));
    facts.providers.extend([(node(1), writer(Outcome::Lost))]);
    assert!(is_complete_by_itself(&facts));
}

/// Agreement rules accept the node alone only if it knows no providers.
#[test]
fn stricter_rules_ask_others() {
    let rule = Rule::StrictMajority;
    assert_matches!(
        verdict(rule, &archive([])),
        Verdict::Synced {
            by: Voucher::Own,
            ..
        }
    );
    assert!(failure(&verdict(rule, &archive([(1, away(Account::Settled))]))).is_some());
}

/// An archive that has announced entries which are not held.
fn ahead(outcome: TestOutcome) -> TestProvider {
    TestProvider {
        account: Account::Ahead,
        ..trusted(outcome)
    }
}

#[test]
fn an_older_archive_cannot_confirm_after_another_announced_more() {
    let older = (node(1), trusted(drained(COMPLETE, 1)));
    let mut facts = facts([older, (node(2), away(Account::Ahead))]);
    let reasons = [(node(1), Reason::Outdone), (node(2), Reason::Lost)];
    for rule in [Rule::StorageFirst, Rule::FirstTrusted] {
        let verdict = verdict(rule, &facts);
        assert_eq!(failure(&verdict), Some((Failure::Exhausted, &reasons[..])));
    }
    assert_eq!(confirming_archive(Rule::StorageFirst, &facts), None);

    facts.providers.insert(node(2), ahead(Outcome::Unasked));
    let first_trusted = verdict(Rule::FirstTrusted, &facts);
    assert_eq!(waiting(&first_trusted), Some(&[node(2)][..]));

    // The complete archive answers for one that has announced nothing more.
    facts.providers.insert(node(2), away(Account::Open));
    assert_eq!(said(&storage_first(&facts)), Some((node(1), COMPLETE)));
    assert_eq!(
        confirming_archive(Rule::StorageFirst, &facts),
        Some(node(1))
    );
}

/// `POL-206`.
#[test]
fn a_majority_outvotes_an_announcement_but_a_tie_does_not() {
    let agreeing = |n| (node(n), trusted(drained(COMPLETE, 1)));
    let mut facts = facts([agreeing(1), (node(3), away(Account::Ahead))]);
    assert_eq!(said(&verdict(Rule::StrictMajority, &facts)), None);
    assert_eq!(confirming_archive(Rule::StrictMajority, &facts), None);
    facts.providers.extend([agreeing(2)]);
    assert_eq!(
        confirming_archive(Rule::StrictMajority, &facts),
        Some(node(1))
    );
    assert_eq!(confirming_archive(Rule::StorageFirst, &facts), None);
    let by_majority = verdict(Rule::StrictMajority, &facts);
    assert_eq!(said(&by_majority), Some((node(1), COMPLETE)));
    assert_eq!(said(&storage_first(&facts)), None);
}

/// `POL-206`.
#[test]
fn an_archive_does_not_outvote_its_own_announcement() {
    let facts = facts([
        (node(1), trusted(drained(COMPLETE, 1))),
        (node(2), ahead(drained(COMPLETE, 1))),
    ]);
    assert_eq!(said(&verdict(Rule::StrictMajority, &facts)), None);
}

/// `POL-206`.
#[test]
fn an_archive_with_an_absent_store_outvotes_nobody() {
    let rolled_back = TestProvider {
        absence: crate::Absence {
            has_absent_store: true,
            has_open_store: false,
        },
        ..trusted(drained(COMPLETE, 1))
    };
    let mut facts = facts([
        (node(1), trusted(drained(COMPLETE, 1))),
        (node(2), rolled_back),
    ]);
    assert!(said(&verdict(Rule::StrictMajority, &facts)).is_some());
    facts.providers.insert(node(3), away(Account::Ahead));
    assert_eq!(said(&verdict(Rule::StrictMajority, &facts)), None);
}

#[test]
fn a_new_store_does_not_stand_in_for_an_unseen_one() {
    for wiped in [trusted(incomplete(1)), ahead(outdated(1))] {
        let facts = facts([(node(1), trusted(outdated(2))), (node(2), wiped)]);
        assert_eq!(said(&storage_first(&facts)), None);
        assert_eq!(confirming_archive(Rule::StorageFirst, &facts), None);
    }
}

/// `STO-215`.
#[test]
fn outdated_archives_do_not_account_for_an_earlier_store_of_this_node() {
    let mut facts = facts([
        (node(1), trusted(outdated(2))),
        (node(2), trusted(outdated(1))),
    ]);
    assert!(confirming_archive(Rule::StorageFirst, &facts).is_some());
    facts.me.account = Account::Open;
    assert_eq!(confirming_archive(Rule::StorageFirst, &facts), None);

    let complete = trusted(drained(COMPLETE, 1));
    facts.providers.insert(node(2), complete);
    assert_eq!(
        confirming_archive(Rule::StorageFirst, &facts),
        Some(node(2))
    );
}

#[test]
fn an_archive_answers_neither_for_its_earlier_store_nor_before_its_bucket() {
    let mut facts = archive([]);
    for account in [Account::Open, Account::Ahead] {
        facts.me.account = account;
        assert!(failure(&storage_first(&facts)).is_some());
    }
    facts.me.account = Account::Settled;
    facts.me.is_checking_bucket = true;
    assert_eq!(waiting(&storage_first(&facts)), Some(&[][..]));
}

/// `CMP-3`.
#[test]
fn a_marker_lists_the_archives_that_are_not_accounted_for() {
    let mut facts = archive([
        (1, away(Account::Settled)),
        (2, away(Account::Open)),
        (3, away(Account::Ahead)),
    ]);
    assert_eq!(unseen(Rule::StrictMajority, &facts), [node(2), node(3)]);
    facts
        .providers
        .insert(node(4), trusted(drained(COMPLETE, 1)));
    assert_eq!(unseen(Rule::StorageFirst, &facts), [node(3)]);
    assert_eq!(unseen(Rule::StrictMajority, &facts), [], "two against one");
}

/// `POL-206`.
#[test]
fn an_archive_that_is_ahead_has_no_vote_on_a_marker() {
    let mut ahead = trusted(drained(COMPLETE, 1));
    ahead.account = Account::Ahead;
    let facts = archive([(1, ahead)]);
    assert_eq!(unseen(Rule::StrictMajority, &facts), [node(1)]);
}

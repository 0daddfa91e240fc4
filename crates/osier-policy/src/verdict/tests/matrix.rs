//! The matrix rows about a single answer.

use osier_core::{Coverage, NodeId, OrderKey, Role};

use super::{COMPLETE, failure, refused, said, storage_first, waiting};
use crate::{
    Contiguous, CutReason, Failure, Outcome, Phase, ProviderWait, Rank, Reason, Rule, Standing,
    TrustList,
    testing::{drained, facts, from, node, place, provider, streaming_since, untrusted},
    verdict,
};

/// Row "replay only", `POL-208`: the floor is reported even if nothing was pruned.
#[test]
fn replay_only_is_never_complete() {
    let mut facts = facts([(node(1), provider(1, Role::Replay, drained(from(50), 1)))]);
    assert_eq!(said(&storage_first(&facts)), Some((node(1), from(50))));
    facts.providers.get_mut(&node(1)).unwrap().outcome = drained(COMPLETE, 1);
    let whole = Coverage::From {
        floor: OrderKey::MIN,
    };
    for rule in [Rule::StorageFirst, Rule::FirstTrusted, Rule::StrictMajority] {
        assert_eq!(said(&verdict(rule, &facts)), Some((node(1), whole)));
    }
}

/// `POL-209`: a replay node whose floor is above the local history leaves a reported gap.
#[test]
fn a_floor_above_the_held_history_is_too_shallow() {
    let mut facts = facts([(node(1), provider(1, Role::Replay, drained(from(150), 1)))]);
    facts.me.held = Contiguous::UpTo(place(149));
    let floor = place(150);
    let reasons = [(node(1), Reason::TooShallow { floor })];
    let expected = Some((Failure::Exhausted, &reasons[..]));
    assert_eq!(failure(&storage_first(&facts)), expected);
    facts.me.held = Contiguous::UpTo(floor);
    assert_eq!(said(&storage_first(&facts)), Some((node(1), from(150))));
    facts.me.held = Contiguous::UpTo(place(149));
    let deeper = provider(9, Role::Peer, drained(from(10), 1));
    facts.providers.insert(node(2), deeper);
    assert_eq!(said(&storage_first(&facts)), Some((node(2), from(10))));
}

/// Row "archive appears later", `POL-209`: from a floor, pending, complete.
#[test]
fn archive_that_appears_later_completes() {
    let mut facts = facts([(node(1), provider(1, Role::Replay, drained(from(50), 1)))]);
    assert_eq!(said(&storage_first(&facts)), Some((node(1), from(50))));
    for open in [Outcome::Unasked, streaming_since(0, 0)] {
        facts
            .providers
            .insert(node(2), provider(2, Role::Archive, open));
        let verdict = storage_first(&facts);
        assert_eq!(waiting(&verdict), Some(&[node(2)][..]));
        assert_eq!(verdict.still_pending(), 1);
    }
    let archive = provider(2, Role::Archive, drained(COMPLETE, 1));
    facts.providers.insert(node(2), archive);
    assert_eq!(said(&storage_first(&facts)), Some((node(2), COMPLETE)));
}

/// Row "archive dies, replay remains", `POL-202`, `POL-209`: in whatever way it dies.
#[test]
fn replay_remains_when_the_archive_dies() {
    let ends = [
        Outcome::Lost,
        Outcome::Cut(CutReason::Missing { entries: 600 }),
        refused(Some(70_000)),
        Outcome::Silent {
            phase: Phase::Sending,
        },
    ];
    let mut facts = facts([
        (node(1), provider(1, Role::Archive, streaming_since(0, 0))),
        (node(2), provider(2, Role::Replay, drained(from(50), 1))),
    ]);
    for end in ends {
        facts
            .providers
            .insert(node(1), provider(1, Role::Archive, end));
        assert_eq!(said(&storage_first(&facts)), Some((node(2), from(50))));
    }
    let mut gone = provider(1, Role::Archive, drained(COMPLETE, 1));
    gone.connected = false;
    facts.providers.insert(node(1), gone);
    let verdict = storage_first(&facts);
    assert_eq!(said(&verdict), Some((node(2), from(50))));
    assert_eq!(verdict.still_pending(), 0);
}

/// Row "provider never answers", `POL-216`: its deadline frees the rule, and a late marker counts.
#[test]
fn silent_provider_steps_aside_until_its_marker_comes() {
    let silent = || Outcome::Silent {
        phase: Phase::Hello,
    };
    let mut facts = facts([(node(1), provider(1, Role::Archive, silent()))]);
    let reason = Reason::Silent {
        phase: Phase::Hello,
    };
    let reasons = [(node(1), reason)];
    let exhausted = Some((Failure::Exhausted, &reasons[..]));
    for rule in [Rule::StorageFirst, Rule::StrictMajority] {
        assert_eq!(failure(&verdict(rule, &facts)), exhausted);
    }
    facts
        .providers
        .insert(node(2), provider(2, Role::Archive, silent()));
    let replay = provider(3, Role::Replay, drained(from(50), 1));
    facts.providers.insert(node(3), replay);
    let majority = verdict(Rule::StrictMajority, &facts);
    assert_eq!(said(&majority), Some((node(3), from(50))));
    let late = provider(1, Role::Archive, drained(COMPLETE, 1));
    facts.providers.insert(node(1), late);
    assert_eq!(said(&storage_first(&facts)), Some((node(1), COMPLETE)));
}

const ARCHIVE: Standing = Standing {
    rank: Rank::new(5),
    role: Role::Archive,
};

/// The voucher under this trust list, given an absent owner and a drained node 2.
fn counts(trust: &TrustList) -> Option<NodeId> {
    let mut facts = facts([
        (node(1), provider(100, Role::Archive, Outcome::Unasked)),
        (node(2), untrusted(drained(COMPLETE, 1))),
    ]);
    facts.providers.get_mut(&node(1)).unwrap().connected = false;
    for (node, provider) in &mut facts.providers {
        provider.trust = trust.trusted(*node);
    }
    said(&storage_first(&facts)).map(|(node, _)| node)
}

/// A drained provider counts from the moment it is trusted (`POL-203`).
#[test]
fn grant_during_session() {
    let mut trust = TrustList::new(node(1));
    assert_eq!(counts(&trust), None);
    trust.set_grants([(node(2), ARCHIVE)]);
    assert_eq!(counts(&trust), Some(node(2)));
}

/// A provider stops counting as soon as it is revoked.
#[test]
fn revoke_during_session() {
    let mut trust = TrustList::new(node(1));
    trust.set_grants([(node(2), ARCHIVE)]);
    assert_eq!(counts(&trust), Some(node(2)));
    trust.set_grants([]);
    assert_eq!(counts(&trust), None);
}

/// The local trust list overrides the owner.
#[test]
fn trust_list_edited_during_session() {
    let mut trust = TrustList::new(node(1));
    trust.trust(node(2), ARCHIVE).unwrap();
    assert_eq!(counts(&trust), Some(node(2)), "trusted here");
    trust.set_grants([(node(2), ARCHIVE)]);
    trust.distrust(node(2)).unwrap();
    assert_eq!(counts(&trust), None, "denied here");
}

/// Row "no network, then network", `POL-214`, `POL-210`: searching, not found, then found.
#[test]
fn no_network_then_network() {
    let mut owner = provider(100, Role::Archive, Outcome::Unasked);
    owner.connected = false;
    let mut facts = facts([(node(1), owner)]);
    facts.provider_wait = ProviderWait::Ongoing;
    assert_eq!(waiting(&storage_first(&facts)), Some(&[][..]));
    facts.provider_wait = ProviderWait::Over;
    let reasons = [(node(1), Reason::NotConnected)];
    let nobody = Some((Failure::NoProvider, &reasons[..]));
    assert_eq!(failure(&storage_first(&facts)), nobody);
    facts.providers.get_mut(&node(1)).unwrap().connected = true;
    assert_eq!(waiting(&storage_first(&facts)), Some(&[node(1)][..]));
    facts.providers.get_mut(&node(1)).unwrap().outcome = drained(COMPLETE, 0);
    assert_eq!(said(&storage_first(&facts)), Some((node(1), COMPLETE)));
}

/// `POL-214`: one refusal is not final while another provider may connect.
#[test]
fn failure_is_deferred_while_another_provider_may_connect() {
    let mut late = provider(2, Role::Archive, Outcome::Unasked);
    late.connected = false;
    let mut facts = facts([
        (node(1), provider(1, Role::Archive, refused(None))),
        (node(2), late),
    ]);
    facts.provider_wait = ProviderWait::Ongoing;
    assert_eq!(waiting(&storage_first(&facts)), Some(&[][..]));
    facts.provider_wait = ProviderWait::Over;
    let verdict = storage_first(&facts);
    let (failure, _) = failure(&verdict).unwrap();
    assert_eq!(failure, Failure::Exhausted);
}

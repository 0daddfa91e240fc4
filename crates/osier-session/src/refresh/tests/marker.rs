//! The marker's signature, and each of its fields.

use super::*;

/// `CMP-6`.
#[test]
fn a_marker_needs_the_providers_signature() {
    let case = stale();
    for corrupt in corruptions(marker_of(&mut case.run().flights[ANSWER])) {
        let outcome = case.tampered(ANSWER, |answer| *marker_of(answer) = corrupt);
        assert_eq!(outcome.failure(), fault(Violation::MarkerSignature));
    }
    let outcome = case.tampered(ANSWER, |answer| resign(marker_of(answer), 9, |_| {}));
    assert_eq!(outcome.failure(), fault(Violation::MarkerSigner));
}

/// `CMP-6`, `LGT-7`.
#[test]
fn a_marker_for_anything_else_is_a_fault() {
    let changes: [(Edit<RefreshMarker>, _); _] = [
        (
            |marker| marker.topic = osier_core::testing::topic(),
            Violation::MarkerTopic,
        ),
        (
            |marker| marker.requester = secret(9).node_id(),
            Violation::MarkerRequester,
        ),
        (
            |marker| marker.request = OTHER_REQUEST,
            Violation::MarkerRequest,
        ),
    ];
    for (change, violation) in changes {
        assert_eq!(stale().with_marker(change).failure(), fault(violation));
    }
}

/// `LGT-2`, `CMP-7`.
#[test]
fn a_pruned_snapshot_or_a_malformed_completeness_is_a_fault() {
    let outcome =
        stale().with_marker(|marker| marker.summary.coverage = cache_coverage(Some(at(1))));
    assert_eq!(outcome.failure(), fault(Violation::MarkerContent));
    let outcome = stale().with_marker(|marker| {
        marker.completeness = Completeness::Outdated {
            complete_until: at(1),
            unseen: vec![NodeId::NOBODY; 2],
        };
    });
    assert_eq!(outcome.failure(), fault(Violation::MarkerContent));
}

/// `LGT-6`.
#[test]
fn a_range_that_was_not_compared_cannot_differ() {
    let outcome = current().with_marker(|marker| marker.differing = 0b10);
    assert_eq!(outcome.failure(), fault(Violation::MarkerContent));
    for range in [3, 31] {
        let outcome = stale().with_marker(|marker| marker.differing |= 1 << range);
        assert_eq!(outcome.failure(), fault(Violation::MarkerContent));
    }
}

/// `LGT-6`, `LGT-14`.
#[test]
fn a_cache_cannot_be_larger_than_the_snapshot() {
    let outcome = stale().with_marker(|marker| marker.summary.set = sum(&theirs()[6..]));
    assert_eq!(outcome.failure(), fault(Violation::MarkerContent));
}

/// `LGT-4`.
#[test]
fn a_floor_is_lowered_only_on_request() {
    for floor in [None, Some(at(119))] {
        let outcome = stale().with_marker(|marker| marker.floor = floor);
        assert_eq!(outcome.failure(), fault(Violation::MarkerContent));
    }
}

/// `LGT-4`.
#[test]
fn only_a_complete_provider_lowers_a_floor() {
    let mut case = Case::new(Some(180), &theirs()[8..], &theirs());
    assert_eq!(case.run().result().floor, Some(at(180)));
    case.goal().may_deepen = true;
    assert_eq!(case.run().result().floor, Some(at(141)));
    let outcome = case.with_marker(|marker| marker.completeness = Completeness::Partial);
    assert_eq!(outcome.failure(), fault(Violation::MarkerContent));
    case.pair.completeness = Completeness::Partial;
    assert_eq!(case.run().result().floor, Some(at(180)));
}

/// `LGT-7`.
#[test]
fn a_marker_that_does_not_add_up_is_cut() {
    let changes: [Edit<RefreshMarker>; _] = [
        |marker| marker.floor = Some(at(151)),
        |marker| marker.floor = Some(at(u64::MAX)),
        |marker| marker.cached = Some(SetSum::EMPTY),
        |marker| marker.cached = Some(sum(&theirs()[..5])),
        |marker| marker.cached = marker.cached.map(|set| SetSum::from_parts(6, *set.sum())),
        |marker| marker.differing |= 0b10,
        |marker| (marker.cached, marker.differing) = (None, 0),
    ];
    let case = Case::new(Some(141), &theirs()[5..8], &theirs());
    assert_eq!(
        case.run().evidence().received(),
        2,
        "an equal range does not travel"
    );
    for change in changes {
        assert_eq!(case.with_marker(change).failure(), cut(CutReason::Set));
    }
    case.pair.client.insert(&written(4, [155])[0]);
    let outcome = case.with_marker(|marker| marker.differing &= !0b10);
    assert_eq!(outcome.failure(), cut(CutReason::Set));
}

/// `LGT-4`, `LGT-7`.
#[test]
fn a_cache_without_a_floor_must_be_the_whole_snapshot() {
    let case = Case::new(None, &[], &theirs()[..5]);
    assert!(case.run().evidence().coverage().is_complete());
    let outcome = case.with_marker(|marker| marker.summary.set = sum(&theirs()));
    assert_eq!(outcome.failure(), cut(CutReason::Set));
}

/// `LGT-5`.
#[test]
fn a_marker_that_compares_nothing_must_name_the_matched_set_and_floor() {
    let case = current();
    case.pair.client.insert(&theirs()[0]);
    let result = case.run().result();
    assert!(!result.is_trimmed);
    assert_eq!(result.evicted, []);
    let outcome = case.with_marker(|marker| marker.summary.set.insert(&EntryHash::MAX));
    assert_eq!(outcome.failure(), cut(CutReason::Set));
    let outcome = case.with_marker(|marker| marker.floor = Some(at(142)));
    assert_eq!(outcome.failure(), cut(CutReason::Set));
}

/// `SES-10`, `LGT-6`.
#[test]
fn a_wrong_count_gives_no_evidence() {
    for (entries, end) in [
        (0, cut(CutReason::Set)),
        (4, fault(Violation::TooManyEntries)),
        (6, ClientEnd::Lost),
        (u64::MAX, ClientEnd::Lost),
    ] {
        assert_eq!(
            stale()
                .with_marker(|marker| marker.entries = entries)
                .failure(),
            end
        );
    }
}

/// `LGT-7`, `LGT-9`: positions that are not written yet would count as archived.
#[test]
fn a_last_seq_beyond_the_clients_needs_its_entry() {
    for last in [4, 1_000, u64::MAX] {
        let outcome = stale().with_marker(|marker| marker.own_last = Some(seq(last)));
        assert_eq!(outcome.failure(), cut(CutReason::Set));
    }
    let outcome = current().with_marker(|marker| marker.own_last = Some(Seq::FIRST));
    assert_eq!(outcome.failure(), cut(CutReason::Set));
}

/// `LGT-9`.
#[test]
fn no_last_seq_evicts_a_pending_entry() {
    let outcome = stale().with_marker(|marker| marker.own_last = Some(seq(3)));
    assert_eq!(outcome.result().evicted, stale().run().result().evicted);
    assert_eq!(outcome.result().own_evicted, []);
    assert_eq!(outcome.ingested, own()[1..]);

    // The provider seems rolled back. No constructor makes a zero, but the wire can carry one.
    for last in [None, decode_canonical("seq", &[0], 1).ok()] {
        let outcome = stale().with_marker(|marker| marker.own_last = last);
        assert_eq!(outcome.result().evicted, hashes(&theirs()[2..5]));
        assert_eq!(outcome.ingested, own());
    }
}

/// `LGT-6`: the client has nothing to compare these with.
#[test]
fn what_a_provider_says_of_itself_is_passed_on() {
    let session = SessionId::from_bytes([0; 16]);
    let outcome = stale().with_marker(|marker| {
        marker.session = session;
        marker.role = Role::Peer;
        marker.completeness = Completeness::Partial;
        marker.summary = Summary {
            set: marker.summary.set,
            ..Summary::empty()
        };
    });
    assert_eq!(outcome.result(), stale().run().result());
    assert_eq!(outcome.evidence().session(), session);
    assert_eq!(outcome.evidence().state(), Summary::empty().state);
    assert_eq!(*outcome.evidence().completeness(), Completeness::Partial);
}

//! The client's messages, as the provider sees them.

use super::*;
use crate::{
    Hello,
    limit::{CACHE_RANGES_MAX, DELIVERY_ENTRIES_MAX, TEXT_WANTED_MAX},
};

fn with_request(change: impl FnOnce(&mut Refresh)) -> Outcome {
    stale().tampered(REQUEST, |request| match &mut request[1] {
        Message::Refresh(refresh) => change(refresh),
        other => panic!("{other:?}"),
    })
}

fn with_hello(change: impl FnOnce(&mut Hello)) -> Outcome {
    stale().tampered(REQUEST, |request| match &mut request[0] {
        Message::Hello(hello) => change(hello),
        other => panic!("{other:?}"),
    })
}

fn divide(refresh: &mut Refresh, bounds: usize) {
    refresh.bounds = (171..).take(bounds).map(at).collect();
    refresh.digests.resize(bounds + 2, Digest::of_hashes(&[]));
}

fn out_of_place(message: &'static str) -> Fault {
    Fault::unexpected(message, "serving a light node")
}

/// `SES-2`.
#[test]
fn a_hello_without_a_valid_proof_is_refused() {
    let outcome = with_hello(|hello| hello.proof[0] ^= 1);
    assert_eq!(outcome.names(ANSWER), ["Refuse"]);
    assert_eq!(
        outcome.failure(),
        ClientEnd::Refused {
            reason: RefuseReason::UnknownTopic,
            retry_after_ms: 0
        }
    );
    let outcome = with_hello(|hello| hello.request = OTHER_REQUEST);
    assert_eq!(outcome.failure(), unexpected("Refuse"));
}

/// `LGT-5`.
#[test]
fn a_malformed_request_gets_no_answer() {
    let changes: [Edit<Refresh>; _] = [
        |refresh| divide(refresh, CACHE_RANGES_MAX + 1),
        |refresh| {
            divide(refresh, 2);
            refresh.bounds.reverse();
        },
        |refresh| refresh.digests.clear(),
        |refresh| refresh.digests.truncate(2),
        |refresh| refresh.bounds.clear(),
        |refresh| refresh.wanted = vec![EntryHash::MAX; TEXT_WANTED_MAX + 1],
    ];
    for change in changes {
        let outcome = with_request(change);
        assert_eq!(outcome.provider_fault(), Violation::RefreshForm.into());
        assert_eq!(outcome.flights.len(), 1);
    }
}

/// `LGT-5`.
#[test]
fn a_request_at_the_limits_is_answered() {
    let many = written(3, 100..400);
    let mut outcome = Case::new(Some(100), &many, &many).run();
    assert_eq!(outcome.result().evicted, hashes(&many[..295]));
    let Some(Message::Refresh(refresh)) = outcome.flights[REQUEST].pop() else {
        panic!("the request comes last");
    };
    assert_eq!(refresh.bounds.len(), CACHE_RANGES_MAX);

    let changes: [(Edit<Refresh>, u64); _] = [
        (
            |refresh| refresh.wanted = vec![EntryHash::MAX; TEXT_WANTED_MAX],
            141,
        ),
        (|refresh| refresh.own_last = Some(seq(u64::MAX)), 141),
        (|refresh| refresh.floor = Some(at(u64::MAX)), u64::MAX),
        (|refresh| refresh.goal.horizon = at(0), 120),
        (|refresh| refresh.goal.newest.entries = u64::MAX, 120),
        (|refresh| refresh.goal.newest.entries = 0, 191),
        (|refresh| refresh.goal.newest.bytes = u64::MAX, 141),
        (|refresh| refresh.goal.newest.bytes = 0, 191),
    ];
    for (change, floor) in changes {
        assert_eq!(with_request(change).result().floor, Some(at(floor)));
    }
}

/// `LGT-7`.
#[test]
fn an_answer_about_another_cache_gives_no_evidence() {
    let outcome = with_request(|refresh| refresh.digests[2] = Digest::of(&sum(&theirs()[8..])));
    assert_eq!(outcome.failure(), cut(CutReason::Set));
    let served = stale().run().evidence().set();
    let outcome = with_request(|refresh| refresh.goal.matched = Some(Digest::of(&served)));
    assert_eq!(outcome.failure(), cut(CutReason::Set));
    let outcome = with_request(|refresh| {
        refresh.goal.may_deepen = true;
        refresh.goal.whole.entries = u64::MAX;
    });
    assert_eq!(outcome.failure(), fault(Violation::MarkerContent));
}

/// `SES-12`.
#[test]
fn a_repeated_or_misplaced_message_is_a_fault() {
    let case = stale();
    let flights = case.run().flights;
    let (hello, refresh) = (&flights[REQUEST][0], &flights[REQUEST][1]);
    let (checkpoints, entries) = (&flights[FOLLOW_UP][0], &flights[FOLLOW_UP][1]);
    let (marker, receipt) = (&flights[ANSWER][0], &flights[REPLY][0]);
    let want = &crate::successors::request(&[]);
    for (flight, place, misplaced) in [
        (REQUEST, 1, [hello, checkpoints, want, receipt]),
        (REQUEST, 2, [refresh, checkpoints, want, entries]),
        (FOLLOW_UP, 0, [hello, refresh, marker, receipt]),
    ] {
        for message in misplaced {
            let outcome = case.tampered(flight, |sent| sent.insert(place, message.clone()));
            assert_eq!(outcome.provider_fault(), out_of_place(message.name()));
        }
    }
    let outcome = case.tampered(FOLLOW_UP, |sent| sent.insert(0, checkpoints.clone()));
    assert_eq!(outcome.provider_fault(), Violation::CheckpointsForm.into());
}

/// `LGT-8`.
#[test]
fn an_upload_does_not_depend_on_the_checkpoints() {
    let changes: [Edit<Vec<Message>>; _] = [|sent| drop(sent.remove(0)), |sent| sent.reverse()];
    for change in changes {
        assert_eq!(
            stale().tampered(FOLLOW_UP, change).result(),
            stale().run().result()
        );
    }
    assert_eq!(
        stale()
            .tampered(FOLLOW_UP, |sent| sent.truncate(1))
            .failure(),
        ClientEnd::Lost
    );
}

/// `TML-15`.
#[test]
fn successors_are_sent_once() {
    let case = Case::new(Some(100), &[], &badly_signed(150));
    let outcome = case.tampered(FOLLOW_UP, |sent| sent.push(sent[0].clone()));
    assert_eq!(outcome.names(REPLY), ["Entries"]);
    assert_eq!(
        outcome.provider_ends,
        [ProviderEnd::Fault(out_of_place("Want"))]
    );
}

/// `SES-10`, `LGT-8`.
#[test]
fn nothing_of_an_invalid_batch_is_stored() {
    for (case, flight) in [(delivery(&own()), REQUEST), (stale(), FOLLOW_UP)] {
        let too_many = (
            vec![own()[0].to_wire(); DELIVERY_ENTRIES_MAX + 1],
            Violation::TooManyEntries.into(),
        );
        for (invalid, expected) in invalid_batches().into_iter().chain([too_many]) {
            let outcome = case.tampered(flight, |upload| *batch(upload) = invalid);
            assert_eq!(outcome.provider_fault(), expected);
        }
    }
}

/// `LGT-6`.
#[test]
fn a_provider_without_a_snapshot_refuses() {
    let case = stale();
    case.pair.provider.set_broken(true);
    let refuse = Refuse::store_error(case.pair.client_config().request);
    assert_eq!(case.run().failure(), refused(refuse));
}

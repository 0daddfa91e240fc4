//! The provider's messages, as the client sees them.

use osier_core::{Cover, Sequel, SignedEntry, StoreId, limit::ENTRY_BODY_BYTES_MAX};

use super::*;
use crate::limit::{
    BATCH_ENTRIES_MAX, CHECKPOINTS_PASSED_ON_MAX, PEERS_SHARED_MAX, REFRESH_BYTES_MAX,
};

/// The provider changes its batch, and announces the new length.
fn with_batch(change: impl FnOnce(&mut Vec<WireEntry>)) -> Outcome {
    stale().tampered(ANSWER, |answer| {
        change(batch(answer));
        let count = batch(answer).len() as u64;
        resign(marker_of(answer), PROVIDER, |marker| marker.entries = count);
    })
}

/// Each letter is the initial of the marker, the peers, the checkpoints or the entries.
fn in_order(order: &str) -> Outcome {
    stale().tampered(ANSWER, |answer| {
        let pick = |letter| answer["MPCE".find(letter).unwrap()].clone();
        *answer = order.chars().map(pick).collect();
    })
}

fn forge(wire: &mut WireEntry) {
    let forged = with_bad_signature(SignedEntry::parse(wire.clone()).unwrap());
    *wire = forged.trust_stored().to_wire();
}

/// `LGT-6`, `SES-12`.
#[test]
fn dropped_repeated_or_reordered_messages_fail_or_change_nothing() {
    for (order, end) in [
        ("", ClientEnd::Lost),
        ("PCE", unexpected("Peers")),
        ("MPE", ClientEnd::Lost),
        ("MPC", ClientEnd::Lost),
        ("MMPCE", unexpected("RefreshMarker")),
        ("MPPCE", fault(Violation::PeersForm)),
        ("MPCCE", fault(Violation::CheckpointsForm)),
        ("MPEEC", fault(Violation::TooManyEntries)),
        ("MPCEE", unexpected("Entries")),
        ("MPCEM", unexpected("RefreshMarker")),
        ("MPCEC", unexpected("Checkpoints")),
        ("CMPE", unexpected("Checkpoints")),
        ("EMPC", unexpected("Entries")),
        ("MCEP", unexpected("Peers")),
    ] {
        assert_eq!(in_order(order).failure(), end, "{order}");
    }
    for order in ["MCE", "MCPE", "MPEC", "MEPC"] {
        assert_eq!(in_order(order).result(), stale().run().result(), "{order}");
    }
}

/// `SES-12`.
#[test]
fn a_message_out_of_place_ends_the_refresh() {
    let case = stale();
    let flights = case.run().flights;
    let refuse = Refuse::store_error(case.pair.client_config().request);
    for (message, end) in [
        (Message::Refuse(refuse), refused(refuse)),
        (
            Message::Refuse(Refuse::store_error(OTHER_REQUEST)),
            unexpected("Refuse"),
        ),
        (flights[REQUEST][1].clone(), unexpected("Refresh")),
        (flights[REPLY][0].clone(), unexpected("Receipt")),
    ] {
        for place in 0..flights[ANSWER].len() {
            let outcome = case.tampered(ANSWER, |answer| answer.insert(place, message.clone()));
            assert_eq!(outcome.failure(), end);
        }
    }
}

/// `SES-21`, `SES-23`.
#[test]
fn too_many_peers_or_checkpoints_are_a_fault() {
    let mut case = stale();
    case.pair.checkpoints.as_mut().unwrap().passed_on =
        vec![checkpoint(8, 8); CHECKPOINTS_PASSED_ON_MAX + 1];
    assert_eq!(case.run().failure(), fault(Violation::CheckpointsForm));
    case.pair.peers = vec![case.pair.peers[0].clone(); PEERS_SHARED_MAX + 1];
    assert_eq!(case.run().failure(), fault(Violation::PeersForm));
}

/// `LGT-7`.
#[test]
fn an_entry_that_is_left_out_replaced_or_added_is_noticed() {
    let other = written(4, [155])[0].to_wire();
    for n in 0..5 {
        for outcome in [
            with_batch(|batch| drop(batch.remove(n))),
            with_batch(|batch| batch[n] = other.clone()),
            with_batch(|batch| batch[n] = batch[(n + 1) % 5].clone()),
            with_batch(|batch| batch.insert(n, other.clone())),
        ] {
            assert_eq!(outcome.failure(), cut(CutReason::Set));
        }
    }
}

/// `LGT-7`.
#[test]
fn entries_count_once_in_any_order_and_any_batches() {
    let mut honest = stale().run().result();
    let mut repeated = with_batch(|batch| batch.push(batch[4].clone())).result();
    repeated.entries.dedup();
    assert_eq!(repeated, honest);
    let outcome = stale().tampered(ANSWER, |answer| {
        let first = batch(answer).drain(..4).collect();
        answer.push(batch_of(first));
    });
    honest.entries.reverse();
    assert_eq!(outcome.result(), honest);
}

/// `SES-10`.
#[test]
fn an_invalid_or_oversized_batch_is_a_fault() {
    for (invalid, expected) in invalid_batches() {
        let outcome = stale().tampered(ANSWER, |answer| *batch(answer) = invalid);
        assert_eq!(outcome.failure(), fault(expected));
    }
    let outcome = with_batch(|batch| batch.resize(BATCH_ENTRIES_MAX + 1, batch[0].clone()));
    assert_eq!(outcome.failure(), fault(Violation::BatchForm));
}

/// `LGT-5`.
#[test]
fn an_answer_is_bounded_whatever_its_marker_announces() {
    let large = chain(4).next(&vec![0; ENTRY_BODY_BYTES_MAX]);
    let most = REFRESH_BYTES_MAX / large.size();
    for (count, end) in [
        (most, ClientEnd::Lost),
        (most + 1, fault(Violation::TooManyEntries)),
    ] {
        let outcome = stale().tampered(ANSWER, |answer| {
            resign(marker_of(answer), PROVIDER, |marker| {
                marker.entries = u64::MAX;
            });
            answer.pop();
            answer.extend(vec![batch_of(vec![large.to_wire()]); count]);
        });
        assert_eq!(outcome.failure(), end);
    }
}

/// `TML-15`.
#[test]
fn a_badly_signed_entry_needs_an_authentic_successor() {
    let entries = badly_signed(150);
    let case = Case::new(Some(100), &[], &entries);
    assert_eq!(case.run().names(FOLLOW_UP), ["Want"]);
    assert_eq!(case.run().result().entries, entries[..1]);

    let mut stranger = chain(9);
    stranger.follow(&SignedEntry::parse(entries[0].to_wire()).unwrap());
    let mut forged = entries[1].to_wire();
    forge(&mut forged);
    for header in [
        forged,
        stranger.next(b"text").to_wire(),
        written(4, [1, 2])[1].to_wire(),
    ] {
        let outcome = case.tampered(REPLY, |reply| *batch(reply) = vec![header]);
        assert_eq!(outcome.failure(), cut(CutReason::Unauthentic));
    }
    let [(empty, _), others @ ..] = invalid_batches();
    let outcome = case.tampered(REPLY, |reply| *batch(reply) = empty);
    assert_eq!(outcome.failure(), cut(CutReason::Unauthentic));
    for (invalid, expected) in others {
        let outcome = case.tampered(REPLY, |reply| *batch(reply) = invalid);
        assert_eq!(outcome.failure(), fault(expected));
    }
    assert_eq!(case.tampered(REPLY, Vec::clear).failure(), ClientEnd::Lost);
    let outcome = case.tampered(REPLY, |reply| reply.insert(0, Message::Peers(Vec::new())));
    assert_eq!(outcome.failure(), unexpected("Peers"));
}

/// `ENT-10`.
#[test]
fn the_cache_vouches_for_what_it_holds_or_links_to() {
    let entries = badly_signed(150);
    for held in entries.chunks(1) {
        let mut case = Case::new(Some(100), held, &entries);
        case.order.starts_over = true;
        let outcome = case.run();
        assert_eq!(outcome.flights.len(), 2);
        assert_eq!(outcome.result().entries, entries[..1]);
    }
}

/// `LGT-7`: no sum covers the records, so the rest adds up without this one.
#[test]
fn an_unauthentic_entry_below_the_floor_is_cut() {
    let entries = badly_signed(50);
    let mut case = Case::new(Some(100), &[], &entries);
    case.records = hashes(&entries[..1]);
    assert_eq!(case.run().result().entries, entries[..1]);
    let outcome = case.tampered(REPLY, |reply| forge(&mut batch(reply)[0]));
    assert_eq!(outcome.failure(), cut(CutReason::Unauthentic));
}

/// `LGT-7`, `POL-207`.
#[test]
fn a_provider_hears_of_a_store_that_its_checkpoint_omits() {
    for (known, (node, store), is_told) in [
        (checkpoint(PROVIDER, 7), (PROVIDER, 6), true),
        (checkpoint(PROVIDER, 7), (8, 7), true),
        (checkpoint(PROVIDER, 7), (PROVIDER, 7), false),
        (checkpoint(PROVIDER, 2), (PROVIDER, 6), false),
        (checkpoint(8, 7), (PROVIDER, 6), false),
    ] {
        let mut case = current();
        let checkpoints = case.pair.checkpoints.as_mut().unwrap();
        checkpoints.passed_on.push(known);
        resign(&mut checkpoints.own, PROVIDER, |own| {
            own.covers.push(Cover {
                node: secret(node).node_id(),
                store: StoreId::from_bytes([store; 16]),
                version: own.version,
                time: own.time,
                sequel: Sequel::Left,
            });
        });
        assert_eq!(case.run().names(FOLLOW_UP) == ["Checkpoints"], is_told);

        let own = &mut case.pair.checkpoints.as_mut().unwrap().own;
        *own = corruptions(own).remove(32);
        assert_eq!(
            case.run().flights.len(),
            2,
            "a forged checkpoint omits nothing"
        );
    }
}

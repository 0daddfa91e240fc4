//! Receipts, in a delivery and at the end of a refresh.

use super::*;
use crate::limit::{BATCH_BYTES_TARGET, DELIVERY_ENTRIES_MAX};

/// Each with the flight that has its receipt.
fn uploads() -> [(Case, usize); 2] {
    [(delivery(&own()[1..]), ANSWER), (stale(), REPLY)]
}

fn receipt_of(flight: &mut [Message]) -> &mut Signed<Receipt> {
    let [Message::Receipt(signed)] = flight else {
        panic!("a receipt comes alone");
    };
    signed
}

/// `LGT-8`.
#[test]
fn a_receipt_needs_the_providers_signature() {
    for (case, flight) in uploads() {
        for corrupt in corruptions(receipt_of(&mut case.run().flights[flight])) {
            let outcome = case.tampered(flight, |reply| *receipt_of(reply) = corrupt);
            assert_eq!(outcome.failure(), fault(Violation::MarkerSignature));
        }
        let outcome = case.tampered(flight, |reply| resign(receipt_of(reply), 9, |_| {}));
        assert_eq!(outcome.failure(), fault(Violation::MarkerSigner));
        assert_eq!(case.tampered(flight, Vec::clear).failure(), ClientEnd::Lost);
    }
}

/// `LGT-8`.
#[test]
fn a_receipt_for_another_request_or_batch_is_a_fault() {
    let changes: [Edit<Receipt>; _] = [
        |receipt| receipt.request = OTHER_REQUEST,
        |receipt| receipt.batch = SetSum::EMPTY,
        |receipt| receipt.batch = sum(&own()[..2]),
        |receipt| receipt.batch = SetSum::from_parts(3, *receipt.batch.sum()),
    ];
    for (case, flight) in uploads() {
        for change in changes {
            let outcome =
                case.tampered(flight, |reply| resign(receipt_of(reply), PROVIDER, change));
            assert_eq!(outcome.failure(), fault(Violation::MarkerRequest));
        }
    }
}

/// `LGT-8`.
#[test]
fn a_receipt_exposes_a_batch_that_has_changed_on_its_way() {
    let changes: [Edit<Vec<WireEntry>>; _] = [
        |batch| batch.truncate(1),
        |batch| batch.push(batch[0].clone()),
        |batch| batch[0] = theirs()[0].to_wire(),
    ];
    for (case, flight) in uploads() {
        for change in changes {
            let outcome = case.tampered(flight - 1, |upload| change(batch(upload)));
            assert_eq!(outcome.failure(), fault(Violation::MarkerRequest));
        }
        let outcome = case.tampered(flight - 1, |upload| batch(upload).reverse());
        assert_eq!(outcome.archived, [2, 3]);
    }
}

/// `LGT-8`.
#[test]
fn a_receipt_counts_only_for_its_own_batch() {
    let mut author = chain(CLIENT);
    let mut outbox = vec![author.next(&vec![0; BATCH_BYTES_TARGET])];
    outbox.extend((0..=DELIVERY_ENTRIES_MAX).map(|_| author.next(b"text")));
    let case = delivery(&outbox);
    let honest = case.run();
    assert_eq!(honest.ingested, outbox);
    assert_eq!(honest.archived.len(), outbox.len());
    assert_eq!(honest.flights.len(), 2 * 3, "each limit ends a batch");

    let outcome = case.tampered(REPLY, |reply| reply.clone_from(&honest.flights[ANSWER]));
    assert_eq!(outcome.client_ends, [fault(Violation::MarkerRequest)]);
    assert_eq!(outcome.archived, [1]);
    let outcome = case.tampered(ANSWER, |reply| reply.clone_from(&honest.flights[REPLY]));
    assert_eq!(outcome.failure(), fault(Violation::MarkerRequest));
}

/// `SES-214`.
#[test]
fn a_receipt_after_the_last_is_ignored() {
    for (case, flight) in uploads() {
        let outcome = case.tampered(flight, |reply| reply.push(reply[0].clone()));
        assert_eq!(outcome.client_ends, case.run().client_ends);
        assert_eq!(outcome.archived, [2, 3]);
    }
}

/// `LGT-7`, `LGT-9`.
#[test]
fn a_rejection_withdraws_only_offered_entries_of_others() {
    let lacked = written(4, [155, 156]);
    let mut case = stale();
    for entry in &lacked {
        case.pair.client.insert(entry);
    }
    case.withheld = vec![own()[1].hash(), lacked[1].hash(), theirs()[6].hash()];
    let outcome = case.run();
    assert_eq!(outcome.archived, [3]);
    let expected = Refreshed {
        held: 11,
        lacked: 2,
        rejected: hashes(&lacked[1..]),
        own_rejected: vec![seq(2)],
        quarantine: QuarantineEdit {
            rejected: hashes(&lacked[1..]),
            ..QuarantineEdit::default()
        },
        ..stale().run().result()
    };
    assert_eq!(outcome.result(), expected);
}

/// `LGT-8`, `ENT-10`.
#[test]
fn a_forged_entry_is_rejected_and_not_stored() {
    let mut author = chain(CLIENT);
    let outbox = [
        author.next(b"text"),
        with_bad_signature(author.signed(b"text")).trust_stored(),
    ];
    let outcome = delivery(&outbox).run();
    assert_eq!(outcome.ingested, outbox[..1]);
    assert_eq!(outcome.archived, [1]);
}

/// `LGT-8`.
#[test]
fn a_batch_that_is_not_durable_gets_no_receipt() {
    for (mut case, flight) in uploads() {
        case.provider_stores = false;
        let outcome = case.run();
        assert_eq!(outcome.names(flight), ["Refuse"]);
        assert_eq!(
            outcome.failure(),
            refused(Refuse::store_error(case.pair.client_config().request))
        );
        assert_eq!(
            outcome.provider_ends,
            [ProviderEnd::Fault(ViewError::not_stored().into())]
        );
    }
}

/// `LGT-8`.
#[test]
fn retractions_go_first_and_alone_on_request() {
    let mut author = chain(CLIENT);
    let mut case = delivery(&[author.next(b"text"), author.retract(EntryHash::MAX)]);
    assert_eq!(case.run().archived, [1, 2]);
    case.order.retracts_first = true;
    assert_eq!(case.run().archived, [2, 1]);
    assert_eq!(case.tampered(REPLY, Vec::clear).archived, [2]);
}

//! What is stored, and when. `tests/it` has the golden vectors.

use super::*;

#[test]
fn everything_but_contact_survives_a_restart() {
    let mut ledger = ledger();
    drain(&mut ledger, &signed(A, 5, 100));
    ledger.learn(&signed(A, 6, 200));
    ledger.learn(&signed(B, 7, 300));
    ledger.declare_lost(at(400));
    ledger.hint(id(C), 9, Some(state(9)));
    ledger.set_text_asked(id(A), TextSource::Bucket, 3);
    ledger.set_recovery(Recovery {
        unmet: [id(B)].into(),
        allows_writes: true,
    });
    let read = reloaded(&ledger);
    ledger.sleep();
    ledger.take_change();
    ledger.skip_sequence(SEQUENCES_PER_RUN);
    assert_eq!(notes(&read).ledger, notes(&ledger).ledger);
    assert!(read.vector().rows().eq(ledger.vector().rows()));
}

#[test]
fn a_sequence_number_is_never_used_twice() {
    let mut ledger = ledger();
    assert_eq!([ledger.next_sequence(), ledger.next_sequence()], [1, 2]);
    ledger.skip_sequence(10);
    ledger.skip_sequence(4);
    assert_eq!(ledger.next_sequence(), 11);
    assert_eq!(reloaded(&ledger).sequence(), 11 + SEQUENCES_PER_RUN);
    ledger.skip_sequence(u64::MAX);
    assert_eq!(reloaded(&ledger).next_sequence(), u64::MAX);
}

#[test]
fn a_cut_or_extended_ledger_is_refused() {
    let mut ledger = ledger();
    drain(&mut ledger, &signed(A, 5, 100));
    let bytes = notes(&ledger).ledger.unwrap();
    for length in 0..bytes.len() {
        assert_eq!(StoredLedger::decode(&bytes[..length]), None, "{length}");
    }
    assert_eq!(StoredLedger::decode(&[&bytes[..], &[0]].concat()), None);
}

/// An idle topic must not write, and whatever could make a restart claim too much must.
#[test]
fn each_change_says_how_soon_it_must_be_stored() {
    type Step = (fn(&mut Ledger), Change);
    let shows_seven = |ledger: &mut Ledger| ledger.note_handshake(id(A), 7, state(7));
    let steps: [Step; 20] = [
        (|ledger| ledger.meet(&signed(A, 5, 100)), Change::Standing),
        (|ledger| ledger.cover(&signed(A, 5, 100)), Change::Progress),
        (|ledger| ledger.learn(&signed(A, 5, 200)), Change::None),
        (|ledger| drain(ledger, &signed(A, 5, 300)), Change::None),
        (|ledger| ledger.learn(&signed(A, 6, 400)), Change::Progress),
        (|ledger| ledger.leave(id(A)), Change::Standing),
        (|ledger| ledger.leave(id(A)), Change::None),
        (|ledger| ledger.meet(&signed(A, 6, 500)), Change::Standing),
        (
            |ledger| assert!(ledger.hint(id(B), 1, None)),
            Change::Progress,
        ),
        (
            |ledger| ledger.set_text_asked(id(A), TextSource::Node, 1),
            Change::Progress,
        ),
        (shows_seven, Change::Progress),
        (shows_seven, Change::None),
        (|ledger| ledger.learn(&signed(A, 7, 600)), Change::Progress),
        (|ledger| ledger.retain(|_| true), Change::None),
        (
            |ledger| ledger.retain(|node| node == id(A)),
            Change::Standing,
        ),
        (Ledger::forget_coverage, Change::Standing),
        (Ledger::forget_coverage, Change::None),
        (|ledger| ledger.renew(store(7)), Change::Standing),
        (
            |ledger| ledger.set_recovery(Recovery::default()),
            Change::Standing,
        ),
        (
            |ledger| ledger.set_recovery(Recovery::default()),
            Change::None,
        ),
    ];
    let mut ledger = ledger();
    for (number, (step, expected)) in steps.into_iter().enumerate() {
        step(&mut ledger);
        assert_eq!(ledger.take_change(), expected, "step {number}");
    }
}

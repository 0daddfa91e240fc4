//! The decoder of `osier-policy`.

use osier_core::{NodeId, Note, Timestamp};
use osier_policy::{Ledger, RunStart, StoredLedger};

/// Opens a stored ledger beside a log of 100 entries, without the rows of its table.
pub fn open(bytes: &[u8], me: NodeId) -> Option<Ledger> {
    let run = RunStart {
        run: 1,
        position: 100,
    };
    Some(StoredLedger::decode(bytes)?.open([].into(), me, run, Timestamp::default()))
}

fn encode(ledger: &Ledger) -> Vec<u8> {
    match ledger.to_notes().0 {
        [Note::Ledger(bytes), _] => bytes,
        _ => unreachable!("the value comes first"),
    }
}

/// A stored ledger (STO-22): whatever is read can be used, and is written so that it reads again.
pub fn ledger(bytes: &[u8]) {
    let Some(mut ledger) = open(bytes, NodeId::NOBODY) else {
        return;
    };
    let again = open(&encode(&ledger), NodeId::NOBODY).expect("written just now");
    // Each read skips sequence numbers.
    ledger.skip_sequence(again.sequence());
    assert_eq!(encode(&ledger), encode(&again), "comes back equal");

    for checked in ledger.tips_to_check(u64::MAX) {
        ledger.cover_tips(&checked);
    }
    ledger.declare_lost(Timestamp::default());
    assert!(!ledger.has_uncovered(), "a declaration settles everything");
}

//! The decoder of `osier-policy`.

use osier_core::Timestamp;
use osier_policy::Ledger;

/// A stored ledger (STO-22): whatever is read can be used, and is written so that it reads again.
pub fn ledger(bytes: &[u8]) {
    let Some(mut ledger) = Ledger::decode(bytes) else {
        return;
    };
    let again = Ledger::decode(&ledger.encode()).expect("written just now");
    // Each read skips sequence numbers.
    ledger.skip_sequence(again.sequence());
    assert_eq!(ledger, again, "comes back equal");

    for checked in ledger.tips_to_check(u64::MAX) {
        ledger.cover_tips(&checked);
    }
    ledger.declare_lost(Timestamp::default());
    assert!(!ledger.has_uncovered(), "a declaration settles everything");
}

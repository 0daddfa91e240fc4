//! Archives that sign no checkpoints, and announcements without one.

use super::*;

fn unsigned(entries: u8, currency: Currency, ms: u64) -> Heard {
    let history = (set(entries), state(entries));
    Heard::unsigned((topic(), id(A)), history, currency, at(ms))
}

/// A ledger that has drained five entries of `A`, and was restarted.
fn restarted() -> Ledger {
    let mut ledger = ledger();
    drain(&mut ledger, &unsigned(5, Currency::Current, 100));
    assert_eq!(account(&ledger, A), Account::Settled);
    reloaded(&ledger)
}

#[test]
fn a_session_stands_in_for_a_checkpoint_but_is_not_passed_on() {
    let mut ledger = restarted();
    assert_eq!(account(&ledger, A), Account::Open);
    assert_eq!(ledger.complete_until(), Some(at(100)));
    assert!(!ledger.has_signed(id(A)) && passed_on(&ledger).is_empty());

    ledger.meet(&unsigned(8, Currency::Current, 200));
    assert_eq!(ledger.tips_to_check(20), [], "it lists no tips");
    assert_eq!(account(&ledger, A), Account::Ahead);
    assert!(ledger.cover_state(set(8), state(8)));
    assert_eq!(account(&ledger, A), Account::Settled);
}

#[test]
fn a_history_may_shrink_by_a_revocation_but_not_by_a_wipe() {
    let mut revoked = restarted();
    revoked.meet(&unsigned(3, Currency::Current, 200));
    assert_eq!(account(&revoked, A), Account::Ahead);
    revoked.cover(&unsigned(3, Currency::Current, 200));
    assert_eq!(account(&revoked, A), Account::Settled);

    let mut wiped = restarted();
    drain(&mut wiped, &unsigned(3, Currency::Partial, 200));
    assert_eq!(wiped.account(id(A), true), Account::Open);
    assert_eq!(wiped.announced(id(A)), 5);
}

#[test]
fn an_upgraded_store_continues_unless_it_has_lost_entries() {
    let table = [
        (5, Currency::Outdated, Account::Settled),
        (4, Currency::Current, Account::Open),
        (9, Currency::Partial, Account::Open),
    ];
    for (entries, currency, expected) in table {
        let mut ledger = restarted();
        drain(
            &mut ledger,
            &signed_with(A, entries, 200, |checkpoint| checkpoint.currency = currency),
        );
        assert_eq!(account(&ledger, A), expected, "{entries}, {currency:?}");
    }
}

#[test]
fn a_hint_is_news_only_beyond_the_announced_count() {
    let mut ledger = ledger();
    drain(&mut ledger, &signed(A, 5, 100));
    assert!(!ledger.hint(id(A), 5, None));
    assert!(!ledger.has_uncovered());
    assert!(ledger.hint(id(A), 7, None));
    assert!(!ledger.hint(id(A), 6, None));
    assert_eq!(ledger.announced(id(A)), 7);
    assert_eq!(ledger.account(id(A), false), Account::Ahead);
    assert_eq!(ledger.account(id(A), true), Account::Settled);
}

#[test]
fn a_hint_lasts_until_as_much_is_held_or_signed() {
    let mut hinted = ledger();
    hinted.hint(id(A), 7, Some(state(7)));
    let mut hinted = reloaded(&hinted);
    assert!(!hinted.cover_hint(id(A), 6) && !hinted.cover_hint(id(B), 7));
    assert!(!hinted.cover_state(set(7), state(8)));
    assert!(!hinted.cover_state(set(6), state(7)), "it has a hole");
    hinted.cover(&signed(A, 6, 100));
    assert!(hinted.has_uncovered());

    let ends: [fn(&mut Ledger); 3] = [
        |ledger| assert!(ledger.cover_hint(id(A), 7)),
        |ledger| assert!(ledger.cover_state(set(7), state(7))),
        |ledger| ledger.cover(&signed(A, 7, 200)),
    ];
    for end in ends {
        let mut ledger = hinted.clone();
        end(&mut ledger);
        assert!(!ledger.has_uncovered());
    }
}

#[test]
fn pruning_reopens_the_hint_of_a_handshake_until_a_checkpoint_has_as_much() {
    let mut ledger = ledger();
    ledger.note_handshake(id(A), 7, state(7));
    ledger.meet(&signed(A, 0, 100));
    ledger.leave(id(A));
    assert_eq!(ledger.account(id(A), false), Account::Settled);

    for mut pruned in [ledger.clone(), reloaded(&ledger)] {
        assert_eq!(pruned.account(id(A), false), Account::Settled);
        pruned.forget_coverage();
        assert_eq!(reloaded(&pruned).account(id(A), false), Account::Ahead);
        assert_eq!(pruned.lack(id(A)), Lack::Entries(7));
    }

    // A revocation lowers the count afterwards.
    ledger.learn(&signed(A, 7, 200));
    let revoked = signed_with(A, 8, 300, |checkpoint| checkpoint.set = set(5));
    ledger.learn(&revoked);
    ledger.forget_coverage();
    assert_eq!(ledger.announced(id(A)), 5);
}

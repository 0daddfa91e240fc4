//! Stores that go away, come back, are replaced or are given up.

use super::*;

/// A ledger that has drained five entries of `A`, which is still in reach.
fn in_sync() -> Ledger {
    let mut ledger = ledger();
    drain(&mut ledger, &signed(A, 5, 100));
    ledger
}

/// `POL-205`.
#[test]
fn a_store_that_was_seen_to_leave_stays_settled() {
    let mut ledger = in_sync();
    let last = signed(A, 5, 100);
    assert_eq!(account(&ledger, A), Account::Settled);
    assert_eq!(ledger.store_covers(), [cover_of(&last, Sequel::Open)]);
    ledger.leave(id(A));
    let ledger = reloaded(&ledger);
    assert_eq!(account(&ledger, A), Account::Settled);
    assert_eq!(ledger.store_covers(), [cover_of(&last, Sequel::Left)]);
}

/// `POL-205`.
#[test]
fn a_node_that_was_not_running_sees_no_departure() {
    let mut suspended = in_sync();
    suspended.sleep();
    for mut ledger in [suspended, reloaded(&in_sync())] {
        // It notices the dead connection only now.
        ledger.leave(id(A));
        assert_eq!(ledger.account(id(A), true), Account::Open);
        assert_eq!(ledger.store_covers()[0].sequel, Sequel::Open);
    }
}

#[test]
fn a_store_that_left_with_more_is_not_listed_as_gone() {
    let mut ledger = in_sync();
    ledger.learn(&signed(A, 6, 200));
    ledger.leave(id(A));
    let held = cover_of(&signed(A, 5, 100), Sequel::Open);
    assert_eq!(ledger.store_covers(), [held]);
}

#[test]
fn a_store_that_came_back_must_be_seen_to_leave_again() {
    let mut ledger = in_sync();
    ledger.leave(id(A));
    drain(
        &mut ledger,
        &signed_with(A, 5, 200, |checkpoint| checkpoint.run = 2),
    );
    assert_eq!(account(&reloaded(&ledger), A), Account::Open);
}

/// `POL-205`.
#[test]
fn a_store_stays_away_until_it_is_met_whether_or_not_the_witness_restarts() {
    for (run, ms) in [(1, 101), (1, 900_000), (2, 101)] {
        let mut watching = in_sync();
        watching.leave(id(A));
        for mut ledger in [reloaded(&watching), watching] {
            ledger.learn(&signed_with(A, 5, ms, |checkpoint| checkpoint.run = run));
            assert_eq!(account(&ledger, A), Account::Settled);
            assert_eq!(ledger.since(id(A)), Some(at(ms)));
        }
    }
}

#[test]
fn a_new_store_does_not_answer_for_the_old_one() {
    let wiped = signed_with(A, 0, 900, |checkpoint| checkpoint.store = store(7));
    let mut absent = reloaded(&in_sync());
    drain(&mut absent, &wiped);
    assert_eq!(absent.account(id(A), true), Account::Open);
    assert_eq!(absent.since(id(A)), Some(at(100)));

    let mut watching = in_sync();
    drain(&mut watching, &wiped);
    assert_eq!(account(&watching, A), Account::Settled);
}

#[test]
fn a_rolled_back_copy_raises_no_alarm_if_all_that_it_lost_is_held() {
    let mut ledger = reloaded(&in_sync());
    drain(
        &mut ledger,
        &signed_with(A, 3, 900, |checkpoint| checkpoint.run = 2),
    );
    assert_eq!(account(&ledger, A), Account::Settled);
    let [lost] = envelopes([&signed(A, 5, 100)]);
    assert!(
        ledger.to_pass_on(id(A)).contains(&&lost),
        "it must find out"
    );
}

#[test]
fn a_session_that_gossip_has_overtaken_is_no_rollback() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 6, 200));
    drain(&mut ledger, &signed(A, 5, 100));
    assert_eq!(ledger.account(id(A), true), Account::Settled);
}

#[test]
fn a_successor_replaces_a_store_but_a_clone_does_not() {
    let first = signed(A, 5, 100);
    let second = signed_with(A, 5, 200, |checkpoint| {
        checkpoint.store = store(7);
        checkpoint.covers = vec![cover_of(&first, Sequel::Left)];
    });
    let mut ledger = in_sync();
    drain(&mut ledger, &second);
    assert!(!ledger.has_absent_store(id(A)));
    assert_eq!(ledger.since(id(A)), Some(at(200)));

    let lists_second =
        |checkpoint: &mut Checkpoint| checkpoint.covers = vec![cover_of(&second, Sequel::Open)];
    ledger.learn(&signed_with(A, 5, 150, lists_second));
    assert!(ledger.has_absent_store(id(A)));
    assert_eq!(ledger.since(id(A)), Some(at(150)));
}

#[test]
fn a_declaration_gives_up_only_earlier_announcements() {
    let mut ledger = in_sync();
    let lost = signed(B, 9, 200);
    ledger.learn(&lost);
    ledger.hint(id(C), 30, None);
    ledger.set_recovery(Recovery::default());
    ledger.declare_lost(at(500));
    assert!(!ledger.has_uncovered() && ledger.recovery().is_none());
    assert_eq!(account(&ledger, B), Account::Settled);
    assert_eq!(ledger.announced(id(B)), 0);
    let given_up = Cover {
        time: at(0),
        ..cover_of(&lost, Sequel::Lost)
    };
    let held = cover_of(&signed(A, 5, 100), Sequel::Open);
    assert_eq!(ledger.store_covers(), [held, given_up]);

    let mut told = reloaded(&ledger);
    told.learn(&lost);
    assert_eq!(account(&told, B), Account::Settled);
    told.learn(&signed(B, 10, 600));
    assert_eq!(account(&told, B), Account::Ahead);

    ledger.meet(&lost);
    assert_eq!(
        account(&ledger, B),
        Account::Ahead,
        "it is not lost after all"
    );
}

#[test]
fn a_declaration_gives_up_own_stores_that_turn_up_later() {
    for (ms, expected) in [(500, Account::Settled), (501, Account::Ahead)] {
        let mut ledger = ledger();
        let earlier = signed_with(ME, 9, ms, |checkpoint| checkpoint.store = store(7));
        let mut undeclared = ledger.clone();
        undeclared.learn_own(&earlier);
        assert_eq!(account(&undeclared, ME), Account::Ahead);
        ledger.declare_lost(at(500));
        ledger.learn_own(&earlier);
        assert_eq!(account(&ledger, ME), expected);
    }
}

#[test]
fn the_end_of_a_recovery_closes_only_own_stores_and_excuses_no_entry() {
    let mut ledger = reloaded(&in_sync());
    let earlier = signed(ME, 9, 100);
    ledger.renew(store(7));
    ledger.set_recovery(Recovery::default());
    ledger.learn_own(&earlier);
    ledger.end_recovery();
    assert_eq!((ledger.store(), ledger.recovery()), (store(7), None));
    assert_eq!(account(&ledger, ME), Account::Ahead);
    ledger.cover(&earlier);
    assert_eq!(account(&ledger, ME), Account::Settled);
    assert_eq!(account(&ledger, A), Account::Open);
}

/// `CMP-224`.
#[test]
fn trusting_an_archive_again_brings_back_its_departure_and_its_announcement() {
    let mut ledger = in_sync();
    ledger.leave(id(A));
    ledger.learn(&signed(B, 9, 200));
    ledger.retain(|_| false);
    let mut ledger = reloaded(&ledger);
    assert!(!ledger.has_uncovered());

    ledger.retain(|_| true);
    ledger.learn(&signed(A, 5, 100));
    assert_eq!(account(&ledger, A), Account::Settled);
    assert_eq!(account(&ledger, B), Account::Ahead);
}

/// `CMP-224`, `POL-205`.
#[test]
fn a_former_archive_has_left_only_if_that_was_seen() {
    let account_after = |meanwhile: fn(&mut Ledger)| {
        let mut ledger = in_sync();
        ledger.retain(|_| false);
        meanwhile(&mut ledger);
        let mut ledger = reloaded(&ledger);
        ledger.retain(|_| true);
        ledger.learn(&signed(A, 5, 100));
        account(&ledger, A)
    };
    assert_eq!(
        account_after(|ledger| ledger.leave(id(A))),
        Account::Settled
    );
    assert_eq!(account_after(|_| {}), Account::Open);
    let unseen = |ledger: &mut Ledger| {
        ledger.sleep();
        ledger.leave(id(A));
    };
    assert_eq!(account_after(unseen), Account::Open);
    let returned = |ledger: &mut Ledger| {
        ledger.leave(id(A));
        ledger.meet_untrusted(&signed(A, 5, 200));
    };
    assert_eq!(account_after(returned), Account::Open);
}

/// `POL-206`: the session still counts as evidence, but the store that has served it is gone.
#[test]
fn an_announcement_is_not_on_its_way_from_a_store_that_has_a_successor() {
    let mut ledger = in_sync();
    ledger.learn(&signed(A, 6, 200));
    assert_eq!(ledger.account(id(A), true), Account::Settled);
    let successor = signed_with(A, 0, 300, |checkpoint| {
        checkpoint.store = store(7);
        checkpoint.run = 2;
    });
    ledger.learn(&successor);
    ledger.cover(&successor);
    assert_eq!(ledger.account(id(A), true), Account::Ahead);
}

/// `STO-234`.
#[test]
fn a_backup_that_undoes_a_departure_is_covered_like_any_checkpoint() {
    let by_tips = |ledger: &mut Ledger| {
        ledger.cover_tips(&ledger.tips_to_check(7)[0]);
    };
    let by_state = |ledger: &mut Ledger| assert!(ledger.cover_state(set(7), state(7)));
    for cover in [by_tips, by_state] {
        let mut ledger = in_sync();
        ledger.leave(id(A));
        ledger.learn(&signed_with(A, 7, 200, |checkpoint| {
            checkpoint.version.sequence += 2 * SEQUENCES_PER_RUN;
            *checkpoint = as_of_backup(checkpoint.clone()).unwrap();
        }));
        assert_eq!(account(&ledger, A), Account::Ahead);
        cover(&mut ledger);
        assert_eq!(account(&ledger, A), Account::Open);
        assert_eq!(ledger.tips_to_check(7), []);
    }
}

#[test]
fn a_store_that_answers_while_this_node_sleeps_has_come_back_unwatched() {
    let mut ledger = ledger();
    drain(&mut ledger, &signed(A, 3, 10));
    ledger.leave(id(A));
    ledger.sleep();
    assert_eq!(account(&ledger, A), Account::Settled);
    ledger.meet_across_sleep(&signed(A, 3, 20));
    assert_eq!(account(&ledger, A), Account::Open);

    // A late answer takes nothing from a meeting since.
    drain(&mut ledger, &signed(A, 3, 30));
    ledger.meet_across_sleep(&signed(A, 3, 20));
    assert_eq!(account(&ledger, A), Account::Settled);
}

//! What a covered checkpoint says of other stores.

use super::*;

/// A checkpoint of `node` that lists another.
fn listing(node: u8, listed: &Heard, sequel: Sequel) -> Heard {
    signed_with(node, 20, 500, |checkpoint| {
        checkpoint.covers = vec![cover_of(listed, sequel)];
    })
}

/// `CMP-207`.
#[test]
fn a_list_counts_once_its_checkpoint_is_covered() {
    let owner = signed(A, 5, 100);
    let table = [
        (Sequel::Open, Account::Open, 100),
        (Sequel::Left, Account::Settled, 100),
        (Sequel::Lost, Account::Settled, 0),
    ];
    for (sequel, expected, since) in table {
        let mut ledger = ledger();
        let archive = listing(B, &owner, sequel);
        ledger.learn(&owner);
        ledger.meet(&archive);
        assert_eq!(account(&ledger, A), Account::Ahead);
        ledger.cover(&archive);
        assert_eq!(account(&ledger, A), expected, "{sequel:?}");
        assert_eq!(ledger.since(id(A)), Some(at(since)), "{sequel:?}");
    }
}

#[test]
fn lists_are_followed_in_whatever_order_they_arrive() {
    let a = signed(A, 5, 100);
    let b = listing(B, &a, Sequel::Left);
    let c = listing(C, &b, Sequel::Left);
    let orders = [
        [0, 1, 2],
        [0, 2, 1],
        [1, 0, 2],
        [1, 2, 0],
        [2, 0, 1],
        [2, 1, 0],
    ];
    for order in orders {
        let mut ledger = ledger();
        for step in order {
            match step {
                0 => ledger.learn(&a),
                1 => ledger.learn(&b),
                _ => drain(&mut ledger, &c),
            }
        }
        let accounts = [A, B, C].map(|node| account(&ledger, node));
        assert_eq!(accounts, [Account::Settled; 3], "{order:?}");
    }
}

#[test]
fn a_list_does_not_answer_for_a_later_checkpoint() {
    let listed = signed(A, 5, 100);
    let later = signed(A, 6, 200);
    for (sequel, since) in [(Sequel::Left, 100), (Sequel::Lost, 0)] {
        let mut ledger = ledger();
        ledger.learn(&later);
        ledger.learn(&listed);
        drain(&mut ledger, &listing(B, &listed, sequel));
        assert_eq!(account(&ledger, A), Account::Ahead);
        assert_eq!(ledger.since(id(A)), Some(at(since)));
        ledger.cover(&later);
        assert_eq!(account(&ledger, A), Account::Open, "nobody saw it leave");
    }
}

#[test]
fn a_store_in_reach_is_neither_gone_nor_lost() {
    let owner = signed(A, 5, 100);
    for (sequel, expected) in [(Sequel::Left, Account::Open), (Sequel::Lost, Account::Open)] {
        let mut ledger = ledger();
        ledger.meet(&owner);
        drain(&mut ledger, &listing(B, &owner, sequel));
        ledger.sleep();
        assert_eq!(account(&ledger, A), expected);
    }
}

/// `CMP-224`.
#[test]
fn a_false_list_does_not_outlive_the_trust_in_its_signer() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 5, 100));
    let invented = signed(A, 200, 9_000);
    drain(&mut ledger, &listing(B, &invented, Sequel::Left));
    assert_eq!(ledger.since(id(A)), Some(at(100)));
    ledger.retain(|node| node != id(B));
    ledger.learn(&signed(A, 6, 200));
    assert_eq!(account(&ledger, A), Account::Ahead);
}

#[test]
fn a_list_counts_although_its_signer_has_gone_on() {
    let mut ledger = ledger();
    let owner = signed(A, 5, 100);
    let archive = listing(B, &owner, Sequel::Left);
    ledger.learn(&owner);
    ledger.meet(&archive);
    ledger.learn(&signed(B, 21, 600));
    ledger.cover(&archive);
    assert_eq!(account(&ledger, A), Account::Settled);
}

#[test]
fn a_list_names_a_store_and_not_a_node() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 5, 100));
    let other_store = signed_with(A, 9, 200, |checkpoint| checkpoint.store = store(7));
    drain(&mut ledger, &listing(B, &other_store, Sequel::Left));
    assert_eq!(account(&ledger, A), Account::Ahead);
}

#[test]
fn an_inherited_declaration_gives_up_the_hint_too() {
    let mut ledger = ledger();
    let owner = signed(A, 5, 100);
    ledger.learn(&owner);
    ledger.hint(id(A), 9, None);
    drain(&mut ledger, &listing(B, &owner, Sequel::Lost));
    assert!(!ledger.has_uncovered());
}

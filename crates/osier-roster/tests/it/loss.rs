//! What a node does when a term drops records that it has had. The *witness* is such a node.

use osier_roster::{Change, Halt, Recipient, Record, Removal};

use crate::club::*;

/// `ROS-17`, `ROS-18`.
#[test]
fn a_lost_removal_holds_until_it_is_repeated() {
    let mut moved = Club::new();
    let mut witness = moved.clone();
    witness.does(ADMIN, remove(EVE, true));
    let removal = witness.log.records().last().cloned();
    moved.moves(9);
    moved.add_device(PHONE, recovery_of(EVE)).unwrap();

    learns(&mut witness, &moved).unwrap();
    assert_eq!(witness.log.lost_records().pop(), removal.as_ref());
    assert_eq!(witness.log.halt(), Some(Halt::LostRemoval));
    assert!(
        witness
            .log
            .lost_removals()
            .contains(&Removal::Member(member(EVE)))
    );
    assert!(!witness.reads(EVE, "general") && !witness.reads(PHONE, "general"));
    assert!(witness.reads(BOB, "general"));
    assert!(!witness.log.may_publish(witness.topic("general"), node(BOB)));
    let for_eve = witness.log.records_for(Recipient::Node(node(EVE)));
    assert_eq!(for_eve, Club::new().log.records());

    let mut forgiving = witness.clone();
    forgiving.log.accept_losses();
    assert!(forgiving.reads(EVE, "general"));

    moved.does(ADMIN, remove(EVE, true));
    learns(&mut witness, &moved).unwrap();
    assert!(witness.log.may_publish(witness.topic("general"), node(BOB)));
    assert_eq!(witness.log.lost_records().len(), 1, "it is still named");
}

/// `ROS-18`: both member lists lack the stranger, and the removal had no invite left to close.
#[test]
fn an_invite_that_a_term_has_opened_again_admits_nobody_unnoticed() {
    let mut moved = Club::new();
    moved.does(OWNER, Change::CloseInvite(link(INVITE)));
    moved.does(OWNER, invite(NEW_LINK, 1));
    let mut witness = moved.clone();
    witness.join(STRANGER, NEW_LINK).unwrap();
    witness.does(ADMIN, remove(STRANGER, false));
    moved.moves(9);
    learns(&mut witness, &moved).unwrap();
    assert_eq!(
        witness.log.lost_removals(),
        [Removal::Link(link(NEW_LINK))].into()
    );

    // The stranger has a new key.
    moved.join(PHONE, NEW_LINK).unwrap();
    learns(&mut witness, &moved).unwrap();
    assert!(
        witness
            .log
            .lost_removals()
            .contains(&Removal::Device(node(PHONE)))
    );
    assert!(!witness.reads(PHONE, "general"));
    moved.does(ADMIN, remove(PHONE, false));
    learns(&mut witness, &moved).unwrap();
    assert_eq!(witness.log.halt(), None);
}

/// `ROS-17`.
#[test]
fn nothing_stays_lost_if_a_later_term_continues_the_dropped_branch() {
    let mut moved = Club::new();
    let mut witness = moved.clone();
    witness.does(ADMIN, remove(EVE, false));
    let mut mended = witness.clone();
    moved.moves(9);
    learns(&mut witness, &moved).unwrap();
    mended.moves(10);
    learns(&mut witness, &mended).unwrap();
    assert_eq!(witness.log.halt(), None);
    assert!(
        witness
            .log
            .lost_records()
            .iter()
            .all(|record| record.term().is_some())
    );
}

/// `ROS-18`: the phone is lost, found and stolen. The owner moves the space from an old backup, and then from a
/// later one.
#[test]
fn an_earlier_removal_that_comes_back_repeats_no_later_one() {
    let mut old_backup = Club::new();
    old_backup.add_device(PHONE, recovery_of(BOB)).unwrap();
    let mut later_backup = old_backup.clone();
    later_backup.does(BOB, keep(&[BOB]));
    later_backup.add_device(PHONE, recovery_of(BOB)).unwrap();
    let mut witness = later_backup.clone();
    witness.does(BOB, keep(&[BOB]));
    for (backup, number) in [(&mut old_backup, 9), (&mut later_backup, 10)] {
        backup.moves(number);
        learns(&mut witness, backup).unwrap();
        assert!(!witness.reads(PHONE, "staff"));
    }
}

/// `ROS-18`.
#[test]
fn a_join_and_its_removal_may_be_dropped_by_two_terms() {
    let mut before_join = Club::new();
    before_join.does(OWNER, invite(NEW_LINK, 1));
    let mut before_removal = before_join.clone();
    before_removal.join(STRANGER, NEW_LINK).unwrap();
    let mut witness = before_removal.clone();
    witness.does(ADMIN, remove(STRANGER, true));
    before_removal.moves(9);
    learns(&mut witness, &before_removal).unwrap();
    before_join.moves(10);
    before_join.join(PHONE, NEW_LINK).unwrap();
    learns(&mut witness, &before_join).unwrap();
    assert!(!witness.reads(PHONE, "general"));
}

/// `ROS-18`.
#[test]
fn a_thief_cannot_end_a_lost_removal_by_changing_devices() {
    let mut moved = Club::new();
    moved.add_device(PHONE, recovery_of(BOB)).unwrap();
    let mut witness = moved.clone();
    witness.does(BOB, keep(&[BOB]));
    moved.moves(9);
    moved.does(PHONE, Change::OpenDeviceLink(link(NEW_LINK)));
    moved.add_device(STRANGER, NEW_LINK).unwrap();
    moved.does(STRANGER, keep(&[BOB, STRANGER]));
    learns(&mut witness, &moved).unwrap();
    assert!(!witness.reads(STRANGER, "staff") && witness.reads(BOB, "staff"));

    moved.does(BOB, keep(&[BOB]));
    learns(&mut witness, &moved).unwrap();
    assert_eq!(witness.log.halt(), None);
}

/// `ROS-18`.
#[test]
fn a_witness_refuses_the_guests_of_a_removed_admin_and_serves_those_of_others() {
    let mut moved = Club::new();
    let mut witness = moved.clone();
    witness.does(OWNER, Change::RemoveAdmin(member(ADMIN)));
    moved.moves(9);
    moved.does(ADMIN, invite(60, 1));
    moved.join(STRANGER, 60).unwrap();
    let topic = moved.topic("staff");
    let member = member(EVE);
    moved.does(ADMIN, Change::AddReader { topic, member });
    moved.does(OWNER, invite(61, 2));
    moved.join(PHONE, 61).unwrap();
    learns(&mut witness, &moved).unwrap();
    assert!(!witness.reads(STRANGER, "general") && !witness.reads(EVE, "staff"));
    assert!(witness.reads(PHONE, "general") && witness.reads(OTHER_SERVER, "staff"));
    let for_guests = witness.log.records_for(Recipient::Link(link(61)));
    assert_eq!(for_guests, moved.log.records());
}

/// `ROS-18`.
#[test]
fn the_owner_can_go_back_to_the_server_that_a_dropped_term_has_left() {
    let mut stayed = Club::new();
    let mut witness = stayed.clone();
    witness.moves(9);
    stayed.begin(&stayed.term(OWNER, 10, |_| {})).unwrap();
    learns(&mut witness, &stayed).unwrap();
    assert!(witness.log.halt().is_none() && witness.reads(SERVER, "general"));
}

/// `ROS-19`: no node of the new branch knows the newcomer.
#[test]
fn a_member_whose_join_was_dropped_can_learn_of_it() {
    let mut moved = Club::new();
    let mut newcomer = moved.clone();
    newcomer.join(STRANGER, INVITE).unwrap();
    moved.moves(9);
    moved.does(ADMIN, remove(EVE, true));
    let named = newcomer.log.records().iter().map(Record::hash);
    let terms: Vec<Record> = named
        .filter_map(|hash| moved.log.term_after(hash))
        .cloned()
        .collect();
    assert_eq!(terms.len(), 1);
    newcomer.log.offer(&terms).unwrap();
    assert_eq!(newcomer.log.lost_records().len(), 1);
    assert!(
        !newcomer
            .log
            .may_publish(newcomer.topic("general"), node(STRANGER))
    );
}

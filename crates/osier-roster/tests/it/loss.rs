//! What a node does when a term drops records that it has had. The *witness* is such a node.

use osier_roster::{Change, Halt, Recipient, Record, Refusal, Writers};

use crate::club::*;

/// The owner key gives up all that a witness names.
fn accept_loss(witness: &Club) -> Change {
    let records = witness.log.lost_removals();
    Change::AcceptLoss(records.into_iter().map(Record::hash).collect())
}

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
    assert_eq!(witness.log.lost_removals(), witness.log.lost_records());
    assert!(!witness.reads(EVE, "general") && !witness.reads(PHONE, "general"));
    assert!(witness.reads(BOB, "general"));
    assert!(!witness.log.may_publish(witness.topic("general"), node(BOB)));
    let for_eve = witness.log.records_for(Recipient::Node(node(EVE)));
    assert!(for_eve.is_empty());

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
    assert_eq!(witness.log.halt(), Some(Halt::LostRemoval));

    // The stranger has a new key.
    moved.join(PHONE, NEW_LINK).unwrap();
    learns(&mut witness, &moved).unwrap();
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

/// `ROS-18`: the thief has an admin's phone, and knows the dropped records.
#[test]
fn a_thief_gains_nothing_from_what_either_branch_has_granted() {
    let mut moved = Club::new();
    moved.add_device(PHONE, recovery_of(ADMIN)).unwrap();
    let mut witness = moved.clone();
    let incident = |reader| {
        let readers = listed(&[ADMIN, reader]);
        Change::CreateTopic(new_topic("incident", readers, Writers::Readers))
    };
    witness.join(STRANGER, INVITE).unwrap();
    witness.does(ADMIN, keep(&[ADMIN]));
    witness.does(ADMIN, incident(OWNER));
    moved.moves(9);
    moved.does(OWNER, remove(EVE, true));
    moved.does(PHONE, invite(60, 1));
    moved.join(EVE, 60).unwrap();
    moved.does(PHONE, incident(BOB));
    moved.does(PHONE, Change::OpenDeviceLink(link(61)));
    moved.add_device(STRANGER, 61).unwrap();
    moved.does(STRANGER, keep(&[ADMIN, STRANGER]));
    // The repeat leaves Eve and the topic.
    for _ in 0..2 {
        learns(&mut witness, &moved).unwrap();
        assert_eq!(witness.log.halt(), Some(Halt::LostRemoval));
        assert!(!witness.reads(STRANGER, "general") && !witness.reads(EVE, "general"));
        assert!(!witness.reads(BOB, "incident"));
        assert!(witness.reads(BOB, "staff") && witness.reads(OTHER_SERVER, "staff"));
        let for_phone = witness.log.records_for(Recipient::Node(node(PHONE)));
        assert!(for_phone.is_empty());
        _ = moved.ask(ADMIN, keep(&[ADMIN]));
    }
}

/// `ROS-18`: a thief had the owner's phone.
#[test]
fn the_owner_key_can_undo_removals_for_all_nodes() {
    let mut restored = Club::new();
    restored.add_device(PHONE, recovery_of(OWNER)).unwrap();
    let mut witness = restored.clone();
    witness.does(PHONE, keep(&[PHONE]));
    witness.does(PHONE, remove(BOB, true));
    let mut later_witness = witness.clone();
    later_witness.does(ADMIN, remove(EVE, true));
    restored.moves(9);
    restored.does(recovery_of(OWNER), keep(&[OWNER]));
    learns(&mut witness, &restored).unwrap();
    assert!(!witness.reads(BOB, "staff"));

    for signer in [OWNER, recovery_of(ADMIN)] {
        let refused = restored.ask(signer, accept_loss(&witness));
        assert_eq!(refused, Err(Refusal::NotOwnerKey));
    }
    restored.does(recovery_of(OWNER), accept_loss(&witness));
    learns(&mut witness, &restored).unwrap();
    assert!(witness.log.halt().is_none() && witness.reads(BOB, "staff"));
    // The owner has not heard of Eve's removal.
    learns(&mut later_witness, &restored).unwrap();
    assert_eq!(later_witness.log.lost_removals().len(), 1);
    assert!(!later_witness.reads(EVE, "general"));
}

/// `ROS-18`: the phone is lost and found on one server, and stolen on the other.
#[test]
fn a_removal_that_was_undone_on_another_branch_is_no_repeat() {
    let mut found = Club::new();
    found.add_device(PHONE, recovery_of(BOB)).unwrap();
    let mut witness = found.clone();
    found.moves(9);
    found.does(BOB, keep(&[BOB]));
    found.add_device(PHONE, recovery_of(BOB)).unwrap();
    witness.begin(&witness.term(OWNER, 10, |_| {})).unwrap();
    witness.does(BOB, keep(&[BOB]));
    found.moves(11);
    learns(&mut witness, &found).unwrap();
    assert!(!witness.reads(PHONE, "staff"));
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
    moved.join(PHONE, INVITE).unwrap();
    moved.moves(9);
    assert!(
        moved
            .log
            .records_for(Recipient::Node(node(STRANGER)))
            .is_empty()
    );
    newcomer.log.hear_of(&newcomer.log.terms());
    assert_eq!(newcomer.log.halt(), None);
    newcomer
        .log
        .hear_of(&[moved.log.terms(), moved.log.terms()].concat());
    assert_eq!(newcomer.log.halt(), None);
    newcomer.log.hear_of(&moved.log.terms());
    assert_eq!(newcomer.log.halt(), Some(Halt::Superseded));
    assert!(
        !newcomer
            .log
            .may_publish(newcomer.topic("general"), node(STRANGER))
    );

    // Its invite is still open, and gets it the records.
    let records = moved.log.records_for(Recipient::Link(link(INVITE)));
    newcomer.log.offer(records).unwrap();
    assert_eq!(
        (newcomer.log.halt(), newcomer.log.lost_records().len()),
        (None, 1)
    );
}

/// `ROS-18`: the first backup is older than the grant, so the removal seems to have nothing to remove.
#[test]
fn a_loss_that_was_harmless_on_one_branch_counts_on_the_next() {
    let mut old_backup = Club::new();
    let mut later_backup = old_backup.clone();
    let topic = old_backup.topic("staff");
    let member = member(EVE);
    later_backup.does(ADMIN, Change::AddReader { topic, member });
    let mut witness = later_backup.clone();
    witness.does(ADMIN, Change::RemoveReader { topic, member });
    old_backup.moves(9);
    learns(&mut witness, &old_backup).unwrap();
    assert_eq!(witness.log.halt(), None);
    later_backup.moves(10);
    learns(&mut witness, &later_backup).unwrap();
    assert!(!witness.reads(EVE, "staff"));
}

/// `ROS-5`, `ROS-18`.
#[test]
fn a_sequencer_cannot_record_an_acceptance_without_the_repeat_before_it() {
    let mut moved = Club::new();
    let mut witness = moved.clone();
    witness.does(ADMIN, remove(EVE, true));
    moved.moves(9);
    learns(&mut witness, &moved).unwrap();
    let mut owner = witness.clone();
    owner.does(OWNER, remove(EVE, true));
    let acceptance = owner.request(recovery_of(OWNER), accept_loss(&witness));
    assert_eq!(moved.submit(&acceptance), Err(Refusal::Stale));
}

/// `ROS-18`.
#[test]
fn a_repeat_counts_for_a_node_that_gets_it_with_later_records() {
    let mut moved = Club::new();
    let mut witness = moved.clone();
    witness.does(ADMIN, remove(EVE, true));
    moved.moves(9);
    moved.does(ADMIN, remove(EVE, true));
    moved.join(STRANGER, INVITE).unwrap();
    moved.moves(10);
    learns(&mut witness, &moved).unwrap();
    assert!(witness.log.halt().is_none() && witness.reads(STRANGER, "general"));
}

/// `ROS-18`.
#[test]
fn a_move_that_is_tried_twice_halts_nobody() {
    let mut second_try = Club::new();
    let mut witness = second_try.clone();
    witness.moves(9);
    second_try.join(STRANGER, INVITE).unwrap();
    second_try.moves(10);
    learns(&mut witness, &second_try).unwrap();
    assert!(witness.log.halt().is_none() && witness.reads(STRANGER, "general"));
}

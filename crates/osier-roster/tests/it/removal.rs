//! Removals, cuts and private topics.

use osier_core::{Cut, EntryHash, WriteAccess, testing::secret};
use osier_roster::{Change, DeviceCut, Readers, Recipient, Record, Refusal, Rejection, Writers};

use crate::club::*;

fn access(club: &Club, device: u64, topic: &str) -> WriteAccess {
    club.roster().write_access(club.topic(topic), node(device))
}

/// `ROS-11`, `ROS-19`.
#[test]
fn a_removed_member_gets_only_the_records_up_to_its_removal() {
    let mut club = Club::new();
    club.add_device(PHONE, recovery_of(BOB)).unwrap();
    club.does(ADMIN, remove(BOB, false));
    let removal = club.roster().head();
    club.does(ADMIN, invite(NEW_LINK, 1));
    for device in [BOB, PHONE] {
        assert!(!club.reads(device, "general") && !club.reads(device, "staff"));
        let records = club.log.records_for(Recipient::Node(node(device)));
        assert_eq!(records.last().map(Record::hash), Some(removal));
        assert_eq!(club.roster().member_of(node(device)), Some(member(BOB)));
    }
    for closed in [INVITE, recovery_of(BOB)] {
        assert!(
            club.log
                .records_for(Recipient::Link(link(closed)))
                .is_empty()
        );
    }
    assert!(
        club.log
            .records_for(Recipient::Node(node(STRANGER)))
            .is_empty()
    );
    let all = club.log.records();
    assert_eq!(club.log.records_for(Recipient::Node(node(EVE))), all);
}

/// `ROS-11`.
#[test]
fn an_admins_invites_end_with_its_role_even_if_the_others_are_kept() {
    for change in [remove(ADMIN, true), Change::RemoveAdmin(member(ADMIN))] {
        let mut club = Club::new();
        club.does(ADMIN, invite(NEW_LINK, 9));
        club.does(OWNER, change);
        assert!(club.join(STRANGER, NEW_LINK).is_err());
        assert_eq!(club.join(STRANGER, INVITE), Ok(()));
    }
}

/// `ROS-5`.
#[test]
fn nobody_puts_off_its_own_removal_by_making_changes() {
    let mut club = Club::new();
    let removal = club.request(ADMIN, remove(EVE, true));
    club.does(EVE, Change::OpenDeviceLink(link(60)));
    club.submit(&removal).unwrap();

    let removal = club.request(OWNER, remove(ADMIN, true));
    club.does(ADMIN, invite(61, 1));
    club.submit(&removal).unwrap();
}

/// `ROS-5`, `ROS-6`.
#[test]
fn an_admins_request_does_not_apply_to_other_permissions() {
    let mut club = Club::new();
    let removal = club.request(ADMIN, remove(EVE, true));
    club.does(OWNER, Change::AddAdmin(member(EVE)));
    assert_eq!(club.submit(&removal), Err(Refusal::Stale));
    assert_eq!(club.ask(ADMIN, remove(EVE, true)), Err(Refusal::NotOwner));
    assert_eq!(
        club.ask(ADMIN, remove(OWNER, true)),
        Err(Refusal::OwnerStays)
    );
    assert_eq!(club.ask(OWNER, Change::Leave), Err(Refusal::OwnerStays));
    assert_eq!(club.ask(BOB, invite(NEW_LINK, 1)), Err(Refusal::NotAdmin));
}

/// `ROS-12`.
#[test]
fn each_loss_of_write_access_has_its_own_cut() {
    let mut club = Club::new();
    let demoted = WriteAccess::UpTo(Cut::plain(Some(last_entry(&club.log))));
    club.does(OWNER, Change::RemoveAdmin(member(ADMIN)));
    assert_eq!(access(&club, ADMIN, "news"), demoted);
    assert_eq!(access(&club, ADMIN, "general"), WriteAccess::All);
    assert!(club.reads(ADMIN, "news"));

    let removed = WriteAccess::UpTo(Cut::plain(Some(last_entry(&club.log))));
    club.does(OWNER, remove(ADMIN, true));
    assert_eq!(access(&club, ADMIN, "news"), demoted);
    assert_eq!(access(&club, ADMIN, "general"), removed);
    assert_eq!(
        access(&club, EVE, "staff"),
        WriteAccess::UpTo(Cut::default())
    );

    club.does(OWNER, invite(NEW_LINK, 1));
    club.join(ADMIN, NEW_LINK).unwrap();
    assert_eq!(access(&club, ADMIN, "general"), WriteAccess::All);
    assert_eq!(access(&club, ADMIN, "staff"), removed);
}

/// `ROS-12`.
#[test]
fn a_sequencer_cannot_cut_a_writer_that_a_record_does_not_remove() {
    let mut club = Club::new();
    let cut = DeviceCut {
        topic: club.topic("general"),
        device: node(BOB),
        cut: Cut::plain(Some(last_entry(&club.log))),
    };
    let place = (club.roster().head(), club.now);
    let request = club.request(ADMIN, remove(EVE, true));
    let record = Record::of_change(&secret(SERVER), place, request, vec![cut]);
    let refusal = Refusal::WrongCuts;
    let hash = record.hash();
    let offered = club.log.offer(&[record]);
    assert_eq!(offered, Err(Rejection::Invalid { hash, refusal }));
}

/// `ROS-10`.
#[test]
fn the_owner_can_end_a_private_topic_but_not_get_into_it() {
    let mut club = Club::new();
    let topic = club.topic("staff");
    let message = EntryHash::from_bytes([1; 32]);
    let name = "mine".to_owned();
    for change in [
        Change::AddReader {
            topic,
            member: member(OWNER),
        },
        Change::Retract { topic, message },
        Change::RenameTopic { topic, name },
    ] {
        assert_eq!(club.ask(OWNER, change.clone()), Err(Refusal::NotReader));
        assert_eq!(club.clone().ask(ADMIN, change), Ok(()));
    }
    club.does(OWNER, Change::RemoveTopic(topic));
    assert!(!club.reads(BOB, "staff") && !club.reads(SERVER, "staff"));

    // Nodes may still have its messages.
    let again = Change::CreateTopic(new_topic("staff", Readers::All, Writers::Readers));
    assert_eq!(club.ask(ADMIN, again.clone()), Err(Refusal::KeyUsed));
    club.does(OWNER, again);
    assert!(!club.reads(OWNER, "staff"));
}

/// `ROS-11`.
#[test]
fn a_member_whose_device_is_an_archive_is_not_reported_as_removed() {
    let mut club = Club::new();
    club.does(OWNER, Change::SetArchive(server(BOB)));
    let from_staff = Change::RemoveReader {
        topic: club.topic("staff"),
        member: member(BOB),
    };
    for change in [remove(BOB, true), from_staff] {
        assert_eq!(club.ask(ADMIN, change), Err(Refusal::IsArchive(node(BOB))));
    }
    club.does(OWNER, Change::RemoveArchive(node(BOB)));
    club.does(ADMIN, remove(BOB, true));
    assert!(!club.reads(BOB, "staff"));
}

/// `ROS-20`.
#[test]
fn a_former_admins_request_is_not_taken_for_a_retry() {
    let mut club = Club::new();
    club.moves(9);
    club.does(ADMIN, remove(EVE, true));
    club.does(OWNER, invite(NEW_LINK, 1));
    club.join(EVE, NEW_LINK).unwrap();
    club.does(OWNER, Change::RemoveAdmin(member(ADMIN)));
    assert_eq!(club.ask(ADMIN, remove(EVE, true)), Err(Refusal::NotAdmin));
}

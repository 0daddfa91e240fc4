//! What the sequencer of an upgraded space makes good of a dropped branch, and what it cannot do by the same means.

use osier_core::{Cut, Timestamp, WriteAccess, testing::secret};
use osier_roster::{
    Amendment, Bringer, Change, Grant, Readers, Record, Refusal, Request, Revision, Sequencer,
    Writers,
};

use crate::club::*;

/// The space on its new server, and as the old one has it.
fn parted() -> (Club, Club) {
    let mut moved = Club::new();
    moved
        .add_device(PHONE, recovery_of(ADMIN))
        .expect("the link is open");
    moved.does(OWNER, Change::Upgrade);
    let old = moved.clone();
    moved.moves(9);
    (moved, old)
}

/// Returns how many records that takes.
fn make_good(club: &mut Club, old: &Club, is_witnessed: bool) -> usize {
    let bringer = if is_witnessed {
        Bringer::Witness
    } else {
        Bringer::Stranger
    };
    let dropped = club
        .log
        .check_dropped(old.log.records(), bringer)
        .expect("it is valid");
    let sequencer = Sequencer {
        log: &club.log,
        secret: &secret(club.sequencer()),
        now: club.now,
    };
    let (records, _) = sequencer.make_good(&dropped, &|_, _| None);
    club.log.offer(&records).expect("every node accepts them");
    records.len()
}

fn carries(club: &mut Club, request: Request) -> bool {
    let record = Record::of_carried(
        &secret(club.sequencer()),
        (club.roster().head(), club.now),
        request,
    );
    club.log.offer(&[record]).is_ok()
}

fn amends(club: &mut Club, amendment: Amendment) -> bool {
    let record = Record::of_amendment(
        &secret(club.sequencer()),
        (club.roster().head(), club.now),
        amendment,
    );
    club.log.offer(&[record]).is_ok()
}

/// `ROS-23`.
#[test]
fn a_suspension_covers_the_ways_back_in_and_ends_the_halt() {
    let (mut moved, mut witness) = parted();
    witness.does(ADMIN, remove(EVE, false));
    moved.add_device(7, recovery_of(EVE)).unwrap();
    moved.join(STRANGER, INVITE).unwrap();

    assert_eq!(make_good(&mut moved, &witness, true), 1);
    assert_eq!(make_good(&mut moved, &witness, true), 0);
    assert_eq!(
        [EVE, 7, STRANGER, BOB].map(|device| moved.reads(device, "general")),
        [false, false, false, true]
    );
    assert_ne!(
        moved
            .roster()
            .write_access(moved.topic("general"), node(EVE)),
        WriteAccess::All
    );
    assert!(moved.add_device(8, recovery_of(EVE)).is_err() && moved.join(8, INVITE).is_err());
    assert_eq!(
        moved.ask(EVE, Change::OpenDeviceLink(link(NEW_LINK))),
        Err(Refusal::NotMember)
    );
    learns(&mut witness, &moved).unwrap();
    assert_eq!(witness.log.halt(), None);

    moved.does(ADMIN, remove(EVE, false));
    let lost = moved
        .roster()
        .suspensions()
        .map(|(_, record)| record)
        .collect();
    moved.does(recovery_of(OWNER), Change::AcceptLoss(lost));
    assert_eq!(
        [EVE, STRANGER].map(|device| moved.reads(device, "general")),
        [false, true]
    );
}

/// `ROS-23`.
#[test]
fn a_stolen_device_is_suspended_with_the_devices_that_it_has_linked() {
    let (mut moved, mut witness) = parted();
    witness.does(ADMIN, keep(&[ADMIN]));
    moved.does(PHONE, Change::OpenDeviceLink(link(NEW_LINK)));
    moved.add_device(STRANGER, NEW_LINK).unwrap();
    make_good(&mut moved, &witness, true);
    assert_eq!(
        [ADMIN, PHONE, STRANGER].map(|device| moved.reads(device, "general")),
        [true, false, false]
    );

    moved.add_device(PHONE, recovery_of(ADMIN)).unwrap();
    assert!(moved.reads(PHONE, "general"));
}

/// `ROS-23`.
#[test]
fn what_a_removed_device_has_asked_needs_a_witness_and_admits_nobody() {
    let (mut moved, mut stolen) = parted();
    moved.does(ADMIN, keep(&[ADMIN]));
    stolen.does(PHONE, remove(BOB, true));
    stolen.does(PHONE, invite(NEW_LINK, 1));
    stolen.join(STRANGER, NEW_LINK).unwrap();
    let (topic, (_, message)) = (moved.topic("general"), last_entry(&moved.log));
    stolen.does(PHONE, Change::Retract { topic, message });
    assert_eq!(make_good(&mut moved, &stolen, false), 0);

    make_good(&mut moved, &stolen, true);
    assert!(!moved.reads(BOB, "general") && !moved.reads(STRANGER, "general"));
    assert!(moved.roster().topics()[&topic].retracted.contains(&message));
}

/// `ROS-23`.
#[test]
fn a_lost_invite_stays_lost_after_a_removal_that_would_have_closed_it() {
    for has_removed in [false, true] {
        let (mut moved, mut old) = parted();
        old.does(ADMIN, invite(NEW_LINK, 1));
        old.join(STRANGER, NEW_LINK).unwrap();
        if has_removed {
            moved.does(ADMIN, remove(EVE, false));
        }
        make_good(&mut moved, &old, false);
        assert_eq!(moved.reads(STRANGER, "general"), !has_removed);
    }
}

/// `ROS-23`.
#[test]
fn a_hostile_sequencer_carries_no_removed_device_no_role_and_nothing_of_its_own_term() {
    let (mut moved, old) = parted();
    let of_old_term =
        Request::add_device(&secret(STRANGER), old.roster(), &secret(recovery_of(BOB)));
    assert!(carries(&mut moved.clone(), of_old_term.clone()));
    moved.add_device(STRANGER, recovery_of(BOB)).unwrap();
    moved.does(BOB, keep(&[BOB]));
    let held_back = moved.request(ADMIN, invite(NEW_LINK, 1));
    let (topic, (_, message)) = (moved.topic("general"), last_entry(&moved.log));
    for request in [
        of_old_term,
        held_back,
        old.request(EVE, Change::Retract { topic, message }),
        old.request(ADMIN, Change::AddAdmin(member(EVE))),
    ] {
        assert!(!carries(&mut moved, request));
    }
    assert!(carries(
        &mut moved,
        old.request(OWNER, Change::AddAdmin(member(EVE)))
    ));
    assert!(moved.ask(EVE, invite(NEW_LINK, 1)).is_err());
}

/// `ROS-21`, `ROS-22`.
#[test]
fn an_amendment_needs_the_upgrade_and_spares_the_owner_and_all_who_write() {
    let (mut club, _) = parted();
    let removal = club.roster().space();
    let suspend = |grant| Amendment::Suspend {
        removal,
        grants: [grant].into(),
        cuts: Vec::new(),
    };
    let revision = Revision {
        topic: club.topic("general"),
        device: node(BOB),
        cut: Cut::plain(Some(last_entry(&club.log))),
        beyond: None,
    };
    assert!(!amends(&mut Club::new(), suspend(Grant::Device(node(BOB)))));
    for grant in [
        Grant::Link(link(recovery_of(OWNER))),
        Grant::Admin(member(OWNER)),
        Grant::Device(node(STRANGER)),
    ] {
        assert!(!amends(&mut club, suspend(grant)));
    }
    assert!(!amends(
        &mut club,
        Amendment::Revise(vec![revision.clone()])
    ));
    assert!(amends(&mut club, suspend(Grant::Device(node(BOB)))));
    assert!(amends(&mut club, Amendment::Revise(vec![revision])));
}

/// `ROS-22`.
#[test]
fn a_sequencer_cannot_make_a_strays_entries_count() {
    let (mut club, _) = parted();
    assert!(!amends(&mut club, Amendment::Strays([node(BOB)].into())));
    assert!(amends(
        &mut club,
        Amendment::Strays([node(STRANGER)].into())
    ));
    assert!(!club.roster().lists(node(STRANGER)));
    let revision = Revision {
        topic: club.topic("general"),
        device: node(STRANGER),
        cut: Cut::plain(Some(last_entry(&club.log))),
        beyond: None,
    };
    assert!(!amends(&mut club, Amendment::Revise(vec![revision])));
    club.join(STRANGER, INVITE).unwrap();
}

/// `ROS-23`. The link may have been replaced because it had leaked.
#[test]
fn what_a_device_of_an_outdated_link_has_done_waits_for_a_person() {
    let (mut moved, mut old) = parted();
    moved.does(recovery_of(ADMIN), Change::ReplaceRecovery(link(NEW_LINK)));
    old.add_device(STRANGER, recovery_of(ADMIN)).unwrap();
    old.does(
        STRANGER,
        Change::CreateTopic(new_topic("plans", Readers::All, Writers::Readers)),
    );
    let (topic, (_, message)) = (moved.topic("general"), last_entry(&moved.log));
    old.does(STRANGER, Change::Retract { topic, message });
    assert_eq!(make_good(&mut moved, &old, false), 0);

    let mut moved_again = moved.clone();
    moved_again.moves(10);
    make_good(&mut moved, &old, true);
    assert_eq!(make_good(&mut moved, &old, true), 0);
    make_good(&mut moved_again, &moved, true);
    for mut club in [moved, moved_again] {
        assert!(club.reads(OTHER_SERVER, "plans") && !club.reads(BOB, "plans"));
        assert!(club.roster().topics()[&topic].retracted.is_empty());
        assert_eq!(club.roster().proposed_retractions().count(), 1);

        let lost = club
            .roster()
            .suspensions()
            .map(|(_, record)| record)
            .collect();
        club.does(recovery_of(OWNER), Change::AcceptLoss(lost));
        club.does(ADMIN, Change::Retract { topic, message });
        assert!(club.reads(BOB, "plans"));
        assert_eq!(club.roster().proposed_retractions().count(), 0);
    }
}

/// `ROS-23`.
#[test]
fn a_retraction_outlives_the_join_of_its_admin() {
    let (mut moved, mut old) = parted();
    moved.does(ADMIN, remove(EVE, false));
    old.join(STRANGER, INVITE).unwrap();
    old.does(OWNER, Change::AddAdmin(member(STRANGER)));
    let (topic, (_, message)) = (moved.topic("general"), last_entry(&moved.log));
    old.does(STRANGER, Change::Retract { topic, message });
    make_good(&mut moved, &old, true);
    assert!(!moved.reads(STRANGER, "general"));
    assert!(moved.roster().topics()[&topic].retracted.contains(&message));
}

/// `ROS-23`.
#[test]
fn a_retraction_that_is_later_than_the_removal_of_its_device_erases_nothing() {
    let (mut moved, mut old) = parted();
    moved.does(ADMIN, keep(&[ADMIN]));
    old.now = Timestamp::from_millis(moved.now.as_millis() + 1);
    let (topic, (_, message)) = (moved.topic("general"), last_entry(&moved.log));
    old.does(PHONE, Change::Retract { topic, message });
    make_good(&mut moved, &old, true);
    assert_eq!(moved.roster().proposed_retractions().count(), 1);
}

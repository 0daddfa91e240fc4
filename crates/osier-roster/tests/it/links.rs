//! Invites, devices and recovery.

use std::{assert_matches, num::NonZeroU32};

use osier_core::{KeyCache, Timestamp, testing::secret};
use osier_roster::{
    Change, LinkEnd, MemberRole, Recipient, Record, Refusal, Rejection, Request, Sequencer,
};

use crate::club::*;

fn wait(club: &mut Club, ms: u64) {
    club.now = Timestamp::from_millis(club.now.as_millis() + ms);
}

fn expiry(club: &Club) -> Option<Record> {
    let sequencer = Sequencer {
        log: &club.log,
        secret: &secret(SERVER),
        now: club.now,
    };
    sequencer.expire()
}

/// `ROS-5`, `ROS-7`.
#[test]
fn a_crowd_joins_at_once_up_to_the_uses() {
    let mut club = Club::new();
    let requests = [20, 21, 22].map(|device| club.join_request(device, INVITE));
    club.does(ADMIN, Change::RemoveTopic(club.topic("news")));
    let outcomes = requests.map(|request| club.submit(&request).map(drop));
    let used_up = Err(Refusal::LinkClosed(LinkEnd::UsedUp));
    assert_eq!(outcomes, [Ok(()), Ok(()), used_up]);
    assert!(club.reads(21, "general") && !club.reads(21, "staff") && !club.reads(22, "general"));

    // Every node counts the uses.
    let forged = club.forge(&club.join_request(22, INVITE));
    let offered = club.log.offer(&[forged]);
    assert_matches!(offered, Err(Rejection::Invalid { .. }));
}

/// `ROS-20`.
#[test]
fn a_retry_gets_the_record_of_the_first_try() {
    let mut club = Club::new();
    let request = club.join_request(STRANGER, INVITE);
    let first = club.submit(&request);
    club.does(ADMIN, remove(STRANGER, true));
    assert_eq!(club.submit(&request), first);
    assert!(!club.reads(STRANGER, "general"));
}

/// `ROS-7`, `ROS-20`.
#[test]
fn a_link_expires_by_the_sequencers_clock() {
    let mut club = Club::new();
    let for_a_day = Change::Invite {
        key: link(NEW_LINK),
        uses: NonZeroU32::MAX,
        lifetime_ms: Some(86_400_000),
    };
    club.does(ADMIN, for_a_day);
    wait(&mut club, 86_399_999);
    assert_eq!(club.join(20, NEW_LINK), Ok(()));
    assert_eq!(expiry(&club), None);

    wait(&mut club, 1);
    let expired = Err(Refusal::LinkClosed(LinkEnd::Expired));
    assert_eq!(club.join(21, NEW_LINK), expired);
    let holder = Recipient::Link(link(NEW_LINK));
    assert!(!club.log.records_for(holder).is_empty());
    club.log.offer(&[expiry(&club).unwrap()]).unwrap();
    assert!(club.log.records_for(holder).is_empty());

    // A clock that goes back does not open it again.
    club.now = Timestamp::from_millis(0);
    assert_eq!(club.join(21, NEW_LINK), expired);
    assert_eq!(club.join(21, INVITE), Ok(()));
}

/// `ROS-8`.
#[test]
fn a_device_link_adds_one_device_within_ten_minutes() {
    let mut club = Club::new();
    club.does(BOB, Change::OpenDeviceLink(link(NEW_LINK)));
    assert_eq!(club.join(PHONE, NEW_LINK), Err(Refusal::WrongLink));
    assert_eq!(club.add_device(PHONE, INVITE), Err(Refusal::WrongLink));
    let mut late = club.clone();
    wait(&mut late, 600_000);
    assert!(late.add_device(PHONE, NEW_LINK).is_err());

    let mut was_ahead = club.clone();
    was_ahead.now = Timestamp::from_millis(club.now.as_millis() - 86_400_000);
    assert!(was_ahead.add_device(PHONE, NEW_LINK).is_err() && expiry(&was_ahead).is_some());

    assert_eq!(club.add_device(PHONE, NEW_LINK), Ok(()));
    assert!(club.add_device(STRANGER, NEW_LINK).is_err());
    assert_eq!(club.roster().member_of(node(PHONE)), Some(member(BOB)));
    assert!(club.reads(PHONE, "staff"));
}

/// `ROS-9`.
#[test]
fn a_stolen_device_goes_with_all_that_it_has_opened() {
    let mut club = Club::new();
    club.add_device(PHONE, recovery_of(ADMIN)).unwrap();
    club.does(ADMIN, invite(60, 9));
    // The thief has the phone.
    club.does(PHONE, Change::OpenDeviceLink(link(61)));
    club.add_device(STRANGER, 61).unwrap();
    club.does(PHONE, Change::OpenDeviceLink(link(62)));
    club.does(PHONE, invite(63, 9));
    let replace = Change::ReplaceRecovery(link(64));
    assert_eq!(club.ask(PHONE, replace), Err(Refusal::NotRecoveryLink));

    club.does(ADMIN, keep(&[ADMIN]));
    assert!(!club.reads(PHONE, "general") && !club.reads(STRANGER, "general"));
    let withdrawn = Err(Refusal::LinkClosed(LinkEnd::Withdrawn));
    assert_eq!(club.add_device(20, 62), withdrawn);
    assert_eq!(club.join(20, 63), withdrawn);
    assert_eq!(club.join(20, 60), Ok(()));
    assert_eq!(
        club.join(PHONE, 60),
        Err(Refusal::DeviceBound(member(ADMIN)))
    );
}

/// `ROS-5`: the thief has removed the owner's other devices, and goes on making changes.
#[test]
fn a_recovery_link_gets_ahead_of_a_busy_thief() {
    let mut club = Club::new();
    club.add_device(PHONE, recovery_of(OWNER)).unwrap();
    club.does(PHONE, keep(&[PHONE]));
    let rescue = club.request(recovery_of(OWNER), keep(&[]));
    club.does(PHONE, Change::OpenDeviceLink(link(NEW_LINK)));
    club.does(PHONE, Change::AddAdmin(member(EVE)));
    club.does(PHONE, Change::SetArchive(server(PHONE)));
    club.submit(&rescue).unwrap();
    assert!(!club.reads(PHONE, "general"));

    club.add_device(OWNER, recovery_of(OWNER)).unwrap();
    club.does(OWNER, remove(EVE, false));
}

/// `ROS-7`: the recovery link is open, and the roster shows what it has signed for the phone.
#[test]
fn a_removed_device_cannot_use_its_voucher_again() {
    let mut club = Club::new();
    let first = Request::add_device(&secret(PHONE), club.roster(), &secret(recovery_of(BOB)));
    club.submit(&first).unwrap();
    club.does(BOB, keep(&[BOB]));
    assert!(club.log.offer(&[club.forge(&first)]).is_err());

    let again = crate::format::request_with(PHONE, club.roster().head(), first.change());
    let error = Request::parse(&again, &mut KeyCache::new()).unwrap_err();
    assert!(error.to_string().contains("ROS-7"), "{error}");
    assert_eq!(club.add_device(PHONE, recovery_of(BOB)), Ok(()));
}

/// `ROS-9`.
#[test]
fn replacing_a_recovery_link_closes_the_old_one() {
    let mut club = Club::new();
    club.does(recovery_of(BOB), Change::ReplaceRecovery(link(NEW_LINK)));
    assert!(club.add_device(PHONE, recovery_of(BOB)).is_err());
    let back = Change::ReplaceRecovery(link(recovery_of(BOB)));
    assert_eq!(club.ask(NEW_LINK, back), Err(Refusal::KeyUsed));
    assert_eq!(club.add_device(PHONE, NEW_LINK), Ok(()));
}

/// `ROS-8`.
#[test]
fn a_removed_member_returns_only_with_a_personal_invite_and_as_an_ordinary_one() {
    let mut club = Club::new();
    club.add_device(PHONE, recovery_of(ADMIN)).unwrap();
    club.does(OWNER, invite(60, 1));
    club.does(OWNER, remove(ADMIN, true));
    club.does(OWNER, invite(61, 2));
    for public_or_old in [INVITE, 60, 61] {
        assert_eq!(club.join(PHONE, public_or_old), Err(Refusal::DeviceRemoved));
    }
    club.does(OWNER, invite(62, 1));
    club.does(OWNER, invite(63, 1));
    club.join(PHONE, 62).unwrap();
    let returned = club.roster().member(member(ADMIN)).unwrap();
    assert_eq!(returned.role, MemberRole::Member);
    assert!(club.reads(PHONE, "general") && !club.reads(PHONE, "staff"));
    assert_eq!(
        club.join(ADMIN, 63),
        Err(Refusal::DeviceBound(member(ADMIN)))
    );
}

/// Eve names Bob's node id as her recovery link.
#[test]
fn a_link_with_a_devices_key_takes_nothing_from_that_device() {
    let mut club = Club::new();
    club.does(recovery_of(EVE), Change::ReplaceRecovery(link(BOB)));
    club.add_device(PHONE, recovery_of(BOB)).unwrap();
    club.does(BOB, keep(&[BOB]));
    assert!(club.reads(EVE, "general") && !club.reads(PHONE, "general"));
}

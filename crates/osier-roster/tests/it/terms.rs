//! Moving a space, handing it over, and forks.

use std::assert_matches;

use osier_core::{Cut, testing::secret};
use osier_roster::{Change, Halt, MemberRole, Record, Refusal, Rejection, Sequencer};

use crate::club::*;

/// `ROS-14`.
#[test]
fn a_move_loses_nothing_and_ends_the_old_servers_access() {
    let mut club = Club::new();
    let mut reader = club.clone();
    let waiting = club.request(ADMIN, remove(EVE, true));
    let term = club.term(OWNER, 0, |draft| draft.sequencer = server(OTHER_SERVER));
    club.begin(&term).unwrap();
    let head = club.roster().head();
    assert_eq!(club.begin(&term), Ok(()));
    assert_eq!(club.roster().head(), head, "a retry writes nothing");
    assert_eq!(club.submit(&waiting), Err(Refusal::Stale));

    learns(&mut reader, &club).unwrap();
    assert_eq!(
        (reader.log.halt(), reader.log.lost_records().len()),
        (None, 0)
    );
    assert!(reader.reads(OTHER_SERVER, "staff") && !reader.reads(SERVER, "general"));
}

/// `ROS-14`, `ROS-20`.
#[test]
fn a_term_needs_the_owner_key_the_head_and_a_higher_number() {
    let mut club = Club::new();
    let by_device = club.roster().next_term(9).sign(&secret(OWNER)).unwrap();
    assert_eq!(club.begin(&by_device), Err(Refusal::NotOwnerKey));
    let by_admin = club.term(ADMIN, 9, |_| {});
    assert_eq!(club.begin(&by_admin), Err(Refusal::NotOwnerKey));
    let low = club.term(OWNER, 9, |draft| draft.number = 1);
    assert_eq!(club.begin(&low), Err(Refusal::TermNumber(1)));
    let overtaken = club.term(OWNER, 9, |_| {});
    club.does(ADMIN, remove(EVE, true));
    assert_eq!(club.begin(&overtaken), Err(Refusal::Stale));
}

/// `ROS-14`.
#[test]
fn the_owner_cannot_give_another_member_a_recovery_link() {
    let mut club = Club::new();
    let term = club.term(OWNER, 9, |draft| {
        draft.owner = member(BOB);
        draft.owner_key = link(NEW_LINK);
    });
    assert_eq!(club.begin(&term), Err(Refusal::WrongHeirKey));

    let replace = Change::ReplaceRecovery(link(NEW_LINK));
    let refused = club.ask(recovery_of(OWNER), replace);
    assert_eq!(refused, Err(Refusal::OwnerKeyNeedsTerm));
    let term = club.term(OWNER, 9, |draft| draft.owner_key = link(NEW_LINK));
    club.begin(&term).unwrap();
    assert!(club.add_device(PHONE, recovery_of(OWNER)).is_err());
    assert_eq!(club.add_device(PHONE, NEW_LINK), Ok(()));
}

/// `ROS-15`.
#[test]
fn a_former_owner_can_undo_nothing() {
    let before = Club::new();
    let mut club = before.clone();
    club.begin(&before.transfer((OWNER, BOB), u64::MAX))
        .unwrap();
    let former = club.roster().member(member(OWNER)).unwrap();
    assert_eq!(former.role, MemberRole::Admin);
    club.does(BOB, remove(OWNER, false));
    let head = club.roster().head();

    for (term, rejection) in [
        (before.term(OWNER, u64::MAX, |_| {}), Rejection::Superseded),
        (before.transfer((OWNER, EVE), 9), Rejection::RivalTransfer),
        (before.transfer((OWNER, BOB), 9), Rejection::RivalTransfer),
    ] {
        let mut rival = before.clone();
        rival.begin(&term).unwrap();
        assert_eq!(learns(&mut club, &rival), Err(rejection));
        assert_eq!((club.roster().head(), club.log.halt()), (head, None));
    }
    assert_eq!(club.begin(&club.term(BOB, 1, |_| {})), Ok(()));
}

/// `ROS-15`: the owner got no answer and signed again, and the sequencer has used both.
#[test]
fn the_new_owner_ends_a_split_between_two_transfers_to_itself() {
    let mut sides = [Club::new(), Club::new()];
    for (side, number) in sides.iter_mut().zip([8, 9]) {
        side.begin(&side.transfer((OWNER, BOB), number)).unwrap();
    }
    let [mut one, mut other] = sides;
    one.begin(&one.term(BOB, 1, |_| {})).unwrap();
    learns(&mut other, &one).unwrap();
    assert_eq!(other.roster(), one.roster());
}

/// `ROS-16`: the sequencer was restored from a backup.
#[test]
fn two_records_for_one_position_stop_the_space_until_the_next_term() {
    let mut restored = Club::new();
    let mut admin = restored.clone();
    admin.does(ADMIN, remove(EVE, true));
    restored.join(STRANGER, INVITE).unwrap();

    assert_eq!(learns(&mut admin, &restored), Err(Rejection::Forked));
    assert_eq!(admin.log.halt(), Some(Halt::Forked));
    assert!(!admin.reads(BOB, "general"));
    assert!(!admin.log.may_publish(admin.topic("general"), node(ADMIN)));
    assert_eq!(learns(&mut restored, &admin), Err(Rejection::Forked));
    assert_eq!(restored.ask(ADMIN, remove(EVE, true)), Err(Refusal::Forked));

    // A node that had neither record learns of both from one peer.
    let mut third = Club::new();
    learns(&mut third, &admin).unwrap();
    let proof = admin.log.fork().unwrap().clone();
    assert_eq!(third.log.offer(&[proof]), Err(Rejection::Forked));
    assert_eq!(third.log.halt(), Some(Halt::Forked));

    // The owner is on the admin's side.
    let term = admin.term(OWNER, 9, |_| {});
    assert_eq!(restored.begin(&term), Err(Refusal::Stale));
    let record = Record::of_term(&secret(SERVER), term);
    let branch = [admin.log.records(), &[record]].concat();
    restored.log.offer(&branch).unwrap();
    learns(&mut admin, &restored).unwrap();
    assert_eq!((admin.log.halt(), restored.log.halt()), (None, None));
    assert_eq!(restored.log.lost_records().len(), 1);
}

/// `ROS-2`: the answer was lost, and the sequencer restored.
#[test]
fn one_term_has_one_record() {
    let mut restored = Club::new();
    let mut club = restored.clone();
    let term = club.term(OWNER, 9, |_| {});
    club.begin(&term).unwrap();
    club.does(ADMIN, remove(EVE, true));
    restored.now = osier_core::Timestamp::from_millis(1);
    restored.begin(&term).unwrap();
    assert_eq!(learns(&mut restored, &club), Ok(()));
    assert_eq!(restored.roster(), club.roster());
}

/// `ROS-15`, `ROS-16`.
#[test]
fn a_former_sequencer_changes_nothing_and_stops_nothing() {
    let mut club = Club::new();
    let mut dropped = club.clone();
    club.moves(9);
    dropped.does(ADMIN, remove(BOB, true));
    assert_eq!(learns(&mut club, &dropped), Err(Rejection::Superseded));

    let request = club.request(ADMIN, remove(BOB, true));
    let former = Sequencer {
        log: &club.log,
        secret: &secret(SERVER),
        now: club.now,
    };
    let refusal = Refusal::NotSequencer(node(SERVER));
    assert_eq!(
        former.sequence(&request, &|_, _| Cut::default()),
        Err(refusal)
    );
    let place = (club.roster().head(), club.now);
    let forged = Record::of_change(&secret(SERVER), place, request, Vec::new());
    assert!(club.log.offer(std::slice::from_ref(&forged)).is_err());
    club.does(ADMIN, invite(NEW_LINK, 1));
    assert!(club.log.offer(&[forged]).is_err());
    assert!(club.log.halt().is_none() && club.reads(BOB, "staff"));
}

/// `ROS-1`.
#[test]
fn the_records_before_an_invalid_one_are_kept() {
    let mut club = Club::new();
    let mut reader = club.clone();
    club.does(ADMIN, remove(EVE, true));
    let mut records = club.log.records().to_vec();
    records.push(club.forge(&club.request(BOB, remove(ADMIN, true))));
    assert_matches!(reader.log.offer(&records), Err(Rejection::Invalid { .. }));
    assert_eq!(reader.roster(), club.roster());

    let mut behind = Club::founded();
    assert_eq!(behind.log.offer(&records[2..]), Err(Rejection::Unconnected));
    records.remove(3);
    assert_eq!(behind.log.offer(&records), Err(Rejection::Unconnected));
}

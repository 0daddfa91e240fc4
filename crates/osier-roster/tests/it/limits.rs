//! Each limit, and one step beyond it (`ROS-13`).

use osier_core::{EntryHash, KeyCache, RecordHash, limit::SPACE_TOPICS_MAX, testing::secret};
use osier_roster::{
    Body, Change, Readers, Record, Refusal, Request, Server, Writers,
    limit::{
        ARCHIVES_MAX, KEYS_MAX, LISTED_MAX, MEMBER_ADDITIONS_MAX, MEMBER_DEVICES_MAX, RECORDS_MAX,
    },
};

use crate::club::*;

/// Repeats a step with growing numbers, and returns how often it was permitted.
fn until_full(limit: usize, mut step: impl FnMut(u64) -> Result<(), Refusal>) -> usize {
    for count in 0..=limit {
        if let Err(refusal) = step(1_000 + count as u64) {
            let is_named = matches!(refusal, Refusal::Limit { limit: named, .. } if named == limit);
            assert!(is_named, "{refusal}");
            return count;
        }
    }
    panic!("more than {limit} were permitted");
}

#[test]
fn a_full_space_admits_again_after_a_removal() {
    let mut club = Club::founded();
    club.does(OWNER, invite(INVITE, u32::MAX));
    // The owner has two keys, and the invite is one.
    let joined = until_full(KEYS_MAX, |device| club.join(device, INVITE));
    assert_eq!(joined, (KEYS_MAX - 3) / 2);
    for device in [PHONE, BOB] {
        assert_eq!(club.add_device(device, recovery_of(OWNER)), Ok(()));
    }
    assert!(club.add_device(EVE, recovery_of(1_000)).is_err());
    club.does(OWNER, remove(1_000, true));
    club.does(OWNER, remove(1_001, true));
    assert_eq!(club.join(STRANGER, INVITE), Ok(()));
}

#[test]
fn the_largest_removal_fits_in_a_record() {
    let mut club = Club::new();
    let added = until_full(MEMBER_DEVICES_MAX, |device| {
        club.add_device(device, recovery_of(BOB))
    });
    assert_eq!(added, MEMBER_DEVICES_MAX - 1);
    let created = until_full(SPACE_TOPICS_MAX, |n| {
        let topic = new_topic(&n.to_string(), Readers::All, Writers::Readers);
        club.ask(ADMIN, Change::CreateTopic(topic))
    });
    assert_eq!(created, SPACE_TOPICS_MAX - 3);

    let record = club
        .submit(&club.request(ADMIN, remove(BOB, true)))
        .unwrap();
    let Body::Change { cuts, .. } = record.body() else {
        panic!("it is a change");
    };
    // Bob does not write in `news`.
    assert_eq!(cuts.len(), MEMBER_DEVICES_MAX * (SPACE_TOPICS_MAX - 1));
    assert_eq!(
        Record::parse(&record.to_bytes(), &mut KeyCache::new()),
        Ok(record)
    );
}

#[test]
fn one_member_cannot_fill_the_roster() {
    let mut club = Club::new();
    let opened = until_full(MEMBER_ADDITIONS_MAX as usize, |n| {
        club.ask(EVE, Change::OpenDeviceLink(link(n)))?;
        club.ask(EVE, keep(&[EVE]))
    });
    assert_eq!(opened, MEMBER_ADDITIONS_MAX as usize);
    // That may have been a thief, who has not used up the recovery link.
    let recovered = until_full(MEMBER_ADDITIONS_MAX as usize, |device| {
        club.add_device(device, recovery_of(EVE))?;
        club.ask(device, keep(&[device]))
    });
    assert_eq!(recovered, MEMBER_ADDITIONS_MAX as usize);
    assert_eq!(club.add_device(PHONE, recovery_of(BOB)), Ok(()));
}

#[test]
#[ignore = "takes long"]
fn a_full_roster_still_removes_and_moves() {
    let mut club = Club::new();
    let topic = club.topic("general");
    until_full(RECORDS_MAX, |n| {
        let message = EntryHash::from_bytes(*secret(n).to_bytes());
        club.ask(ADMIN, Change::Retract { topic, message })
    });
    assert_eq!(club.log.records().len(), RECORDS_MAX);
    club.does(ADMIN, remove(EVE, false));
    assert_eq!(club.add_device(PHONE, recovery_of(OWNER)), Ok(()));
    club.moves(9);
}

#[test]
fn the_archives_are_limited() {
    let mut club = Club::new();
    let added = until_full(ARCHIVES_MAX, |n| {
        club.ask(OWNER, Change::SetArchive(server(n)))
    });
    assert_eq!(added, ARCHIVES_MAX - 1);
    club.moves(9);
    assert_eq!(club.roster().archives().len(), ARCHIVES_MAX);
}

#[test]
fn a_request_that_is_too_large_is_neither_signed_nor_read() {
    let club = Club::new();
    let crowd: Vec<u64> = (0..=LISTED_MAX as u64).collect();
    let rename = |name| Change::RenameTopic {
        topic: club.topic("news"),
        name,
    };
    let archive = |addresses| {
        let node = node(OTHER_SERVER);
        Change::SetArchive(Server { node, addresses })
    };
    for change in [
        Change::CreateTopic(new_topic("crowd", listed(&crowd), Writers::Readers)),
        keep(&crowd[..=MEMBER_DEVICES_MAX]),
        Change::AcceptLoss(
            crowd
                .iter()
                .map(|n| RecordHash::from_bytes(*node(*n).as_bytes()))
                .collect(),
        ),
        rename(String::new()),
        rename("n".repeat(129)),
        archive(vec![String::new(); 9]),
        archive(vec!["a".repeat(257)]),
    ] {
        let bytes = crate::format::request_with(OWNER, club.roster().head(), &change);
        let read = Request::parse(&bytes, &mut KeyCache::new()).unwrap_err();
        let signed = Request::sign(&secret(OWNER), club.roster(), change).unwrap_err();
        assert_eq!(read, signed.into());
    }
}

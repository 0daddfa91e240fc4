//! Each limit, and one step beyond it (`ROS-13`).

use std::assert_matches;

use osier_core::{
    EntryHash, KeyCache, RecordHash, Timestamp, limit::SPACE_TOPICS_MAX, testing::secret,
};
use osier_roster::{
    Body, Change, Erased, Readers, Record, Refusal, Request, Server, Writers,
    limit::{
        ARCHIVES_MAX, KEYS_MAX, LISTED_MAX, MEMBER_ADDITION_INTERVAL_MS, MEMBER_ADDITIONS_BURST,
        MEMBER_ADDITIONS_MAX, MEMBER_DEVICES_MAX, RECORDS_MAX,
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
fn a_full_roster_still_removes_and_moves_and_goes_on_once_it_is_upgraded() {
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
    assert!(club.ask(ADMIN, invite(NEW_LINK, 1)).is_err());
    club.does(OWNER, Change::Upgrade);
    club.does(ADMIN, invite(NEW_LINK, 1));
    assert_eq!(club.join(STRANGER, NEW_LINK), Ok(()));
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

#[test]
fn in_an_upgraded_space_a_member_adds_records_slowly() {
    let mut club = Club::new();
    club.does(OWNER, Change::Upgrade);
    let mut links = (1_000..).map(link);
    let mut burst = |club: &mut Club| {
        let mut opened = 0;
        while opened <= MEMBER_ADDITIONS_BURST {
            if let Err(refusal) = club.ask(EVE, Change::OpenDeviceLink(links.next().unwrap())) {
                assert_matches!(refusal, Refusal::TooOften(_));
                break;
            }
            club.does(EVE, keep(&[EVE]));
            opened += 1;
        }
        opened
    };
    assert_eq!(burst(&mut club), MEMBER_ADDITIONS_BURST);
    assert_eq!(club.add_device(STRANGER, recovery_of(EVE)), Ok(()));
    let start_ms = club.now.as_millis();
    club.now = Timestamp::from_millis(start_ms + 2 * MEMBER_ADDITION_INTERVAL_MS);
    assert_eq!(burst(&mut club), 2);
    club.now = Timestamp::from_millis(start_ms / 2);
    assert_eq!(burst(&mut club), MEMBER_ADDITIONS_BURST);
}

/// `ROS-24`.
#[test]
fn an_erasure_takes_an_admin_who_could_retract_each_message() {
    let mut club = Club::new();
    let erase = |device| Change::Erase(Erased::Member(member(device)));
    club.does(ADMIN, remove(EVE, false));
    assert_eq!(club.ask(ADMIN, erase(EVE)), Err(Refusal::NeedsUpgrade));
    club.does(OWNER, Change::Upgrade);
    assert_eq!(club.ask(BOB, erase(EVE)), Err(Refusal::NotAdmin));
    assert_eq!(club.ask(ADMIN, erase(BOB)), Err(Refusal::NotRemoved));
    club.does(ADMIN, erase(EVE));
    assert_eq!(club.ask(ADMIN, erase(EVE)), Err(Refusal::NoEffect));
    club.does(OWNER, invite(NEW_LINK, 1));
    assert_eq!(club.join(EVE, NEW_LINK), Err(Refusal::DeviceErased));

    let private = new_topic("secret", listed(&[OWNER, BOB]), Writers::Readers);
    club.does(OWNER, Change::CreateTopic(private));
    club.does(ADMIN, remove(BOB, false));
    assert_eq!(club.ask(ADMIN, erase(BOB)), Err(Refusal::NotReader));
    club.does(OWNER, erase(BOB));

    let topic = club.topic("general");
    let erasure = Change::Erase(Erased::Topic(topic));
    assert_eq!(club.ask(OWNER, erasure.clone()), Err(Refusal::NotRemoved));
    club.does(ADMIN, Change::RemoveTopic(topic));
    assert_eq!(club.ask(ADMIN, erasure.clone()), Err(Refusal::NotOwner));
    club.does(OWNER, erasure);
    assert!(club.log.erased_topics().eq([topic]));
}

//! The copies of closed topics, and the roster beside them.

use std::assert_matches;

use osier_core::RecordHash;

use super::*;
use crate::{
    limit::ROSTER_PART_BYTES,
    seal::{Keys, Purpose},
    testing::MemoryService,
};

/// It has the id and the secret of [`ticket`], so that one gives the keys of `BKT-1`.
fn closed_ticket() -> Ticket {
    let first = RecordHash::first_of(ticket().topic());
    Ticket::closed(first, ticket().secret().clone(), "club").unwrap()
}

fn own_copy(service: &MemoryService, ticket: &Ticket, node: u64) -> TopicCopy {
    let secret = secret(node);
    TopicCopy::for_node(&service.bucket(), ticket, secret.node_id(), &secret).unwrap()
}

/// Each row is a little longer than half a part.
fn roster_of(rows: u8) -> RosterCopy {
    RosterCopy {
        journal: (0..rows)
            .map(|row| vec![row; ROSTER_PART_BYTES / 2])
            .collect(),
        hosting: Some(vec![9; 16]),
    }
}

async fn store_roster(copy: &TopicCopy, roster: &RosterCopy) {
    let stored = copy.stored_roster().await.unwrap();
    copy.replace_roster(stored, roster).await.unwrap();
}

fn parts(service: &MemoryService) -> Vec<String> {
    let paths = service.objects().into_keys();
    paths.filter(|path| path.contains("/part/")).collect()
}

/// BKT-209.
#[tokio::test]
async fn only_the_writers_key_finds_and_opens_a_closed_topic() {
    let service = MemoryService::default();
    let own = own_copy(&service, &closed_ticket(), 1);
    let upload = snapshot(&MemorySource::with(1, &history(3)), 1_000);
    send_as(1, &own, upload).await.unwrap();
    let restored = own_copy(&service, &closed_ticket(), 1);
    let manifest = restored.manifest().await.unwrap();
    assert_eq!(manifest.marker.summary.set.count(), 3);

    let writer = secret(1).node_id();
    let refused = TopicCopy::for_node(&service.bucket(), &closed_ticket(), writer, &secret(2));
    assert_matches!(refused, Err(BucketError::Invalid(_)));

    let (head, _) = own.bucket.get(HEAD, None).await.unwrap();
    let other_topic = osier_core::TopicId::from_bytes([3; 32]);
    let sibling = closed_ticket().sibling(other_topic, "general").unwrap();
    for guess in [
        copy_in(&service),
        own_copy(&service, &closed_ticket(), 2),
        own_copy(&service, &sibling, 1),
    ] {
        let found = guess.manifest().await;
        assert_matches!(found, Err(BucketError::Missing(_)));
        let opened = guess.keys.open::<()>(Purpose::Head, &head);
        assert_eq!(opened, Err("it does not decrypt"));
    }
}

/// BKT-209. A change of this name would hide every existing copy.
#[test]
fn the_keys_of_a_closed_topic_are_the_specified_ones() {
    let recovery = blake3::derive_key("osier 2026 bucket recovery v1", &secret(1).to_bytes()[..]);
    let message = [&b"closed"[..], ticket().topic().as_bytes()].concat();
    let root = blake3::keyed_hash(&recovery, &message);
    let copy = own_copy(&MemoryService::default(), &closed_ticket(), 1);
    let specified = Keys::derive(root.as_bytes());
    assert_eq!(copy.keys.name(b""), specified.name(b""));
}

/// BKT-210.
#[tokio::test]
async fn a_roster_grows_by_parts_and_is_repaired() {
    let service = MemoryService::default();
    let copy = own_copy(&service, &closed_ticket(), 1);
    assert!(!copy.has_roster(&roster_of(1)).await.unwrap());
    for (rows, full_parts) in [(1, 0), (3, 1), (5, 2)] {
        let roster = roster_of(rows);
        store_roster(&copy, &roster).await;
        assert_eq!(copy.roster().await.unwrap(), roster);
        assert!(copy.has_roster(&roster).await.unwrap());
        assert!(!copy.has_roster(&roster_of(rows + 1)).await.unwrap());
        assert_eq!(parts(&service).len(), full_parts);
    }

    service.tamper(&parts(&service)[0], Some("damaged".into()));
    assert!(copy.roster().await.is_err_and(|error| error.is_damage()));
    store_roster(&copy, &roster_of(5)).await;
    assert_eq!(copy.roster().await.unwrap(), roster_of(5));
}

/// BKT-210.
#[tokio::test]
async fn a_late_upload_does_not_replace_a_newer_roster() {
    let service = MemoryService::default();
    let copy = own_copy(&service, &closed_ticket(), 1);
    let late = copy.stored_roster().await.unwrap();
    store_roster(&copy, &roster_of(2)).await;
    copy.replace_roster(late, &roster_of(1)).await.unwrap_err();
    assert_eq!(copy.roster().await.unwrap(), roster_of(2));
}

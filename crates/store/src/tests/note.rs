//! Completeness records and known peers (`STO-22`).

use osier_core::{
    CompletenessRecord, KnownPeer, NodeId, Note, Role, Timestamp, TopicNotes, testing::topic,
};
use osier_proto::StoreId;

use crate::{Batch, KNOWN_PEERS_MAX, Retention, Store, TopicRecord, restore};

const ID: StoreId = StoreId::from_bytes([3; 16]);

fn record(role: Role) -> TopicRecord {
    TopicRecord {
        ticket: vec![1],
        role,
        retention: Retention::All,
        policy: vec![2],
    }
}

fn at(ms: u64) -> Timestamp {
    Timestamp::from_millis(ms)
}

fn has_everything(store: &Store) -> bool {
    let kept = store.notes(topic()).unwrap().completeness;
    kept.unwrap().has_everything
}

fn peer(n: u64, reached: u64) -> KnownPeer {
    let mut id = [0; 32];
    id[..8].copy_from_slice(&n.to_be_bytes());
    KnownPeer {
        checkpoint: None,
        node: NodeId::from_bytes(id),
        addresses: vec![format!("192.0.2.1:{n}")],
        reached: at(reached),
        in_sync_until: None,
    }
}

#[test]
fn a_topic_that_is_made_has_everything_and_one_that_is_joined_nothing_yet() {
    let store = Store::in_memory(ID).unwrap();
    assert_eq!(store.notes(topic()).unwrap(), TopicNotes::default());
    let made = record(Role::Archive);
    store.create_topic(topic(), &made, at(5)).unwrap();
    assert!(has_everything(&store));

    // Changing settings keeps the record; leaving and rejoining resets it.
    store.set_topic(topic(), &record(Role::Peer)).unwrap();
    assert!(has_everything(&store));
    store.remove_topic(topic()).unwrap();
    store.set_topic(topic(), &made).unwrap();
    assert!(!has_everything(&store));
}

#[test]
fn neither_a_backup_nor_what_is_restored_has_everything() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let store = Store::open(&path("live"), ID).unwrap();
    let made = record(Role::Archive);
    store.create_topic(topic(), &made, at(5)).unwrap();
    store.backup(&path("backup")).unwrap();
    assert!(has_everything(&store));
    drop(store);

    let backup = Store::open(&path("backup"), ID).unwrap();
    assert!(!has_everything(&backup));
    drop(backup);

    // A manually copied file still has the record.
    restore(&path("live"), &path("restored"), false).unwrap();
    let restored = Store::open(&path("restored"), ID).unwrap();
    let kept = restored.notes(topic()).unwrap().completeness;
    let expected = CompletenessRecord {
        has_everything: false,
        ..CompletenessRecord::new(true, at(5))
    };
    assert_eq!(kept, Some(expected));
}

#[test]
fn of_many_peers_those_that_were_reached_last_are_kept() {
    let store = Store::in_memory(ID).unwrap();
    let mut batch = Batch::new();
    let count = KNOWN_PEERS_MAX as u64 + 3;
    for n in 0..count {
        let mut peer = peer(n, 1_000 + n);
        // Completion may depend on it.
        peer.in_sync_until = (n == 0).then_some(at(900));
        batch.keep_note(topic(), Note::Peer(peer));
    }
    let mut again = peer(count - 1, 9_000);
    again.checkpoint = Some(at(8_000));
    batch.keep_note(topic(), Note::Peer(again.clone()));
    store.commit(&batch).unwrap();

    let kept = store.notes(topic()).unwrap().peers;
    assert_eq!(kept.len(), KNOWN_PEERS_MAX);
    assert_eq!(kept[0].in_sync_until, Some(at(900)));
    assert_eq!(kept[1].reached, at(1_004));
    assert_eq!(kept.last(), Some(&again));
    assert!(store.check(&mut |_, _| {}).unwrap().is_clean());
}

#[test]
fn a_loss_voids_having_been_in_sync() {
    let store = Store::in_memory(ID).unwrap();
    let mut batch = Batch::new();
    let mut archive = peer(1, 1_000);
    archive.in_sync_until = Some(at(1_000));
    batch.keep_note(topic(), Note::Peer(archive));
    store.commit(&batch).unwrap();
    store.lose_completeness(&[topic()].into()).unwrap();
    assert_eq!(store.notes(topic()).unwrap().peers, [peer(1, 1_000)]);
}

//! Completeness records, ledgers, losses, known peers and the port (`STO-22`).

use osier_core::{
    CompletenessRecord, KnownPeer, NodeId, Note, Role, StoreId, Timestamp, TopicNotes,
    testing::topic,
};

use super::restore;
use crate::{
    Batch, KNOWN_PEERS_MAX, Retention, Store, StoreOptions, TopicRecord, testing::SimDisk,
};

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
fn a_created_topic_is_complete_and_a_joined_topic_is_not() {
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
fn backups_and_restored_stores_are_not_complete() {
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
fn the_most_recently_reached_peers_are_kept() {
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

fn keep_ledger(store: &Store, ledger: &[u8]) {
    let mut batch = Batch::new();
    batch.keep_note(topic(), Note::Ledger(ledger.to_vec()));
    store.commit(&batch).unwrap();
}

fn ledger_and_loss(store: &Store) -> (Option<Vec<u8>>, bool) {
    let notes = store.notes(topic()).unwrap();
    (notes.ledger, notes.has_lost_entries)
}

#[test]
fn a_loss_is_remembered_until_the_next_ledger() {
    let store = Store::in_memory(ID).unwrap();
    keep_ledger(&store, b"first");
    assert_eq!(ledger_and_loss(&store), (Some(b"first".to_vec()), false));
    store.lose_completeness(&[topic()].into()).unwrap();
    let mut batch = Batch::new();
    batch.keep_note(topic(), Note::Peer(peer(1, 1_000)));
    store.commit(&batch).unwrap();
    assert_eq!(ledger_and_loss(&store), (Some(b"first".to_vec()), true));
    keep_ledger(&store, b"second");
    assert_eq!(ledger_and_loss(&store), (Some(b"second".to_vec()), false));
}

#[test]
fn runs_are_changed_row_by_row() {
    let store = Store::in_memory(ID).unwrap();
    let run = |number| osier_core::RunId {
        node: NodeId::NOBODY,
        number,
    };
    let record = osier_core::RunRecord {
        held: 5,
        given_up: 7,
        revision: 9,
    };
    let written = [(run(1), Some(record)), (run(2), Some(record))];
    for changes in [written.into(), [(run(1), None)].into()] {
        let mut batch = Batch::new();
        batch.keep_note(topic(), Note::Runs(changes));
        store.commit(&batch).unwrap();
    }
    assert_eq!(
        store.notes(topic()).unwrap().runs,
        [(run(2), record)].into()
    );
}

#[test]
fn a_removed_topic_leaves_neither_ledger_nor_loss() {
    let store = Store::in_memory(ID).unwrap();
    keep_ledger(&store, b"ledger");
    store.lose_completeness(&[topic()].into()).unwrap();
    store.remove_topic(topic()).unwrap();
    while store.clear_removed().unwrap() {}
    let tables = crate::schema::ReadTables::open(&store.begin_read().unwrap()).unwrap();
    let left = crate::topic::note::read(&tables, crate::TopicNo(1)).unwrap();
    assert_eq!(left, TopicNotes::default());
}

/// STO-212.
#[test]
fn a_backup_keeps_the_ledger_and_the_port_and_is_a_loss() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let store = Store::open(&path("live"), ID).unwrap();
    assert_eq!(store.p2p_port().unwrap(), None);
    keep_ledger(&store, b"ledger");
    for port in [80, 4919] {
        store.set_p2p_port(port).unwrap();
    }
    store.backup(&path("backup")).unwrap();
    drop(store);
    restore(&path("live"), &path("restored"), false).unwrap();
    for (name, is_loss) in [("live", false), ("backup", true), ("restored", true)] {
        let store = Store::open(&path(name), ID).unwrap();
        assert_eq!(ledger_and_loss(&store), (Some(b"ledger".to_vec()), is_loss));
        assert_eq!(store.p2p_port().unwrap(), Some(4919));
    }
}

/// `STO-218`: the write-ahead log has no record for a ledger, which older releases could not
/// replay.
#[test]
fn a_ledger_is_durable_with_its_entries_but_never_logged() {
    let disk = SimDisk::new();
    let mut chain = osier_core::testing::Chain::new(1);
    let store = disk.open(StoreOptions::new(), ID).unwrap();
    for round in 0..12 {
        let mut batch = Batch::new();
        batch.push(chain.next(b"x"));
        if round == 11 {
            batch.keep_note(topic(), Note::Ledger(b"ledger".to_vec()));
            assert_eq!(crate::wal::record::encode(&batch, false), None);
        }
        store.commit(&batch).unwrap();
    }
    let crashed = disk.crash(1).open(StoreOptions::new(), ID).unwrap();
    assert_eq!(ledger_and_loss(&crashed), (Some(b"ledger".to_vec()), false));
    assert_eq!(crashed.check(&mut |_, _| {}).unwrap().entries, 12);
}

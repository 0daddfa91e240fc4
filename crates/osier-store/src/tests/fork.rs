//! Authors who have forked stay known (`STO-2`).

use osier_core::{
    Forks, StoreId, TopicId,
    testing::{Chain, topic},
};
use redb::Database;

use crate::{Batch, FORKS_SHOWN_MAX, Store, schema};

const ID: StoreId = StoreId::from_bytes([3; 16]);
const OTHER: TopicId = TopicId::from_bytes([8; 32]);

/// Authors from 1 on, each with two entries at seq 1.
fn commit_forks(store: &Store, topic: TopicId, authors: usize) {
    let mut batch = Batch::new();
    for author in 1..=authors as u64 {
        let chain = Chain::in_topic(author, topic);
        batch.extend([chain.clone().next(b"one"), chain.clone().next(b"other")]);
        // Most authors do not fork.
        batch.push(Chain::in_topic(1_000 + author, topic).next(b"x"));
    }
    store.commit(&batch).unwrap();
}

fn is_clean(store: &Store) -> bool {
    store.check(&mut |_, _| {}).unwrap().is_clean()
}

fn list_all(store: &Store, step: usize) -> Vec<TopicId> {
    let mut found = Vec::new();
    while let Some(topics) = store.list_forks_of(step).unwrap() {
        found.extend(topics);
    }
    found
}

#[test]
fn forks_are_shown_after_a_restart_and_in_a_backup_and_go_with_the_topic() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let store = Store::open(&path("store"), ID).unwrap();
    assert_eq!(list_all(&store, 10), []);
    commit_forks(&store, topic(), 2);
    commit_forks(&store, OTHER, FORKS_SHOWN_MAX + 5);
    let forks = store.forks(topic()).unwrap();
    assert_eq!((forks.shown.len(), forks.more), (2, 0));
    for fork in &forks.shown {
        let proof = store.snapshot(topic()).unwrap().fork_of(&fork.author);
        assert_eq!(proof.unwrap(), Some(*fork));
    }
    let many = store.forks(OTHER).unwrap();
    assert_eq!((many.shown.len(), many.more), (FORKS_SHOWN_MAX, 5));

    store.backup(&path("copy")).unwrap();
    drop(store);
    for name in ["store", "copy"] {
        let store = Store::open(&path(name), ID).unwrap();
        assert_eq!(store.forks(topic()).unwrap(), forks);
        assert!(store.remove_topic(OTHER).unwrap());
        assert_eq!(store.forks(OTHER).unwrap(), Forks::default());
        commit_forks(&store, OTHER, 1);
        assert_eq!(store.forks(OTHER).unwrap().shown.len(), 1);
        assert!(is_clean(&store));
    }
}

/// A store from a release without the fork index still has the proofs.
#[test]
fn forks_of_an_older_release_are_listed_in_steps() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("store");
    let store = Store::open(&path, ID).unwrap();
    commit_forks(&store, topic(), 4);
    commit_forks(&store, OTHER, 1);
    let forks = store.forks(topic()).unwrap();
    drop(store);
    let db = Database::open(&path).unwrap();
    let txn = db.begin_write().unwrap();
    txn.delete_table(schema::fork).unwrap();
    txn.delete_table(schema::fork_count).unwrap();
    txn.commit().unwrap();
    drop(db);

    let store = Store::open(&path, ID).unwrap();
    assert_eq!(store.forks(topic()).unwrap(), Forks::default());
    assert!(is_clean(&store), "what is not listed yet is no damage");
    // An author who forks again during the backfill is counted once.
    commit_forks(&store, topic(), 1);
    assert_eq!(
        store.list_forks_of(3).unwrap().map(|found| found.len()),
        Some(1)
    );
    assert!(is_clean(&store));
    let found = list_all(&store, 3);
    assert!(found.contains(&topic()) && found.contains(&OTHER));
    assert_eq!(store.forks(topic()).unwrap(), forks);
    assert_eq!(store.forks(OTHER).unwrap().shown.len(), 1);
    assert!(is_clean(&store));
    assert_eq!(store.list_forks().unwrap(), None);
}

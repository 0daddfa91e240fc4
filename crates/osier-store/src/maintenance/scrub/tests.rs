use std::fs;

use osier_core::{
    DropReason, StoreId,
    testing::{Chain, topic},
};
use osier_view::View;

use super::*;
use crate::{Batch, ItemLocation, StoreOptions};

const ID: StoreId = StoreId::from_bytes([7; 16]);

/// Without a cache, so that clearing a page in use would show.
fn open(folder: &Path) -> Store {
    StoreOptions::new()
        .cache_bytes(0)
        .open(&folder.join("store"), ID)
        .unwrap()
}

fn publish(store: &Store, chain: &mut Chain, body: &str) {
    let mut batch = Batch::new();
    batch.push(chain.next(body.as_bytes()));
    store.commit(&batch).unwrap();
    store.apply_deferred().unwrap();
}

fn drop_bodies(store: &Store, lsns: impl Iterator<Item = u64>) {
    let at = |lsn| ItemLocation {
        topic: TopicNo(1),
        lsn: Lsn::new(lsn),
        item: 0,
    };
    let chosen = lsns.map(|lsn| (at(lsn), DropReason::Deleted)).collect();
    store
        .drop_items("drop items of", |_, _| Ok(chosen))
        .unwrap();
}

fn is_in_a_file(folder: &Path, text: &str) -> bool {
    let mut files = fs::read_dir(folder)
        .unwrap()
        .map(|file| fs::read(file.unwrap().path()).unwrap());
    files.any(|bytes| String::from_utf8_lossy(&bytes).contains(text))
}

/// STO-25: from the WAL, free pages, and the unused ends of pages that stay.
#[test]
fn dropped_text_leaves_all_files() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let mut chain = Chain::new(1);
    let words = ["<first>", "<second>", "<kept>"];
    for at in 0..60 {
        let times = if at % 20 == 19 { 3_000 } else { 30 };
        publish(&store, &mut chain, &words[at % 3].repeat(times));
    }
    for (word, first) in words.into_iter().zip(1..=2) {
        drop_bodies(&store, (first..=60).step_by(3));
        assert!(is_in_a_file(folder.path(), word));
        store.scrub().unwrap();
        assert!(!is_in_a_file(folder.path(), word), "{word}");
    }
    assert!(is_in_a_file(folder.path(), "<kept>"));
    assert_eq!(store.check(&mut |_, _| {}).unwrap().findings, []);
}

#[test]
fn pages_of_snapshots_and_of_later_writes_are_spared() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let mut chain = Chain::new(1);
    (0..20).for_each(|_| publish(&store, &mut chain, "<secret>"));
    let old = store.snapshot(topic()).unwrap();
    let read = || old.log(Lsn::START, 99, usize::MAX).unwrap().entries;
    let before = read();
    drop_bodies(&store, 1..=20);

    let file = store.inner.file.lock().clone().unwrap();
    let free = store.free_pages(&file).unwrap();
    (0..20).for_each(|_| publish(&store, &mut chain, "later"));
    file.clear(free).unwrap();
    assert_eq!(read(), before);
    drop(old);
    store.scrub().unwrap();
    assert!(!is_in_a_file(folder.path(), "<secret>"));
    assert_eq!(store.check(&mut |_, _| {}).unwrap().findings, []);
    drop((store, file));
    let mut db = redb::Database::open(folder.path().join("store")).unwrap();
    assert!(db.check_integrity().unwrap());
}

/// STO-220: a snapshot defeats every scrub until the store closes.
#[test]
fn closing_clears_what_a_snapshot_kept() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let mut chain = Chain::new(1);
    (0..20).for_each(|_| publish(&store, &mut chain, "<secret>"));
    let old = store.snapshot(topic()).unwrap();
    drop_bodies(&store, 1..=20);
    store.scrub().unwrap();
    assert!(is_in_a_file(folder.path(), "<secret>"));
    drop((old, store));
    assert!(!is_in_a_file(folder.path(), "<secret>"));
    assert!(!open(folder.path()).take_scrub_flag());
}

/// STO-220
#[test]
fn a_crash_does_not_cancel_a_scrub() {
    let folder = tempfile::tempdir().unwrap();
    let crashed = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    publish(&store, &mut Chain::new(1), "<secret>");
    assert!(!store.take_scrub_flag());
    drop_bodies(&store, 1..=1);
    assert!(store.take_scrub_flag() && !store.take_scrub_flag());
    for name in ["store", "store.wal"] {
        fs::copy(folder.path().join(name), crashed.path().join(name)).unwrap();
    }
    assert!(open(crashed.path()).take_scrub_flag());
    assert!(!is_in_a_file(crashed.path(), "<secret>"));
}

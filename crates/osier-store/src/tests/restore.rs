//! Restoring and compacting (`STO-210`, `STO-211`).

use std::{assert_matches, fs};

use osier_core::{Note, StoreId, limit::CHECKPOINT_TIPS_MAX, testing::topic};
use osier_view::View;

use super::{history::chain, restore};
use crate::{Batch, Retention, Store, StoreFault, TopicRecord, compact};

const ID: StoreId = StoreId::from_bytes([3; 16]);

fn fill(path: &std::path::Path, entries: usize) -> Store {
    let store = Store::open(path, ID).unwrap();
    let mut batch = Batch::new();
    batch.extend(chain(1, topic(), entries));
    store.commit(&batch).unwrap();
    store
}

fn count(path: &std::path::Path) -> u64 {
    let store = Store::open(path, ID).unwrap();
    assert!(store.check(&mut |_, _| {}).unwrap().is_clean());
    store.snapshot(topic()).unwrap().summary().set.count()
}

#[test]
fn restore_replaces_a_store_and_keeps_the_old_file() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let live = path("store.redb");
    let copy = path("copy");
    let store = fill(&live, 10);
    store.backup(&copy).unwrap();
    drop(store);
    drop(fill(&live, 30));

    let refused = restore(&copy, &live, false).unwrap_err();
    assert_matches!(refused.fault(), StoreFault::Misuse(_), "{refused}");
    assert_eq!(count(&live), 30);

    let restored = restore(&copy, &live, true).unwrap();
    assert_eq!(restored.bytes, fs::metadata(&live).unwrap().len());
    assert_eq!(count(&live), 10);
    assert_eq!(count(&restored.before.unwrap()), 30);
    assert_eq!(count(&copy), 10, "the backup is still there");

    // A second restore keeps both replaced files.
    let again = restore(&copy, &live, true).unwrap().before.unwrap();
    assert_eq!(count(&again), 10);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 4);
}

/// `STO-233`.
#[test]
fn a_restore_remembers_the_entries_that_only_the_replaced_store_has() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let store = fill(&path("live"), 10);
    store.backup(&path("copy")).unwrap();
    let last = chain(1, topic(), 12).split_off(10);
    let tip = last[1].hash();
    let mut batch = Batch::new();
    batch.extend(last);
    store.commit(&batch).unwrap();
    let summary = store.snapshot(topic()).unwrap().summary();
    // As after a crash, the entries are only in the write-ahead log.
    fs::copy(path("live"), path("crashed")).unwrap();
    fs::copy(path("live.wal"), path("crashed.wal")).unwrap();
    let files = |names: [&str; 2]| names.map(|name| fs::read(path(name)).unwrap());
    let before = files(["crashed", "crashed.wal"]);

    restore(&path("copy"), &path("crashed"), true).unwrap();
    let kept = files(["crashed.before-restore-1", "crashed.before-restore-1.wal"]);
    assert!(kept == before, "the replaced store has changed");
    let restored = Store::open(&path("crashed"), ID).unwrap();
    let replaced = restored.notes(topic()).unwrap().replaced.remove(0);
    let log = replaced.log.unwrap();
    assert_eq!(
        (replaced.last, log.set, log.state),
        (12, summary.set, summary.state)
    );
    assert_eq!((log.tips.after, log.tips.hashes), (0, vec![tip]));

    let mut batch = Batch::new();
    batch.keep_note(topic(), Note::Ledger(b"ledger".to_vec()));
    restored.commit(&batch).unwrap();
    assert_eq!(restored.notes(topic()).unwrap().replaced, []);
}

#[test]
fn the_tips_of_a_replaced_store_with_many_authors_are_its_newest() {
    let replaced = Store::in_memory(ID).unwrap();
    let mut tips = Vec::new();
    for author in 1..=CHECKPOINT_TIPS_MAX as u64 + 2 {
        let entries = chain(author, topic(), 2);
        tips.push(entries[1].hash());
        let mut batch = Batch::new();
        batch.extend(entries);
        replaced.commit(&batch).unwrap();
    }
    let restored = Store::in_memory(ID).unwrap();
    restored.mark_replacing(&replaced).unwrap();
    let mut notes = restored.notes(topic()).unwrap();
    let listed = notes.replaced.remove(0).log.unwrap().tips;
    tips[2..].sort_unstable();
    assert_eq!((listed.after, &listed.hashes[..]), (4, &tips[2..]));
}

#[test]
fn a_damaged_store_can_be_replaced_and_an_empty_place_filled() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    fill(&path("live"), 5).backup(&path("copy")).unwrap();
    fs::write(path("damaged"), b"these are not pages").unwrap();
    assert!(restore(&path("copy"), &path("damaged"), true).is_ok());
    assert_eq!(count(&path("damaged")), 5);
    assert_eq!(
        restore(&path("copy"), &path("new"), false).unwrap().before,
        None
    );
    assert_eq!(count(&path("new")), 5);
}

#[test]
fn an_invalid_or_locked_store_replaces_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    drop(fill(&path("live"), 5));
    fs::write(path("junk"), b"these are not pages").unwrap();
    let junk = restore(&path("junk"), &path("live"), true).unwrap_err();
    assert!(junk.is_refused_file(), "{junk}");
    assert!(junk.to_string().contains("junk"), "{junk}");
    let absent = restore(&path("absent"), &path("live"), true).unwrap_err();
    assert_matches!(absent.fault(), StoreFault::NoAccess(_), "{absent}");

    let used = fill(&path("used"), 7);
    let source = restore(&path("used"), &path("live"), true).unwrap_err();
    assert!(source.is_locked(), "{source}");
    let target = restore(&path("live"), &path("used"), true).unwrap_err();
    assert!(target.is_locked(), "{target}");
    drop(used);
    assert_eq!((count(&path("live")), count(&path("used"))), (5, 7));
    // No temporary files remain.
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 3);
}

#[test]
fn compaction_frees_space_and_keeps_everything() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("store");
    let store = fill(&path, 3_000);
    let used = compact(&path).unwrap_err();
    assert!(used.is_locked(), "{used}");
    let record = TopicRecord {
        ticket: vec![7; 100],
        role: osier_core::Role::Replay,
        retention: Retention::Newest { entries: 100 },
        policy: vec![1],
    };
    store.set_topic(topic(), &record).unwrap();
    store.prune(topic(), u64::MAX, None).unwrap();
    let held = store.snapshot(topic()).unwrap().summary();
    drop(store);
    let compacted = compact(&path).unwrap();
    assert!(compacted.bytes < compacted.bytes_before, "{compacted:?}");
    assert_eq!(compacted.bytes, fs::metadata(&path).unwrap().len());
    let store = Store::open(&path, ID).unwrap();
    assert_eq!(store.snapshot(topic()).unwrap().summary(), held);
    assert!(store.check(&mut |_, _| {}).unwrap().is_clean());
}

//! Failures are reported and rolled back, and the store continues if it can.

use std::{
    assert_matches,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use osier_core::{Entry, StoreId, Verified, WireEntry, testing::topic};
use osier_view::{Lsn, View};
use redb::backends::InMemoryBackend;

use super::history::chain;
use crate::{
    Batch, LogChange, Projection, Store, StoreFault, StoreOptions,
    testing::{DiskFault, SimDisk},
};

const ID: StoreId = StoreId::from_bytes([4; 16]);

fn batch(author: u64, entries: usize) -> Batch {
    let mut batch = Batch::new();
    batch.extend(chain(author, topic(), entries));
    batch
}

fn count(store: &Store) -> u64 {
    store.snapshot(topic()).unwrap().summary().set.count()
}

/// STO-204.
#[test]
fn a_nearly_full_disk_refuses_commits_but_allows_reads() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("store");
    let open = |free| StoreOptions::new().leaves_free(free).open(&path, ID);
    open(0).unwrap().commit(&batch(1, 3)).unwrap();
    let store = open(u64::MAX).unwrap();
    let refused = store.commit(&batch(2, 3)).unwrap_err();
    assert_matches!(refused.fault(), StoreFault::NoRoom { .. }, "{refused}");
    assert!(refused.is_disk_full());
    assert_eq!(store.failure(), None, "it goes on when there is room");
    assert_eq!(count(&store), 3);
    assert!(store.remove_topic(topic()).unwrap(), "room can be made");
}

/// STO-204.
#[test]
fn a_nearly_full_disk_takes_retractions_and_control_records() {
    let folder = tempfile::tempdir().unwrap();
    let free = osier_fs::free_bytes(folder.path()).unwrap();
    let options = StoreOptions::new().leaves_free(3 * free);
    let store = options.open(&folder.path().join("store"), ID).unwrap();
    let messages = batch(1, 1);
    assert!(store.commit(&messages).unwrap_err().is_disk_full());
    let mut records = Batch::new();
    records.push(osier_core::testing::Chain::new(2).retract(messages.entries(&topic())[0].hash()));
    assert_eq!(store.commit(&records).unwrap().new_entries(), 1);
    // Revocations and a space's list are control entries.
    let mut records = Batch::new();
    let control = osier_core::Kind::CONTROL;
    records.push(osier_core::testing::Chain::new(3).next_of(control, vec!["record".into()]));
    assert_eq!(store.commit(&records).unwrap().new_entries(), 1);
}

/// STO-232.
#[cfg(unix)]
#[test]
fn a_deleted_store_refuses_writes_but_allows_reads() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("store");
    let store = StoreOptions::new().open(&path, ID).unwrap();
    let entries = chain(1, topic(), 4);
    let commit = |index: usize| {
        let mut batch = Batch::new();
        batch.push(entries[index].clone());
        store.commit(&batch)
    };
    // The later ones are only in the write-ahead log.
    (0..3).for_each(|index| drop(commit(index).unwrap()));
    let wal = crate::wal::path_of(&path);
    for file in [&path, &wal] {
        std::fs::remove_file(file).unwrap();
    }
    for refused in [commit(3).err(), store.remove_topic(topic()).err()] {
        assert_matches!(refused.unwrap().fault(), StoreFault::Deleted);
    }
    assert_eq!(count(&store), 3);
    assert_eq!(store.look_for_failure(), None, "it goes on serving");

    let successor = StoreOptions::new().open(&path, ID).unwrap();
    successor.commit(&batch(2, 1)).unwrap();
    drop(store);
    assert!(wal.exists(), "the successor needs it after a crash");
}

/// Later callers see the original failure (`STO-205`).
#[test]
fn a_failed_store_reports_the_original_failure() {
    let disk = SimDisk::new();
    let store = disk.open(StoreOptions::new(), ID).unwrap();
    store.commit(&batch(1, 3)).unwrap();
    assert_eq!(store.failure(), None);
    disk.fail_after(0, DiskFault::Full);
    let first = store.commit(&batch(2, 3)).unwrap_err();
    let source = std::error::Error::source(&first).unwrap();
    let kind = source.downcast_ref().map(std::io::Error::kind);
    assert_eq!(kind, Some(std::io::ErrorKind::StorageFull));
    disk.heal();
    let later = store.commit(&batch(2, 3)).unwrap_err();
    assert_matches!(
        later.fault(),
        StoreFault::Closed(why) if *why == first.fault().to_string(),
        "{first}, then {later}"
    );
    assert!(store.failure().unwrap().contains("free some space"));
}

/// Snapshot reads bypass the store, so it has to poll for their failures.
#[test]
fn a_read_that_fails_is_noticed_without_a_write() {
    let disk = SimDisk::new();
    let store = disk.open(StoreOptions::new(), ID).unwrap();
    store.commit(&batch(1, 500)).unwrap();
    drop(store);
    // What is in memory needs no disk.
    let options = StoreOptions::new().cache_bytes(0);
    let store = disk.open(options, ID).unwrap();
    let view = store.snapshot(topic()).unwrap();
    assert_eq!(store.look_for_failure(), None);
    disk.fail_reads();
    assert!(view.log(Lsn::START, 500, usize::MAX).is_err());
    disk.heal();
    assert_eq!(store.failure(), None, "nobody has told it");
    let failure = store.look_for_failure().unwrap();
    assert!(failure.contains("the disk failed"), "{failure}");
}

/// A projection that panics once.
#[derive(Default)]
struct Faulty {
    panics: AtomicBool,
    undone: AtomicUsize,
}

impl Projection for Faulty {
    fn stored(&self, _: &LogChange<'_>, _: &[(Lsn, &Verified<Entry>)]) -> Result<(), redb::Error> {
        assert!(!self.panics.swap(false, Ordering::Relaxed), "a fault");
        Ok(())
    }

    fn dropped(&self, _: &LogChange<'_>, _: &[(Lsn, WireEntry)]) -> Result<(), redb::Error> {
        Ok(())
    }

    fn ended(&self, kept: bool) {
        self.undone.fetch_add(usize::from(!kept), Ordering::Relaxed);
    }
}

#[test]
fn a_panic_undoes_its_own_transaction_and_no_more() {
    let faulty = Arc::new(Faulty::default());
    let options = StoreOptions::new().projection(Arc::<Faulty>::clone(&faulty));
    let store = options
        .open_backend(InMemoryBackend::new(), "memory", ID)
        .unwrap();
    store.commit(&batch(1, 3)).unwrap();
    faulty.panics.store(true, Ordering::Relaxed);
    let failed = store.commit(&batch(2, 3)).unwrap_err();
    assert_matches!(failed.fault(), StoreFault::Panicked, "{failed}");
    assert_eq!(faulty.undone.load(Ordering::Relaxed), 1);
    assert_eq!(count(&store), 3);
    store.commit(&batch(2, 3)).unwrap();
    assert_eq!(count(&store), 6);
    assert!(store.check(&mut |_, _| {}).unwrap().is_clean());
}

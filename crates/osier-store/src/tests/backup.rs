//! Concurrent backups to one file, as when a caller disconnects and retries.

use std::{
    path::Path,
    sync::{Arc, Mutex, OnceLock},
};

use osier_core::{Entry, StoreId, Verified, WireEntry, testing::topic};
use osier_view::{Lsn, View};
use redb::{ReadTransaction, WriteTransaction, backends::InMemoryBackend};

use super::history::chain;
use crate::{Batch, LogChange, Projection, Store, StoreFault, StoreOptions, maintenance::backup};

const ID: StoreId = StoreId::from_bytes([5; 16]);

/// Called in the middle of a backup.
type Meanwhile = Box<dyn FnOnce(&Store) + Send>;

#[derive(Default)]
struct Interrupts {
    store: OnceLock<Store>,
    meanwhile: Mutex<Option<Meanwhile>>,
}

impl Projection for Interrupts {
    fn stored(&self, _: &LogChange<'_>, _: &[(Lsn, &Verified<Entry>)]) -> Result<(), redb::Error> {
        Ok(())
    }

    fn dropped(&self, _: &LogChange<'_>, _: &[(Lsn, WireEntry)]) -> Result<(), redb::Error> {
        Ok(())
    }

    fn back_up(&self, _: &ReadTransaction, _: &WriteTransaction) -> Result<u64, redb::Error> {
        let meanwhile = self.meanwhile.lock().unwrap().take();
        meanwhile.unwrap()(self.store.get().unwrap());
        Ok(0)
    }
}

/// Backs up to a file, and does something else in the middle of it.
fn back_up(to: &Path, meanwhile: Meanwhile) -> Result<(), StoreFault> {
    let interrupts = Arc::new(Interrupts::default());
    let options = StoreOptions::new().projection(Arc::<Interrupts>::clone(&interrupts));
    let store = options.open_backend(InMemoryBackend::new(), "memory", ID);
    let store = store.unwrap();
    let mut batch = Batch::new();
    batch.extend(chain(1, topic(), 30));
    store.commit(&batch).unwrap();
    interrupts.store.set(store.clone()).unwrap();
    *interrupts.meanwhile.lock().unwrap() = Some(meanwhile);
    let report = store.backup(to).map_err(|error| match error.fault() {
        StoreFault::Misuse(text) => StoreFault::Misuse(text.clone()),
        _ => panic!("{error}"),
    });
    report.map(drop)
}

fn holds_all(path: &Path) {
    let store = Store::open(path, ID).unwrap();
    let held = store.snapshot(topic()).unwrap().summary().set.count();
    assert_eq!(held, 30);
    drop(store);
    let with_suffix = path.parent().unwrap().read_dir().unwrap();
    assert_eq!(with_suffix.count(), 1, "nothing is left beside it");
}

#[test]
fn a_second_backup_to_the_same_file_is_refused_and_harms_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let to = folder.path().join("copy");
    let same = to.clone();
    let again = move |store: &Store| {
        let refused = store.backup(&same).unwrap_err().to_string();
        assert!(refused.contains("is under way"), "{refused}");
    };
    back_up(&to, Box::new(again)).unwrap();
    holds_all(&to);
}

/// The other backup may come from another process or use another path: the first to finish wins.
#[test]
fn a_backup_does_not_replace_a_file_created_meanwhile() {
    let folder = tempfile::tempdir().unwrap();
    let to = folder.path().join("copy");
    let same = to.clone();
    let other = move |store: &Store| {
        let txn = store.begin_read().unwrap();
        backup::copy(&txn, &[], &same).unwrap();
    };
    let refused = back_up(&to, Box::new(other)).unwrap_err();
    assert!(refused.to_string().contains("already exists"));
    holds_all(&to);
}

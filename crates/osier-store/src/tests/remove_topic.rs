//! Topics that are removed, step by step (`STO-206`).

use std::{
    sync::{Arc, Mutex, OnceLock},
    thread::JoinHandle,
};

use osier_core::{Entry, Role, StoreId, TopicId, Verified, WireEntry, testing::topic};
use osier_view::{Lsn, Summary, View};
use redb::backends::InMemoryBackend;

use super::history::chain;
use crate::{
    Batch, LogChange, Projection, Retention, Store, StoreOptions, TopicRecord, testing::SimDisk,
};

const ID: StoreId = StoreId::from_bytes([6; 16]);
const OTHER: TopicId = TopicId::from_bytes([8; 32]);

/// A few rows.
const SMALL_STEP: usize = 8 * 1024;

fn batch(topic: TopicId, entries: usize) -> Batch {
    let mut batch = Batch::new();
    batch.extend(chain(1, topic, entries));
    batch
}

fn summary(store: &Store, topic: TopicId) -> Summary {
    store.snapshot(topic).unwrap().summary()
}

/// Rows of all tables.
fn rows(store: &Store) -> u64 {
    let folder = tempfile::tempdir().unwrap();
    store.backup(&folder.path().join("copy")).unwrap().rows
}

/// A row says that the file is due to be scrubbed, until it is.
fn clear(store: &Store) {
    while store.clear_removed().unwrap() {}
    store.final_scrub().unwrap();
}

fn is_clean(store: &Store) -> bool {
    store.check(&mut |_, _| {}).unwrap().is_clean()
}

/// After a crash at any point, the topic is either intact, or unknown with its rows cleared later.
/// Other topics are unaffected.
#[test]
fn an_interrupted_removal_resumes() {
    let disk = SimDisk::recording();
    let open = |disk: &SimDisk| {
        let options = StoreOptions::new().cache_bytes(1 << 20);
        disk.open(options, ID)
    };
    let store = open(&disk).unwrap();
    store.commit(&batch(OTHER, 20)).unwrap();
    let without = rows(&store);
    let record = TopicRecord {
        ticket: vec![7; 100],
        role: Role::Archive,
        retention: Retention::All,
        policy: vec![1],
    };
    store.set_topic(topic(), &record).unwrap();
    store.commit(&batch(topic(), 60)).unwrap();
    let whole = summary(&store, topic());
    let others = summary(&store, OTHER);
    let before = disk.syncs();
    let no = store.unregister_topic(topic()).unwrap().unwrap();
    let mut steps = 1;
    while !store.clear_step(no, SMALL_STEP).unwrap() {
        steps += 1;
    }
    assert!(steps > 5, "{steps} steps");

    let mut cut_off = 0;
    for sync in before..=disk.syncs() {
        for image in [disk.image_at(sync), disk.torn_image_at(sync, sync as u64)] {
            let store = open(&SimDisk::from_image(image)).unwrap();
            assert!(is_clean(&store));
            assert_eq!(summary(&store, OTHER), others);
            if summary(&store, topic()) == whole {
                assert_eq!(store.topics().unwrap().len(), 1);
                continue;
            }
            assert_eq!(summary(&store, topic()), Summary::empty());
            assert_eq!(store.topics().unwrap(), []);
            cut_off += usize::from(rows(&store) > without);
            clear(&store);
            assert_eq!(rows(&store), without);
        }
    }
    assert!(cut_off > 5, "{cut_off} images with something left");
}

#[test]
fn a_topic_can_be_rejoined_during_its_removal() {
    let store = Store::in_memory(ID).unwrap();
    store.commit(&batch(topic(), 40)).unwrap();
    let whole = summary(&store, topic());
    let needed = rows(&store);
    store.unregister_topic(topic()).unwrap().unwrap();
    assert!(store.clear_removed().unwrap());
    store.commit(&batch(topic(), 40)).unwrap();
    clear(&store);
    assert_eq!(summary(&store, topic()), whole);
    assert_eq!(rows(&store), needed);
    assert!(is_clean(&store));
}

/// Starts another writer during the first step.
#[derive(Default)]
struct Crowd {
    store: OnceLock<Store>,
    other: Mutex<Option<JoinHandle<()>>>,
    /// Entries dropped in each step, and how many the other topic had then.
    steps: Mutex<Vec<(usize, u64)>>,
}

impl Projection for Crowd {
    fn stored(&self, _: &LogChange<'_>, _: &[(Lsn, &Verified<Entry>)]) -> Result<(), redb::Error> {
        Ok(())
    }

    fn dropped(&self, _: &LogChange<'_>, gone: &[(Lsn, WireEntry)]) -> Result<(), redb::Error> {
        let store = self.store.get().unwrap();
        let mut other = self.other.lock().unwrap();
        if other.is_none() {
            let theirs = store.clone();
            let write = move || drop(theirs.commit(&batch(OTHER, 3)).unwrap());
            *other = Some(std::thread::spawn(write));
            while !store.has_waiting_writer() {
                std::thread::yield_now();
            }
        }
        let held = summary(store, OTHER).set.count();
        self.steps.lock().unwrap().push((gone.len(), held));
        Ok(())
    }
}

#[test]
fn a_waiting_writer_runs_before_the_next_step() {
    let crowd = Arc::new(Crowd::default());
    let options = StoreOptions::new().projection(Arc::<Crowd>::clone(&crowd));
    let store = options.open_backend(InMemoryBackend::new(), "memory", ID);
    let store = store.unwrap();
    crowd.store.set(store.clone()).unwrap();
    store.commit(&batch(topic(), 100)).unwrap();
    let no = store.unregister_topic(topic()).unwrap().unwrap();
    while !store.clear_step(no, SMALL_STEP).unwrap() {}
    crowd.other.lock().unwrap().take().unwrap().join().unwrap();
    let steps = crowd.steps.lock().unwrap().clone();
    let told: usize = steps.iter().map(|(gone, _)| gone).sum();
    assert_eq!(told, 100);
    assert_eq!((steps[0].1, steps[1].1), (0, 3), "{steps:?}");
}

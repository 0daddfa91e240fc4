//! A retracted entry's events leave the index (`RET-9`).

use std::slice::from_ref;

use osier_core::{
    Entry, Kind, Role, Verified,
    testing::{Chain, topic},
};
use osier_nostr::{Event, EventId, testing::note};
use osier_store::{
    Batch, MemoryBucket, Retention, Store, StoreId, StoreOptions, TopicRecord, testing::SimDisk,
};

use super::support::{Fixture, seconds, viewer};
use crate::Settings;

const NOW: u64 = 9;

/// Two notes, their entries, and a retraction of the first.
fn history() -> ([Event; 2], [Verified<Entry>; 3]) {
    let notes = [1, 2].map(|at| note(1, at, "text"));
    let mut author = Chain::new(2);
    let [first, second] = notes
        .each_ref()
        .map(|note| author.next_of(Kind::NOSTR, vec![note.to_bytes()]));
    let record = author.retract(first.hash());
    (notes, [first, second, record])
}

fn commit(store: &Store, entries: &[Verified<Entry>]) {
    let mut batch = Batch::new();
    batch.extend(entries.iter().cloned());
    store.commit(&batch).unwrap();
}

/// What queries show. They must agree with counts, and the index with the log.
fn served(fixture: &Fixture) -> Vec<EventId> {
    let filter = r#"{"kinds":[1]}"#;
    let ids = fixture.ids(filter, &viewer(&[]), NOW);
    assert_eq!(fixture.count(filter, &viewer(&[]), NOW), ids.len() as u64);
    fixture.check();
    ids
}

#[test]
fn a_retracted_event_is_not_served_in_either_order() {
    let (notes, entries) = history();
    for order in [[0, 1, 2], [2, 1, 0]] {
        let fixture = Fixture::new();
        for at in order {
            commit(fixture.store(), from_ref(&entries[at]));
        }
        assert_eq!(served(&fixture), [notes[1].id()]);
    }
}

#[test]
fn an_offloaded_event_is_retracted() {
    let (notes, entries) = history();
    let fixture = Fixture::new();
    let store = fixture.store();
    let record = TopicRecord {
        ticket: Vec::new(),
        role: Role::Replay,
        retention: Retention::Newest { entries: 1 },
        policy: Vec::new(),
    };
    store.set_topic(topic(), &record).unwrap();
    let bucket = MemoryBucket::of(store);
    commit(store, &entries[..2]);
    bucket.archive(store, topic());
    assert!(fixture.view().has_offloaded_events());
    commit(store, &entries[2..]);
    store.finish_retractions().unwrap();
    fixture.index.review_offloaded(seconds(NOW)).unwrap();
    assert_eq!(served(&fixture), [notes[1].id()]);
    assert!(!fixture.view().has_offloaded_events());
}

#[test]
fn an_index_that_missed_a_retraction_is_rebuilt() {
    let (notes, entries) = history();
    let disk = SimDisk::new();
    commit(
        Fixture::on(&disk, Settings::default()).store(),
        &entries[..2],
    );
    let bare = disk.open(StoreOptions::new(), StoreId::from_bytes([1; 16]));
    commit(&bare.unwrap(), &entries[2..]);
    let fixture = Fixture::on(&disk, Settings::default());
    assert_eq!(served(&fixture), [notes[1].id()]);
    assert!(!fixture.store().has_unreported_retractions().unwrap());
}

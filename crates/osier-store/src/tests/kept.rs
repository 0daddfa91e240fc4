//! The own entries that a light node keeps outside its cache (`LGT-17`).

use osier_core::{
    Entry, Seq, StoreId, Timestamp, TopicId, Verified,
    testing::{Chain, secret, topic},
};
use osier_view::{CacheEdit, OwnBudget, View};

use super::retraction::{assert_clean, is_in_a_file};
use crate::{Batch, Store, StoreOptions};

const ID: StoreId = StoreId::from_bytes([8; 16]);
const ME: u64 = 1;

fn commit(store: &Store, entries: &[Verified<Entry>]) {
    let mut batch = Batch::new();
    batch.extend(entries.iter().cloned());
    store.commit(&batch).unwrap();
}

/// Stores entries of one topic, and evicts them. Those from `outbox` on are pending.
fn pass_through(store: &Store, entries: &[Verified<Entry>], bytes: u64, outbox: u64) {
    commit(store, entries);
    let topic = entries[0].header().topic();
    let edit = CacheEdit::Refresh {
        floor: Some(Timestamp::default()),
        evicted: entries.iter().map(|entry| entry.hash()).collect(),
        withdrawn: Vec::new(),
        uncached: None,
        quarantine: Box::default(),
        own: OwnBudget {
            bytes,
            outbox: Seq::new(outbox).unwrap(),
        },
        screen: None,
    };
    let mut batch = Batch::new();
    batch.edit_cache(topic, edit);
    batch.spare_author(topic, secret(ME).node_id());
    store.commit(&batch).unwrap();
    assert_clean(store);
}

fn kept(store: &Store, topic: TopicId) -> Vec<u64> {
    let view = store.snapshot(topic).unwrap();
    let chain = view
        .quarantined_chain(&secret(ME).node_id(), Seq::FIRST)
        .unwrap();
    chain.iter().map(|place| place.seq.get()).collect()
}

#[test]
fn retractions_current_values_and_pending_entries_outlast_any_budget() {
    for (budget, expected) in [
        (100_000, &[1, 2, 3, 4, 5, 6][..]),
        (28_000, &[1, 3, 4, 5, 6]),
        (0, &[3, 4, 6]),
    ] {
        let store = Store::in_memory(ID).unwrap();
        let mut chain = Chain::new(ME);
        let text = "x".repeat(7_000);
        let entries = [
            chain.next(text.as_bytes()),
            chain.set("profile", "name", Some(&text)),
            chain.set("profile", "name", Some("current")),
            chain.retract(osier_core::EntryHash::MAX),
            chain.next(text.as_bytes()),
            chain.next(text.as_bytes()),
        ];
        pass_through(&store, &entries, budget, 6);
        assert_eq!(kept(&store, topic()), expected, "{budget}");
    }
}

#[test]
fn a_topic_keeps_its_newest_in_what_the_others_leave_or_in_an_equal_part() {
    let store = Store::in_memory(ID).unwrap();
    for (topic, oldest) in [(topic(), 1), (TopicId::from_bytes([1; 32]), 6)] {
        let mut chain = Chain::in_topic(ME, topic);
        let entries: Vec<_> = (0..9).map(|_| chain.next(&[0; 10_000])).collect();
        pass_through(&store, &entries, 100_000, 10);
        assert_eq!(kept(&store, topic), (oldest..=9).collect::<Vec<_>>());
    }
}

/// `RET-6`.
#[test]
fn retracted_text_leaves_all_files() {
    let folder = tempfile::tempdir().unwrap();
    let store = StoreOptions::new()
        .open(&folder.path().join("store"), ID)
        .unwrap();
    let mut chain = Chain::new(ME);
    let words = ["<retracted>", "<kept>"];
    let entries: Vec<_> = (0..40)
        .map(|at| chain.next(words[at % 2].repeat(30).as_bytes()))
        .collect();
    pass_through(&store, &entries, u64::MAX, 41);
    let mut stranger = Chain::new(2);
    let mut records = Vec::new();
    for pair in entries.chunks(2) {
        records.extend([
            chain.retract(pair[0].hash()),
            stranger.retract(pair[1].hash()),
        ]);
    }
    commit(&store, &records);
    store.scrub().unwrap();
    assert_eq!(
        words.map(|word| is_in_a_file(folder.path(), word)),
        [false, true]
    );
    assert_eq!(kept(&store, topic()).len(), 40);
    assert_clean(&store);
}

/// `LGT-12`.
#[test]
fn they_return_to_the_log_with_another_role() {
    let store = Store::in_memory(ID).unwrap();
    let entries = [Chain::new(ME).next(b"own"), Chain::new(2).next(b"other")];
    pass_through(&store, &entries, u64::MAX, 2);
    store.end_cache(topic(), secret(ME).node_id()).unwrap();
    let view = store.snapshot(topic()).unwrap();
    assert_eq!(
        entries.map(|entry| view.holds(&entry.hash()).unwrap()),
        [true, false]
    );
    assert_eq!(view.quarantined_authors().unwrap(), []);
    assert_clean(&store);
}

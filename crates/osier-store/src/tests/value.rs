//! The index of values, and their erasure (`specs/21-values.md`).

use std::{assert_matches, collections::BTreeMap, slice::from_ref};

use osier_core::{
    Control, DropReason, Entry, Kind, Label, Retraction, Role, SubjectId, ValueContent, Verified,
    Writing,
    testing::{Chain, topic},
};
use osier_view::{LogRow, Lsn, ValueRow, View};
use proptest::prelude::*;

use super::retraction::{
    ID, NO, OWNER, assert_clean, commit, configured, in_memory, is_in_a_file, missing, node, open,
};
use crate::{
    ItemLocation, Retention, Store, StoreOptions, log,
    offload::{stub::Stub, testing::MemoryBucket},
    schema::{key, table::remove_range},
    testing::SimDisk,
};

/// The latest entry in each slot of a subject.
fn rows(store: &Store, subject: SubjectId) -> Vec<ValueRow> {
    let mut rows = Vec::new();
    let mut collect = |row| {
        rows.push(row);
        true
    };
    let view = store.snapshot(topic()).unwrap();
    view.values(&subject, None, &mut collect).unwrap();
    rows
}

fn standing(store: &Store, subject: SubjectId) -> Vec<ValueRow> {
    let mut rows = rows(store, subject);
    rows.retain(|row| row.is_standing);
    rows
}

fn texts(store: &Store, subject: SubjectId) -> Vec<String> {
    let view = store.snapshot(topic()).unwrap();
    let mut texts = Vec::new();
    for row in standing(store, subject) {
        let entry = view.entry(&row.mark.hash()).unwrap().unwrap();
        if let Some(bytes) = entry.items()[usize::from(ValueContent::ITEM)].bytes() {
            let content = ValueContent::parse(bytes).unwrap();
            texts.push(String::from_utf8(content.bytes.to_vec()).unwrap());
        }
    }
    texts.sort();
    texts
}

fn profile() -> SubjectId {
    SubjectId::of_name("profile")
}

fn about(message: &Entry) -> SubjectId {
    SubjectId::of_message(message.hash())
}

/// As a member passes it on who has dropped one item, and claims a deletion.
fn without(entry: &Entry, item: u16) -> Verified<Entry> {
    log::trusted(entry.to_wire_without(&[(item, DropReason::Deleted)].into())).unwrap()
}

/// Each step is an author, what it writes, and a choice among keys or earlier entries.
fn history(steps: &[(u64, u8, usize)]) -> Vec<Verified<Entry>> {
    let mut chains: Vec<Chain> = (0..3).map(Chain::new).collect();
    let mut entries = vec![chains[1].next(b"first"), chains[2].next(b"second")];
    for (step, &(author, action, choice)) in steps.iter().enumerate() {
        let chain = &mut chains[usize::try_from(author).unwrap()];
        // No clock decides anything.
        chain.at((choice as u64 * 7919) % 1000);
        let message = &entries[choice % 2];
        let key = ["a", "b"][choice / 2 % 2];
        let entry = match action {
            0 => chain.retract(entries[choice % entries.len()].hash()),
            1 => chain.set_on(message, key, None),
            _ => chain.set_on(message, key, Some(&format!("text {step:02}"))),
        };
        entries.push(entry);
    }
    entries
}

/// What a reader of the whole history, in the order of writing, finds about a message.
fn expected(entries: &[Verified<Entry>], message: &Entry) -> Vec<String> {
    let is_retracted = |target: &Entry| {
        entries.iter().any(|entry| {
            Retraction::of(entry).is_some_and(|record| record.target() == target.hash())
                && [target.header().author(), node(OWNER)].contains(&entry.signer())
        })
    };
    let mut slots = BTreeMap::new();
    for entry in entries {
        if let Some(label) = Label::of(entry).filter(|label| label.subject == about(message)) {
            let content = ValueContent::parse(entry.items()[1].bytes().unwrap());
            let text = String::from_utf8(content.unwrap().bytes.to_vec()).unwrap();
            let is_set = label.is_set && !is_retracted(entry) && !is_retracted(message);
            slots.insert((entry.signer(), label.slot), is_set.then_some(text));
        }
    }
    let mut texts: Vec<String> = slots.into_values().flatten().collect();
    texts.sort();
    texts
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    /// `VAL-3`, `VAL-5`.
    #[test]
    fn neither_order_nor_batches_nor_clocks_change_the_values(
        (entries, arrivals) in prop::collection::vec((0..3_u64, 0..6_u8, 0..100_usize), 1..60)
            .prop_map(|steps| history(&steps))
            .prop_flat_map(|entries| (Just(entries.clone()), Just(entries).prop_shuffle())),
        batch in 1..20_usize,
    ) {
        let store = in_memory(Writing::Open, Retention::All);
        for entries in arrivals.chunks(batch) {
            commit(&store, entries);
        }
        for message in &entries[..2] {
            prop_assert_eq!(texts(&store, about(message)), expected(&entries, message));
        }
        prop_assert_eq!(missing(&store), 0);
        assert_clean(&store);
    }
}

#[test]
fn a_slot_that_was_overwritten_often_hides_no_other() {
    let store = in_memory(Writing::Open, Retention::All);
    let mut chain = Chain::new(1);
    let mut entries = Vec::new();
    for round in 0..40 {
        for key in ["a", "b", "c"] {
            entries.push(chain.set("profile", key, Some(&format!("{key}{round}"))));
        }
    }
    commit(&store, &entries);
    assert_eq!(texts(&store, profile()), ["a39", "b39", "c39"]);
}

/// `VAL-5`: small commits are deferred, and one that names a retracted message must not be.
#[test]
fn a_scrub_clears_the_values_of_a_retracted_message_even_late_ones() {
    let folder = tempfile::tempdir().unwrap();
    let store = StoreOptions::new()
        .open(&folder.path().join("store.redb"), ID)
        .unwrap();
    let store = configured(store, Writing::Open, Retention::All);
    let mut author = Chain::new(1);
    let mut other = Chain::new(2);
    let message = author.next(b"text");
    commit(&store, from_ref(&message));
    commit(
        &store,
        &[other.set_on(&message, "reply", Some("an early secret"))],
    );
    assert!(is_in_a_file(folder.path(), "an early secret"));
    commit(&store, &[author.retract(message.hash())]);
    commit(&store, &[other.next(b"between")]);
    commit(
        &store,
        &[other.set_on(&message, "reply", Some("a late secret"))],
    );
    store.scrub().unwrap();
    assert!(!is_in_a_file(folder.path(), "secret"));
    assert_clean(&store);
}

/// `VAL-5`.
#[test]
fn a_retracted_value_counts_as_cleared_and_its_predecessor_stays_hidden() {
    let store = in_memory(Writing::Open, Retention::All);
    let mut chain = Chain::new(1);
    let names = ["polite", "rude"].map(|name| chain.set("profile", "name", Some(name)));
    commit(&store, &names);
    commit(&store, &[Chain::new(2).retract(names[1].hash())]);
    assert_eq!(texts(&store, profile()), ["rude"]);
    commit(&store, &[Chain::new(OWNER).retract(names[1].hash())]);
    assert_eq!(standing(&store, profile()).len(), 0);
}

/// `VAL-3`.
#[test]
fn a_revocation_makes_the_older_value_current() {
    let store = in_memory(Writing::Granted, Retention::All);
    let mut owner = Chain::new(OWNER);
    let mut control =
        |record: Control| owner.next_of(Kind::CONTROL, vec![record.to_bytes().into()]);
    let (node, rank, role) = (node(1), 1, Role::Peer);
    commit(&store, &[control(Control::Grant { node, rank, role })]);
    let mut chain = Chain::new(1);
    let names = ["polite", "rude"].map(|name| chain.set("profile", "name", Some(name)));
    commit(&store, &names);
    let last = Some((names[0].header().seq(), names[0].hash()));
    commit(&store, &[control(Control::Revoke { node, last })]);
    assert_eq!(texts(&store, profile()), ["polite"]);
    assert_clean(&store);
}

/// `VAL-6`.
#[test]
fn a_value_without_its_label_or_content_is_withheld_until_a_copy_fills_it_in() {
    let store = in_memory(Writing::Open, Retention::All);
    let labels = || rows(&store, SubjectId::UNKNOWN).len();
    let mut chain = Chain::new(1);
    let values = ["a", "b"].map(|key| chain.set("profile", key, Some(key)));
    commit(&store, &[without(&values[0], 0), without(&values[1], 1)]);
    assert_eq!((labels(), standing(&store, profile()).len()), (1, 1));
    assert!(texts(&store, profile()).is_empty());
    assert_clean(&store);

    commit(&store, &values);
    assert_eq!(texts(&store, profile()), ["a", "b"]);
    assert_eq!((labels(), missing(&store)), (0, 0));
    assert_clean(&store);
}

/// `VAL-12`, `TIE-201`.
#[test]
fn offloading_does_not_change_whether_a_message_has_content() {
    let cases = [
        (Writing::Open, Kind::APPLICATION, false),
        (Writing::Granted, Kind::APPLICATION, false),
        (Writing::Open, Kind::NOSTR, true),
    ];
    for (writing, kind, is_offloaded_first) in cases {
        let store = in_memory(writing, Retention::Newest { entries: 1 });
        let bucket = MemoryBucket::of(&store);
        let mut chain = Chain::new(OWNER);
        let dropped: [&[u16]; 6] = [&[], &[0], &[1], &[2], &[0, 1], &[0, 1, 2]];
        let items = || vec!["a".into(), "b".into(), "c".into()];
        let entries = [(); 7].map(|()| chain.next_of(kind, items()));
        commit(&store, &entries);
        bucket.fill(&entries);
        while is_offloaded_first && store.offload_step(topic()).unwrap() {}
        let mut locations = Vec::new();
        for (numbers, lsn) in dropped.into_iter().zip((1..).map(Lsn::new)) {
            let location = |&item| ItemLocation {
                topic: NO,
                lsn,
                item,
            };
            locations.extend(numbers.iter().map(location));
        }
        let deleted = locations
            .into_iter()
            .map(|item| (item, DropReason::Deleted));
        store
            .drop_items("drop items of", |_, _| Ok(deleted.collect()))
            .unwrap();
        let readable = || {
            let outlines = store.snapshot(topic()).unwrap().outlines(Lsn::START, 6);
            Vec::from_iter(outlines.unwrap().iter().map(|entry| entry.is_readable))
        };
        assert_eq!(readable(), [true, true, true, true, true, false]);
        while store.offload_step(topic()).unwrap() {}
        let row = store.snapshot(topic()).unwrap().row(&entries[5].hash());
        assert_matches!(row, Ok(Some(LogRow::Offloaded(_))));
        assert_eq!(readable(), [true, true, true, true, true, false]);
    }
}

/// `VAL-4`.
#[test]
fn values_stay_on_disk_while_messages_are_offloaded() {
    let store = in_memory(Writing::Open, Retention::Newest { entries: 2 });
    let bucket = MemoryBucket::of(&store);
    let mut chain = Chain::new(1);
    let mut entries = vec![chain.set("profile", "name", Some("kept"))];
    entries.extend((0..10).map(|n| chain.next(&[n])));
    commit(&store, &entries);
    bucket.fill(&entries);
    while store.offload_step(topic()).unwrap() {}
    bucket.set_down(true);
    let view = store.snapshot(topic()).unwrap();
    assert!(view.entry(&entries[1].hash()).is_err());
    assert_eq!(texts(&store, profile()), ["kept"]);
    let outlines = view.outlines(Lsn::START, 100).unwrap();
    assert_eq!(
        outlines.iter().filter(|entry| entry.is_readable).count(),
        10
    );
}

/// Leaves the store as an older release would have: with the values' text, perhaps in stubs, and no index.
fn as_of_older_release(store: &Store, values: &[Verified<Entry>], are_offloaded: bool) {
    let undone = store.write("undo the index in", |txn| {
        let tables = &mut txn.tables;
        for value in values {
            let lsn = tables.lsn_of(NO, &value.hash())?;
            log::rewrite(tables, NO, lsn, value)?;
            if are_offloaded {
                let stub = Stub::of(value, false).encode();
                tables.log.insert(&key::log(NO, lsn), stub.as_slice())?;
            }
        }
        remove_range(&mut tables.value, key::prefix(NO))?;
        remove_range(&mut tables.value_claim, key::prefix(NO))?;
        remove_range(&mut tables.value_order, key::prefix(NO))?;
        remove_range(&mut tables.retraction_due, key::prefix(NO))?;
        remove_range(&mut tables.records_searched, key::prefix(NO))
    });
    undone.unwrap();
}

/// A name, an edit, and the message and its retraction, with ten more messages.
fn history_of_older_release() -> Vec<Verified<Entry>> {
    let mut chain = Chain::new(1);
    let message = chain.next(b"text");
    let mut entries = vec![
        chain.set("profile", "name", Some("found")),
        chain.set_on(&message, "edit", Some("secret")),
        chain.retract(message.hash()),
        message,
    ];
    entries.extend((0..10).map(|n| chain.next(&[n])));
    entries
}

fn assert_indexed_and_erased(store: &Store, entries: &[Verified<Entry>]) {
    assert_eq!(texts(store, profile()), ["found"]);
    let edit = store.snapshot(topic()).unwrap().entry(&entries[1].hash());
    assert_eq!(
        edit.unwrap().unwrap().items()[1].reason(),
        Some(DropReason::Deleted)
    );
    assert_clean(store);
}

/// `VAL-4`.
#[test]
fn an_upgrade_indexes_the_stored_values_and_applies_retractions_to_them() {
    let disk = SimDisk::new();
    let store = configured(open(&disk), Writing::Open, Retention::All);
    let entries = history_of_older_release();
    commit(&store, &entries);
    as_of_older_release(&store, &entries[..2], false);
    assert!(!store.check(&mut |_, _| {}).unwrap().is_clean());
    drop(store);
    assert_indexed_and_erased(&open(&disk), &entries);
}

/// `VAL-4`.
#[test]
fn what_an_older_release_has_offloaded_is_searched_once_somebody_asks() {
    let disk = SimDisk::new();
    let store = configured(open(&disk), Writing::Open, Retention::Newest { entries: 2 });
    let entries = history_of_older_release();
    commit(&store, &entries);
    MemoryBucket::of(&store).fill(&entries);
    while store.offload_step(topic()).unwrap() {}
    as_of_older_release(&store, &entries[..2], true);
    drop(store);

    let store = open(&disk);
    let bucket = MemoryBucket::of(&store);
    bucket.fill(&entries);
    let asks = || {
        store
            .snapshot(topic())
            .unwrap()
            .has_unindexed_values()
            .unwrap()
    };
    while store.offload_step(topic()).unwrap() {}
    assert_clean(&store);
    assert!(asks());
    bucket.set_down(true);
    assert!(store.offload_step(topic()).is_err());
    assert!(asks());
    bucket.set_down(false);
    while store.offload_step(topic()).unwrap() {}
    assert!(!asks());
    assert_indexed_and_erased(&store, &entries);
}

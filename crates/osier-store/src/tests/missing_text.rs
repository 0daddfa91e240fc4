//! Items that arrived without their bytes (`CMP-43`).

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use osier_core::{
    DropReason, Entry, EntryDraft, Item, Kind, Role, Seq, StoreId, Timestamp, Verified, WireEntry,
    testing::{secret, topic},
};
use osier_view::{Lsn, View};
use proptest::prelude::*;
use redb::{ReadableTable, WriteTransaction, backends::InMemoryBackend};

use super::history::{chain, deal, steps, write};
use crate::{
    Batch, Committed, InsertOutcome, ItemLocation, LogChange, Projection, Retention, Store,
    StoreOptions, TopicNo, TopicRecord, log, log::missing_text, offload::testing::MemoryBucket,
    schema, schema::key, testing::SimDisk,
};

const ID: StoreId = StoreId::from_bytes([4; 16]);
const NO: TopicNo = TopicNo(1);

/// An entry of three items of this size.
fn triple(bytes: usize) -> Verified<Entry> {
    let draft = EntryDraft {
        topic: topic(),
        seq: Seq::FIRST,
        prev: None,
        deps: Vec::new(),
        time: Timestamp::from_millis(1_000),
        kind: Kind::APPLICATION,
        items: [1, 2, 3].map(|n| Bytes::from(vec![n; bytes])).into(),
    };
    draft.sign(&secret(2)).unwrap()
}

/// The entry as a node passes it on that has dropped these items.
pub(super) fn without(entry: &Entry, numbers: &[usize]) -> Verified<Entry> {
    let mut items: Vec<Item> = entry.items().to_vec();
    for number in numbers {
        items[*number] = items[*number].gone(DropReason::Deleted);
    }
    let wire = WireEntry::from_parts(entry.header_bytes().clone(), &entry.signature(), items);
    log::trusted(wire).unwrap()
}

fn stripped(entries: &[Verified<Entry>]) -> Vec<Verified<Entry>> {
    entries.iter().map(|entry| without(entry, &[0])).collect()
}

fn open(disk: &SimDisk) -> Store {
    let options = StoreOptions::new().cache_bytes(1 << 20);
    disk.open(options, ID).unwrap()
}

fn replay_store(entries: u64) -> Store {
    let store = Store::in_memory(ID).unwrap();
    keep_newest(&store, entries);
    store
}

fn keep_newest(store: &Store, entries: u64) {
    let record = TopicRecord {
        ticket: vec![1],
        role: Role::Replay,
        retention: Retention::Newest { entries },
        policy: Vec::new(),
    };
    store.set_topic(topic(), &record).unwrap();
}

fn commit(store: &Store, entries: &[Verified<Entry>]) -> Vec<InsertOutcome> {
    let mut batch = Batch::new();
    batch.extend(entries.iter().cloned());
    let Some(done) = store.commit(&batch).unwrap().topics.remove(&topic()) else {
        return Vec::new();
    };
    if let Some(reported) = done.missing_text {
        let view = store.snapshot(topic()).unwrap();
        assert_eq!(reported, view.missing_text().unwrap());
    }
    done.entries.iter().map(|(_, outcome)| *outcome).collect()
}

/// Commits to a store that lacks no text. A deferred commit does not repeat that.
pub(super) fn report_in_full(store: &Store, batch: &Batch) -> Committed {
    let mut committed = store.commit(batch).unwrap();
    for topic in committed.topics.values_mut() {
        topic.missing_text.get_or_insert_default();
    }
    committed
}

/// Checks the store, and returns the count of missing items and the positions of their entries.
pub(super) fn missing(store: &Store) -> (u64, Vec<u64>) {
    assert_eq!(store.check(&mut |_, _| {}).unwrap().findings, []);
    let view = store.snapshot(topic()).unwrap();
    let listed = view.missing_text_after(Lsn::START, usize::MAX).unwrap();
    let total = view.missing_text().unwrap();
    assert_eq!(total.last, listed.last().map_or(Lsn::START, |row| row.0));
    (total.items, listed.iter().map(|row| row.0.get()).collect())
}

fn stored(store: &Store, entry: &Entry) -> Option<WireEntry> {
    let view = store.snapshot(topic()).unwrap();
    view.entry(&entry.hash()).unwrap()
}

fn drop_item(store: &Store, lsn: u64, item: u16) {
    let topic = NO;
    let lsn = Lsn::new(lsn);
    let chosen = vec![(ItemLocation { topic, lsn, item }, DropReason::Deleted)];
    assert_eq!(store.drop_items("drop", |_, _| Ok(chosen)).unwrap(), 1);
}

/// Changes a closed store's tables behind its back, as an older release would.
fn edit(path: &std::path::Path, change: impl FnOnce(&WriteTransaction)) {
    let db = redb::Database::open(path).unwrap();
    let txn = db.begin_write().unwrap();
    change(&txn);
    txn.commit().unwrap();
}

#[test]
fn missing_items_are_listed_in_log_order() {
    let store = open(&SimDisk::new());
    let entries = chain(1, topic(), 9);
    let triple = triple(9);
    // One at a time, so that they would qualify for a deferred commit.
    for (at, entry) in entries.iter().enumerate() {
        let dropped: &[usize] = if at % 4 == 3 { &[0] } else { &[] };
        commit(&store, &[without(entry, dropped)]);
    }
    commit(&store, &[without(&triple, &[0, 2])]);
    assert_eq!(missing(&store), (4, vec![4, 8, 10]));
    let view = store.snapshot(topic()).unwrap();
    let page = view.missing_text_after(Lsn::new(4), 1).unwrap();
    assert_eq!(page, [(Lsn::new(8), entries[7].hash())]);
    assert_eq!(view.missing_items(&triple.hash()).unwrap(), [0, 2]);
    assert!(view.missing_items(&entries[0].hash()).unwrap().is_empty());
}

#[test]
fn copies_add_up_and_change_no_summary() {
    // Inline, and large enough to move to the `body` table on the way.
    for entry in [triple(9), triple(10_000)] {
        let store = Store::in_memory(ID).unwrap();
        commit(&store, &[without(&entry, &[0, 2])]);
        commit(&store, &chain(1, topic(), 2));
        let before = store.snapshot(topic()).unwrap();
        let poorer = commit(&store, &[without(&entry, &[0, 1, 2])]);
        assert_eq!(poorer, [InsertOutcome::Duplicate]);

        let partly = commit(&store, &[without(&entry, &[1, 2])]);
        assert_eq!(partly, [InsertOutcome::New(Lsn::new(4))]);
        assert_eq!(missing(&store), (1, vec![4]));
        assert_eq!(
            stored(&store, &entry),
            Some(without(&entry, &[2]).to_wire())
        );

        let twice = commit(&store, &[entry.clone(), entry.clone()]);
        assert_eq!(
            twice,
            [InsertOutcome::New(Lsn::new(5)), InsertOutcome::Duplicate]
        );
        assert_eq!(missing(&store), (0, vec![]));
        assert_eq!(stored(&store, &entry), Some(entry.to_wire()));
        assert_eq!(store.snapshot(topic()).unwrap().summary(), before.summary());
        assert_eq!(before.missing_text().unwrap().items, 2, "a snapshot stays");
    }
}

#[test]
fn the_fuller_copy_in_a_batch_wins_in_either_order() {
    let full = triple(9);
    let poor = without(&triple(9), &[1]);
    for batch in [[full.clone(), poor.clone()], [poor, full.clone()]] {
        let store = Store::in_memory(ID).unwrap();
        commit(&store, &batch);
        assert_eq!(missing(&store), (0, vec![]));
        assert_eq!(stored(&store, &full), Some(full.to_wire()));
    }
}

#[test]
fn locally_dropped_items_stay_dropped() {
    let store = Store::in_memory(ID).unwrap();
    let entry = triple(9);
    commit(&store, &[without(&entry, &[0])]);
    drop_item(&store, 1, 1);
    assert_eq!(missing(&store), (1, vec![1]));
    for _ in 0..2 {
        commit(&store, std::slice::from_ref(&entry));
        assert_eq!(missing(&store), (0, vec![]));
        assert_eq!(
            stored(&store, &entry),
            Some(without(&entry, &[1]).to_wire())
        );
    }
}

#[derive(Default)]
struct Recorder(Mutex<Vec<(&'static str, u64, WireEntry)>>);

impl Projection for Recorder {
    fn stored(
        &self,
        _: &LogChange<'_>,
        new: &[(Lsn, &Verified<Entry>)],
    ) -> Result<(), redb::Error> {
        let calls = new
            .iter()
            .map(|(lsn, entry)| ("stored", lsn.get(), entry.to_wire()));
        self.0.lock().unwrap().extend(calls);
        Ok(())
    }

    fn dropped(&self, _: &LogChange<'_>, gone: &[(Lsn, WireEntry)]) -> Result<(), redb::Error> {
        let calls = gone
            .iter()
            .map(|(lsn, entry)| ("dropped", lsn.get(), entry.clone()));
        self.0.lock().unwrap().extend(calls);
        Ok(())
    }
}

#[test]
fn a_projection_sees_the_poorer_copy_leave_and_the_fuller_one_arrive() {
    let recorder = Arc::new(Recorder::default());
    let options = StoreOptions::new().projection(Arc::<Recorder>::clone(&recorder));
    let store = options.open_backend(InMemoryBackend::new(), "memory", ID);
    let store = store.unwrap();
    let full = triple(9);
    let poor = without(&triple(9), &[1]);
    commit(&store, std::slice::from_ref(&poor));
    commit(&store, std::slice::from_ref(&full));
    let expected = [
        ("stored", 1, poor.to_wire()),
        ("dropped", 1, poor.to_wire()),
        ("stored", 2, full.to_wire()),
    ];
    assert_eq!(*recorder.0.lock().unwrap(), expected);
}

#[test]
fn pruned_entries_lack_nothing_and_do_not_come_back() {
    let store = replay_store(3);
    let entries = chain(1, topic(), 10);
    commit(&store, &stripped(&entries));
    store.prune(topic(), u64::MAX, None).unwrap();
    assert_eq!(missing(&store), (3, vec![8, 9, 10]));
    commit(&store, &entries);
    assert_eq!(missing(&store), (0, vec![]));
    assert_eq!(stored(&store, &entries[6]), None);
    assert_eq!(stored(&store, &entries[7]), Some(entries[7].to_wire()));
}

#[test]
fn a_removed_topic_leaves_no_row() {
    let store = Store::in_memory(ID).unwrap();
    commit(&store, &stripped(&chain(1, topic(), 3)));
    store.remove_topic(topic()).unwrap();
    while store.clear_removed().unwrap() {}
    let tables = schema::ReadTables::open(&store.begin_read().unwrap()).unwrap();
    assert_eq!(
        tables.missing_text(NO).unwrap(),
        osier_view::MissingText::default()
    );
}

/// `TIE-1`.
#[test]
fn an_entry_is_not_offloaded_while_only_the_bucket_has_its_text() {
    let store = replay_store(1);
    let entries = chain(1, topic(), 4);
    commit(&store, &[&stripped(&entries[..1]), &entries[1..]].concat());
    MemoryBucket::of(&store).fill(&entries);
    while store.offload_step(topic()).unwrap() {}
    commit(&store, &entries);
    assert_eq!(missing(&store), (0, vec![]));
    assert_eq!(stored(&store, &entries[0]), Some(entries[0].to_wire()));
}

/// `TIE-1`.
#[test]
fn a_full_copy_fills_an_entry_whose_bucket_lacks_the_text_too() {
    let store = replay_store(1);
    let entries = chain(1, topic(), 4);
    commit(&store, &[&stripped(&entries[..1]), &entries[1..]].concat());
    MemoryBucket::of(&store).archive(&store, topic());
    commit(&store, &entries);
    assert_eq!(missing(&store), (0, vec![]));
    assert_eq!(stored(&store, &entries[0]), Some(entries[0].to_wire()));
}

/// `STO-209`.
#[test]
fn check_finds_a_wrong_list() {
    for lsn in [1, 9] {
        let store = Store::in_memory(ID).unwrap();
        commit(&store, &chain(1, topic(), 2));
        let list = store.write("list", |txn| {
            missing_text::set(&mut txn.tables, NO, Lsn::new(lsn), &[0])
        });
        list.unwrap();
        let findings = store.check(&mut |_, _| {}).unwrap().findings;
        assert_eq!(findings.len(), 1);
        assert!(findings[0].what.contains("wrongly listed as missing"));
    }
}

/// STO-207.
#[test]
fn the_log_of_an_older_release_is_scanned_once() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("store");
    let entries = chain(1, topic(), 4);
    let store = Store::open(&path, ID).unwrap();
    commit(&store, &entries[..3]);
    commit(
        &store,
        &[
            without(&entries[3], &[0]),
            without(&triple(20_000), &[0, 2]),
        ],
    );
    let before = missing(&store);
    assert_eq!(before, (3, vec![4, 5]));
    drop(store);
    edit(&path, |txn| {
        assert!(txn.delete_table(schema::missing_text).unwrap());
        assert!(txn.delete_table(schema::ledger).unwrap());
        assert!(txn.delete_table(schema::loss).unwrap());
    });

    let store = Store::open(&path, ID).unwrap();
    assert_eq!(missing(&store), before);
    drop_item(&store, 1, 0);
    drop(store);
    // A second search would count what this node has dropped since.
    assert_eq!(missing(&Store::open(&path, ID).unwrap()), before);
}

#[test]
fn entries_pruned_by_an_older_release_are_not_missing() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("store");
    let store = Store::open(&path, ID).unwrap();
    keep_newest(&store, 2);
    commit(&store, &stripped(&chain(1, topic(), 5)));
    store.prune(topic(), u64::MAX, None).unwrap();
    drop(store);
    edit(&path, |txn| {
        let mut tables = schema::Tables::open(txn).unwrap();
        missing_text::set(&mut tables, NO, Lsn::new(1), &[0]).unwrap();
    });
    assert_eq!(missing(&Store::open(&path, ID).unwrap()), (2, vec![4, 5]));
}

/// Older releases refuse a store of a later format.
#[test]
fn the_new_tables_change_no_format() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("store");
    let entries = chain(1, topic(), 2);
    let store = Store::open(&path, ID).unwrap();
    commit(&store, &stripped(&entries));
    commit(&store, &entries[..1]);
    let mut batch = Batch::new();
    batch.keep_note(topic(), osier_core::Note::Ledger(vec![1]));
    store.commit(&batch).unwrap();
    store.set_p2p_port(4919).unwrap();
    drop(store);
    edit(&path, |txn| {
        let meta = txn.open_table(schema::meta).unwrap();
        let format = ReadableTable::get(&meta, crate::file::format::FORMAT).unwrap();
        assert_eq!(format.unwrap().value(), [0, 0, 0, 1]);
    });
}

/// `STO-2`: the rows, byte by byte.
#[test]
fn a_missing_text_row_has_the_specified_bytes() {
    let store = Store::in_memory(ID).unwrap();
    commit(&store, &[without(&triple(9), &[0, 2])]);
    let tables = schema::ReadTables::open(&store.begin_read().unwrap()).unwrap();
    let row = |no, lsn| {
        let row = tables.missing_text.get(&key::log(no, Lsn::new(lsn)));
        row.unwrap().unwrap().value().to_vec()
    };
    assert_eq!(row(NO, 1), [0, 0, 0, 2]);
    assert_eq!(row(NO, 0), [0, 0, 0, 0, 0, 0, 0, 2]);
    assert_eq!(row(TopicNo(0), 0), [0; 8]);
}

#[test]
fn a_crash_loses_neither_the_list_nor_acknowledged_text() {
    let disk = SimDisk::recording();
    let entries = chain(1, topic(), 3);
    let store = open(&disk);
    let mut acknowledged = vec![(disk.syncs(), (0, vec![]))];
    for entry in stripped(&entries).into_iter().chain(entries) {
        commit(&store, &[entry]);
        acknowledged.push((disk.syncs(), missing(&store)));
    }
    assert_eq!(acknowledged[3].1, (3, vec![1, 2, 3]));
    assert_eq!(acknowledged[6].1, (0, vec![]));
    for pair in acknowledged.windows(2) {
        let (from, before) = &pair[0];
        let (to, after) = &pair[1];
        for sync in *from..*to {
            let image = disk.torn_image_at(sync, sync as u64);
            let found = missing(&open(&SimDisk::from_image(image)));
            assert!(found == *before || found == *after, "{sync}: {found:?}");
        }
        let image = disk.image_at(*to);
        assert_eq!(missing(&open(&SimDisk::from_image(image))), *after);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// Filling moves entries in the log. Tips, forks, holes and a replay node's boundaries must not
    /// notice.
    #[test]
    fn filling_any_history_changes_only_its_text(
        steps in steps(24),
        keys in prop::collection::vec(any::<u32>(), 24),
        keep in prop_oneof![Just(1_000_u64), 2_u64..12],
    ) {
        let filled = replay_store(keep);
        let plain = replay_store(keep);
        let batches = deal(&write(&steps), &keys, 7);
        for (at, batch) in batches.iter().enumerate() {
            commit(&filled, &stripped(batch));
            commit(&plain, batch);
            for store in [&filled, &plain] {
                store.prune(topic(), 1_050, None).unwrap();
                commit(store, &batches[at / 2]);
            }
            missing(&filled);
        }
        let all = batches.concat();
        for store in [&filled, &plain] {
            commit(store, &all);
        }
        prop_assert_eq!(missing(&filled), (0, vec![]));
        let ours = filled.snapshot(topic()).unwrap();
        let theirs = plain.snapshot(topic()).unwrap();
        prop_assert_eq!(ours.summary(), theirs.summary());
        for entry in &all {
            prop_assert_eq!(stored(&filled, entry), stored(&plain, entry));
        }
    }
}

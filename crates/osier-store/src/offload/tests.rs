use osier_core::{
    Control, Coverage, DropReason, Entry, Role, Seq, StoreId, Ticket, TopicSecret, Verified,
    WireEntry, Writing,
    testing::{Chain, secret, topic},
};
use osier_view::{LogRow, Source, View, ViewError};

use super::{stub::Stub, testing::MemoryBucket, *};
use crate::{Batch, ControlRow, ItemLocation, TopicRecord, log};

const NO: TopicNo = TopicNo(1);
const NEWEST_FIVE: Retention = Retention::Newest { entries: 5 };

fn configure(store: &Store, writing: Writing, retention: Retention) {
    let key = TopicSecret::from_bytes([3; 32]);
    let ticket = Ticket::of(writing, secret(9).node_id(), key, "lobby").unwrap();
    let record = TopicRecord {
        ticket: ticket.to_string().into_bytes(),
        role: Role::Replay,
        retention,
        policy: Vec::new(),
    };
    store.set_topic(topic(), &record).unwrap();
}

fn replay_store(writing: Writing, entries: &[Verified<Entry>]) -> Store {
    let store = Store::in_memory(StoreId::from_bytes([1; 16])).unwrap();
    configure(&store, writing, NEWEST_FIVE);
    commit(&store, entries);
    store
}

/// Thirty entries, with a large body and a fork.
fn history() -> Vec<Verified<Entry>> {
    let mut chain = Chain::new(1);
    let mut entries = vec![chain.next(&vec![7; 40_000]), chain.clone().next(b"branch")];
    entries.extend((0..28).map(|n| chain.next(&[n])));
    entries
}

fn commit(store: &Store, entries: &[Verified<Entry>]) {
    let mut batch = Batch::new();
    batch.extend(entries.iter().cloned());
    store.commit(&batch).unwrap();
}

fn log_of(store: &Store) -> Result<Vec<(Lsn, WireEntry)>, ViewError> {
    let view = store.snapshot(topic()).unwrap();
    Ok(view.log(Lsn::START, usize::MAX, usize::MAX)?.entries)
}

fn stubs(store: &Store) -> usize {
    let tables = ReadTables::open(&store.begin_read().unwrap()).unwrap();
    let rows = tables.log.iter().unwrap().map(Result::unwrap);
    rows.filter(|(_, row)| stub::is_stub(row.value())).count()
}

fn assert_clean(store: &Store) {
    assert_eq!(store.check(&mut |_, _| {}).unwrap().findings, []);
}

fn drop_item(store: &Store, lsn: u64) -> u64 {
    let topic = NO;
    let lsn = Lsn::new(lsn);
    let item = 0;
    let chosen = vec![(ItemLocation { topic, lsn, item }, DropReason::Deleted)];
    store.drop_items("drop", |_, _| Ok(chosen)).unwrap()
}

/// TIE-1
#[test]
fn entries_leave_the_disk_only_if_the_bucket_returns_them() {
    let entries = history();
    let store = replay_store(Writing::Open, &entries);
    let bucket = MemoryBucket::of(&store);
    let before = log_of(&store).unwrap();
    bucket.set_down(true);
    assert!(store.offload_step(topic()).is_err());
    assert_eq!(store.prune(topic(), u64::MAX, None).unwrap().floor, None);
    assert_eq!(stubs(&store), 0);

    // The bucket is stale, has a gap, and lacks a body.
    let mut stripped = Stub::of(&entries[9], false);
    stripped.gone.insert(0, DropReason::Deleted);
    let stripped = [log::trusted(stripped.restore(&entries[9])).unwrap()];
    bucket.set_down(false);
    bucket.fill(&[&entries[..5], &stripped, &entries[10..20]].concat());
    store.offload_step(topic()).unwrap();
    assert_eq!(stubs(&store), 15);
    assert_eq!(log_of(&store).unwrap(), before);

    bucket.fill(&entries);
    while store.offload_step(topic()).unwrap() {}
    assert_eq!(stubs(&store), 25);
    assert_eq!(log_of(&store).unwrap(), before);
    assert_clean(&store);
}

/// TIE-1, THR-3
#[test]
fn a_reply_whose_pointer_is_missing_stays_on_disk() {
    let history = history();
    let [pointer, reply] = Chain::new(2).reply(&history[0], "with its pointer");
    let [_, stray] = Chain::new(3).reply(&history[0], "without");
    let entries = [&[pointer, reply.clone(), stray.clone()], &history[..]].concat();
    let store = replay_store(Writing::Open, &entries);
    MemoryBucket::of(&store).fill(&entries);
    while store.offload_step(topic()).unwrap() {}
    let view = store.snapshot(topic()).unwrap();
    let is_local = |entry: &Entry| matches!(view.row(&entry.hash()), Ok(Some(LogRow::Local(_))));
    assert!(is_local(&stray));
    assert!(!is_local(&reply));
}

/// TIE-201
#[test]
fn a_stub_has_the_specified_bytes() {
    let row = [
        &[2, 0, 0, 0, 0, 0, 0, 1, 2][..],
        &[7; 32],
        &[0, 1, 9, 0, 5, 3],
    ]
    .concat();
    let stub = Stub::decode(&row).unwrap().unwrap();
    assert_eq!((stub.key.time.as_millis(), &*stub.header), (258, &[9][..]));
    assert_eq!(stub.gone, [(5, DropReason::Expired)].into());
    assert_eq!(stub.encode(), row);
    assert!(Stub::decode(&row[..row.len() - 1]).is_err());
}

/// TIE-2, TIE-203
#[test]
fn an_outage_fails_reads_but_not_writes_and_is_no_loss() {
    let entries = history();
    let store = replay_store(Writing::Open, &entries[..20]);
    let bucket = MemoryBucket::of(&store);
    bucket.archive(&store, topic());
    bucket.set_down(true);
    assert!(log_of(&store).unwrap_err().cause.contains("it is down"));
    assert!(store.check(&mut |_, _| {}).is_err());
    let read = store.project("read", |_, items| items.entries(NO, Lsn::START, 1, 1));
    assert!(!read.unwrap_err().is_refused_file());
    commit(&store, &entries);

    bucket.set_down(false);
    assert_clean(&store);
    bucket.fill(&entries[1..]);
    assert!(log_of(&store).unwrap_err().cause.contains("no longer has"));
    assert_eq!(
        store.check(&mut |_, _| {}).unwrap().damaged,
        [topic()].into()
    );
}

/// TIE-2, TIE-3
#[test]
fn dropped_items_return_neither_from_the_bucket_nor_with_a_recall() {
    let store = replay_store(Writing::Open, &history());
    let plain = replay_store(Writing::Open, &history());
    let bucket = MemoryBucket::of(&store);
    bucket.fill(&history());
    assert_eq!(drop_item(&store, 3), drop_item(&plain, 3));
    store.offload_step(topic()).unwrap();
    for lsn in [3, 4] {
        assert_eq!(drop_item(&store, lsn), drop_item(&plain, lsn));
    }
    assert_eq!(stubs(&store), 25);
    assert_eq!(log_of(&store).unwrap(), log_of(&plain).unwrap());

    configure(&store, Writing::Open, Retention::All);
    store.offload_step(topic()).unwrap();
    bucket.set_down(true);
    assert_eq!(store.offloading_topics().unwrap(), []);
    assert_eq!(log_of(&store).unwrap(), log_of(&plain).unwrap());
    assert_clean(&store);
}

/// TIE-203
#[test]
fn a_revocation_needs_no_bucket() {
    let store = replay_store(Writing::Granted, &history());
    let bucket = MemoryBucket::of(&store);
    let node = secret(1).node_id();
    let apply = |seq, control: Control| {
        let row = ControlRow {
            seq: Seq::new(seq).unwrap(),
            hash: osier_core::EntryHash::MIN,
            bytes: control.to_bytes().into(),
        };
        let mut batch = Batch::new();
        batch.keep_control(topic(), row);
        store.commit(&batch).unwrap().topics[&topic()].clone()
    };
    let rank = 1;
    let role = Role::Peer;
    apply(1, Control::Grant { node, rank, role });
    bucket.archive(&store, topic());
    assert_eq!(stubs(&store), 25);
    bucket.set_down(true);
    assert_eq!(
        apply(2, Control::Revoke { node, last: None }).removed.len(),
        30
    );
    assert_clean(&store);
    assert!(apply(3, Control::Grant { node, rank, role }).missed);
}

/// TIE-206
#[test]
fn a_replay_node_that_gains_a_bucket_can_take_its_history_back() {
    let entries = history();
    let store = replay_store(Writing::Open, &entries);
    let summary = || store.snapshot(topic()).unwrap().summary();
    let whole = summary();
    let everything = osier_core::CompletenessRecord::new(true, entries[0].header().time());
    let mut batch = Batch::new();
    batch.keep_note(topic(), osier_core::Note::Completeness(everything));
    store.commit(&batch).unwrap();
    store.prune(topic(), u64::MAX, None).unwrap();
    assert_ne!(summary().coverage, Coverage::Complete);

    MemoryBucket::of(&store);
    store.lift_floor(topic()).unwrap();
    assert!(
        !store
            .notes(topic())
            .unwrap()
            .completeness
            .unwrap()
            .has_everything
    );
    assert_clean(&store);
    commit(&store, &entries);
    assert_eq!(summary(), whole);
    assert_clean(&store);
}

/// TIE-203
#[test]
fn a_write_reads_only_the_offloaded_entries_that_were_fetched_before() {
    let entries = history();
    let store = replay_store(Writing::Open, &entries);
    let bucket = MemoryBucket::of(&store);
    bucket.archive(&store, topic());
    let read =
        |store: &Store| store.project("read", |_, items| items.entries(NO, Lsn::START, 1, 1));
    assert!(read(&store).unwrap_err().to_string().contains("try again"));

    let prepared = store.with_entries([(NO, Lsn::new(1))]).unwrap();
    bucket.set_down(true);
    assert_eq!(read(&prepared).unwrap()[0].1, entries[0].to_wire());
    let rows = store
        .snapshot(topic())
        .unwrap()
        .rows(Lsn::START, 99, 1 << 20);
    let is_offloaded = |(_, row): &&(Lsn, LogRow)| matches!(row, LogRow::Offloaded(_));
    assert_eq!(rows.unwrap().rows.iter().filter(is_offloaded).count(), 25);
}

/// TIE-202
#[test]
fn a_backlog_holds_up_its_own_topic_and_only_while_the_bucket_works() {
    let mut chain = Chain::new(1);
    let entries: Vec<_> = (0..1_100).map(|_| chain.next(b"x")).collect();
    let store = replay_store(Writing::Open, &entries);
    let bucket = MemoryBucket::of(&store);
    bucket.fill(&entries);
    store.prune(topic(), u64::MAX, None).unwrap();
    assert_eq!(stubs(&store), 0, "the disk thread reads no bucket");
    assert!(store.is_backlogged(topic()));

    bucket.set_down(true);
    store.offload_step(topic()).unwrap_err();
    assert!(!store.is_backlogged(topic()));
    bucket.set_down(false);
    while store.offload_step(topic()).unwrap() {}
    assert_eq!(
        (stubs(&store), store.is_backlogged(topic())),
        (1_095, false)
    );
}

/// TIE-3
#[test]
fn a_recall_restores_the_available_entries_and_waits_for_the_rest() {
    let entries = history();
    let store = replay_store(Writing::Open, &entries);
    let bucket = MemoryBucket::of(&store);
    bucket.archive(&store, topic());
    bucket.fill(&entries[1..]);
    configure(&store, Writing::Open, Retention::All);
    while store.offload_step(topic()).unwrap() {}
    assert_eq!((stubs(&store), store.has_offloaded(NO).unwrap()), (1, true));
    bucket.fill(&entries);
    while store.offload_step(topic()).unwrap() {}
    assert_eq!(
        (stubs(&store), store.has_offloaded(NO).unwrap()),
        (0, false)
    );
}

/// TIE-206
#[test]
fn a_floor_is_lifted_below_offloaded_entries() {
    let entries = history();
    let store = replay_store(Writing::Open, &entries[..15]);
    store.prune(topic(), u64::MAX, None).unwrap();
    commit(&store, &entries[15..]);
    MemoryBucket::of(&store).archive(&store, topic());
    assert!(stubs(&store) > 0);
    store.lift_floor(topic()).unwrap();
    assert_clean(&store);
    commit(&store, &entries);
    assert_eq!(log_of(&store).unwrap().len(), entries.len());
    assert_clean(&store);
}

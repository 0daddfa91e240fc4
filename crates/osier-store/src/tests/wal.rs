//! The write-ahead log (`STO-23`): crash images, failing disks, and the files that a kill leaves.

use std::{
    assert_matches, fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use osier_core::{
    CompletenessRecord, Entry, Note, Role, StoreId, Timestamp, TopicId, Verified, WireEntry,
    testing::{Chain, secret, topic},
};
use osier_view::{Lsn, Token, View};
use redb::{Database, ReadableDatabase, ReadableTable};

use super::{history::chain, missing_text::report_in_full, restore};
use crate::{
    Batch, LogChange, Projection, Retention, Store, StoreFault, StoreOptions, TopicRecord, compact,
    file::format::FORMAT,
    schema,
    store::transact,
    testing::{DiskFault, SimDisk},
    wal::{path_of, record::BLOCK},
};

const ID: StoreId = StoreId::from_bytes([7; 16]);
const SECOND: TopicId = TopicId::from_bytes([8; 32]);

type Logs = [Vec<(Lsn, WireEntry)>; 2];

/// Checks the store, and returns all entries with their positions.
fn logs(store: &Store) -> Logs {
    assert_eq!(store.check(&mut |_, _| {}).unwrap().findings, []);
    [topic(), SECOND].map(|id| {
        let view = store.snapshot(id).unwrap();
        view.log(Lsn::START, usize::MAX, usize::MAX)
            .unwrap()
            .entries
    })
}

fn open(disk: &SimDisk) -> Store {
    disk.open(StoreOptions::new().cache_bytes(1 << 20), ID)
        .unwrap()
}

fn single(entry: Verified<Entry>) -> Batch {
    let mut batch = Batch::new();
    batch.push(entry);
    batch
}

/// Short and long records, a flush, and at the end deferred commits. One chain arrives
/// backwards, so its positions depend on the batching.
fn batches() -> Vec<Batch> {
    let mut second = Chain::in_topic(2, SECOND);
    let mut batches: Vec<_> = chain(1, topic(), 16)
        .into_iter()
        .rev()
        .map(single)
        .collect();
    for (at, batch) in batches.iter_mut().enumerate() {
        batch.push(second.next(&vec![1; [9, 9, 5_000, 9, 9_000][at % 5]]));
    }
    batches[9].keep_token(topic(), secret(1).node_id(), Token(vec![1]));
    batches.extend((0..6).map(|at| single(second.next(&vec![2; 9 + at % 2 * 11_000]))));
    batches
}

/// The writes and syncs of a commit.
fn cost(disk: &SimDisk, store: &Store, entry: Verified<Entry>) -> (u64, usize) {
    let before = (disk.writes(), disk.syncs());
    store.commit(&single(entry)).unwrap();
    (disk.writes() - before.0, disk.syncs() - before.1)
}

#[test]
fn every_crash_image_has_the_acknowledged_positions() {
    let disk = SimDisk::recording();
    // Reading the store under test would apply its backlog.
    let direct = Store::in_memory(ID).unwrap();
    let mut states = Vec::new();
    for run in batches().chunks(13) {
        let store = open(&disk);
        states.push((disk.syncs(), logs(&direct)));
        for batch in run {
            assert_eq!(report_in_full(&store, batch), direct.commit(batch).unwrap());
            states.push((disk.syncs(), logs(&direct)));
        }
    }
    for sync in states[0].0..=disk.syncs() {
        let acknowledged = states.partition_point(|(syncs, _)| *syncs <= sync) - 1;
        let torn = (0..3).map(|seed| disk.torn_image_at(sync, seed ^ (sync as u64) << 8));
        for image in torn.chain([disk.image_at(sync)]) {
            let found = logs(&open(&SimDisk::from_image(image)));
            let mut allowed = states[acknowledged..].iter().take(2);
            assert!(allowed.any(|(_, logs)| *logs == found), "at sync {sync}");
        }
    }
}

/// STO-219.
#[test]
fn a_crash_during_replay_loses_nothing() {
    let disk = SimDisk::new();
    let store = open(&disk);
    for batch in &batches()[..4] {
        store.commit(batch).unwrap();
    }
    let expected = logs(&store);
    let finished = (0..200).find(|&writes| {
        let disk = disk.crash(0);
        disk.fail_after(writes, DiskFault::Full);
        let opened = disk.open(StoreOptions::new(), ID);
        assert_eq!(logs(&open(&disk.crash(writes))), expected);
        opened.is_ok()
    });
    assert!(finished > Some(5));
}

#[test]
fn a_record_that_is_not_synced_is_never_visible() {
    // First the write fails, then the sync.
    for writes in 0..2 {
        let disk = SimDisk::new();
        let batches = batches();
        let store = open(&disk);
        store.commit(&batches[0]).unwrap();
        store.commit(&batches[1]).unwrap();
        let before = logs(&store);
        disk.fail_after(writes, DiskFault::Full);
        assert!(store.commit(&batches[2]).unwrap_err().is_disk_full());
        disk.heal();
        assert_eq!(logs(&store), before);
        let later = store.commit(&batches[3]).unwrap_err();
        assert_matches!(later.fault(), StoreFault::Closed(_));
        assert!(logs(&open(&disk.crash(1)))[0].starts_with(&before[0]));
    }
}

#[test]
fn an_entry_costs_one_write_and_one_sync_unless_it_evicts_another() {
    let disk = SimDisk::new();
    let store = open(&disk);
    let record = TopicRecord {
        ticket: Vec::new(),
        role: Role::Replay,
        retention: Retention::Newest { entries: 2 },
        policy: Vec::new(),
    };
    store.set_topic(topic(), &record).unwrap();
    let mut quiet = Chain::new(1);
    let mut busy = Chain::new(2);
    let mut batch = single(quiet.next(b"a tip below the floor"));
    batch.extend((0..20).map(|_| busy.next(b"x")));
    store.commit(&batch).unwrap();
    store.prune(topic(), u64::MAX, None).unwrap();
    assert_eq!(cost(&disk, &store, busy.next(b"x")), (1, 1));
    assert_ne!(cost(&disk, &store, quiet.next(b"x")), (1, 1));
}

/// STO-218.
#[test]
fn a_projection_that_cannot_catch_up_gets_flushes() {
    struct Plain;
    impl Projection for Plain {
        fn stored(
            &self,
            _: &LogChange<'_>,
            _: &[(Lsn, &Verified<Entry>)],
        ) -> Result<(), redb::Error> {
            Ok(())
        }

        fn dropped(&self, _: &LogChange<'_>, _: &[(Lsn, WireEntry)]) -> Result<(), redb::Error> {
            Ok(())
        }
    }
    let disk = SimDisk::new();
    let store = disk
        .open(StoreOptions::new().projection(Arc::new(Plain)), ID)
        .unwrap();
    for entry in chain(1, topic(), 3) {
        assert_ne!(cost(&disk, &store, entry), (1, 1));
    }
}

/// A running store, and a copy of its files as a kill leaves them: one batch is in redb, and three
/// are in the WAL.
fn killed(folder: &Path, id: StoreId) -> (Store, PathBuf) {
    let store = Store::open(&folder.join("live"), id).unwrap();
    for batch in &batches()[..4] {
        store.commit(batch).unwrap();
    }
    let path = folder.join("killed");
    fs::copy(store.path(), &path).unwrap();
    fs::copy(path_of(store.path()), path_of(&path)).unwrap();
    (store, path)
}

fn logs_at(path: &Path) -> Logs {
    logs(&Store::open(path, ID).unwrap())
}

fn format_of(path: &Path) -> u8 {
    let db = Database::open(path).unwrap();
    let meta = db.begin_read().unwrap().open_table(schema::meta).unwrap();
    meta.get(FORMAT).unwrap().unwrap().value()[3]
}

/// STO-216.
#[test]
fn only_a_store_that_needs_its_wal_has_format_3() {
    let folder = tempfile::tempdir().unwrap();
    let (store, path) = killed(folder.path(), ID);
    let live = store.path().to_owned();
    let backup = folder.path().join("backup");
    let expected = logs(&store);
    store.backup(&backup).unwrap();
    drop(store);
    compact(&path).unwrap();
    assert_eq!(format_of(&path), 3);
    assert_eq!(logs_at(&path), expected);
    for path in [path, live, backup] {
        assert_eq!(format_of(&path), 1);
        assert!(!path_of(&path).exists());
        assert_eq!(logs_at(&path), expected);
    }
}

/// STO-219.
#[test]
fn a_missing_foreign_or_corrupt_wal_is_refused_until_it_is_back() {
    let [folder, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (store, path) = killed(folder.path(), ID);
    let (_, foreign) = killed(other.path(), StoreId::from_bytes([9; 16]));
    let refused = |why: &str| {
        let error = Store::open(&path, ID).unwrap_err();
        assert!(
            error.is_refused_file() && error.to_string().contains(why),
            "{error}"
        );
    };
    let wal = path_of(&path);
    let whole = fs::read(&wal).unwrap();
    let mut flipped = whole.clone();
    flipped[BLOCK + 100] ^= 1;
    for (bytes, why) in [
        (flipped, "is corrupt"),
        (whole[..2 * BLOCK].to_vec(), "wrong size"),
        (fs::read(path_of(&foreign)).unwrap(), "another store"),
    ] {
        fs::write(&wal, &bytes).unwrap();
        refused(why);
        assert_eq!(fs::read(&wal).unwrap(), bytes);
    }
    fs::remove_file(&wal).unwrap();
    refused("is missing");
    fs::write(&wal, whole).unwrap();
    assert_eq!(logs_at(&path), logs(&store));
}

/// STO-216.
#[test]
fn restore_keeps_each_wal_with_its_store() {
    let folder = tempfile::tempdir().unwrap();
    let (store, path) = killed(folder.path(), ID);
    let whole = folder.path().join("whole");
    let alone = folder.path().join("alone");
    restore(&path, &whole, false).unwrap();
    assert_eq!(logs_at(&whole), logs(&store));

    fs::copy(&path, &alone).unwrap();
    let before = restore(&alone, &path, true).unwrap().before.unwrap();
    assert_eq!(logs_at(&path)[0].len(), 1, "as of the last flush");
    assert_eq!(logs_at(&before), logs(&store));
}

#[test]
fn commits_are_durable_if_the_wal_cannot_be_created() {
    let folder = tempfile::tempdir().unwrap();
    let live = folder.path().join("live");
    let copy = folder.path().join("copy");
    fs::create_dir(path_of(&live)).unwrap();
    let store = Store::open(&live, ID).unwrap();
    for batch in &batches()[..3] {
        store.commit(batch).unwrap();
    }
    fs::copy(&live, &copy).unwrap();
    assert_eq!(logs_at(&copy), logs(&store));
}

#[test]
fn a_note_needs_no_flush() {
    let disk = SimDisk::new();
    let store = open(&disk);
    store.commit(&Batch::new()).unwrap();
    let mut batch = single(Chain::new(1).next(b"x"));
    let syncs = disk.syncs();
    let record = CompletenessRecord::new(true, Timestamp::from_millis(9));
    batch.keep_note(topic(), Note::Completeness(record));
    let writes = disk.writes();
    store.commit(&batch).unwrap();
    assert!(disk.writes() == writes + 1 && disk.syncs() > syncs);
    assert_eq!(
        open(&disk.crash(0)).notes(topic()).unwrap().completeness,
        Some(record)
    );
}

fn set_format(path: &Path, format: u32) {
    let written = transact(&Database::open(path).unwrap(), |txn| {
        let mut meta = txn.open_table(schema::meta)?;
        meta.insert(FORMAT, format.to_be_bytes().as_slice())?;
        Ok(())
    });
    written.unwrap();
}

/// STO-7.
#[test]
fn a_store_of_format_2_is_refused_and_neither_file_is_modified() {
    let folder = tempfile::tempdir().unwrap();
    let (_store, path) = killed(folder.path(), ID);
    set_format(&path, 2);
    let files = || [fs::read(&path).unwrap(), fs::read(path_of(&path)).unwrap()];
    let before = files();
    let restored = folder.path().join("restored");
    for error in [
        Store::open(&path, ID).unwrap_err(),
        compact(&path).unwrap_err(),
        restore(&path, &restored, false).unwrap_err(),
    ] {
        assert!(error.is_refused_file(), "{error}");
        assert!(error.to_string().contains("format 2"), "{error}");
    }
    assert!(files() == before, "a file was modified");
    assert!(!restored.exists());
}

#[test]
fn a_store_of_format_4_replays_its_wal_and_keeps_its_format() {
    let folder = tempfile::tempdir().unwrap();
    let (store, path) = killed(folder.path(), ID);
    set_format(&path, 4);
    assert_eq!(logs_at(&path), logs(&store));
    assert_eq!(format_of(&path), 4);
}

fn queue_flush(store: &Store) -> crate::QueuedWrites {
    let flush = store.flush_wal().unwrap().expect("it is worth queueing");
    flush.commit().unwrap()
}

/// STO-26: only the flush's own syncs are queued, and a writer that follows it waits for the disk.
#[test]
fn a_commit_right_after_a_queued_flush_is_durable() {
    use redb::StorageBackend;

    use crate::wal::write_behind::{WriteBehind, WriteBehindFile};

    let disk = SimDisk::new();
    let file = WriteBehindFile(WriteBehind::new(disk.store_file()));
    file.set_len(3).unwrap();
    let before = disk.syncs();
    let queued = file.0.reserve().unwrap().fill(|| {
        file.write(0, b"a")?;
        file.sync_data()?;
        std::thread::scope(|scope| {
            scope.spawn(|| {
                file.write(1, b"b").unwrap();
                assert_eq!(disk.syncs(), before, "a write alone does not wait");
                file.sync_data().unwrap();
            });
        });
        assert_eq!(disk.syncs(), before + 2);
        std::io::Result::Ok(())
    });
    drop(queued.unwrap());
    let mut stored = [0; 2];
    disk.crash(0).store_file().read(0, &mut stored).unwrap();
    assert_eq!(&stored, b"ab");
}

/// STO-26: commits go on beside a queued flush, and each crash image has them.
#[test]
fn a_queued_flush_costs_no_sync_and_loses_nothing() {
    let disk = SimDisk::recording();
    let store = open(&disk);
    let mut chain = Chain::in_topic(1, topic());
    let mut acknowledged = Vec::new();
    let mut commit = |count| {
        for _ in 0..count {
            store.commit(&single(chain.next(b"x"))).unwrap();
            acknowledged.push(disk.syncs());
        }
    };
    commit(12);
    let size = || disk.image_at(disk.syncs()).len();
    let (writes, syncs, bytes) = (disk.writes(), disk.syncs(), size());
    let queued = queue_flush(&store);
    // redb syncs a file that it has made longer, and a new store is small enough for that to happen.
    let before = (writes, syncs + usize::from(size() > bytes));
    assert_eq!((disk.writes(), disk.syncs()), before);
    commit(3);
    assert_eq!(disk.syncs(), before.1 + 3);
    assert_eq!(logs(&store)[0].len(), 15);
    assert!(!store.is_flush_due());
    queued.write_out();
    commit(2);
    assert!(store.is_flush_due());
    assert!(store.flush_wal().unwrap().is_none(), "it rewinds the log");
    assert!(!store.is_flush_due());
    commit(10);
    // Nobody writes these out, so the next flush has to.
    drop(queue_flush(&store));
    assert!(store.flush_wal().unwrap().is_none());
    commit(10);
    // These come after the flush has begun, and so are not part of it.
    let begun = store.flush_wal().unwrap().expect("it is worth queueing");
    commit(3);
    assert!(!store.is_flush_due());
    begun.commit().unwrap().write_out();
    commit(10);
    // A flush whose thread cannot start is left to the next.
    drop(store.flush_wal().unwrap().expect("it is worth queueing"));
    assert!(store.flush_wal().unwrap().is_none());
    commit(2);
    for sync in before.1..=disk.syncs() {
        let expected = acknowledged.partition_point(|syncs| *syncs <= sync);
        let torn = (0..3).map(|seed| disk.torn_image_at(sync, seed ^ (sync as u64) << 8));
        for image in torn.chain([disk.image_at(sync)]) {
            let found = logs(&open(&SimDisk::from_image(image)))[0].len();
            assert!((expected..=expected + 1).contains(&found), "at sync {sync}");
        }
    }
}

/// STO-26.
#[test]
fn a_queued_flush_that_fails_closes_the_store_and_keeps_the_log() {
    let disk = SimDisk::new();
    let store = open(&disk);
    for entry in chain(1, topic(), 12) {
        store.commit(&single(entry)).unwrap();
    }
    let queued = queue_flush(&store);
    disk.fail_after(2, DiskFault::Full);
    queued.write_out();
    disk.heal();
    assert!(store.is_flush_due());
    assert!(store.flush_wal().unwrap_err().is_disk_full());
    assert_eq!(logs(&open(&disk.crash(1)))[0].len(), 12);
}

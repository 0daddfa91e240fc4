//! The index follows the log: through copies, pruning, backups, catching up and rebuilds.

use std::sync::Arc;

use bytes::Bytes;
use osier_core::{Role, TopicId, testing::topic};
use osier_nostr::{Event, testing};
use osier_store::{Batch, Lsn, Retention, Store, StoreOptions, TopicRecord, testing::SimDisk};

use super::support::{EntryWriter, Fixture, ID, author, event, filter, page, seconds, viewer};
use crate::{EventDb, Settings, limit, schema};

const OTHER: TopicId = TopicId::from_bytes([8; 32]);

fn keep_newest(store: &Store, of: TopicId, entries: u64) {
    let retention = Retention::Newest { entries };
    let record = TopicRecord {
        ticket: Vec::new(),
        role: Role::Replay,
        retention,
        policy: Vec::new(),
    };
    store.set_topic(of, &record).unwrap();
}

/// NOS-1, NOS-201: items that are not valid events are skipped, including forged ones.
#[test]
fn invalid_items_are_not_indexed() {
    let mut fixture = Fixture::new();
    let good = testing::note(1, 1, "good");
    let forged = testing::draft(1, 1, &[], "forged").unsigned(&testing::pubkey(1));
    let mut batch = Batch::new();
    let items = vec![
        Bytes::from_static(b"{}"),
        forged.to_bytes(),
        good.to_bytes(),
        Bytes::from(good.json().replacen(':', ": ", 1)),
    ];
    batch.push(fixture.writer.entry(topic(), items));
    fixture.store().commit(&batch).unwrap();
    assert_eq!(fixture.ids("{}", &viewer(&[]), 9), [good.id()]);
    assert_eq!(fixture.fresh(1, 9), [good.id()]);
    fixture.check();
}

/// An event in several entries, of several topics, is one event; it goes with its last copy.
#[test]
fn an_event_goes_with_its_last_copy() {
    let mut fixture = Fixture::new();
    keep_newest(fixture.store(), topic(), 1);
    keep_newest(fixture.store(), OTHER, 1);
    let note = testing::note(1, 1, "twice");
    let filler = |n| testing::note(2, n, "filler");
    fixture.commit_in(OTHER, std::slice::from_ref(&note));
    fixture.commit_in(topic(), std::slice::from_ref(&note));
    fixture.commit_in(topic(), &[filler(1)]);
    assert_eq!(fixture.ids("{}", &viewer(&[]), 9).len(), 2);
    fixture.check();
    fixture
        .store()
        .prune(topic(), 1_800_000_000_000, None)
        .unwrap();
    assert!(
        fixture.ids("{}", &viewer(&[]), 9).contains(&note.id()),
        "the other topic holds it"
    );
    fixture.check();
    fixture.commit_in(OTHER, &[filler(2)]);
    fixture
        .store()
        .prune(OTHER, 1_800_000_000_000, None)
        .unwrap();
    let mut left = vec![filler(2).id(), filler(1).id()];
    assert_eq!(fixture.ids("{}", &viewer(&[]), 9), left);
    fixture.check();
    // The copy that is not read goes first.
    let again = testing::note(1, 2, "twice again");
    fixture.commit_in(topic(), std::slice::from_ref(&again));
    fixture.commit_in(OTHER, std::slice::from_ref(&again));
    fixture.commit_in(OTHER, &[filler(3)]);
    fixture
        .store()
        .prune(OTHER, 1_800_000_000_000, None)
        .unwrap();
    left = vec![filler(3).id(), again.id(), filler(1).id()];
    assert_eq!(fixture.ids("{}", &viewer(&[]), 9), left);
    fixture.check();
    assert!(fixture.store().remove_topic(OTHER).unwrap());
    left.remove(0);
    assert_eq!(fixture.ids("{}", &viewer(&[]), 9), left);
    fixture.check();
}

/// NOS-247: what an event did lasts when retention has removed it, also when the index is rebuilt.
#[test]
fn effects_outlast_the_entries_that_had_them() {
    let mut fixture = Fixture::new();
    keep_newest(fixture.store(), topic(), 1);
    let target = testing::note(1, 1, "target");
    let deletion = testing::event(1, 2, 5, &[&["e", &target.id().to_string()]], "");
    fixture.commit(&[deletion]);
    fixture.commit(&[testing::note(2, 1, "later")]);
    fixture
        .store()
        .prune(topic(), 1_800_000_000_000, None)
        .unwrap();
    fixture.commit_one(&target);
    for _ in 0..2 {
        assert_eq!(fixture.ids(r#"{"kinds":[5]}"#, &viewer(&[]), 9), []);
        let found = fixture.ids("{}", &viewer(&[]), 9);
        assert!(!found.contains(&target.id()));
        fixture.check();
        fixture.index.rebuild(&mut |_, _| {}).unwrap();
    }
}

/// NOS-247: a backup of a log that has been pruned keeps what its events did; the rest of the index
/// is built when the backup is used.
#[test]
fn a_backup_keeps_the_effects_of_pruned_events() {
    let mut fixture = Fixture::new();
    keep_newest(fixture.store(), topic(), 1);
    let target = testing::note(1, 1, "target");
    let deletion = testing::event(1, 2, 5, &[&["e", &target.id().to_string()]], "");
    fixture.commit_one(&deletion);
    fixture.commit_one(&testing::note(2, 1, "later"));
    fixture
        .store()
        .prune(topic(), 1_800_000_000_000, None)
        .unwrap();
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("backup");
    fixture.store().backup(&path).unwrap();
    let db = EventDb::new(Settings::default());
    let projection: Arc<EventDb> = Arc::clone(&db);
    let store = StoreOptions::new()
        .projection(projection)
        .open(&path, ID)
        .unwrap();
    let index = db.attach(&store, &mut |_, _| {}).unwrap();
    let admitted = index.view().unwrap().admit(&target, seconds(9)).unwrap();
    assert_eq!(
        admitted,
        crate::Admission::Hidden(osier_nostr::Hidden::Deleted)
    );
    assert!(index.check(&mut |_, _| {}).unwrap().is_clean());
    let count = index
        .view()
        .unwrap()
        .count(&[filter("{}")], &viewer(&[]), seconds(9))
        .unwrap();
    assert_eq!(count.count, 1);
}

/// NOS-245: what was written while nobody kept the index is added when it is attached.
#[test]
fn an_index_that_was_left_behind_catches_up() {
    let disk = SimDisk::new();
    let first = testing::note(1, 1, "first");
    Fixture::on(&disk, Settings::default()).commit_one(&first);
    let second = testing::note(1, 2, "second");
    let third = testing::note(1, 3, "third");
    let deletion = testing::event(1, 4, 5, &[&["e", &first.id().to_string()]], "");
    let mut writer = EntryWriter::new(2);
    {
        let store = disk.open(StoreOptions::new(), ID).unwrap();
        let mut batch = Batch::new();
        batch.push(writer.entry(topic(), vec![second.to_bytes(), deletion.to_bytes()]));
        store.commit(&batch).unwrap();
    }
    let db = EventDb::new(Settings::default());
    let projection: Arc<EventDb> = Arc::clone(&db);
    let options = StoreOptions::new().projection(projection);
    let store = disk.open(options, ID).unwrap();
    // What comes before it is attached is not the next entry: it waits for what lies between.
    let mut batch = Batch::new();
    batch.push(writer.entry(topic(), vec![third.to_bytes()]));
    store.commit(&batch).unwrap();
    let mut told = Vec::new();
    let index = db
        .attach(&store, &mut |done, of| told.push((done, of)))
        .unwrap();
    assert_eq!(
        told.last(),
        Some(&(2, 3)),
        "entries looked at, of all: {told:?}"
    );
    let report = index.check(&mut |_, _| {}).unwrap();
    assert!(report.is_clean(), "{:#?}", report.findings);
    let view = index.view().unwrap();
    assert!(view.is_caught_up());
    let (found, _) = super::support::scan(
        &view,
        &[page(r#"{"kinds":[1]}"#)],
        &viewer(&[]),
        9,
        crate::Budget::default(),
    );
    assert_eq!(found, [third.clone(), second]);
    // What came in before it was caught up with is fresh once, with its own batch.
    let fresh = index
        .fresh(topic(), Lsn::new(3), seconds(9))
        .unwrap()
        .unwrap();
    assert_eq!((fresh.events, fresh.commit.0), (vec![third], 2));
}

/// NOS-60: while the index lacks what the log has, nothing is said to be complete.
#[test]
fn an_index_that_is_behind_says_so() {
    let mut fixture = Fixture::new();
    fixture.commit(&[testing::note(1, 1, "")]);
    let behind = |behind| {
        let write = |txn: &redb::WriteTransaction, _: &osier_store::LogItems<'_>| {
            crate::layout::meta::set_behind(&mut txn.open_table(schema::meta)?, behind)
        };
        fixture.store().project("test", write).unwrap();
    };
    behind(true);
    let view = fixture.view();
    assert!(!view.is_caught_up());
    let budget = crate::Budget::default();
    let (_, outcome) = super::support::scan(&view, &[page("{}")], &viewer(&[]), 9, budget);
    assert!(!outcome.drained && !outcome.more);
    assert!(
        view.count(&[filter("{}")], &viewer(&[]), seconds(9))
            .unwrap()
            .approximate
    );
    behind(false);
    assert!(
        !fixture
            .view()
            .count(&[filter("{}")], &viewer(&[]), seconds(9))
            .unwrap()
            .approximate
    );
}

/// NOS-245: other settings, another index; the same again, the same.
#[test]
fn changed_settings_rebuild_the_index() {
    let disk = SimDisk::new();
    let wrap = testing::event(1, 1, 1059, &[&["p", &testing::pubkey(2).to_string()]], "");
    let urls: osier_nostr::nip::nip42::RelayUrls =
        osier_nostr::nip::nip42::RelayUrl::parse("wss://us")
            .into_iter()
            .collect();
    let vanish = testing::event(3, 9, 62, &[&["relay", "wss://us"]], "");
    let theirs = testing::note(3, 5, "theirs");
    {
        let mut fixture = Fixture::on(&disk, Settings::default());
        fixture.commit(&[wrap.clone(), theirs.clone(), vanish.clone()]);
        fixture.commit_in(OTHER, &[testing::note(4, 1, "other")]);
        assert_eq!(fixture.ids("{}", &viewer(&[]), 99).len(), 3);
    }
    let gate = osier_nostr::nip::nip17::Gate::open();
    let topics = Some([topic()].into());
    let open = Settings {
        gate: gate.clone(),
        urls,
        topics,
        ..Settings::default()
    };
    let fixture = Fixture::on(&disk, open);
    let everybody = osier_nostr::nip::nip17::Viewer::new(gate);
    let found = fixture.ids("{}", &everybody, 99);
    assert_eq!(
        found,
        [vanish.id(), wrap.id()],
        "no gate, one topic, a URL that vanishing names"
    );
    fixture.check();
    drop(fixture);
    let fixture = Fixture::on(&disk, Settings::default());
    let found = fixture.ids("{}", &viewer(&[]), 99);
    assert_eq!(found.len(), 2, "the gate and the other topic are back");
    assert!(!found.contains(&theirs.id()), "a vanish is never undone");
    fixture.check();
}

/// NOS-207: gift wraps go with who received them, gated or not.
#[test]
fn vanishing_takes_gift_wraps_with_it() {
    for gate in [
        osier_nostr::nip::nip17::Gate::default(),
        osier_nostr::nip::nip17::Gate::open(),
    ] {
        let mut fixture = Fixture::with(Settings {
            gate,
            ..Settings::default()
        });
        let to = author(1).to_string();
        let wrap = |at| event(9, at, 1059, &[&["p", &to]], "");
        let vanish = event(1, 5, 62, &[&["relay", "ALL_RELAYS"]], "");
        fixture.commit(&[
            wrap(4),
            wrap(6),
            event(1, 3, 4, &[], ""),
            event(2, 3, 1, &[&["p", &to]], ""),
        ]);
        fixture.commit_one(&vanish);
        let found = fixture.ids("{}", &viewer(&[1]), 99);
        let right = [
            wrap(6).id(),
            vanish.id(),
            event(2, 3, 1, &[&["p", &to]], "").id(),
        ];
        assert_eq!(found, right);
        fixture.check();
    }
}

/// NOS-248: fresh events come from memory or, when asked for late, from the disk.
#[test]
fn fresh_events_can_be_read_late() {
    let mut fixture = Fixture::new();
    let events: Vec<Event> = (0..limit::FRESH_ENTRIES_MAX as u64 + 5)
        .map(|at| event(1, at, 1, &[], ""))
        .collect();
    for one in &events {
        fixture.commit(&[one.clone(), events[0].clone()]);
    }
    for round in 0..2 {
        for (one, lsn) in events.iter().zip(1..) {
            assert_eq!(fixture.fresh(lsn, 9), [one.id()], "round {round}");
        }
    }
    let fresh = fixture
        .index
        .fresh(topic(), Lsn::new(3), seconds(9))
        .unwrap()
        .unwrap();
    assert_eq!(fresh.commit.0, 3);
    assert_eq!(fixture.view().commit().0, events.len() as u64);
    assert_eq!(
        fixture
            .index
            .fresh(topic(), Lsn::new(999), seconds(9))
            .unwrap(),
        None
    );
    assert_eq!(
        fixture.index.fresh(OTHER, Lsn::new(1), seconds(9)).unwrap(),
        None
    );
    // What was replaced meanwhile is not fanned out.
    let old = event(2, 1, 0, &[], "old");
    fixture.commit_one(&old);
    fixture.commit(&[event(2, 2, 0, &[], "new")]);
    assert_eq!(fixture.fresh(events.len() as u64 + 1, 9), []);
}

/// What is told to be durable is that of the newest snapshot, and a transaction that fails does not
/// count.
#[test]
fn the_last_durable_batch_is_known_without_a_snapshot() {
    let mut fixture = Fixture::new();
    for time in 1..4 {
        fixture.commit(&[event(1, time, 1, &[], "")]);
        let newest = fixture.index.view().unwrap().commit();
        assert_eq!(fixture.index.commit(), newest);
    }
    let before = fixture.index.commit();
    fixture
        .index
        .db
        .pending
        .store(77, std::sync::atomic::Ordering::SeqCst);
    let fails = |_: &redb::WriteTransaction, _: &osier_store::LogItems<'_>| {
        Err::<(), redb::Error>(redb::Error::Corrupted("on purpose".to_owned()))
    };
    assert!(fixture.store().project("fail", fails).is_err());
    fixture
        .store()
        .project("do nothing", |_, _| Ok(()))
        .unwrap();
    assert_eq!(fixture.index.commit(), before);
}

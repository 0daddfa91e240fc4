//! Deferred commits (`STO-24`), against a store that applies every commit at once.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread,
};

use osier_core::{
    Control, Entry, Role, StoreId, Ticket, TopicId, TopicSecret, Verified, WireEntry, Writing,
    testing::{Chain, secret, topic},
};
use osier_view::{Lsn, View};
use proptest::prelude::*;

use super::missing_text::report_in_full;
use crate::{
    Batch, ControlRow, InsertOutcome, LogChange, Projection, Retention, Store, StoreOptions,
    TopicNo, TopicRecord,
    testing::{DiskFault, SimDisk},
};

const ID: StoreId = StoreId::from_bytes([7; 16]);

fn open(disk: &SimDisk) -> Store {
    disk.open(StoreOptions::new(), ID).unwrap()
}

fn batch(entries: impl IntoIterator<Item = Verified<Entry>>) -> Batch {
    let mut batch = Batch::new();
    batch.extend(entries);
    batch
}

fn log(store: &Store) -> Vec<(Lsn, WireEntry)> {
    store
        .snapshot(topic())
        .unwrap()
        .log(Lsn::START, usize::MAX, usize::MAX)
        .unwrap()
        .entries
}

/// Commits three entries, of which the last two are deferred.
fn start(store: &Store) -> Chain {
    let mut chain = Chain::new(1);
    for _ in 0..3 {
        store.commit(&batch([chain.next(b"x")])).unwrap();
    }
    store.topics().unwrap();
    assert!(store.inner.backlog.lock().is_some());
    chain
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn deferred_and_direct_commits_give_the_same_results_and_logs(authors in 1_u64..40, steps in prop::collection::vec(0_usize..24, 50)) {
        let disk = SimDisk::new();
        let store = open(&disk);
        let direct = Store::in_memory(ID).unwrap();
        let mut chains: Vec<_> = (0..authors).map(Chain::new).collect();
        let mut next: Vec<_> = chains.iter_mut().map(|chain| chain.next(b"x")).collect();
        let first = next[0].hash();
        let mut late = Vec::new();
        for step in steps {
            let batch = batch(next.clone());
            prop_assert_eq!(report_in_full(&store, &batch), direct.commit(&batch).unwrap());
            match step {
                0..=2 => chains.rotate_left(1),
                3 => late.push(chains[0].next(b"a gap")),
                4 => late.push(chains[0].clone().next(b"a fork")),
                5 => prop_assert_eq!(log(&store), log(&direct)),
                _ => {}
            }
            let chain = &mut chains[0];
            next = match step {
                6 => next,
                7..=9 => std::mem::take(&mut late),
                10 => vec![chain.next_with(b"x", vec![first])],
                11 => vec![chain.next_with(b"x", late.iter().take(1).map(|entry| entry.hash()).collect())],
                _ => (0..=step % 2).map(|_| chain.next(b"x")).collect(),
            };
        }
        for store in [open(&disk.crash(0)), store] {
            prop_assert_eq!(log(&store), log(&direct));
            prop_assert_eq!(store.check(&mut |_, _| {}).unwrap().findings, []);
        }
    }
}

#[test]
fn a_revoked_author_is_not_deferred() {
    let store = open(&SimDisk::new());
    let ticket = Ticket::of(
        Writing::Granted,
        secret(9).node_id(),
        TopicSecret::from_bytes([3; 32]),
        "lobby",
    )
    .unwrap();
    let record = TopicRecord {
        ticket: ticket.to_string().into_bytes(),
        role: Role::Archive,
        retention: Retention::All,
        policy: Vec::new(),
    };
    store.set_topic(topic(), &record).unwrap();
    let mut owner = Chain::new(9);
    let node = secret(1).node_id();
    let mut control = |control: Control| {
        let entry = owner.next(b"control");
        let row = ControlRow {
            seq: entry.header().seq(),
            hash: entry.hash(),
            bytes: control.to_bytes().into(),
        };
        let mut batch = batch([entry]);
        batch.keep_control(topic(), row);
        store.commit(&batch).unwrap();
    };
    control(Control::Grant {
        node,
        rank: 50,
        role: Role::Peer,
    });
    let mut chain = start(&store);
    let last = store.snapshot(topic()).unwrap().last_of(&node).unwrap();
    control(Control::Revoke { node, last });
    let committed = store.commit(&batch([chain.next(b"x")])).unwrap();
    assert_eq!(
        committed.topics[&topic()].entries[0].1,
        InsertOutcome::Withheld
    );
}

#[test]
fn a_failed_sync_hides_only_its_own_entry() {
    let disk = SimDisk::new();
    let store = open(&disk);
    let mut chain = start(&store);
    disk.fail_after(1, DiskFault::Broken);
    store.commit(&batch([chain.next(b"x")])).unwrap_err();
    assert!(log(&open(&disk.crash(0))).len() >= 3);
    disk.heal();
    assert_eq!(log(&store).len(), 3);
}

#[test]
fn a_backlog_that_cannot_be_applied_closes_the_store_and_is_kept() {
    struct Faulty;
    impl Projection for Faulty {
        fn stored(
            &self,
            _: &LogChange<'_>,
            entries: &[(Lsn, &Verified<Entry>)],
        ) -> Result<(), redb::Error> {
            assert_eq!(entries.len(), 1);
            Ok(())
        }

        fn dropped(&self, _: &LogChange<'_>, _: &[(Lsn, WireEntry)]) -> Result<(), redb::Error> {
            Ok(())
        }

        fn catches_up(&self) -> bool {
            true
        }

        fn defer(
            &self,
            _: &Store,
            _: (TopicId, TopicNo),
            _: &[(Lsn, &Verified<Entry>)],
        ) -> Option<Box<dyn FnOnce() + '_>> {
            Some(Box::new(|| {}))
        }
    }
    let disk = SimDisk::new();
    let store = disk
        .open(StoreOptions::new().projection(Arc::new(Faulty)), ID)
        .unwrap();
    start(&store);
    assert!(store.snapshot(topic()).is_err() && store.failure().is_some());
    drop(store);
    assert_eq!(log(&open(&disk)).len(), 3);
}

#[test]
fn acknowledged_entries_are_visible_to_other_threads() {
    let store = open(&SimDisk::new());
    let acknowledged = AtomicU64::new(0);
    let mut chain = start(&store);
    thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for count in 4..300 {
                store.commit(&batch([chain.next(b"x")])).unwrap();
                acknowledged.store(count, Ordering::SeqCst);
            }
        });
        while !writer.is_finished() {
            let least = acknowledged.load(Ordering::SeqCst);
            assert!(store.snapshot(topic()).unwrap().point().last.get() >= least);
        }
    });
    assert!(store.check(&mut |_, _| {}).unwrap().is_clean());
}

//! Rings (`STO-12`): what a ring holds, and that it agrees with an archive.

use std::collections::BTreeSet;

use osier_core::{
    Coverage, Entry, EntryHash, Kind, OrderKey, Role, StoreId, Timestamp, Verified,
    limit::AUTHOR_TIPS_MAX,
    testing::{Chain, topic},
};
use osier_view::{Unreplicated, View};
use proptest::prelude::*;

use super::history::{chain, deal, honest, steps, write};
use crate::{
    Batch, FUTURE_SLACK_MS, InsertOutcome, Retention, Store, TopicRecord,
    schema::{ReadTables, key},
};

const ID: StoreId = StoreId::from_bytes([6; 16]);

fn ring(retention: Retention) -> Store {
    let store = Store::in_memory(ID).unwrap();
    let record = TopicRecord {
        ticket: vec![1],
        role: Role::Replay,
        retention,
        policy: Vec::new(),
    };
    store.set_topic(topic(), &record).unwrap();
    assert_eq!(store.topic(topic()).unwrap(), Some(record));
    store
}

fn commit(store: &Store, entries: &[Verified<Entry>]) -> Vec<InsertOutcome> {
    let mut batch = Batch::new();
    batch.extend(entries.iter().cloned());
    let committed = store.commit(&batch).unwrap();
    committed.topics.get(&topic()).map_or(Vec::new(), |topic| {
        topic.entries.iter().map(|(_, outcome)| *outcome).collect()
    })
}

fn clean(store: &Store) {
    let report = store.check(&mut |_, _| {}).unwrap();
    assert!(report.is_clean(), "{:?}", report.findings);
}

fn floor(store: &Store) -> Option<OrderKey> {
    match store.snapshot(topic()).unwrap().summary().coverage {
        Coverage::Complete => None,
        Coverage::From { floor } => Some(floor),
    }
}

fn held(store: &Store, entries: &[Verified<Entry>]) -> BTreeSet<EntryHash> {
    let view = store.snapshot(topic()).unwrap();
    entries
        .iter()
        .map(|e| e.hash())
        .filter(|hash| view.holds(hash).unwrap())
        .collect()
}

/// Checks invariants across batches and prunes, then redelivers everything.
fn run(entries: &[Verified<Entry>], batches: &[Vec<Verified<Entry>>], keep: u64) -> (Store, Store) {
    let ring = ring(Retention::Newest { entries: keep });
    let archive = Store::in_memory(ID).unwrap();
    for (at, batch) in batches.iter().enumerate() {
        commit(&ring, batch);
        commit(&archive, batch);
        let before = floor(&ring);
        let snapshot = ring.snapshot(topic()).unwrap();
        let summary = snapshot.summary();
        let items = snapshot.order().len().unwrap();
        if at % 3 == 1 {
            ring.prune(topic(), 1_050, None).unwrap();
        }
        assert!(floor(&ring) >= before, "the floor never goes down");
        assert_eq!(snapshot.summary(), summary, "a snapshot stays");
        assert_eq!(snapshot.order().len().unwrap(), items);
        assert_eq!(summary.set.count(), items);
        clean(&ring);
    }
    commit(&ring, entries);
    commit(&archive, entries);
    ring.prune(topic(), 1_050, None).unwrap();
    commit(&ring, entries);
    clean(&ring);
    (ring, archive)
}

/// STO-221: a clock that was years ahead prunes history but does not block later entries.
#[test]
fn retention_by_age_recovers_from_a_wrong_clock() {
    let store = ring(Retention::Within { ms: 60_000 });
    let entries = chain(1, topic(), 10);
    commit(&store, &entries[..5]);
    let years_ahead = entries[4].header().time().as_millis() + 300_000_000_000;
    assert_eq!(store.prune(topic(), years_ahead, None).unwrap().removed, 4);
    let outcomes = commit(&store, &entries[5..]);
    assert!(
        outcomes
            .iter()
            .all(|outcome| matches!(outcome, InsertOutcome::New(_))),
        "{outcomes:?}"
    );
    clean(&store);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// At or above its floor a ring holds what an archive holds, whatever authors do.
    #[test]
    fn a_ring_holds_everything_from_its_floor(
        steps in steps(50),
        keys in prop::collection::vec(any::<u32>(), 50),
        keep in 0_u64..30,
    ) {
        let entries = write(&steps);
        let (ring, _) = run(&entries, &deal(&entries, &keys, 8), keep);
        let floor = floor(&ring).unwrap_or(OrderKey::MIN);
        let above: BTreeSet<EntryHash> = entries
            .iter()
            .filter(|entry| key::clamp(&entry.order_key()) >= floor)
            .map(|entry| entry.hash())
            .collect();
        prop_assert!(held(&ring, &entries).is_superset(&above));
        // The floor stays if only tips would be pruned, since tips are always kept.
        let heads = ring.snapshot(topic()).unwrap().heads(None, 1000).unwrap();
        let tips: BTreeSet<EntryHash> = heads.iter().map(|head| head.hash).collect();
        let countable = entries.iter().filter(|entry| {
            let place = key::clamp(&entry.order_key());
            let counts = place.time.as_millis() <= 1_050 + FUTURE_SLACK_MS;
            place >= floor && counts && !tips.contains(&entry.hash())
        });
        prop_assert!(countable.count() as u64 <= 2 * keep);
        prop_assert_eq!(floor.hash, EntryHash::MIN, "a floor is the start of a millisecond");
    }

    /// With honest authors, whatever their clocks, a ring agrees with an archive.
    #[test]
    fn a_ring_agrees_with_an_archive(
        steps in steps(50),
        keys in prop::collection::vec(any::<u32>(), 50),
        keep in 0_u64..30,
    ) {
        let entries = write(&honest(&steps));
        let (ring, archive) = run(&entries, &deal(&entries, &keys, 8), keep);
        let ring = ring.snapshot(topic()).unwrap();
        let archive = archive.snapshot(topic()).unwrap();
        prop_assert_eq!(ring.summary().state, archive.summary().state);
        prop_assert_eq!(ring.heads(None, 100).unwrap(), archive.heads(None, 100).unwrap());
        prop_assert_eq!(ring.hole_count(), 0);
    }
}

#[test]
fn the_floor_is_exact_and_only_the_tip_stays_below() {
    let ring = ring(Retention::Newest { entries: 3 });
    let idle = Chain::new(9).at(5).next(b"long ago");
    let busy = chain(1, topic(), 10);
    commit(&ring, std::slice::from_ref(&idle));
    commit(&ring, &busy);
    let report = ring.prune(topic(), 1_800_000_000_000, None).unwrap();
    assert_eq!(report.removed, 7);
    let start = OrderKey {
        hash: EntryHash::MIN,
        ..busy[7].order_key()
    };
    assert_eq!(report.floor, Some(start));
    assert_eq!(held(&ring, &busy).len(), 3);
    assert!(ring.snapshot(topic()).unwrap().holds(&idle.hash()).unwrap());
    assert_eq!(ring.snapshot(topic()).unwrap().point().pruned, 7);
    assert_eq!(
        ring.snapshot(topic()).unwrap().hole_count(),
        0,
        "what was dropped is no hole"
    );
    assert_eq!(
        ring.prune(topic(), 1_800_000_000_000, None)
            .unwrap()
            .removed,
        0
    );
    assert_eq!(commit(&ring, &busy[..1]), [InsertOutcome::BelowFloor]);
    clean(&ring);
}

/// An entry and its author's later ones, with no limit for the next date.
fn spared_from(first: &Verified<Entry>) -> Unreplicated {
    Unreplicated {
        author: first.signer(),
        from: Some(first.header().seq()),
        floor_max: Timestamp::from_millis(u64::MAX),
    }
}

/// `STO-224`.
#[test]
fn the_floor_stays_below_the_next_own_entry() {
    let others = chain(2, topic(), 60);
    let store = ring(Retention::Newest { entries: 10 });
    commit(&store, &others);
    let floor_max = others[20].header().time();
    let unreplicated = Unreplicated {
        author: Chain::new(1).next(b"unwritten").signer(),
        from: None,
        floor_max,
    };
    let now = others[59].header().time().as_millis();
    store.prune(topic(), now, Some(unreplicated)).unwrap();
    assert_eq!(floor(&store).unwrap().time, floor_max);
}

/// `STO-225`: unreplicated entries and everything above them are kept, up to a limit.
#[test]
fn unreplicated_entries_are_kept() {
    let me = chain(1, topic(), 100);
    let unreplicated = |from: usize| Some(spared_from(&me[from]));
    let now = me[99].header().time().as_millis();
    let store = ring(Retention::Newest { entries: 10 });
    commit(&store, &me);
    store.prune(topic(), now, unreplicated(0)).unwrap();
    assert_eq!(held(&store, &me).len(), 100);
    store.prune(topic(), now, unreplicated(60)).unwrap();
    assert_eq!(held(&store, &me), held(&store, &me[60..]));
    assert_eq!(held(&store, &me).len(), 40);
    store.prune(topic(), now, unreplicated(95)).unwrap();
    assert_eq!(held(&store, &me).len(), 10, "the ring keeps more");
    clean(&store);
}

/// After a restart all own entries count as unreplicated. A tip below the floor must not stop it
/// from rising.
#[test]
fn an_own_tip_below_the_floor_holds_nothing_back() {
    let store = ring(Retention::Newest { entries: 10 });
    let own = Chain::new(1).at(5).next(b"long ago");
    let others = chain(2, topic(), 60);
    commit(&store, std::slice::from_ref(&own));
    for part in others.chunks(30) {
        commit(&store, part);
        let now = part[29].header().time().as_millis();
        store.prune(topic(), now, None).unwrap();
    }
    let more = chain(3, topic(), 90);
    commit(&store, &more);
    let now = more[89].header().time().as_millis();
    store.prune(topic(), now, Some(spared_from(&own))).unwrap();
    assert!(held(&store, &more).len() <= 20);
    assert_eq!(held(&store, std::slice::from_ref(&own)).len(), 1);
    clean(&store);
}

/// `STO-225`.
#[test]
fn all_unreplicated_entries_are_kept() {
    let me = chain(1, topic(), 4_500);
    let store = ring(Retention::Newest { entries: 10 });
    commit(&store, &me);
    let now = me[me.len() - 1].header().time().as_millis();
    let unreplicated = Some(spared_from(&me[0]));
    store.prune(topic(), now, unreplicated).unwrap();
    assert_eq!(held(&store, &me).len(), me.len());
}

/// `STO-222`: a ring keeps both tips of a fork under any batching.
#[test]
fn a_fork_within_one_batch_keeps_both_tips() {
    let tips = |size: usize| {
        let store = ring(Retention::Newest { entries: 12 });
        commit(&store, &chain(9, topic(), 30));
        store.prune(topic(), u64::MAX / 2, None).unwrap();
        let later = floor(&store).unwrap().time.as_millis() + 1_000;
        let branch = |count: u64, body: &'static [u8]| -> Vec<_> {
            let mut chain = Chain::new(1);
            (0..count)
                .map(|at| chain.at(later + at).next(body))
                .collect()
        };
        commit(&store, &branch(4, b"one"));
        for part in branch(3, b"other").chunks(size) {
            commit(&store, part);
        }
        let author = branch(1, b"one")[0].signer();
        let heads = store.snapshot(topic()).unwrap().heads(None, 100).unwrap();
        let own = heads.iter().filter(|head| head.author == author);
        own.map(|head| head.seq.get()).collect::<Vec<_>>()
    };
    assert_eq!(tips(1), [3, 4]);
    assert_eq!(tips(3), [3, 4]);
}

/// An author with a wrong clock must not push honest entries out (`STO-221`).
#[test]
fn entries_from_the_future_do_not_count() {
    let ring = ring(Retention::Newest { entries: 5 });
    let honest = chain(1, topic(), 5);
    let now = honest[4].header().time().as_millis();
    let mut wrong = Chain::new(2);
    let future: Vec<_> = (1..=20)
        .map(|n| wrong.at(now + FUTURE_SLACK_MS + n).next(b"tomorrow"))
        .collect();
    commit(&ring, &honest);
    commit(&ring, &future);
    assert_eq!(ring.prune(topic(), now, None).unwrap().removed, 0);
    assert_eq!(held(&ring, &honest).len(), 5);
    assert_eq!(floor(&ring), None, "nothing was dropped");
}

/// Entries of one millisecond sort by hash, so pruning only some would leave chain fragments
/// (`STO-221`).
#[test]
fn a_millisecond_is_kept_or_dropped_whole() {
    for (burst, kept) in [(6, 8), (12, 2)] {
        let ring = ring(Retention::Newest { entries: 4 });
        let mut chain = Chain::new(1);
        let mut entries: Vec<_> = (0..5).map(|n| chain.at(100 + n).next(b"before")).collect();
        entries.extend((0..burst).map(|_| chain.at(200).next(b"at once")));
        entries.extend((0..2).map(|n| chain.at(300 + n).next(b"after")));
        commit(&ring, &entries);
        let report = ring.prune(topic(), 1_000, None).unwrap();
        assert_eq!(held(&ring, &entries).len(), kept);
        assert_eq!(report.floor.map(|floor| floor.hash), Some(EntryHash::MIN));
        clean(&ring);
    }
}

#[test]
fn retention_by_age_drops_older_entries() {
    let ring = ring(Retention::Within { ms: 4_500 });
    let entries = chain(1, topic(), 10);
    commit(&ring, &entries);
    let now = entries[9].header().time().as_millis();
    let report = ring.prune(topic(), now, None).unwrap();
    assert_eq!(report.removed, 5);
    assert_eq!(report.floor.unwrap().time.as_millis(), now - 4_500);
    let report = ring.prune(topic(), now, None).unwrap();
    assert_eq!(report.removed, 0);
    clean(&ring);
}

/// A ring that was offline has a gap between an old tip and its author's later entries. The old tip
/// is dropped in any arrival order (`STO-222`).
#[test]
fn a_superseded_tip_below_the_floor_is_removed() {
    let mut author = Chain::new(1);
    let low: Vec<_> = (0..4).map(|n| author.at(100 + n).next(b"low")).collect();
    let high = author.at(9_000).next(b"high");
    let others = chain(2, topic(), 6);
    let archive = Store::in_memory(ID).unwrap();
    commit(
        &archive,
        &[low.clone(), vec![high.clone()], others.clone()].concat(),
    );
    for order in 0..3 {
        let ring = ring(Retention::Newest { entries: 4 });
        commit(&ring, &low[..2]);
        if order == 0 {
            commit(&ring, std::slice::from_ref(&high));
        }
        commit(&ring, &others);
        ring.prune(topic(), 1_800_000_000_000, None).unwrap();
        if order == 1 {
            commit(&ring, std::slice::from_ref(&high));
        } else if order == 2 {
            commit(&ring, &[high.clone(), low[1].clone()]);
        }
        clean(&ring);
        let (ring, archive) = [&ring, &archive]
            .map(|store| store.snapshot(topic()).unwrap())
            .into();
        assert_eq!(
            ring.heads(None, 9).unwrap(),
            archive.heads(None, 9).unwrap()
        );
        assert_eq!(ring.summary().state, archive.summary().state);
    }
}

/// A link below the floor stops being a hole once its target is rejected (`STO-223`).
#[test]
fn rejecting_an_entry_below_the_floor_closes_its_hole() {
    let ring = ring(Retention::Newest { entries: 2 });
    let old = chain(1, topic(), 6);
    commit(&ring, &old);
    ring.prune(topic(), 1_800_000_000_000, None).unwrap();
    let late = Chain::new(2)
        .at(1_790_000_000_000)
        .next_with(b"late", vec![old[1].hash()]);
    commit(&ring, &[late]);
    assert_eq!(
        ring.snapshot(topic()).unwrap().holes(None, 9).unwrap(),
        [old[1].hash()]
    );
    assert_eq!(commit(&ring, &old[1..2]), [InsertOutcome::BelowFloor]);
    assert_eq!(ring.snapshot(topic()).unwrap().hole_count(), 0);
    clean(&ring);
}

/// When tips overflow a row, the smallest form the state hash and none is lost.
#[test]
fn an_author_of_many_forks_costs_no_more_than_its_row() {
    let store = Store::in_memory(ID).unwrap();
    let mut root = Chain::new(1);
    let first = root.next(b"root");
    let forks: Vec<_> = (0..40_u8).map(|n| root.clone().next(&[n])).collect();
    commit(&store, &[first]);
    for fork in &forks {
        commit(&store, std::slice::from_ref(fork));
    }
    let head = store.snapshot(topic()).unwrap().heads(None, 1).unwrap();
    assert_eq!(head.len(), AUTHOR_TIPS_MAX);
    clean(&store);
    let mut sorted: Vec<_> = forks.iter().map(|fork| fork.hash()).collect();
    sorted.sort_unstable();
    assert_eq!(
        head.iter().map(|head| head.hash).collect::<Vec<_>>(),
        sorted[..16]
    );
    let mut next = root.clone();
    let by_hash = |hash: &EntryHash| forks.iter().find(|fork| fork.hash() == *hash).unwrap();
    for hash in [&sorted[0], &sorted[30]] {
        next.follow(&osier_core::SignedEntry::parse(by_hash(hash).to_wire()).unwrap());
        commit(&store, &[next.next(b"goes on")]);
        clean(&store);
    }
    let heads = store.snapshot(topic()).unwrap().heads(None, 1).unwrap();
    assert_eq!(heads[15].hash, sorted[16], "the next one moved up");
}

/// Pruning does not affect a session's snapshot.
#[test]
fn pruning_during_a_session() {
    let store = ring(Retention::Newest { entries: 10 });
    let chain = chain(3, topic(), 40);
    commit(&store, &chain[..20]);
    store.prune(topic(), 1_800_000_000_000, None).unwrap();
    let before = held(&store, &chain);
    let view = store.snapshot(topic()).unwrap();
    let summary = view.summary();
    commit(&store, &chain[20..]);
    store.prune(topic(), 1_800_000_000_000, None).unwrap();
    let after = held(&store, &chain);
    assert!(!before.is_subset(&after), "the ring has gone on");
    assert!(before.iter().all(|hash| view.holds(hash).unwrap()));
    assert_eq!(view.summary(), summary);
}

/// `SES-209`: a replay node that got only some of the records would show banned events.
#[test]
fn too_many_moderation_records_are_refused_and_not_cut_short() {
    let store = ring(Retention::All);
    let mut moderator = Chain::new(1);
    let records: Vec<_> = (0..3)
        .map(|_| moderator.next_of(Kind::MODERATION, vec!["{}".into()]))
        .collect();
    commit(&store, &records);
    let floor = OrderKey {
        time: OrderKey::TIME_MAX,
        hash: EntryHash::MIN,
    };
    let list = |max| {
        let read = |tables: &ReadTables, no| Ok(tables.moderation_below(no, &floor, max));
        store.read_topic("list", topic(), read).unwrap()
    };
    assert_eq!(list(3).unwrap().len(), 3);
    assert!(list(2).unwrap_err().cause.contains("more than 2 entries"));
}

/// `STO-222`: each removal brings another tip out of overflow, which the same commit must drop too.
#[test]
fn a_commit_drops_more_gap_tips_than_a_row_holds() {
    let store = ring(Retention::Newest { entries: 1 });
    let mut recent = Chain::new(1);
    commit(&store, &[5_000, 6_000].map(|ms| recent.at(ms).next(b"new")));
    store.prune(topic(), 7_000, None).unwrap();
    assert!(floor(&store).is_some());

    let mut old = Chain::new(2);
    let mut tips = Vec::new();
    for _ in 0..2 * AUTHOR_TIPS_MAX {
        old.next(b"missing");
        tips.push(old.at(1_000).next(b"tip"));
    }
    commit(&store, &tips);
    let latest = tips.last().unwrap().hash();
    assert_eq!(held(&store, &tips), BTreeSet::from([latest]));
    clean(&store);
}

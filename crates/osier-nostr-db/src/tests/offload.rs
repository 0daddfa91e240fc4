//! Offloading changes no answer.

use std::sync::Arc;

use osier_core::{
    DropReason, Role, SignedEntry, WireEntry,
    testing::{secret, topic},
};
use osier_nostr::{
    Event, Filter, Published,
    moderation::{Action, Subject, Verb},
};
use osier_store::{
    ItemLocation, ItemSource, Lsn, MemoryBucket, Retention, Storage, TopicNo, TopicRecord,
};
use proptest::prelude::*;

use super::{
    generate::{self, arrange, arrival, filter_draft, history},
    support::{Fixture, author, event, filter, page, scan, seconds, viewer},
};
use crate::{Budget, Settings, write::build::read_entries};

/// Keeps one entry on disk.
fn replay_node(settings: Settings) -> (Fixture, Arc<MemoryBucket>) {
    let fixture = Fixture::with(settings);
    set_retention(&fixture, Retention::Newest { entries: 1 });
    let bucket = MemoryBucket::of(fixture.store());
    (fixture, bucket)
}

fn set_retention(fixture: &Fixture, retention: Retention) {
    let record = TopicRecord {
        ticket: Vec::new(),
        role: Role::Replay,
        retention,
        policy: Vec::new(),
    };
    fixture.store().set_topic(topic(), &record).unwrap();
}

/// Two offloaded notes and one on disk.
fn three_notes(settings: Settings) -> (Fixture, Arc<MemoryBucket>, [Event; 3]) {
    let (mut fixture, bucket) = replay_node(settings);
    let notes = [1, 2, 3].map(|at| event(1, at, 1, &[], "note"));
    for note in &notes {
        fixture.commit_one(note);
    }
    bucket.archive(fixture.store(), topic());
    assert!(fixture.view().has_offloaded_events());
    (fixture, bucket, notes)
}

fn assert_answers(fixture: &Fixture, filter: &Filter, keys: &[u8], now: u64) {
    let view = fixture.view();
    let oracle = &fixture.oracle;
    let viewer = viewer(keys);
    let at = seconds(now);
    let pages = [generate::page(filter, 6)];
    let (found, outcome) = scan(&view, &pages, &viewer, now, Budget::default());
    assert_eq!(
        found,
        oracle.answer(&pages, &viewer, at).events,
        "{filter:?}"
    );
    assert_eq!(
        outcome.drained,
        found.len() == oracle.matching(filter, &viewer, at).len()
    );
    let filters = std::slice::from_ref(filter);
    assert_eq!(
        view.count(filters, &viewer, at).unwrap().count,
        oracle.count(filters, &viewer, at)
    );
    let records = view.records(filter, &viewer, at, 1_000).unwrap();
    let mut items = Vec::new();
    records
        .items(0..records.len().unwrap(), &mut |item| items.push(item))
        .unwrap();
    assert_eq!(items, oracle.records(filter, &viewer, at).as_slice());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]

    /// TIE-3, TIE-4: before and after a review, a rebuild and a recall.
    #[test]
    fn requests_counts_records_and_admission_match_the_oracle(
        events in history(20), arrival in arrival(20), now in 4_u64..22,
        drafts in prop::collection::vec(filter_draft(), 6),
        keys in prop::collection::vec(0_u8..4, 0..2),
    ) {
        let (mut fixture, bucket) = replay_node(Settings { cached_count_min: 2, ..Settings::default() });
        for entry in arrange(&events, &arrival) {
            fixture.commit(&entry);
            bucket.archive(fixture.store(), topic());
        }
        let compare = || {
            for filter in drafts.iter().map(|draft| draft.build(&events)).chain([Filter::default()]) {
                assert_answers(&fixture, &filter, &keys, now);
            }
            for event in &events {
                let answer = fixture.view().admit(event, seconds(now)).unwrap().answer();
                let right = fixture.oracle.clone().publish(event, seconds(now));
                assert_eq!(answer.unwrap_or(Published::Stored), right);
            }
            fixture.check();
        };
        compare();
        fixture.index.purge(seconds(now)).unwrap();
        fixture.index.review_offloaded(seconds(now)).unwrap();
        compare();
        fixture.vouch_again();
        fixture.index.rebuild(&mut |_, _| {}).unwrap();
        compare();
        set_retention(&fixture, Retention::All);
        while fixture.store().offload_step(topic()).unwrap() {}
        compare();
        fixture.vouch_again();
        fixture.index.review_offloaded(seconds(now)).unwrap();
        assert!(!fixture.view().has_offloaded_events());
        compare();
    }
}

/// TIE-4
#[test]
fn an_outage_fails_only_the_requests_that_need_the_bucket() {
    let (fixture, bucket, _) = three_notes(Settings::default());
    let view = fixture.view();
    let nobody = viewer(&[]);
    bucket.set_down(true);
    let (found, outcome) = scan(
        &view,
        &[page(r#"{"limit":1}"#)],
        &nobody,
        9,
        Budget::default(),
    );
    assert_eq!((found.len(), outcome.drained), (1, false));
    assert!(fixture.req(&[page(r#"{"since":3}"#)], &nobody, 9).1);
    assert_eq!(fixture.count(r#"{"kinds":[1]}"#, &nobody, 9), 3);

    let mut all = view.scan(vec![page("{}")], &nobody, seconds(9));
    let recent = all.next(Budget::default()).unwrap();
    assert_eq!((recent.events.len(), recent.end), (1, None));
    let error = all.next(Budget::default()).unwrap_err();
    assert!(error.reason().text().contains("object storage"));
}

/// TIE-207, TIE-203
#[test]
fn a_deletion_needs_no_bucket_and_drops_the_body_later() {
    let (mut fixture, bucket, notes) = three_notes(Settings::default());
    bucket.set_down(true);
    fixture.commit_one(&event(1, 4, 5, &[&["e", &notes[0].id().to_string()]], ""));
    bucket.set_down(false);
    let get = |note: &Event| {
        fixture
            .view()
            .get(&note.id(), &viewer(&[]), seconds(9))
            .unwrap()
    };
    assert_eq!(
        (get(&notes[0]), get(&notes[1])),
        (None, Some(notes[1].clone()))
    );
    fixture.index.review_offloaded(seconds(9)).unwrap();
    assert_eq!(fixture.index.drop_hidden().unwrap(), 1);
    let first = ItemLocation {
        topic: TopicNo::new(1),
        lsn: Lsn::new(1),
        item: 0,
    };
    assert_eq!(fixture.view().snapshot().items.item(first).unwrap(), None);
    fixture.check();
}

/// TIE-4
#[test]
fn a_count_that_would_fetch_too_much_is_refused() {
    let (fixture, ..) = three_notes(Settings {
        read_events_max: 150,
        ..Settings::default()
    });
    let by_author = filter(&format!(r#"{{"authors":["{}"]}}"#, author(1)));
    let count = fixture.view().count(&[by_author], &viewer(&[]), seconds(9));
    assert!(count.unwrap_err().is_too_expensive());
}

/// TIE-203
#[test]
fn leaving_needs_no_bucket_and_takes_offloaded_events_along() {
    let (fixture, bucket, _) = three_notes(Settings::default());
    bucket.set_down(true);
    fixture.store().remove_topic(topic()).unwrap();
    assert_eq!(fixture.count("{}", &viewer(&[]), 9), 0);
    fixture.index.review_offloaded(seconds(9)).unwrap();
    assert!(!fixture.view().has_offloaded_events());
    fixture.check();
}

/// TIE-207
#[test]
fn moderation_reaches_offloaded_events() {
    let (mut fixture, _, notes) = three_notes(Settings::default());
    let id = notes[0].id().to_string();
    let key = author(1).to_string();
    fixture.commit_one(&event(
        2,
        4,
        1_984,
        &[&["e", &id, "spam"], &["p", &key]],
        "",
    ));
    assert_eq!(
        fixture.view().reports().unwrap().open[0].event.as_ref(),
        Some(&notes[0])
    );

    let index = &fixture.index;
    index.identify(secret(1).node_id()).unwrap();
    let removal = Action::new(Verb::Remove, Subject::Key(author(1)), "").unwrap();
    assert_eq!(index.moderate(&[removal], None, 0).unwrap().removed, 3);
    assert_eq!(fixture.count(r#"{"kinds":[1]}"#, &viewer(&[]), 9), 0);
    index.review_offloaded(seconds(9)).unwrap();
    assert_eq!(index.erase_removed().unwrap(), 3);
    fixture.check();
}

/// TIE-207
#[test]
fn a_body_that_the_writer_dropped_leaves_the_counts() {
    let (fixture, bucket, notes) = three_notes(Settings::default());
    let view = fixture.view();
    let log = (view.snapshot().items).entries(TopicNo::new(1), Lsn::START, 9, usize::MAX);
    let mut entries = read_entries(&log.unwrap()).unwrap();
    let first = &entries[0].1;
    let gone = vec![first.items()[0].gone(DropReason::Deleted)];
    let stripped = WireEntry::from_parts(first.header_bytes().clone(), &first.signature(), gone);
    entries[0].1 = SignedEntry::parse(stripped).unwrap().trust_stored();
    bucket.fill(
        &entries
            .into_iter()
            .map(|(_, entry)| entry)
            .collect::<Vec<_>>(),
    );

    let nobody = viewer(&[]);
    let lost = fixture.view().get(&notes[0].id(), &nobody, seconds(9));
    assert_eq!(lost.unwrap(), None);
    fixture.index.review_offloaded(seconds(9)).unwrap();
    assert_eq!(fixture.count(r#"{"kinds":[1]}"#, &nobody, 9), 2);
    fixture.check();
}

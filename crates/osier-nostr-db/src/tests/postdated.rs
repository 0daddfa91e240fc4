//! Case N2-26 (NOS-208): events dated far ahead must not lock their author out.

use std::assert_matches;

use osier_core::{Role, testing::topic};
use osier_nostr::{Event, EventId, Hidden, testing};
use osier_store::{Retention, TopicRecord, testing::SimDisk};

use super::support::{Fixture, dump, seconds, viewer};
use crate::{Admission, Settings, layout::meta, schema};

/// The time of the fixture's entries.
const NOW: u64 = 1_700_000_000;
const MILLIS: u64 = NOW * 1_000;
const DAY: u64 = 86_400;

fn list(at: u64) -> Event {
    testing::event(1, at, 3, &[], "")
}

/// One event for each way of hiding the user's earlier lists.
fn blockers(at: u64) -> [Event; 3] {
    let address = list(at).address().unwrap().to_string();
    [
        list(at),
        testing::event(1, at, 5, &[&["a", &address]], ""),
        testing::event(1, at, 62, &[&["relay", "ALL_RELAYS"]], ""),
    ]
}

fn served(fixture: &Fixture) -> Vec<EventId> {
    fixture.ids("{}", &viewer(&[]), NOW)
}

fn admit(fixture: &Fixture, event: &Event) -> Admission {
    fixture.view().admit(event, seconds(NOW)).unwrap()
}

fn allowing(newest_s: u64) -> Settings {
    Settings::from(&osier_nostr::Settings {
        newest_s,
        ..Default::default()
    })
}

/// Writes one entry per event as format 2 did, which has the same tables and trusts every date.
/// Prunes the log to `keep` entries, and reopens it.
fn upgraded(events: &[Event], keep: u64) -> Fixture {
    let disk = SimDisk::new();
    let mut old = Fixture::on(&disk, allowing(u64::MAX));
    let record = TopicRecord {
        ticket: Vec::new(),
        role: Role::Replay,
        retention: Retention::Newest { entries: keep },
        policy: Vec::new(),
    };
    old.store().set_topic(topic(), &record).unwrap();
    for event in events {
        old.commit_one(event);
    }
    old.store().prune(topic(), MILLIS + 60_000, None).unwrap();
    assert_matches!(admit(&old, &list(NOW)), Admission::Hidden(_));
    let mut state = meta::state(&Settings::default());
    state[..4].copy_from_slice(&2_u32.to_be_bytes());
    old.store()
        .project("downgrade", |txn, _| {
            meta::set_state(&mut txn.open_table(schema::meta)?, &state)
        })
        .unwrap();
    drop(old.index);
    let mut new = Fixture::on(&disk, Settings::default());
    new.writer = old.writer;
    new
}

fn assert_serves_and_updates(fixture: &mut Fixture) {
    assert_eq!(fixture.index.drop_hidden().unwrap(), 0);
    assert_eq!(served(fixture), [list(NOW).id()]);
    fixture.check();
    let next = list(NOW + 1);
    assert_eq!(admit(fixture, &next), Admission::New);
    fixture.commit_one(&next);
    assert_eq!(served(fixture), [next.id()]);
}

#[test]
fn case_n2_26_todays_version_wins_in_any_order_and_batching() {
    for blocker in blockers(MILLIS) {
        for events in [[blocker.clone(), list(NOW)], [list(NOW), blocker]] {
            for size in [1, 2] {
                let mut fixture = Fixture::new();
                events.chunks(size).for_each(|entry| fixture.commit(entry));
                let before = dump(&fixture.view());
                fixture.index.rebuild(&mut |_, _| {}).unwrap();
                assert_eq!(dump(&fixture.view()), before);
                assert_serves_and_updates(&mut fixture);
            }
        }
    }
}

#[test]
fn case_n2_26_an_index_of_format_2_recovers() {
    // The log is whole, has lost another entry, or has lost the blocker too. The last date has
    // passed by now, so only its entry shows that it was postdated.
    for (at, keep) in [(MILLIS, 3), (MILLIS, 2), (MILLIS, 1), (NOW + 2 * DAY, 2)] {
        for blocker in blockers(at) {
            let events = [testing::event(2, MILLIS, 0, &[], ""), blocker, list(NOW)];
            assert_serves_and_updates(&mut upgraded(&events, keep));
        }
    }
}

#[test]
fn case_n2_26_recovery_keeps_the_valid_effects_of_pruned_events() {
    let reasons = [Hidden::Replaced, Hidden::Deleted, Hidden::Vanished];
    for (valid, reason) in blockers(NOW + 5).into_iter().zip(reasons) {
        let fixture = upgraded(&[valid, testing::note(2, NOW, "")], 1);
        assert_eq!(admit(&fixture, &list(NOW)), Admission::Hidden(reason));
    }
}

#[test]
fn case_n2_26_the_tolerance_follows_a_larger_configured_limit() {
    for (newest_s, tolerance) in [(0, DAY), (900, DAY), (30 * DAY, 30 * DAY + 3_600)] {
        let mut fixture = Fixture::with(allowing(newest_s));
        let last = list(NOW + tolerance);
        fixture.commit(&[list(NOW), last.clone(), list(NOW + tolerance + 1)]);
        assert_eq!(served(&fixture), [last.id()]);
        fixture.check();
    }
    let state = |newest_s| meta::state(&allowing(newest_s));
    assert_eq!(state(0), state(900), "no rebuild");
    assert_ne!(state(900), state(30 * DAY), "a rebuild");
}

#[test]
fn case_n2_26_notes_and_deletions_by_id_work_at_any_date() {
    let (note, target) = (testing::note(1, MILLIS, ""), testing::note(1, NOW, ""));
    let deletion = testing::event(1, MILLIS, 5, &[&["e", &target.id().to_string()]], "");
    for events in [[&note, &target, &deletion], [&deletion, &target, &note]] {
        let mut fixture = Fixture::new();
        for event in events {
            fixture.commit_one(event);
        }
        assert_eq!(served(&fixture), [note.id()]);
        fixture.check();
    }
}

#[test]
fn case_n2_26_an_event_counts_once_a_timely_entry_carries_it() {
    for blocker in blockers(NOW + 2 * DAY) {
        for days in [[0, 2], [2, 0]] {
            let mut fixture = Fixture::new();
            fixture.commit_one(&list(NOW));
            for day in days {
                fixture.writer.clock_ms = (NOW + day * DAY) * 1_000;
                fixture.commit_one(&blocker);
            }
            assert_eq!(served(&fixture), [blocker.id()]);
            fixture.check();
            // A rebuild sees both copies in one batch.
            fixture.index.rebuild(&mut |_, _| {}).unwrap();
            assert_eq!(served(&fixture), [blocker.id()]);
            fixture.check();
        }
    }
}

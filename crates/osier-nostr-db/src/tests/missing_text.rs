//! Entries that arrive without some text, and gain it from a later copy (`CMP-43`).

use std::{assert_matches, slice::from_ref};

use osier_core::{DropReason, Entry, SignedEntry, Verified, WireEntry, testing::topic};
use osier_nostr::{
    Event, EventId,
    moderation::{Subject, Verb},
    testing::{event, note},
};
use osier_store::Lsn;

use super::{
    drop::{gone, take},
    moderation::{act, identified},
    support::{EntryWriter, Fixture, seconds, viewer},
};

const NOW: u64 = 9;

/// An entry of another node.
fn entry_of(events: &[&Event]) -> Verified<Entry> {
    let items = events.iter().map(|event| event.to_bytes()).collect();
    EntryWriter::new(2).entry(topic(), items)
}

/// The entry as a node passes it on that has dropped these items.
fn without(entry: &Verified<Entry>, numbers: &[usize]) -> Verified<Entry> {
    let mut items = entry.items().to_vec();
    for &number in numbers {
        items[number] = items[number].gone(DropReason::Deleted);
    }
    let wire = WireEntry::from_parts(entry.header_bytes().clone(), &entry.signature(), items);
    SignedEntry::parse(wire).unwrap().trust_stored()
}

fn receive(fixture: &Fixture, entry: &Verified<Entry>) {
    take(fixture, from_ref(entry), &[]);
    fixture.check();
}

/// What queries show. They must agree with counts.
fn served(fixture: &Fixture) -> Vec<EventId> {
    let filter = r#"{"kinds":[0,1]}"#;
    let ids = fixture.ids(filter, &viewer(&[]), NOW);
    assert_eq!(fixture.count(filter, &viewer(&[]), NOW), ids.len() as u64);
    ids
}

/// What live subscriptions get from these log positions.
fn delivered(fixture: &Fixture, positions: impl IntoIterator<Item = u64>) -> Vec<EventId> {
    let mut ids = Vec::new();
    for position in positions {
        let fresh = fixture
            .index
            .fresh(topic(), Lsn::new(position), seconds(NOW));
        if let Some(fresh) = fresh.unwrap() {
            ids.extend(fresh.events.iter().map(Event::id));
        }
    }
    ids
}

/// CMP-43, NOS-248, NOS-228: whether the fan-out keeps up or lags, each event is delivered once.
#[test]
fn filled_text_is_served_and_delivered_once() {
    let notes = [3, 2, 1].map(|at| note(1, at, "text"));
    let ids = notes.each_ref().map(Event::id);
    let full = entry_of(&notes.each_ref());
    let copies = [without(&full, &[1, 2]), without(&full, &[0, 2]), full];
    for lags in [false, true] {
        let fixture = Fixture::new();
        let mut live = Vec::new();
        for (count, copy) in (1..).zip(&copies) {
            receive(&fixture, copy);
            assert_eq!(served(&fixture), ids[..count]);
            if !lags {
                live.extend(delivered(&fixture, [count as u64]));
            }
        }
        receive(&fixture, &copies[2]);
        live.extend(delivered(&fixture, if lags { 1..=4 } else { 4..=4 }));
        assert_eq!(live, ids, "lags: {lags}");
        assert_eq!(served(&fixture), ids);
    }
}

/// CMP-43: a client published the event again while its text was missing.
#[test]
fn filled_text_of_a_known_event_is_one_more_copy() {
    let note = note(1, 1, "text");
    let full = entry_of(&[&note]);
    let mut fixture = Fixture::new();
    receive(&fixture, &without(&full, &[0]));
    fixture.commit_one(&note);
    receive(&fixture, &full);
    assert_eq!(served(&fixture), [note.id()]);
    assert_eq!(delivered(&fixture, 1..=3), [note.id()]);
}

/// CMP-43, NOS-205: a deletion request whose text was missing takes effect when it arrives.
#[test]
fn a_filled_deletion_hides_its_target() {
    let target = note(1, 1, "regretted");
    let deletion = event(1, 2, 5, &[&["e", &target.id().to_string()]], "");
    let full = entry_of(&[&target, &deletion]);
    let fixture = Fixture::new();
    receive(&fixture, &without(&full, &[1]));
    assert_eq!(served(&fixture), [target.id()]);
    receive(&fixture, &full);
    assert_eq!(served(&fixture), []);
    assert_eq!(delivered(&fixture, 1..=2), [deletion.id()]);
}

#[derive(Debug, Clone, Copy)]
enum Cause {
    Deletion,
    Replacement,
    Moderation,
}

/// When the relay has the hidden event's text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Text {
    ArrivesLater,
    IsQueuedForDropping,
    WasDropped,
}

fn hide(fixture: &mut Fixture, profile: &Event, cause: Cause) {
    match cause {
        Cause::Deletion => {
            let address = format!("0:{}:", profile.pubkey());
            fixture.commit_one(&event(1, 5, 5, &[&["a", &address]], ""));
        }
        Cause::Replacement => fixture.commit_one(&event(1, 5, 0, &[], "newer")),
        Cause::Moderation => {
            act(fixture, Verb::Remove, Subject::Event(profile.id()));
        }
    }
}

fn drop_hidden_text(fixture: &Fixture) {
    fixture.index.erase_removed().unwrap();
    fixture.index.drop_hidden().unwrap();
    fixture.check();
}

/// CMP-43, NOS-228, MOD-3: a full copy neither shows a hidden event nor keeps its text on disk.
#[test]
fn a_hidden_event_does_not_come_back() {
    let profile = event(1, 1, 0, &[], "hidden");
    let other = note(2, 2, "missing at first");
    let full = entry_of(&[&profile, &other]);
    for cause in [Cause::Deletion, Cause::Replacement, Cause::Moderation] {
        for text in [
            Text::ArrivesLater,
            Text::IsQueuedForDropping,
            Text::WasDropped,
        ] {
            let case = format!("{cause:?}, {text:?}");
            let mut fixture = identified(Fixture::new());
            let missing: &[usize] = if text == Text::ArrivesLater {
                &[0, 1]
            } else {
                &[1]
            };
            receive(&fixture, &without(&full, missing));
            hide(&mut fixture, &profile, cause);
            if text == Text::WasDropped {
                drop_hidden_text(&fixture);
            }
            receive(&fixture, &full);
            for shown in [served(&fixture), delivered(&fixture, 1..=3)] {
                assert!(shown.contains(&other.id()), "{case}");
                assert!(!shown.contains(&profile.id()), "{case}");
            }
            drop_hidden_text(&fixture);
            receive(&fixture, &full);
            // The entry has moved to the end of the log.
            let reasons = gone(&fixture);
            assert_matches!(reasons[..], [.., Some(_), None], "{case}: {reasons:?}");
        }
    }
}

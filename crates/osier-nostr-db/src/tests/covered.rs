//! Coverage of events fetched from other relays.

use osier_core::testing::topic;
use osier_nostr::{Coverage, Span, testing};
use osier_store::testing::SimDisk;

use super::support::{EntryWriter, Fixture, filter, seconds};
use crate::{CoverageKey, Settings};

const RELAY: &str = "wss://relay.example";

fn span(since: u64, until: u64) -> Span {
    Span::between(seconds(since), seconds(until)).unwrap()
}

fn key(fixture: &Fixture, text: &str) -> CoverageKey {
    let logs = fixture.index.logs(&[topic()]).unwrap();
    CoverageKey::new(RELAY, &logs, &filter(text), None)
}

/// NOS-243, NOS-246: coverage survives a reopen and is keyed by name.
#[test]
fn coverage_is_stored() {
    let disk = SimDisk::new();
    let mut fixture = Fixture::on(&disk, Settings::default());
    fixture.commit(&[testing::note(1, 10, "x")]);
    let notes = key(&fixture, r#"{"kinds":[1]}"#);
    let all = key(&fixture, "{}");
    assert_eq!(fixture.index.coverage(notes).unwrap(), Coverage::none());
    fixture.index.cover(&[notes, all], span(10, 20)).unwrap();
    fixture.index.cover(&[notes], span(40, 50)).unwrap();
    fixture.index.cover(&[notes], span(21, 30)).unwrap();
    drop(fixture);
    let fixture = Fixture::on(&disk, Settings::default());
    let spans = |key| fixture.index.coverage(key).unwrap().spans().to_vec();
    assert_eq!(spans(notes), [span(10, 30), span(40, 50)]);
    assert_eq!(spans(all), [span(10, 20)]);
    let same = key(&fixture, r#"{"kinds":[1],"since":3,"until":9,"limit":5}"#);
    assert_eq!(same, notes, "times take no part");
    let logs = fixture.index.logs(&[topic()]).unwrap();
    let of = |relay, who| CoverageKey::new(relay, &logs, &filter(r#"{"kinds":[1]}"#), who);
    assert_eq!(of(RELAY, None), notes);
    assert_ne!(of(RELAY, Some(testing::pubkey(1))), notes, "as whom");
    assert_ne!(of("wss://b.example", None), notes);
    fixture.check();
}

/// NOS-243: coverage is dropped with a topic's events. Coverage of one topic does not extend to
/// two.
#[test]
fn leaving_a_topic_drops_its_coverage() {
    let mut fixture = Fixture::new();
    let note = testing::note(1, 10, "x");
    fixture.commit(std::slice::from_ref(&note));
    let before = key(&fixture, "{}");
    fixture.index.cover(&[before], span(10, 20)).unwrap();
    assert_eq!(key(&fixture, "{}"), before);
    assert!(fixture.store().remove_topic(topic()).unwrap());
    fixture.writer = EntryWriter::new(2);
    fixture.commit(&[note]);
    let after = key(&fixture, "{}");
    assert_eq!(fixture.index.coverage(after).unwrap(), Coverage::none());
    let other = osier_core::TopicId::from_bytes([8; 32]);
    fixture.commit_in(other, &[testing::note(2, 10, "x")]);
    let both = fixture.index.logs(&[topic(), other]).unwrap();
    assert_ne!(CoverageKey::new(RELAY, &both, &filter("{}"), None), after);
}

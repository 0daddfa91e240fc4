//! What was read of other relays.

use osier_core::testing::topic;
use osier_nostr::{Coverage, Span, testing};
use osier_store::testing::SimDisk;

use super::support::{Bench, Pen, filter, seconds};
use crate::{CoveredKey, Settings};

const RELAY: &str = "wss://relay.example";

fn span(since: u64, until: u64) -> Span {
    Span::between(seconds(since), seconds(until)).unwrap()
}

fn key(bench: &Bench, text: &str) -> CoveredKey {
    let logs = bench.index.logs(&[topic()]).unwrap();
    CoveredKey::new(RELAY, &logs, &filter(text), None)
}

/// NOS-72, NOS-101: what is noted is there after the store was closed, under its own name only.
#[test]
fn what_was_read_is_remembered() {
    let disk = SimDisk::new();
    let mut bench = Bench::on(&disk, Settings::default());
    bench.commit(&[testing::note(1, 10, "x")]);
    let (notes, all) = (key(&bench, r#"{"kinds":[1]}"#), key(&bench, "{}"));
    assert_eq!(bench.index.coverage(notes).unwrap(), Coverage::none());
    bench.index.cover(&[notes, all], span(10, 20)).unwrap();
    bench.index.cover(&[notes], span(40, 50)).unwrap();
    bench.index.cover(&[notes], span(21, 30)).unwrap();
    drop(bench);
    let bench = Bench::on(&disk, Settings::default());
    let spans = |key| bench.index.coverage(key).unwrap().spans().to_vec();
    assert_eq!(spans(notes), [span(10, 30), span(40, 50)]);
    assert_eq!(spans(all), [span(10, 20)]);
    let same = key(&bench, r#"{"kinds":[1],"since":3,"until":9,"limit":5}"#);
    assert_eq!(same, notes, "times take no part");
    let logs = bench.index.logs(&[topic()]).unwrap();
    let of = |relay, who| CoveredKey::new(relay, &logs, &filter(r#"{"kinds":[1]}"#), who);
    assert_eq!(of(RELAY, None), notes);
    assert_ne!(of(RELAY, Some(testing::pubkey(1))), notes, "as whom");
    assert_ne!(of("wss://b.example", None), notes);
    bench.check();
}

/// NOS-72: of a topic that was left, and whose events went with it, nothing is known when it is
/// joined again; nor of two topics what is known of one.
#[test]
fn what_was_read_goes_with_the_topic() {
    let mut bench = Bench::new();
    let note = testing::note(1, 10, "x");
    bench.commit(std::slice::from_ref(&note));
    let before = key(&bench, "{}");
    bench.index.cover(&[before], span(10, 20)).unwrap();
    assert_eq!(key(&bench, "{}"), before);
    assert!(bench.store().remove_topic(topic()).unwrap());
    bench.pen = Pen::new(2);
    bench.commit(&[note]);
    let after = key(&bench, "{}");
    assert_eq!(bench.index.coverage(after).unwrap(), Coverage::none());
    let other = osier_core::TopicId::from_bytes([8; 32]);
    bench.commit_in(other, &[testing::note(2, 10, "x")]);
    let both = bench.index.logs(&[topic(), other]).unwrap();
    assert_ne!(CoveredKey::new(RELAY, &both, &filter("{}"), None), after);
}

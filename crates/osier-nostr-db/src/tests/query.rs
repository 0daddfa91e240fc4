//! Cached counts, sketches, and the limits of a query.

use std::assert_matches;

use osier_nostr::{CommonQuery, Event, nip::nip45::HllRule, testing};
use osier_store::Storage;

use super::support::{Fixture, event, filter, page, seconds, viewer};
use crate::{EventIndex, EventView, Scan, Settings, layout::key, limit};

#[test]
fn queries_are_send() {
    fn is<T: Send + 'static>() {}
    fn is_shared<T: Send + Sync + 'static>() {}
    is::<Scan>();
    is::<crate::Count>();
    is::<crate::RecordCollector>();
    is::<crate::Records>();
    is_shared::<EventView>();
    is_shared::<EventIndex>();
}

/// NOS-233: a follower count is kept, exact, whatever comes and goes, and its sketch follows.
#[test]
fn large_counts_are_kept_and_stay_exact() {
    let mut fixture = Fixture::new();
    let p = "ab".repeat(32);
    let follower = |n: u32, at: u64, follows: bool| {
        let key = *blake3::hash(&n.to_be_bytes()).as_bytes();
        let key = osier_nostr::PublicKey::from_bytes(key);
        let tags: &[&[&str]] = if follows { &[&["p", &p]] } else { &[] };
        testing::draft(at, 3, tags, "").unsigned(&key)
    };
    let followers: Vec<Event> = (0..2600).map(|n| follower(n, 1, true)).collect();
    for part in followers.chunks(200) {
        fixture.commit(part);
    }
    let ask = |fixture: &Fixture, text: &str, now: u64| {
        fixture
            .view()
            .count(&[filter(text)], &viewer(&[]), seconds(now))
            .unwrap()
    };
    let text = CommonQuery::Followers.filter_text(&p);
    let any = format!(r##"{{"#p":["{p}"]}}"##);
    let cached = |fixture: &Fixture| {
        let facet = key::tag(osier_nostr::Letter::P, &p);
        let asked = Some(CommonQuery::Followers);
        crate::layout::sketch::cached(&fixture.view().snapshot().tables.sketch, asked, &facet)
            .unwrap()
    };
    assert!(cached(&fixture).is_some(), "the row is there");
    for text in [&text, &any, r#"{"kinds":[3]}"#] {
        assert_eq!(ask(&fixture, text, 9).count, 2600, "{text}");
    }
    let walked = format!(r##"{{"kinds":[3],"#p":["{p}"],"since":0}}"##);
    assert_eq!(
        ask(&fixture, &text, 9).sketch,
        ask(&fixture, &walked, 9).sketch
    );
    let estimate = ask(&fixture, &text, 9).sketch.unwrap().estimate();
    assert!((2200..3000).contains(&estimate), "{estimate}");
    // Some stop to follow: the count is exact, the sketch is made again before it is far off.
    let gone: Vec<Event> = (0..900).map(|n| follower(n, 2, false)).collect();
    for part in gone.chunks(100) {
        fixture.commit(part);
        let row = cached(&fixture).unwrap();
        assert!(row.lowered * limit::SKETCH_STALE_PART <= row.count);
    }
    assert_eq!(ask(&fixture, &text, 9).count, 1700);
    assert_eq!(ask(&fixture, &walked, 9).count, 1700);
    // One that has expired and is not purged does not count.
    let expiring = event(1, 5, 3, &[&["p", &p], &["expiration", "50"]], "");
    fixture.commit(&[expiring]);
    assert_eq!(ask(&fixture, &text, 49).count, 1701);
    assert_eq!(ask(&fixture, &text, 50).count, 1700);
    assert_eq!(ask(&fixture, r#"{"kinds":[3]}"#, 50).count, 2600);
    fixture.check();
    // And few are not worth a row.
    let gone: Vec<Event> = (900..2000).map(|n| follower(n, 2, false)).collect();
    for part in gone.chunks(200) {
        fixture.commit(part);
    }
    assert!(cached(&fixture).is_none());
    assert_eq!(ask(&fixture, &text, 50).count, 600);
    fixture.check();
}

/// NOS-231: a question that would read too much is refused, never cut; from rows it is answered.
#[test]
fn a_query_that_reads_too_much_is_refused() {
    let mut fixture = Fixture::with(Settings {
        read_events_max: 10,
        ..Settings::default()
    });
    let events: Vec<Event> = (0..11)
        .map(|at| event(1, at, 1, &[&["t", "x"], &["l", "y"]], ""))
        .collect();
    fixture.commit(&events[..10]);
    let both = filter(r##"{"#t":["x"],"#l":["y"]}"##);
    let one = filter(r##"{"#t":["x"]}"##);
    let ask = |fixture: &Fixture, of: &osier_nostr::Filter| {
        let view = fixture.view();
        let nobody = viewer(&[]);
        let now = seconds(99);
        let records = view.records(of, &nobody, now, 100);
        let counted = view.count(std::slice::from_ref(of), &nobody, now);
        (
            counted.map(|answer| answer.count),
            records.map(|records| records.len().unwrap()),
        )
    };
    assert_matches!(ask(&fixture, &both), (Ok(10), Ok(10)));
    fixture.commit(&events[10..]);
    assert_matches!(ask(&fixture, &one), (Ok(11), Ok(11)));
    let (counted, records) = ask(&fixture, &both);
    for refused in [counted, records] {
        let error = refused.unwrap_err();
        assert!(error.is_too_expensive());
        assert!(error.reason().text().starts_with("blocked: "), "{error}");
    }
}

/// NOS-231: rows tell how many have one tag or another, but not who signed them. Where too many
/// events would have to be read for that there is no sketch, and a count all the same.
#[test]
fn a_sketch_that_reads_too_much_is_left_out() {
    let mut fixture = Fixture::with(Settings {
        read_events_max: 10,
        ..Settings::default()
    });
    let events: Vec<Event> = (0..20)
        .map(|at| event(1, at, 1, &[&["t", "x"], &["t", "z"]], ""))
        .collect();
    let ask = |fixture: &Fixture| {
        let any = filter(r##"{"#t":["x","z"]}"##);
        let answer = fixture.view().count(&[any], &viewer(&[]), seconds(99));
        answer.map(|answer| (answer.count, answer.sketch.is_some()))
    };
    fixture.commit(&events[..10]);
    assert_matches!(ask(&fixture), Ok((10, true)));
    fixture.commit(&events[10..]);
    assert_matches!(ask(&fixture), Ok((20, false)));
}

/// NOS-60: what one filter has no room for may have been sent for another.
#[test]
fn more_is_set_only_for_unsent_matches() {
    let mut fixture = Fixture::new();
    fixture.commit(&[event(1, 1, 1, &[], ""), event(1, 2, 1, &[], "")]);
    let one = r#"{"kinds":[1],"limit":1}"#;
    let all = r#"{"kinds":[1]}"#;
    for texts in [[one, all], [all, one]] {
        let (found, drained) = fixture.req(&texts.map(page), &viewer(&[]), 9);
        assert_eq!((found.len(), drained), (2, true));
    }
    let (found, drained) = fixture.req(&[one, one].map(page), &viewer(&[]), 9);
    assert_eq!((found.len(), drained), (1, false));
}

/// Both rules for sketches.
#[test]
fn sketches_follow_the_rule_that_is_set() {
    for rule in [HllRule::Merged, HllRule::Draft] {
        let mut fixture = Fixture::with(Settings {
            hll_rule: rule,
            ..Settings::default()
        });
        let e = "0123456789abcdef".repeat(4);
        let events: Vec<Event> = (1..40).map(|n| event(n, 1, 7, &[&["e", &e]], "")).collect();
        fixture.commit(&events);
        let asked = filter(&format!(r##"{{"kinds":[7],"#e":["{e}"]}}"##));
        let mut right = osier_nostr::Sketch::empty();
        let offset = rule.offset(&asked).unwrap();
        for event in &events {
            rule.add(&mut right, offset, &event.pubkey());
        }
        let found = fixture
            .view()
            .count(&[asked], &viewer(&[]), seconds(9))
            .unwrap();
        assert_eq!((found.count, found.sketch), (39, Some(right)));
    }
}

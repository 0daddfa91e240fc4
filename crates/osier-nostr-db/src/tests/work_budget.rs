//! NOS-47: every read runs in bounded turns.

use osier_nostr::{Event, Page};

use super::support::{Fixture, event, filter, page, seconds, viewer};
use crate::{Budget, EventView};

/// The row budget of one turn.
const ROWS: usize = 100;

/// A thousand notes of one author, and some reactions of another.
fn fixture() -> Fixture {
    let mut fixture = Fixture::new();
    let notes = (0..1_000).map(|at| event(1, at, 1, &[&["t", "x"]], ""));
    let likes = (0..200).map(|at| event(2, at, 7, &[&["t", "y"]], ""));
    let events: Vec<Event> = notes.chain(likes).collect();
    events.chunks(200).for_each(|part| fixture.commit(part));
    fixture
}

/// Counts the turns to completion.
fn turns(mut is_over: impl FnMut() -> bool) -> usize {
    1 + std::iter::from_fn(|| (!is_over()).then_some(())).count()
}

fn of_all(view: &EventView, text: &str) -> [usize; 3] {
    let nobody = viewer(&[]);
    let now = seconds(9);
    let budget = Budget {
        rows: ROWS,
        ..Budget::default()
    };
    let mut scan = view.scan(vec![page(text)], &nobody, now);
    let mut count = view.start_count(vec![filter(text)], &nobody, now);
    let mut records = view.start_records(filter(text), &nobody, now, 10_000);
    [
        turns(|| scan.next(budget).unwrap().end.is_some()),
        turns(|| count.next(ROWS).unwrap().is_some()),
        turns(|| records.next(ROWS).unwrap().is_some()),
    ]
}

/// Skipped rows of other kinds still use the budget.
#[test]
fn a_query_without_matches_yields() {
    let fixture = fixture();
    let view = fixture.view();
    let author = super::support::author(1);
    let nothing = format!(r#"{{"authors":["{author}"],"kinds":[7]}}"#);
    for turns in of_all(&view, &nothing) {
        assert!((3..=12).contains(&turns), "{turns}");
    }
}

/// Covers both index-only counts and counts that read events.
#[test]
fn a_query_with_many_matches_yields() {
    let fixture = fixture();
    let view = fixture.view();
    let [_, count, records] = of_all(&view, r##"{"#t":["x"]}"##);
    assert!((10..=13).contains(&count) && (10..=13).contains(&records));
    let author = super::support::author(1);
    let both = format!(r##"{{"authors":["{author}"],"#t":["x"]}}"##);
    for turns in of_all(&view, &both) {
        assert!((5..=100).contains(&turns), "{turns}");
    }
    let union = vec![filter(&both), filter(r#"{"kinds":[7]}"#)];
    let mut count = view.start_count(union, &viewer(&[]), seconds(9));
    let mut last = None;
    let turns = turns(|| {
        last = count.next(ROWS).unwrap();
        last.is_some()
    });
    assert!(turns > 20, "{turns}");
    assert_eq!(last.unwrap().count, 1_200);
}

/// A turn holds few large events: their texts are copied and parsed.
#[test]
fn a_query_over_large_events_yields() {
    let mut fixture = Fixture::new();
    let text = "x".repeat(100_000);
    let large = (0..40).map(|at| event(1, at, 1, &[&["t", "x"]], &text));
    let large: Vec<Event> = large.collect();
    large.chunks(5).for_each(|part| fixture.commit(part));
    let author = super::support::author(1);
    let both = format!(r##"{{"authors":["{author}"],"#t":["x"]}}"##);
    for turns in of_all(&fixture.view(), &both) {
        assert!((40..=45).contains(&turns), "{turns}");
    }
}

/// NOS-60: lookahead past a full page must not delay the end of the response.
#[test]
fn the_look_ahead_yields_at_most_once() {
    let mut fixture = fixture();
    let found = event(1, 2_000, 7, &[&["t", "y"]], "both");
    fixture.commit_one(&found);
    let author = super::support::author(1);
    let both = format!(r##"{{"authors":["{author}"],"#t":["y"]}}"##);
    let view = fixture.view();
    let nobody = viewer(&[]);
    let budget = Budget {
        rows: ROWS,
        ..Budget::default()
    };
    for whole_second in [false, true] {
        let full = Page {
            filter: filter(&both),
            events_max: 1,
            whole_second,
        };
        let mut scan = view.scan(vec![full.clone()], &nobody, seconds(9));
        let mut events = Vec::new();
        let mut end = None;
        let turns = turns(|| {
            let chunk = scan.next(budget).unwrap();
            events.extend(chunk.events.iter().map(crate::Hit::id));
            end = chunk.end;
            end.is_some()
        });
        assert!(turns <= 3, "{turns}");
        assert_eq!(events, [found.id()]);
        let end = end.unwrap();
        assert!(!end.drained && !end.more, "nobody knows");
        assert!(fixture.req(&[full], &nobody, 9).1, "a longer turn tells");
    }
}

#[test]
fn expired_events_count_against_the_budget() {
    let mut fixture = Fixture::new();
    let brief: Vec<Event> = (0..600)
        .map(|at| event(1, at, 1, &[&["expiration", "50"]], ""))
        .collect();
    brief.chunks(200).for_each(|part| fixture.commit(part));
    fixture.commit(&[event(1, 1, 1, &[], "stays")]);
    let view = fixture.view();
    let nobody = viewer(&[]);
    let mut count = view.start_count(vec![filter("{}")], &nobody, seconds(60));
    let mut answer = None;
    let counted = turns(|| {
        answer = count.next(ROWS).unwrap();
        answer.is_some()
    });
    assert_eq!(answer.unwrap().count, 1);
    let mut records = view.start_records(filter("{}"), &nobody, seconds(60), 10);
    let mut found = None;
    let gathered = turns(|| {
        found = records.next(ROWS).unwrap();
        found.is_some()
    });
    assert_eq!(osier_store::Storage::len(&found.unwrap()).unwrap(), 1);
    assert!(counted > 6 && gathered > 12, "{counted} {gathered}");
}

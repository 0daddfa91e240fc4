//! Where filters are registered, and what an event costs.

use super::*;
use crate::testing;

fn filter(text: &str) -> Filter {
    Filter::parse(text).unwrap()
}

/// NOS-40: an event is checked against its author's filters, not all filters for its kind.
#[test]
fn an_author_filter_is_evaluated_only_for_that_author() {
    let mut fanout = Fanout::new();
    for n in 0..200_u8 {
        let author = testing::pubkey(n);
        fanout.insert(
            n,
            [Filter::default()
                .with_authors([author])
                .with_kinds([EventKind::TEXT])],
        );
    }
    assert_eq!(fanout.len(), 200);
    let event = testing::note(7, 1, "");
    assert_eq!(fanout.matching(&event), [7]);
    assert_eq!(fanout.candidates_count(&event), 1);
}

/// A crowd that asks for one author and many kinds is spread over the kinds.
#[test]
fn filters_avoid_a_crowded_slot() {
    let author = testing::pubkey(1);
    let mut fanout = Fanout::new();
    for n in 0..2_000_u16 {
        let kind = EventKind::new(40_000 + n);
        fanout.insert(
            n,
            [Filter::default().with_authors([author]).with_kinds([kind])],
        );
    }
    let event = testing::event(1, 1, 41_999, &[], "");
    assert_eq!(fanout.matching(&event), [1_999]);
    assert!(fanout.candidates_count(&event) < 300);
}

#[test]
fn removal_frees_all_slots() {
    let mut fanout = Fanout::new();
    let ids = format!(r##"{{"ids":["{0}"],"#t":["x","y"]}}"##, "ab".repeat(32));
    fanout.insert(
        1,
        [
            filter(&ids),
            filter(r##"{"#t":["x"]}"##),
            filter(r#"{"kinds":[1,2]}"#),
        ],
    );
    fanout.insert(2, [filter("{}"), filter(r#"{"kinds":[]}"#)]);
    fanout.insert(1, [filter(r#"{"since":5}"#)]);
    assert_eq!(fanout.matching(&testing::note(1, 5, "")), [1, 2]);
    assert!(fanout.remove(&1) && fanout.remove(&2) && !fanout.remove(&2));
    assert!(fanout.is_empty() && fanout.filters.is_empty() && fanout.unindexed.is_empty());
    assert!(fanout.ids.is_empty() && fanout.authors.is_empty());
    assert!(fanout.tags.is_empty() && fanout.kinds.is_empty());
}

/// Events can be matched between the steps. None is reported twice, all are reported once the
/// filter is inserted, and none once its removal has begun.
#[test]
fn a_long_filter_is_inserted_and_removed_in_steps() {
    let kinds = (0..5_000).map(EventKind::new);
    let mut fanout = Fanout::new();
    fanout.insert(1, [filter(r#"{"kinds":[4999]}"#)]);
    let events = [0, 4_999].map(|kind| testing::event(1, 1, kind, &[], ""));
    let matching = |fanout: &Fanout<u8>| events.each_ref().map(|event| fanout.matching(event));
    let entering = fanout.begin_insert(2, Filter::default().with_kinds(kinds));
    let mut entering = entering.unwrap();
    let mut parts = 1;
    while fanout.advance(&mut entering, 256) {
        assert_eq!(matching(&fanout), [vec![2], vec![1]]);
        parts += 1;
    }
    assert_eq!(parts, 20);
    assert_eq!(matching(&fanout), [vec![2], vec![1, 2]]);
    let leaving = fanout.begin_remove(&2).unwrap();
    for mut filter in leaving {
        assert_eq!(matching(&fanout), [vec![], vec![1]]);
        while fanout.advance(&mut filter, 256) {}
    }
    assert_eq!((fanout.kinds.len(), fanout.filters.len()), (1, 1));
}

/// An event cannot make itself expensive by repeating what others subscribe to.
#[test]
fn repeated_tags_cost_nothing_more() {
    let values: Vec<String> = (0..1_000).map(|n| n.to_string()).collect();
    let list = values
        .iter()
        .map(|value| format!("\"{value}\""))
        .collect::<Vec<_>>()
        .join(",");
    let mut fanout = Fanout::new();
    fanout.insert(1, [filter(&format!(r##"{{"#t":[{list}]}}"##))]);
    fanout.insert(2, [filter(r##"{"#t":["7"]}"##)]);
    let tags: Vec<[&str; 2]> = values.iter().map(|value| ["t", &**value]).collect();
    let tags: Vec<&[&str]> = tags
        .iter()
        .map(|tag| &tag[..])
        .cycle()
        .take(5_000)
        .collect();
    let event = testing::draft(1, 1, &tags, "").unsigned(&testing::pubkey(1));
    assert_eq!(fanout.candidates_count(&event), 2);
    assert_eq!(fanout.matching(&event), [1, 2]);
}

/// An event with many tags is offered to many filters without being walked for each of them.
#[test]
fn many_tags_and_many_filters_do_not_multiply() {
    let mut fanout = Fanout::new();
    for key in 0..20_000 {
        fanout.insert(key, [filter(r##"{"#t":["z"]}"##)]);
    }
    let values: Vec<String> = (0..5_000).map(|n| n.to_string()).collect();
    let tags: Vec<[&str; 2]> = values.iter().map(|value| ["t", &**value]).collect();
    let last = ["t", "z"];
    let tags: Vec<&[&str]> = tags.iter().chain([&last]).map(|tag| &tag[..]).collect();
    let event = testing::draft(1, 1, &tags, "").unsigned(&testing::pubkey(1));
    // A walk for each filter would be a hundred million comparisons a time.
    for _ in 0..100 {
        assert_eq!(fanout.matching(&event).len(), 20_000);
    }
}

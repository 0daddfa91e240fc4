//! What the provider selects, and what the client keeps whatever it selects.

use super::*;
use crate::limit::CACHE_SIZE_MAX;

/// The floor and the number of entries that an empty cache gets.
fn selected(
    served: &[Verified<Entry>],
    change: impl FnOnce(&mut CacheGoal),
) -> (Option<u64>, usize) {
    let mut case = Case::new(None, &[], served);
    change(case.goal());
    let result = case.run().result();
    (result.floor.map(Timestamp::as_millis), result.entries.len())
}

/// `LGT-4`.
#[test]
fn a_topic_is_cached_whole_only_within_each_limit() {
    let served = [&theirs()[..4], &[control(115)]].concat();
    assert_eq!(selected(&served, |_| {}), (None, 5));
    assert_eq!(
        selected(&served, |goal| goal.whole.entries = 4),
        (Some(0), 4)
    );
    assert_eq!(selected(&served, |goal| goal.whole.bytes = 1), (Some(0), 4));
    assert_eq!(
        selected(&served, |goal| goal.whole_controls = 0),
        (Some(0), 4)
    );
}

/// `LGT-4`.
#[test]
fn a_millisecond_is_cached_whole_or_not_at_all() {
    assert_eq!(selected(&written(3, [7; 10]), |_| {}), (Some(0), 10));
    assert_eq!(selected(&written(3, [7; 11]), |_| {}), (Some(8), 0));
}

/// `LGT-4`.
#[test]
fn values_have_limits_of_their_own() {
    let mut author = chain(3);
    let values: Vec<_> = (0..10)
        .map(|n| author.at(n).set("name", "key", Some("text")))
        .collect();
    assert_eq!(
        selected(&values, |goal| goal.newest.bytes = 0),
        (Some(5), 5)
    );
    let one_place = |goal: &mut CacheGoal| (goal.whole.entries, goal.newest.entries) = (9, 1);
    assert_eq!(selected(&values, one_place), (Some(2), 8));
    let no_share = |goal: &mut CacheGoal| (goal.whole.bytes, goal.newest.bytes) = (0, 0);
    assert_eq!(selected(&values, no_share), (Some(10), 0));
}

/// `LGT-5`.
#[test]
fn no_goal_gets_more_than_the_largest_cache() {
    let mut author = chain(3);
    let text = vec![0; usize::try_from(CACHE_SIZE_MAX.bytes / 16).unwrap()];
    let served: Vec<_> = (0..16).map(|n| author.at(n).next(&text)).collect();
    let all = CacheSize {
        entries: u64::MAX,
        bytes: u64::MAX,
    };
    assert_eq!(
        selected(&served, |goal| (goal.whole, goal.newest) = (all, all)),
        (Some(1), 15)
    );
}

/// `LGT-6`.
#[test]
fn records_travel_if_their_digest_differs_and_are_then_kept() {
    let record = [control(150)];
    let mut case = Case::new(Some(100), &[], &record);
    case.records = hashes(&record);
    assert_eq!(case.run().result().entries, record);
    case.pair.client.insert(&record[0]);
    assert_eq!(case.run().result().evicted, []);
    case.goal().records = Digest::of(&sum(&record));
    assert_eq!(case.run().evidence().received(), 0);
}

/// `LGT-6`.
#[test]
fn a_wanted_text_travels_if_the_provider_has_it() {
    let served = written(3, [150]);
    let case = Case::new(Some(100), &[without_text(&served[0])], &served);
    assert_eq!(case.run().result().entries, served);
    case.pair.provider.drop_text(&served[0]);
    assert_eq!(case.run().evidence().received(), 0);
}

/// `LGT-6`.
#[test]
fn a_restored_client_gets_its_last_entry() {
    let own = written(CLIENT, 1..=5);
    let result = Case::new(Some(100), &own[2..3], &own).run().result();
    assert_eq!(result.entries, own[4..]);
    assert_eq!(result.own_evicted, [seq(1)..=seq(2), seq(4)..=seq(5)]);
    let result = Case::new(Some(100), &own[4..], &own[..1]).run().result();
    assert_eq!(result.own_evicted, [seq(1)..=seq(1)]);
}

/// `LGT-9`, `LGT-6`.
#[test]
fn the_last_own_entry_stays_and_loses_only_deleted_text() {
    let own = own();
    let mut case = Case::new(Some(100), &own, &[without_text(&own[2])]);
    case.order.outbox = seq(4);
    let result = case.run().result();
    assert_eq!(result.evicted, hashes(&own[..2]));
    assert_eq!(result.erased, [], "the provider only lacks the text");
    case.pair.provider.insert(&own[2]);
    case.records = hashes(&own[2..]);
    assert_eq!(case.run().result().erased, [], "its copy has the text");
    case.pair.provider.drop_text(&own[2]);
    let result = case.run().result();
    assert_eq!(result.erased, hashes(&own[2..]));
    assert_eq!(result.entries, [without_text(&own[2])]);
}

/// `LGT-9`.
#[test]
fn a_client_that_may_not_write_keeps_its_outbox() {
    let mut case = stale();
    case.order.may_write = false;
    let outcome = case.run();
    assert_eq!(outcome.ingested, []);
    assert_eq!(outcome.result(), stale().run().result());
}

/// `LGT-14`.
#[test]
fn a_change_outside_the_cache_is_a_gap() {
    let theirs = theirs();
    let complete = Completeness::Complete { away: Vec::new() };
    let gap = Some(Uncached {
        set: sum(&theirs[..5]),
        has_skipped: true,
    });
    for (known, completeness, expected) in [
        (5, complete.clone(), None),
        (6, complete, gap),
        (4, Completeness::Partial, gap),
        (6, Completeness::Partial, None),
    ] {
        let mut case = Case::new(Some(141), &theirs[5..8], &theirs);
        case.pair.completeness = completeness;
        case.pair
            .client
            .note_uncached(PairConfig::topic(), sum(&theirs[..known]));
        assert_eq!(case.run().result().uncached, expected);
    }
    let mut case = Case::new(Some(180), &theirs[8..], &theirs);
    case.goal().may_deepen = true;
    case.pair
        .client
        .note_uncached(PairConfig::topic(), sum(&theirs[..8]));
    let deepened = Uncached {
        set: sum(&theirs[..5]),
        has_skipped: false,
    };
    assert_eq!(case.run().result().uncached, Some(deepened));
}

/// `LGT-3`.
#[test]
fn starting_over_replaces_entries_that_do_not_count_as_outside() {
    let theirs = theirs();
    let mut case = Case::new(Some(141), &theirs[5..], &theirs);
    case.order.starts_over = true;
    let result = case.run().result();
    assert_eq!(result.evicted, hashes(&theirs[5..]));
    assert_eq!(result.entries, theirs[5..]);
    assert_eq!(result.uncached.unwrap().set, sum(&theirs[..5]));
}

/// `LGT-4`.
#[test]
fn a_record_takes_no_place_and_a_small_topic_keeps_its_floor() {
    let served = [&theirs()[..], &[control(185)]].concat();
    assert_eq!(selected(&served, |_| {}), (Some(141), 5));
    let case = Case::new(Some(110), &[], &theirs()[..3]);
    assert_eq!(case.run().result().floor, Some(at(110)));
}

/// `LGT-6`.
#[test]
fn a_retracted_value_travels_for_its_label() {
    let value = chain(3).at(150).set("name", "key", Some("text"));
    let mut items = without_text(&value).items().to_vec();
    items[0] = value.items()[0].clone();
    let wire = WireEntry::from_parts(value.header_bytes().clone(), &value.signature(), items);
    let served = [osier_core::SignedEntry::parse(wire).unwrap().trust_stored()];
    let case = Case::new(Some(100), &[without_text(&value)], &served);
    assert_eq!(case.run().result().entries, served);
}

/// `LGT-5`, `VAL-18`.
#[test]
fn a_client_that_was_rolled_back_gets_the_end_of_its_other_branch() {
    let forgotten = written(CLIENT, [10]);
    let pending = written(CLIENT, [200, 201]);
    let case = Case::new(Some(100), &pending, &[&forgotten[..], &theirs()].concat());
    assert!(case.run().result().entries.contains(&forgotten[0]));
}

/// `LGT-6`, `LGT-9`.
#[test]
fn the_last_own_entry_needs_watching_only_below_the_floor() {
    let (own, theirs) = (written(CLIENT, [130]), theirs());
    let mut case = Case::new(Some(120), &own, &own);
    case.order.outbox = seq(2);
    case.pair.provider.drop_text(&own[0]);
    assert_eq!(case.run().evidence().received(), 0);
    assert!(!case.run().result().has_leftovers);

    let case = Case::new(Some(120), &own, &[&own[..], &theirs[..]].concat());
    case.pair.provider.drop_text(&theirs[9]);
    let result = case.run().result();
    assert!(result.has_leftovers);
    assert_eq!(result.erased, [], "another entry has lost its text");
}

//! The index matches a naive in-memory relay for any events in any order.

use std::collections::BTreeSet;

use osier_core::{TopicId, testing::topic};
use osier_nostr::{CommonQuery, Event, EventId, Fanout, Filter, Page, testing::Oracle};
use osier_store::{Lsn, Storage, VectorStorage, testing::SimDisk};
use proptest::{
    prelude::*,
    test_runner::{Config, RngSeed, TestCaseResult, TestRunner},
};

use super::{
    generate::{TIMES, arrange, arrival, filter_draft, history, page},
    support::{Fixture, author, dump, filter, scan, seconds, viewer},
};
use crate::{Budget, Settings};

/// Maximum events per history, for short runs and for 10,000-case runs.
const MOST: usize = 24;
const FEW: usize = 16;

/// Case count for the guaranteed properties. The others run fewer.
const CASES: u32 = 10_000;
const SOME_CASES: u32 = 1_700;

/// Shards a property into several tests to use all cores. Each history has its own store.
macro_rules! in_shares {
    ($(
        $(#[$doc:meta])*
        fn $name:ident($($pattern:pat in $strategy:expr),+ $(,)?) $body:block
    )+) => {
        $($(#[$doc])* mod $name {
            use super::*;

            const SHARES: u32 = 10;

            fn share(seed: u64) {
                let all = ($($strategy,)+);
                let mut config = cases(CASES / SHARES);
                if let RngSeed::Fixed(common) = config.rng_seed {
                    config.rng_seed = RngSeed::Fixed(common ^ (seed << 32));
                }
                let mut runner = TestRunner::new(config);
                let ran = runner.run(&all, |($($pattern,)+)| -> TestCaseResult { $body; Ok(()) });
                assert!(ran.is_ok(), "{}\n{runner}", ran.unwrap_err());
            }

            in_shares!(one 1 two 2 three 3 four 4 five 5 six 6 seven 7 eight 8 nine 9 ten 10);
        })+
    };
    ($($share:ident $seed:literal)+) => {
        $(#[test] #[ignore = "takes long"] fn $share() { share($seed); })+
    };
}

fn cases(least: u32) -> Config {
    let mut config = Config::default();
    config.cases = config.cases.max(least);
    config
}

/// A set for `{}`, one for a kind, one for an author, one for a tag.
fn settings() -> Settings {
    let by_author = format!(r#"{{"authors":["{}"],"kinds":[1,7]}}"#, author(1));
    let texts = [r#"{"kinds":[1]}"#, &by_author, r##"{"#t":["1","0"]}"##];
    // Cache counts from two matches up.
    Settings {
        compared: texts.map(filter).into(),
        cached_count_min: 2,
        ..Settings::default()
    }
}

fn items(storage: &impl Storage<Error = impl std::fmt::Debug>) -> Vec<osier_store::Item> {
    let mut items = Vec::new();
    let all = 0..storage.len().unwrap();
    storage.items(all, &mut |item| items.push(item)).unwrap();
    items
}

/// Checks a storage against a sorted vector of the expected items.
fn same_storage(
    storage: &impl Storage<Error = impl std::fmt::Debug>,
    right: &VectorStorage,
) -> Result<(), TestCaseError> {
    prop_assert_eq!(items(storage), right.as_slice());
    let length = right.as_slice().len() as u64;
    for start in 0..=length {
        for end in start..=length {
            let found = storage.summary(start..end).unwrap();
            prop_assert_eq!(found, right.summary(start..end).unwrap());
        }
        if start < length {
            prop_assert_eq!(storage.at(start).unwrap(), right.at(start).unwrap());
            let mut some = Vec::new();
            storage
                .items(start..length, &mut |item| some.push(item))
                .unwrap();
            prop_assert_eq!(
                &some[..],
                &right.as_slice()[usize::try_from(start).unwrap()..]
            );
        }
    }
    for time in 0..TIMES {
        let bound = osier_store::Bound::at_time(time);
        prop_assert_eq!(storage.rank(&bound).unwrap(), right.rank(&bound).unwrap());
    }
    Ok(())
}

/// Checks counts for the NIP-45 queries and for a single author, kind or tag.
fn same_questions(fixture: &Fixture, events: &[Event]) -> Result<(), TestCaseError> {
    let view = fixture.view();
    let nobody = viewer(&[]);
    let ids = events.iter().take(4).map(|event| event.id().to_string());
    for value in ids.chain((0..4).map(|n| author(n).to_string())) {
        let questions = CommonQuery::ALL.map(|question| question.filter_text(&value));
        let single = [
            format!(r##"{{"#p":["{value}"]}}"##),
            format!(r##"{{"#e":["{value}"]}}"##),
            format!(r#"{{"authors":["{value}"]}}"#),
            r#"{"kinds":[1]}"#.to_owned(),
        ];
        for text in questions.iter().chain(&single) {
            let asked = [filter(text)];
            for now in [0, 12] {
                let found = view.count(&asked, &nobody, seconds(now)).unwrap().count;
                prop_assert_eq!(
                    found,
                    fixture.oracle.count(&asked, &nobody, seconds(now)),
                    "{}",
                    text
                );
            }
        }
    }
    Ok(())
}

in_shares! {
    /// NOS-10, NOS-27: every plan matches a full scan in events, order and end state, for any
    /// chunking.
    fn a_plan_is_the_full_scan(
        events in history(FEW), arrival in arrival(FEW),
        requests in prop::collection::vec(
            (prop::collection::vec(filter_draft(), 1..3), prop::collection::vec(0_u8..4, 0..2),
             1_u64..9, 4_u64..22, 1_usize..9, 1_usize..30), 3),
    ) {
        let mut fixture = Fixture::with(settings());
        for entry in arrange(&events, &arrival) {
            fixture.commit(&entry);
        }
        let view = fixture.view();
        for (drafts, keys, cap, now, step, rows) in requests {
            let viewer = viewer(&keys);
            let pages: Vec<Page> =
                drafts.iter().map(|draft| page(&draft.build(&events), cap)).collect();
            let budget = Budget { events: step, bytes: 400 * step, rows };
            let (found, outcome) = scan(&view, &pages, &viewer, now, budget);
            let right = fixture.oracle.answer(&pages, &viewer, seconds(now));
            prop_assert_eq!(&found, &right.events, "{:?}", pages);
            let is_left = pages.iter().any(|page| {
                let all = fixture.oracle.matching(&page.filter, &viewer, seconds(now));
                all.into_iter().any(|event| !found.contains(event))
            });
            // A small budget may run out before looking past a full page.
            prop_assert!(!(outcome.drained && is_left), "{:?}", pages);
            prop_assert!(!outcome.more || is_left, "{:?}", pages);
            let (_, outcome) = scan(&view, &pages, &viewer, now, Budget::default());
            prop_assert_eq!((outcome.drained, outcome.more), (!is_left, is_left), "{:?}", pages);
        }
    }

    /// NOS-230: a count matches an unlimited request, and its sketch covers those events' authors.
    fn a_count_is_what_a_request_gets(
        events in history(FEW), arrival in arrival(FEW),
        requests in prop::collection::vec(
            (prop::collection::vec(filter_draft(), 1..4), prop::collection::vec(0_u8..4, 0..2),
             4_u64..22, 1_usize..30), 3),
        cached_count_min in prop::sample::select(vec![2, 2048]),
    ) {
        let mut fixture = Fixture::with(Settings { cached_count_min, ..settings() });
        for entry in arrange(&events, &arrival) {
            fixture.commit(&entry);
        }
        let view = fixture.view();
        for (drafts, keys, now, rows) in requests {
            let viewer = viewer(&keys);
            let filters: Vec<Filter> = drafts.iter().map(|draft| draft.build(&events)).collect();
            let answer = view.count(&filters, &viewer, seconds(now)).unwrap();
            let mut count = view.start_count(filters.clone(), &viewer, seconds(now));
            let in_turns = std::iter::from_fn(|| Some(count.next(rows).unwrap())).flatten().next();
            prop_assert_eq!(in_turns.as_ref(), Some(&answer), "{} rows a turn", rows);
            let right = fixture.oracle.count(&filters, &viewer, seconds(now));
            prop_assert_eq!(answer.count, right, "{:?}", filters);
            let pages: Vec<Page> = filters.iter().map(|filter| page(filter, u64::MAX)).collect();
            let (found, _) = scan(&view, &pages, &viewer, now, Budget::default());
            prop_assert_eq!(found.len() as u64, right, "{:?}", filters);
            let rule = view.snapshot().db.settings().hll_rule;
            let offset = match &filters[..] {
                [one] if one.limit().is_none() && !one.tags().is_empty() => rule.offset(one),
                _ => None,
            };
            let sketch = offset.map(|offset| {
                let mut sketch = osier_nostr::Sketch::empty();
                for event in &found {
                    rule.add(&mut sketch, offset, &event.pubkey());
                }
                sketch
            });
            // A cached sketch may include removed events.
            let both = sketch.clone().zip(answer.sketch.clone()).map(|(mut both, found)| {
                both.merge(&found);
                both
            });
            prop_assert_eq!(&answer.sketch, &both);
            prop_assert!(cached_count_min == 2 || answer.sketch == sketch);
        }
        same_questions(&fixture, &events)?;
    }

    /// NOS-10, NOS-248: a subscriber from the start gets each stored match once. Any other event it
    /// got has since been hidden.
    fn stored_is_live(
        events in history(FEW), arrival in arrival(FEW),
        requests in prop::collection::vec(
            (prop::collection::vec(filter_draft(), 1..3), prop::collection::vec(0_u8..4, 0..2)), 3),
        now in 4_u64..22,
    ) {
        let mut fixture = Fixture::new();
        let mut fanout = Fanout::new();
        let mut asked = Vec::new();
        for (at, (drafts, keys)) in requests.iter().enumerate() {
            let filters = drafts.iter().map(|draft| draft.build(&events).with_limit(None));
            let filters: Vec<Filter> = filters.collect();
            fanout.insert(at, filters.iter().cloned());
            asked.push((filters, viewer(keys)));
        }
        let mut told: Vec<Vec<Event>> = vec![Vec::new(); asked.len()];
        for (entry, lsn) in arrange(&events, &arrival).into_iter().zip(1..) {
            fixture.commit(&entry);
            let fresh = fixture.index.fresh(topic(), Lsn::new(lsn), seconds(now));
            for event in fresh.unwrap().unwrap().events {
                for at in fanout.matching(&event) {
                    if asked[at].1.sees(&event) {
                        told[at].push(event.clone());
                    }
                }
            }
        }
        let view = fixture.view();
        for ((filters, viewer), mut told) in asked.into_iter().zip(told) {
            let pages: Vec<Page> = filters.iter().map(|filter| page(filter, u64::MAX)).collect();
            let (found, _) = scan(&view, &pages, &viewer, now, Budget::default());
            let found: BTreeSet<EventId> = found.iter().map(Event::id).collect();
            let count = told.len();
            told.retain(|event| fixture.oracle.fate(event, seconds(now)).is_none());
            let live: BTreeSet<EventId> = told.iter().map(Event::id).collect();
            prop_assert_eq!(live.len(), told.len(), "each once, of {}", count);
            prop_assert_eq!(&live, &found, "{:?}", filters);
        }
    }

    /// NOS-27, NOS-101: deletions, replacements, expirations and requests to vanish converge. The
    /// index agrees with the log and depends only on the event set, not on order or topics. Fresh
    /// events fan out once.
    fn any_order_of_arrival_gives_the_same_index(
        events in history(FEW), one in arrival(FEW), two in arrival(FEW), three in arrival(FEW),
        purge in any::<bool>(),
    ) {
        let mut first = Fixture::with(settings());
        let mut told: Vec<EventId> = Vec::new();
        for (entry, lsn) in arrange(&events, &one).into_iter().zip(1..) {
            first.commit(&entry);
            let fresh = first.fresh(lsn, 0);
            prop_assert!(fresh.iter().all(|id| entry.iter().any(|event| event.id() == *id)));
            told.extend(fresh);
        }
        told.sort_unstable();
        let length = told.len();
        told.dedup();
        prop_assert_eq!(told.len(), length, "each once");
        let mut second = Fixture::with(settings());
        for entry in arrange(&events, &two) {
            second.commit(&entry);
        }
        // In two topics, from a disk, and purged between two entries.
        let disk = SimDisk::new();
        let mut third = Fixture::on(&disk, settings());
        for (at, entry) in arrange(&events, &three).into_iter().enumerate() {
            let position = TopicId::from_bytes([u8::from(at % 2 == 0); 32]);
            third.commit_in(position, &entry);
            if purge && at == 2 {
                third.index.purge(seconds(12)).unwrap();
            }
        }
        if purge {
            for fixture in [&first, &second, &third] {
                fixture.index.purge(seconds(12)).unwrap();
            }
        }
        for fixture in [&first, &second, &third] {
            let shown = fixture.ids("{}", &viewer(&[0, 1, 2, 3]), 12);
            let everything = filter("{}");
            let right = fixture.oracle.matching(&everything, &viewer(&[0, 1, 2, 3]), seconds(12));
            let right: Vec<EventId> = right.into_iter().map(Event::id).collect();
            prop_assert_eq!(shown, right);
        }
        // Only positions depend on log order.
        let without_places = |fixture: &Fixture| {
            let mut dump = dump(&fixture.view());
            dump.remove("copy");
            let events = dump.get_mut("event").unwrap();
            for (_, row) in events.iter_mut() {
                row.truncate(15);
            }
            dump
        };
        prop_assert_eq!(without_places(&first), without_places(&second));
        prop_assert_eq!(without_places(&first), without_places(&third));
        first.check();
    }
}

proptest! {
    #![proptest_config(cases(SOME_CASES))]

    /// NOS-80: materialised and indexed sets both hold exactly the visible matches.
    #[test]
    #[ignore = "takes long"]
    fn records_list_the_events_that_can_be_fetched(
        events in history(MOST), arrival in arrival(MOST),
        requests in prop::collection::vec(
            (filter_draft(), 0_u8..6, prop::collection::vec(0_u8..4, 0..2), 4_u64..22,
             1_usize..30), 6),
    ) {
        let settings = settings();
        let compared = settings.compared.clone();
        let mut fixture = Fixture::with(settings);
        for entry in arrange(&events, &arrival) {
            fixture.commit(&entry);
        }
        let view = fixture.view();
        for (draft, shape, keys, now, rows) in requests {
            let viewer = viewer(&keys);
            let any = draft.build(&events);
            let filter = match (shape, compared.get(usize::from(shape))) {
                (3, _) => Filter::default(),
                (_, Some(own)) => own.clone(),
                _ => any.clone(),
            };
            let filter = filter.with_since(any.since()).with_until(any.until());
            let right = fixture.oracle.records(&filter, &viewer, seconds(now));
            let found = view.records(&filter, &viewer, seconds(now), 1000).unwrap();
            same_storage(&found, &right)?;
            let mut records = view.start_records(filter.clone(), &viewer, seconds(now), 1000);
            let found = std::iter::from_fn(|| Some(records.next(rows).unwrap())).flatten().next();
            same_storage(&found.unwrap(), &right)?;
            if right.as_slice().len() > 2 {
                let few = view.records(&filter, &viewer, seconds(now), 2).unwrap();
                prop_assert!(few.len().unwrap() > 2, "never cut to what is allowed");
            }
        }
    }

    /// NOS-101: a rebuild matches the incrementally built index.
    #[test]
    #[ignore = "takes long"]
    fn a_rebuilt_index_is_the_same(events in history(MOST), arrival in arrival(MOST)) {
        let mut fixture = Fixture::with(settings());
        for entry in arrange(&events, &arrival) {
            fixture.commit(&entry);
        }
        let before = dump(&fixture.view());
        fixture.vouch_again();
        // Entries are examined before the transaction first, then inside it.
        fixture.index.rebuild(&mut |_, _| {}).unwrap();
        prop_assert_eq!(dump(&fixture.view()), before);
        fixture.check();
    }

    /// NOS-32: admission matches the oracle, and admitted events are visible.
    #[test]
    fn admission_matches_the_oracle(
        events in history(MOST), arrival in arrival(MOST), now in 4_u64..22,
    ) {
        let mut fixture = Fixture::new();
        let entries = arrange(&events, &arrival);
        let (known, asked) = entries.split_at(entries.len() / 2);
        for entry in known {
            fixture.commit(entry);
        }
        let view = fixture.view();
        let oracle: &Oracle = &fixture.oracle;
        for event in asked.iter().flatten() {
            let answer = view.admit(event, seconds(now)).unwrap().answer();
            let right = oracle.clone().publish(event, seconds(now));
            let expected = Some(right).filter(|published| *published != osier_nostr::Published::Stored);
            prop_assert_eq!(answer, expected);
        }
    }
}

//! Differential tests against the `negentropy` crate.
//!
//! Properties: (1) every pairing of the two engines finds exactly the set difference, each id once;
//! (2) all pairings send the same bytes; (3) equal sets end in one round; (4) no frame exceeds its
//! limit; (5) a window reconciles like the set it contains; (6) a larger first split gives the same
//! result.

use osier_reconcile::{
    BUCKETS_MAX, Bound, FrameLimit, Initiator, Item, Opening, Responder, SubRange, VectorStorage,
};
use proptest::prelude::*;

use crate::support::{Engine, Sets, assert_difference, cases, limit, run, run_ours};

const PAIRINGS: [(Engine, Engine); 4] = [
    (Engine::Ours, Engine::Ours),
    (Engine::Ours, Engine::Crate),
    (Engine::Crate, Engine::Ours),
    (Engine::Crate, Engine::Crate),
];

fn limits() -> impl Strategy<Value = FrameLimit> {
    prop::sample::select(vec![0, 4096, 4767, 65_536]).prop_map(limit)
}

fn counts() -> impl Strategy<Value = u64> {
    prop_oneof![0_u64..40, 0_u64..2_000]
}

/// Timestamps from all equal to all distinct, up to the maximum.
fn times() -> impl Strategy<Value = u64> {
    prop::sample::select(vec![1, 3, 1_000, u64::MAX - 1])
}

prop_compose! {
    fn sets()(
        seed: u64,
        shared in counts(),
        left in counts(),
        right in counts(),
        times in times(),
    ) -> Sets {
        Sets::new(seed, shared, left, right, times)
    }
}

proptest! {
    #![proptest_config(cases(48))]

    /// `REC-204`.
    #[test]
    fn every_pairing_sends_the_same_frames_and_finds_the_difference(
        sets in sets(),
        asking in limits(),
        answering in limits(),
    ) {
        let opening = Opening::new(asking);
        let outcomes = PAIRINGS.map(|(initiator, responder)| {
            run(&sets, (initiator, &opening), (responder, answering))
        });
        for outcome in &outcomes {
            assert_difference(&sets, outcome);
            prop_assert_eq!(&outcome.frames, &outcomes[3].frames);
        }
    }

    #[test]
    fn equal_sets_end_in_one_round(
        seed: u64,
        count in counts(),
        times in times(),
        limit in limits(),
    ) {
        let sets = Sets::new(seed, count, 0, 0, times);
        for (initiator, responder) in PAIRINGS {
            let outcome = run(&sets, (initiator, &Opening::new(limit)), (responder, limit));
            prop_assert_eq!(outcome.rounds, 1);
            assert_difference(&sets, &outcome);
        }
    }

    #[test]
    fn a_larger_first_split_finds_the_same(
        sets in sets(),
        limit in limits(),
        buckets in 0..=BUCKETS_MAX + 1,
    ) {
        let opening = Opening { buckets, ..Opening::new(limit) };
        for responder in [Engine::Ours, Engine::Crate] {
            let outcome = run(&sets, (Engine::Ours, &opening), (responder, limit));
            assert_difference(&sets, &outcome);
        }
    }

    #[test]
    fn a_window_is_reconciled_as_the_set_that_it_holds(
        sets in sets(),
        limit in limits(),
        from in 0_u64..1_000,
        until in 0_u64..1_000,
    ) {
        let lower = Bound::at_time(from);
        let upper = Bound::at_time(until);
        let inside = |item: &&Item| !item.is_below(&lower) && item.is_below(&upper);
        let part = |set: &VectorStorage| -> VectorStorage {
            set.as_slice().iter().filter(inside).copied().collect()
        };
        let parts = Sets { left: part(&sets.left), right: part(&sets.right) };
        let expected = run_ours(&parts, limit);

        let left = SubRange::new(&sets.left, &lower, &upper).unwrap();
        let right = SubRange::new(&sets.right, &lower, &upper).unwrap();
        let (mut initiator, mut frame) = Initiator::start(&left, limit).unwrap();
        let mut responder = Responder::new(limit);
        let mut frames = Vec::new();
        loop {
            let reply = responder.answer(&right, &frame).unwrap();
            let progress = initiator.reconcile(&left, &reply).unwrap();
            frames.extend([frame, reply]);
            match progress.next {
                Some(next) => frame = next,
                None => break,
            }
        }
        prop_assert_eq!(frames, expected.frames);
    }
}

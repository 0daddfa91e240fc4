//! The quick responder over a chunked storage, as the relay uses it (`REC-204`).

use std::{convert::Infallible, ops::Range};

use osier_reconcile::{
    Bound, FrameLimit, Item, MemoryInitiator, Responder, Split, Storage, Summary, VectorStorage,
};
use proptest::prelude::*;

use crate::support::{Sets, cases, limit};

/// A vector with evenly spaced seams.
struct Seamed<'s>(&'s VectorStorage, u64);

impl Storage for Seamed<'_> {
    type Error = Infallible;

    fn len(&self) -> Result<u64, Infallible> {
        Storage::len(self.0)
    }

    fn summary(&self, ranks: Range<u64>) -> Result<Summary, Infallible> {
        self.0.summary(ranks)
    }

    fn at(&self, rank: u64) -> Result<Item, Infallible> {
        self.0.at(rank)
    }

    fn items(&self, ranks: Range<u64>, each: &mut dyn FnMut(Item)) -> Result<(), Infallible> {
        self.0.items(ranks, each)
    }

    fn rank(&self, bound: &Bound) -> Result<u64, Infallible> {
        self.0.rank(bound)
    }

    fn seam(&self, rank: u64) -> Result<Option<(u64, Bound)>, Infallible> {
        let near = (rank + self.1 / 2) / self.1 * self.1;
        if near == 0 || near >= self.len()? {
            return Ok(None);
        }
        let bound = Bound::between(&self.0.at(near - 1)?, &self.0.at(near)?);
        Ok(Some((near, bound)))
    }
}

/// Runs the reference initiator against a quick responder. Returns rounds and differences.
fn run(sets: &Sets, limit: FrameLimit, chunk: u64) -> (u32, [Vec<[u8; 32]>; 2]) {
    let (mut initiator, mut frame) =
        MemoryInitiator::start(sets.left.as_slice(), limit).expect("the crate starts");
    let mut responder = Responder::new(limit).with_split(Split::QuickResponder);
    let mut have = Vec::new();
    let mut need = Vec::new();
    loop {
        let set = Seamed(&sets.right, chunk);
        let reply = responder.answer(&set, &frame).expect("an honest frame");
        let progress = initiator.reconcile(&reply).expect("an honest reply");
        have.extend(progress.have);
        need.extend(progress.need);
        match progress.next {
            Some(next) => frame = next,
            None => break,
        }
    }
    let sorted = |mut ids: Vec<[u8; 32]>| {
        ids.sort_unstable();
        ids.dedup();
        ids
    };
    (responder.rounds(), [sorted(have), sorted(need)])
}

fn difference(of: &VectorStorage, other: &VectorStorage) -> Vec<[u8; 32]> {
    let only = of.as_slice().iter();
    let only = only.filter(|item| other.as_slice().binary_search(item).is_err());
    let mut ids: Vec<[u8; 32]> = only.map(|item| item.id).collect();
    ids.sort_unstable();
    ids
}

/// A million items take about a second to make and sort.
#[test]
fn few_differences_take_two_rounds_at_any_size() {
    for count in [100_000, 1_000_000] {
        let sets = Sets::new(3, count, 5, 5, 1 << 40);
        let (rounds, found) = run(&sets, limit(65_536), 384);
        assert_eq!(found.map(|ids| ids.len()), [5, 5]);
        assert_eq!(rounds, 2, "at {count}");
    }
}

proptest! {
    #![proptest_config(cases(64))]

    #[test]
    fn the_difference_is_found_for_any_chunk_boundaries(
        seed: u64,
        shared in 0_u64..30_000,
        (left, right) in (0_u64..200, 0_u64..200),
        times in prop::sample::select(vec![1, 1_000, 1 << 40]),
        chunk in 1_u64..1_000,
        bytes in prop::sample::select(vec![0, 4096, 65_536]),
    ) {
        let sets = Sets::new(seed, shared, left, right, times);
        let (_, found) = run(&sets, limit(bytes), chunk);
        let expected =
            [difference(&sets.left, &sets.right), difference(&sets.right, &sets.left)];
        prop_assert_eq!(found, expected);
    }
}

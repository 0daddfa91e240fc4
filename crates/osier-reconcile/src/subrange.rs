//! A window of a storage.

use std::ops::Range;

use crate::{Bound, Item, Storage, Summary};

/// The items of a storage between two bounds.
///
/// The window is not sent on the wire. Both sides must agree on it, or items outside it show up as
/// differences.
#[derive(Debug)]
pub struct SubRange<'a, S: ?Sized> {
    inner: &'a S,
    // Ranks of the inner storage; start <= end.
    start: u64,
    end: u64,
}

impl<'a, S: Storage + ?Sized> SubRange<'a, S> {
    /// The window `lower..upper`, which is empty if the bounds are inverted.
    pub fn new(inner: &'a S, lower: &Bound, upper: &Bound) -> Result<Self, S::Error> {
        let start = inner.rank(lower)?;
        let end = inner.rank(upper)?.max(start);
        Ok(Self { inner, start, end })
    }

    fn inner_ranks(&self, ranks: &Range<u64>) -> Range<u64> {
        let start = self.inner_rank(ranks.start);
        start..self.inner_rank(ranks.end).max(start)
    }

    fn inner_rank(&self, rank: u64) -> u64 {
        self.start.saturating_add(rank).min(self.end)
    }
}

impl<S: Storage + ?Sized> Storage for SubRange<'_, S> {
    type Error = S::Error;

    fn len(&self) -> Result<u64, S::Error> {
        Ok(self.end - self.start)
    }

    fn summary(&self, ranks: Range<u64>) -> Result<Summary, S::Error> {
        self.inner.summary(self.inner_ranks(&ranks))
    }

    fn at(&self, rank: u64) -> Result<Item, S::Error> {
        self.inner.at(self.inner_rank(rank))
    }

    fn items(&self, ranks: Range<u64>, each: &mut dyn FnMut(Item)) -> Result<(), S::Error> {
        self.inner.items(self.inner_ranks(&ranks), each)
    }

    fn rank(&self, bound: &Bound) -> Result<u64, S::Error> {
        let rank = self.inner.rank(bound)?;
        Ok(rank.clamp(self.start, self.end) - self.start)
    }

    fn seam(&self, rank: u64) -> Result<Option<(u64, Bound)>, S::Error> {
        let seam = self.inner.seam(self.inner_rank(rank))?;
        let inside = seam.filter(|(rank, _)| (self.start..=self.end).contains(rank));
        Ok(inside.map(|(rank, bound)| (rank - self.start, bound)))
    }
}

//! The interface between an exchange and its set.

use std::{error::Error, ops::Range};

use crate::{Bound, Item, Summary};

/// A sorted set, addressed by rank: the item at rank 0 is the smallest.
///
/// A storage must be an immutable snapshot without duplicates. Callers pass ranks up to
/// [`Storage::len`] and no inverted ranges.
///
/// A frame with `r` ranges costs `r` ranks and at most `17 r + 1` summaries. Items are read only to
/// be sent or compared with received ids.
pub trait Storage {
    type Error: Error + 'static;

    fn len(&self) -> Result<u64, Self::Error>;

    fn is_empty(&self) -> Result<bool, Self::Error> {
        Ok(self.len()? == 0)
    }

    /// Count and sum of the items at `ranks`.
    fn summary(&self, ranks: Range<u64>) -> Result<Summary, Self::Error>;

    /// The item at `rank`, which is below [`Storage::len`].
    fn at(&self, rank: u64) -> Result<Item, Self::Error>;

    /// Calls `each` for every item at `ranks`, in ascending order.
    fn items(&self, ranks: Range<u64>, each: &mut dyn FnMut(Item)) -> Result<(), Self::Error>;

    /// The number of items below `bound`.
    fn rank(&self, bound: &Bound) -> Result<u64, Self::Error>;

    /// The rank and bound of a chunk boundary near `rank`, if the storage has chunks. Summaries
    /// between such boundaries need no item reads.
    fn seam(&self, _rank: u64) -> Result<Option<(u64, Bound)>, Self::Error> {
        Ok(None)
    }
}

impl<S: Storage + ?Sized> Storage for &S {
    type Error = S::Error;

    fn len(&self) -> Result<u64, S::Error> {
        (**self).len()
    }

    fn summary(&self, ranks: Range<u64>) -> Result<Summary, S::Error> {
        (**self).summary(ranks)
    }

    fn at(&self, rank: u64) -> Result<Item, S::Error> {
        (**self).at(rank)
    }

    fn items(&self, ranks: Range<u64>, each: &mut dyn FnMut(Item)) -> Result<(), S::Error> {
        (**self).items(ranks, each)
    }

    fn rank(&self, bound: &Bound) -> Result<u64, S::Error> {
        (**self).rank(bound)
    }

    fn seam(&self, rank: u64) -> Result<Option<(u64, Bound)>, S::Error> {
        (**self).seam(rank)
    }
}

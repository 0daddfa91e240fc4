//! A time window of an indexed set, with a few items removed and added in memory (`NOS-80`).

use std::ops::Range;

use osier_store::{Bound, Item, RangeSet, Storage, Summary, ViewError};

use crate::query::cursor::Window;

#[derive(Debug)]
pub(crate) struct Overlay {
    base: RangeSet,
    /// A range of ranks in `base`.
    window: Range<u64>,
    /// Removed items, each with its rank in the window and the summary of its predecessors here.
    removed: Vec<(u64, Item, Summary)>,
    /// Added items, each with its rank in the result and the summary of its predecessors here.
    added: Vec<(u64, Item, Summary)>,
}

/// A position in the result, as the number of preceding items from each source.
struct Position {
    base: u64,
    removed: usize,
    added: usize,
}

impl Overlay {
    pub(crate) fn new(base: RangeSet, window: Window) -> Result<Self, ViewError> {
        let start = base.rank(&Bound::at_time(window.since.get()))?;
        let end = base
            .rank(&Bound::at_time(window.until.get() + 1))?
            .max(start);
        Ok(Self {
            base,
            window: start..end,
            removed: Vec::new(),
            added: Vec::new(),
        })
    }

    pub(crate) fn base_contains(&self, item: &Item) -> Result<bool, redb::Error> {
        Ok(self.base.from(item, 1)?.first() == Some(item))
    }

    /// Removes an item of the window. Call in ascending order, before any insertion.
    pub(crate) fn remove(&mut self, item: Item) -> Result<(), ViewError> {
        let rank = self.base.rank(&Bound::at_item(&item))? - self.window.start;
        let before = sum(&self.removed, self.removed.len());
        self.removed.push((rank, item, before));
        Ok(())
    }

    /// Adds an item that `base` lacks. Call in ascending order.
    pub(crate) fn insert(&mut self, item: Item) -> Result<(), ViewError> {
        let rank = self.rank(&Bound::at_item(&item))?;
        let before = sum(&self.added, self.added.len());
        self.added.push((rank, item, before));
        Ok(())
    }

    /// The number of items in memory.
    pub(crate) fn held(&self) -> u64 {
        (self.removed.len() + self.added.len()) as u64
    }

    fn position(&self, rank: u64) -> Position {
        let added = self.added.partition_point(|(own, ..)| *own < rank);
        let cached = rank - added as u64;
        let is_before =
            |(at, (own, ..)): (usize, &(u64, Item, Summary))| own - (at as u64) < cached;
        // Ranks among the remaining items never decrease, so this is a prefix.
        let removed = self
            .removed
            .iter()
            .enumerate()
            .take_while(|removal| is_before(*removal))
            .count();
        Position {
            base: cached + removed as u64,
            removed,
            added,
        }
    }

    /// Converts a bound's rank in the base to its rank in the result.
    fn shifted(&self, base: u64, bound: &Bound) -> u64 {
        let Range { start, end } = self.window;
        let below = |list: &[(u64, Item, Summary)]| {
            list.partition_point(|(_, item, _)| item.is_below(bound)) as u64
        };
        base.clamp(start, end) - start - below(&self.removed) + below(&self.added)
    }

    fn before(&self, rank: u64) -> Result<Summary, ViewError> {
        let position = self.position(rank);
        let start = self.window.start;
        let base = self
            .base
            .summary(start..(start + position.base).min(self.window.end))?;
        Ok(base - sum(&self.removed, position.removed) + sum(&self.added, position.added))
    }
}

/// The summary of the first `count` items.
fn sum(list: &[(u64, Item, Summary)], count: usize) -> Summary {
    let Some((_, item, before)) = count.checked_sub(1).and_then(|last| list.get(last)) else {
        return Summary::EMPTY;
    };
    let mut sum = *before;
    sum.insert(&item.id);
    sum
}

impl Storage for Overlay {
    type Error = ViewError;

    fn len(&self) -> Result<u64, ViewError> {
        let base = self.window.end - self.window.start;
        Ok(base - self.removed.len() as u64 + self.added.len() as u64)
    }

    fn summary(&self, ranks: Range<u64>) -> Result<Summary, ViewError> {
        Ok(self.before(ranks.end)? - self.before(ranks.start)?)
    }

    fn at(&self, rank: u64) -> Result<Item, ViewError> {
        let position = self.position(rank);
        if let Some((_, item, _)) = self
            .added
            .get(position.added)
            .filter(|(own, ..)| *own == rank)
        {
            return Ok(*item);
        }
        let mut base = position.base;
        for (own, ..) in self.removed.iter().skip(position.removed) {
            if *own != base {
                break;
            }
            base += 1;
        }
        self.base.at(self.window.start + base)
    }

    fn items(&self, ranks: Range<u64>, each: &mut dyn FnMut(Item)) -> Result<(), ViewError> {
        let from = self.position(ranks.start);
        let to = self.position(ranks.end);
        let start = self.window.start;
        let mut added = self.added[from.added..to.added]
            .iter()
            .map(|(_, item, _)| *item)
            .peekable();
        let mut removed = self
            .removed
            .iter()
            .skip(from.removed)
            .map(|(rank, ..)| *rank)
            .peekable();
        let mut rank = from.base;
        self.base
            .items(start + from.base..start + to.base, &mut |item| {
                let left_out = removed.next_if_eq(&rank).is_some();
                rank += 1;
                if !left_out {
                    while let Some(other) = added.next_if(|other| *other < item) {
                        each(other);
                    }
                    each(item);
                }
            })?;
        added.for_each(each);
        Ok(())
    }

    fn rank(&self, bound: &Bound) -> Result<u64, ViewError> {
        Ok(self.shifted(self.base.rank(bound)?, bound))
    }

    fn seam(&self, rank: u64) -> Result<Option<(u64, Bound)>, ViewError> {
        let seam = self
            .base
            .seam(self.window.start + self.position(rank).base)?;
        let inside = seam.filter(|(rank, _)| self.window.contains(rank));
        Ok(inside.map(|(rank, bound)| (self.shifted(rank, &bound), bound)))
    }
}

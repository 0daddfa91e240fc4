//! Pages in causal order: each entry follows the held entries that it references.
//!
//! The log is walked in order of arrival, and an entry that references a later one waits for it. A
//! listing has a fixed end, so concurrent arrivals are neither skipped nor repeated. The next page
//! restarts the walk at the first entry that still waits.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use osier_core::{Entry, Verified, WireEntry};
use osier_session::{LogPage, Lsn, StorePoint, View};

use crate::{
    error::{Error, Result},
    page::{PAGE_BYTES_MAX, Page, stored, within_log},
    position::Position,
};

/// Entries read from the log at once.
const READ_ENTRIES: usize = 256;

/// Entries that may wait for later ones, at about 100 bytes each. Beyond it the listing fails.
const WAITING_MAX: usize = 500_000;

/// A cursor for [`Order::Causal`](crate::Order::Causal).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CausalMark {
    /// All entries released by this position or earlier ones have been returned.
    shown: Lsn,
    /// How many of the entries released by the next position have been returned.
    skip: u64,
    /// No entry up to this position still waits.
    settled: Lsn,
    /// The end of the listing.
    end: Lsn,
    /// What retention had removed when the listing began.
    pruned: u64,
}

/// The text is not a [`CausalMark`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a place in causal order; use the one that the page before gave")]
pub struct CausalMarkTextInvalid(String);

impl CausalMark {
    /// Before every entry.
    pub const START: Self = Self {
        shown: Lsn::START,
        skip: 0,
        settled: Lsn::START,
        end: Lsn::START,
        pruned: 0,
    };

    /// Continues this listing, or starts the next one if it has ended.
    fn resume(self, now: StorePoint) -> Result<Self> {
        if self.shown >= self.end {
            return Ok(Self {
                skip: 0,
                settled: self.shown,
                end: now.last,
                pruned: now.pruned,
                ..self
            });
        }
        let waits = self.settled < self.shown || self.skip > 0;
        if waits && self.pruned != now.pruned {
            let why = "history was pruned while it was listed; begin the listing again";
            return Err(Error::Causal(why));
        }
        Ok(self)
    }
}

impl fmt::Display for CausalMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = self.shown.get();
        let settled = self.settled.get();
        let end = self.end.get();
        write!(f, "{shown}-{}-{settled}-{end}-{}", self.skip, self.pruned)
    }
}

impl FromStr for CausalMark {
    type Err = CausalMarkTextInvalid;

    fn from_str(text: &str) -> std::result::Result<Self, CausalMarkTextInvalid> {
        let invalid = || CausalMarkTextInvalid(text.chars().take(100).collect());
        let numbers: std::result::Result<Vec<u64>, _> = text.split('-').map(str::parse).collect();
        let [shown, skip, settled, end, pruned] = numbers.map_err(|_| invalid())?[..] else {
            return Err(invalid());
        };
        let mark = Self {
            shown: Lsn::new(shown),
            skip,
            settled: Lsn::new(settled),
            end: Lsn::new(end),
            pruned,
        };
        let in_order = mark.settled <= mark.shown && mark.shown <= mark.end;
        in_order.then_some(mark).ok_or_else(invalid)
    }
}

pub(crate) fn page(view: &dyn View, after: CausalMark, limit: usize) -> Result<Page> {
    within_log(view, Position::new(after.end))?;
    let mut mark = after.resume(view.point())?;
    let mut walk = Walk::default();
    let mut page = PageBuilder::new(limit);
    let mut at = mark.settled;
    while at < mark.end {
        let read: LogPage = view
            .log(at, READ_ENTRIES, PAGE_BYTES_MAX)
            .map_err(Error::read)?;
        for (place, wire) in read.entries {
            if place > mark.end {
                break;
            }
            let ready = walk.arrive(view, place, &wire, mark.end)?;
            at = place;
            if place <= mark.shown {
                continue;
            }
            let taken = page.take(view, &ready, mark.skip)?;
            if taken < ready.len() {
                // `settled` stays, so the next page's walk finds the rest of `ready` again.
                mark.skip = taken as u64;
                return Ok(page.into_page(mark, false));
            }
            mark.shown = place;
            mark.skip = 0;
            mark.settled = walk.waiting.keys().next().copied().map_or(place, before);
            if page.is_full() {
                let done = mark.shown >= view.point().last;
                return Ok(page.into_page(mark, done));
            }
        }
        if read.done {
            break;
        }
    }
    // Any positions that the walk did not meet have been pruned.
    mark.shown = mark.end;
    mark.settled = mark.end;
    let done = mark.end >= view.point().last;
    Ok(page.into_page(mark, done))
}

struct PageBuilder {
    entries: Vec<Verified<Entry>>,
    bytes: usize,
    limit: usize,
}

impl PageBuilder {
    fn new(limit: usize) -> Self {
        Self {
            entries: Vec::new(),
            bytes: 0,
            limit,
        }
    }

    fn is_full(&self) -> bool {
        self.entries.len() >= self.limit || self.bytes >= PAGE_BYTES_MAX
    }

    /// Adds `ready[skip..]` until the page is full. Returns the index reached.
    fn take(&mut self, view: &dyn View, ready: &[Lsn], skip: u64) -> Result<usize> {
        let skip = usize::try_from(skip).unwrap_or(usize::MAX);
        for (index, place) in ready.iter().enumerate().skip(skip) {
            if self.is_full() {
                return Ok(index);
            }
            let read = view.log(before(*place), 1, 1).map_err(Error::read)?;
            for (_, wire) in read.entries {
                self.bytes += wire.size();
                self.entries.push(stored(wire)?);
            }
        }
        Ok(ready.len())
    }

    fn into_page(self, mark: CausalMark, done: bool) -> Page {
        let entries = self.entries.into_iter().map(|entry| (None, entry));
        Page {
            entries: entries.collect(),
            next: crate::page::Order::Causal { after: mark },
            done,
        }
    }
}

/// The wait graph, by log position.
#[derive(Debug, Default)]
struct Walk {
    waiting: BTreeMap<Lsn, BTreeSet<Lsn>>,
    waited_for: BTreeMap<Lsn, Vec<Lsn>>,
}

impl Walk {
    /// Visits the next entry and returns the positions that it releases, in order.
    fn arrive(
        &mut self,
        view: &dyn View,
        place: Lsn,
        wire: &WireEntry,
        end: Lsn,
    ) -> Result<Vec<Lsn>> {
        let entry = stored(wire.clone())?;
        let mut missing = BTreeSet::new();
        for link in entry.header().links() {
            let held = view.place(&link).map_err(Error::read)?;
            let later = |held: &Lsn| *held <= end && (*held > place || self.waits(*held));
            missing.extend(held.filter(later));
        }
        if missing.is_empty() {
            return Ok(self.release(place));
        }
        for link in &missing {
            self.waited_for.entry(*link).or_default().push(place);
        }
        self.waiting.insert(place, missing);
        if self.waiting.len() > WAITING_MAX {
            let why = "too many entries came before what they name; read in order of arrival";
            return Err(Error::Causal(why));
        }
        Ok(Vec::new())
    }

    fn waits(&self, place: Lsn) -> bool {
        self.waiting.contains_key(&place)
    }

    /// Releases a position and, transitively, the entries that waited only for it.
    fn release(&mut self, place: Lsn) -> Vec<Lsn> {
        let mut ready = vec![place];
        let mut next = 0;
        while let Some(shown) = ready.get(next).copied() {
            next += 1;
            for waiter in self.waited_for.remove(&shown).unwrap_or_default() {
                let Some(missing) = self.waiting.get_mut(&waiter) else {
                    continue;
                };
                missing.remove(&shown);
                if missing.is_empty() {
                    self.waiting.remove(&waiter);
                    ready.push(waiter);
                }
            }
        }
        ready
    }
}

const fn before(place: Lsn) -> Lsn {
    Lsn::new(place.get().saturating_sub(1))
}

#[cfg(test)]
mod tests;

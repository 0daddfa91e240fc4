//! Streams of candidates, newest first, then lowest id (`NOS-202`).
//!
//! Between calls a cursor holds only its read-ahead rows and no disk pages, so thousands are cheap.

use std::{collections::VecDeque, sync::Arc, task::Poll};

use osier_nostr::{EventId, EventKind, Seconds, nip::nip01::Version};
use osier_store::{Item, RangeSet};

use crate::{
    layout::{
        key::{self, Facet, FacetKey},
        row::{EventRow, FacetRow, damaged},
    },
    limit,
    offload::cursor::OffloadedCursor,
    query::{view::Snapshot, work_budget::WorkBudget},
};

/// An event that may match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub(crate) version: Version,
    /// `None` if it comes from a set, which stores only time and id.
    pub(crate) row: Option<FacetRow>,
    /// Whether it is known to match and be visible without loading the event.
    pub(crate) is_certain: bool,
}

/// An inclusive time range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Window {
    pub(crate) since: Seconds,
    pub(crate) until: Seconds,
}

impl Window {
    pub(crate) const ALL: Self = Self {
        since: Seconds::ZERO,
        until: Seconds::MAX,
    };

    pub(crate) fn contains(&self, time: Seconds) -> bool {
        self.since <= time && time <= self.until
    }

    /// The first and last key of a facet in this window.
    pub(crate) fn keys(&self, facet: &Facet) -> (FacetKey, FacetKey) {
        let from = key::facet(facet, self.until, &[0; 32]);
        (from, key::facet(facet, self.since, &[0xff; 32]))
    }
}

/// The sorted kinds to accept; `None` accepts all.
pub(crate) type Kinds = Option<Arc<[EventKind]>>;

#[derive(Debug)]
pub(crate) enum Cursor {
    Facet(FacetCursor),
    Set(Box<SetCursor>),
    Offloaded(OffloadedCursor),
    /// Results of point lookups, in reverse order.
    List(Vec<Candidate>),
}

impl Cursor {
    /// Sorts `candidates` into a cursor.
    pub(crate) fn list(mut candidates: Vec<Candidate>) -> Self {
        candidates.sort_unstable_by_key(|candidate| std::cmp::Reverse(candidate.version));
        Self::List(candidates)
    }

    pub(crate) fn next(
        &mut self,
        snapshot: &Snapshot,
        budget: &mut WorkBudget,
    ) -> Poll<Result<Option<Candidate>, redb::Error>> {
        match self {
            Self::Facet(cursor) => cursor.next(snapshot, budget),
            Self::Set(cursor) => cursor.next(budget),
            Self::Offloaded(cursor) => cursor.next(snapshot, budget),
            Self::List(list) => Poll::Ready(Ok(list.pop())),
        }
    }
}

#[derive(Debug)]
pub(crate) struct FacetCursor {
    from: FacetKey,
    to: FacetKey,
    kinds: Kinds,
    is_certain: bool,
    ahead: VecDeque<Candidate>,
    /// Rows per read.
    step: usize,
    /// Read-ahead capacity. It grows with use, because a request may have thousands of cursors that
    /// yield little.
    room: usize,
    is_done: bool,
}

impl FacetCursor {
    pub(crate) fn new(facet: &Facet, window: Window, kinds: Kinds, is_certain: bool) -> Self {
        let (from, to) = window.keys(facet);
        Self {
            from,
            to,
            kinds,
            is_certain,
            ahead: VecDeque::new(),
            step: limit::CURSOR_ROWS_MIN,
            room: limit::CURSOR_ROWS_MIN,
            is_done: from > to,
        }
    }

    fn next(
        &mut self,
        snapshot: &Snapshot,
        budget: &mut WorkBudget,
    ) -> Poll<Result<Option<Candidate>, redb::Error>> {
        // This can take long if few rows have the requested kinds.
        while self.ahead.is_empty() && !self.is_done {
            if budget.is_exhausted() {
                return Poll::Pending;
            }
            self.read(snapshot, budget)?;
        }
        Poll::Ready(Ok(self.ahead.pop_front()))
    }

    fn read(&mut self, snapshot: &Snapshot, budget: &mut WorkBudget) -> Result<(), redb::Error> {
        let mut rows = 0;
        // Finished, unless the loop stops at a row to resume from.
        let mut resume = None;
        for row in snapshot.tables.facet_rows((self.from, self.to))? {
            let (key, row) = row?;
            if rows == self.step || self.ahead.len() == self.room {
                resume = Some(key);
                break;
            }
            rows += 1;
            if let Some(kinds) = &self.kinds
                && kinds.binary_search(&row.kind).is_err()
            {
                continue;
            }
            let (created_at, id) = key::decode_facet(&key).ok_or_else(|| damaged("a facet row"))?;
            self.ahead.push_back(Candidate {
                version: Version { created_at, id },
                row: Some(row),
                is_certain: self.is_certain,
            });
        }
        // One more for the seek.
        budget.charge_rows(rows + 1);
        match resume {
            Some(key) => self.from = key,
            None => self.is_done = true,
        }
        self.step = (2 * self.step).min(limit::CURSOR_ROWS_MAX);
        if !self.ahead.is_empty() {
            self.room = (2 * self.room).min(limit::CURSOR_ROWS_MAX);
        }
        Ok(())
    }
}

/// Reads a set backwards by second, but forwards within each second.
#[derive(Debug)]
pub(crate) struct SetCursor {
    set: RangeSet,
    since: Seconds,
    is_certain: bool,
    /// Items before this one are unread.
    before: Item,
    /// Where to resume in a second that exceeds one read.
    within: Option<Item>,
    ahead: VecDeque<Item>,
    step: usize,
    is_done: bool,
}

impl SetCursor {
    pub(crate) fn new(set: RangeSet, window: Window, is_certain: bool) -> Self {
        Self {
            set,
            since: window.since,
            is_certain,
            before: Item::new(window.until.get() + 1, [0; 32]),
            within: None,
            ahead: VecDeque::new(),
            step: limit::CURSOR_ROWS_MIN,
            is_done: window.since > window.until,
        }
    }

    fn next(&mut self, budget: &mut WorkBudget) -> Poll<Result<Option<Candidate>, redb::Error>> {
        while self.ahead.is_empty() && !self.is_done {
            if budget.is_exhausted() {
                return Poll::Pending;
            }
            match self.within {
                Some(from) => self.read_within(from, budget)?,
                None => self.read_before(budget)?,
            }
        }
        let Some(item) = self.ahead.pop_front() else {
            return Poll::Ready(Ok(None));
        };
        let created_at = Seconds::new(item.time).ok_or_else(|| damaged("an item's time"))?;
        if created_at < self.since {
            self.is_done = true;
            self.ahead.clear();
            return Poll::Ready(Ok(None));
        }
        let id = EventId::from_bytes(item.id);
        Poll::Ready(Ok(Some(Candidate {
            version: Version { created_at, id },
            row: None,
            is_certain: self.is_certain,
        })))
    }

    /// Reads older items. The oldest second may be incomplete, and is left for the next read.
    fn read_before(&mut self, budget: &mut WorkBudget) -> Result<(), redb::Error> {
        let mut items = self.set.before(&self.before, self.step)?;
        budget.charge_rows(items.len() + 1);
        let is_all = items.len() < self.step;
        let oldest = items.last().map_or(0, |item| item.time);
        if is_all {
            self.is_done = true;
        } else if items.first().is_some_and(|item| item.time == oldest) {
            self.within = Some(Item::new(oldest, [0; 32]));
            return Ok(());
        } else {
            items.retain(|item| item.time > oldest);
            self.before = Item::new(oldest + 1, [0; 32]);
        }
        for second in items.chunk_by(|one, two| one.time == two.time) {
            self.ahead.extend(second.iter().rev());
        }
        self.step = (2 * self.step).min(limit::CURSOR_ROWS_MAX);
        Ok(())
    }

    /// Continues within one second.
    fn read_within(&mut self, from: Item, budget: &mut WorkBudget) -> Result<(), redb::Error> {
        let items = self.set.from(&from, self.step)?;
        budget.charge_rows(items.len() + 1);
        let same = items.iter().take_while(|item| item.time == from.time);
        self.ahead.extend(same);
        let last = items
            .last()
            .filter(|last| last.time == from.time && items.len() == self.step);
        self.within = last.and_then(successor);
        if self.within.is_none() {
            self.before = Item::new(from.time, [0; 32]);
        }
        Ok(())
    }
}

/// The next possible item in the same second.
fn successor(item: &Item) -> Option<Item> {
    let mut next = *item;
    for byte in next.id.iter_mut().rev() {
        let (up, over) = byte.overflowing_add(1);
        *byte = up;
        if !over {
            return Some(next);
        }
    }
    None
}

/// A candidate from a point lookup.
pub(crate) fn looked_up(id: EventId, row: &EventRow, is_certain: bool) -> Candidate {
    Candidate {
        version: Version {
            created_at: row.time,
            id,
        },
        row: Some(FacetRow {
            kind: row.kind,
            expires: row.expires,
            register: 0,
            rank: 0,
        }),
        is_certain,
    }
}

//! Finds the messages on either side of a mark, for an excerpt or for a local timeline.
//!
//! The store orders the entries of one millisecond by hash, and a timeline by author. So each step
//! reads whole milliseconds. The cost does not depend on how deep in the history the mark lies.

use std::{collections::BTreeMap, ops::Range};

use osier_core::{Entry, EntryHash, EntryHeader, SignedEntry, Thread, Verified, WireEntry};
use osier_reconcile::{Bound, Item};
use osier_view::{Mark, View, ViewError, is_message};

use crate::thread::Threads;

/// The fewest entries that a step reads, so that a run of other records is passed quickly.
const STEP_ENTRIES_MIN: u64 = 16;

/// The most to which steps grow, which bounds their memory.
const STEP_ENTRIES_MAX: u64 = 16_384;

/// The messages that a timeline is a window on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MessageSet {
    Topic,
    Thread(Thread),
}

/// The messages next to a mark.
#[derive(Debug, Default)]
pub struct Selection {
    pub messages: BTreeMap<Mark, Verified<Entry>>,
    /// The nearest message beyond these, if there is one.
    pub next: Option<Mark>,
    bytes: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Direction {
    Older,
    Newer,
}

impl MessageSet {
    pub fn contains(self, entry: &Entry) -> bool {
        match self {
            Self::Topic => is_message(entry),
            Self::Thread(thread) => thread.contains(entry),
        }
    }

    /// The last `count` before `mark`. Only the first may exceed `bytes_max`.
    pub fn before(
        self,
        view: &dyn View,
        mark: Mark,
        count: usize,
        bytes_max: usize,
    ) -> Result<Selection, ViewError> {
        match self {
            Self::Topic => messages_before(view, mark, count, bytes_max),
            Self::Thread(thread) => {
                replies(view, thread, (Direction::Older, mark), (count, bytes_max))
            }
        }
    }

    /// The first `count` at or after `mark`. Only the first may exceed `bytes_max`.
    pub fn at_or_after(
        self,
        view: &dyn View,
        mark: Mark,
        count: usize,
        bytes_max: usize,
    ) -> Result<Selection, ViewError> {
        match self {
            Self::Topic => messages_from(view, mark, count, bytes_max),
            Self::Thread(thread) => {
                replies(view, thread, (Direction::Newer, mark), (count, bytes_max))
            }
        }
    }

    /// The place of the stored one with this hash.
    pub fn mark_of(self, view: &dyn View, hash: &EntryHash) -> Result<Option<Mark>, ViewError> {
        let entry = stored_entry(view, hash)?.filter(|entry| self.contains(entry));
        Ok(entry.map(|entry| Mark::of(&entry)))
    }
}

/// Reads the index of the whole thread, and only the replies that it takes.
fn replies(
    view: &dyn View,
    thread: Thread,
    (direction, mark): (Direction, Mark),
    (count, bytes_max): (usize, usize),
) -> Result<Selection, ViewError> {
    let mut older = Threads::new(view)?.replies(thread, None)?;
    let newer = older.split_off(&mark);
    let nearest_first: Vec<Mark> = match direction {
        Direction::Older => older.into_keys().rev().collect(),
        Direction::Newer => newer.into_keys().collect(),
    };
    let mut selection = Selection::default();
    for place in nearest_first {
        let entry = stored_entry(view, &place.hash())?;
        if let Some(entry) =
            entry.filter(|entry| thread.contains(entry) && Mark::of(entry) == place)
        {
            selection.insert(place, entry);
            selection.trim(direction, count, bytes_max);
        }
        if selection.next.is_some() {
            break;
        }
    }
    Ok(selection)
}

fn messages_before(
    view: &dyn View,
    mark: Mark,
    count: usize,
    bytes_max: usize,
) -> Result<Selection, ViewError> {
    let order = view.order();
    let mut selection = Selection::default();
    let mut end = rank_at(view, mark.time().as_millis().saturating_add(1))?;
    let mut step = 0;
    while selection.next.is_none() && end > 0 {
        step = selection.step(count, step);
        let lowest = order.at(end.saturating_sub(step))?;
        let start = rank_at(view, lowest.time)?;
        let mut items = without_values(view, start..end)?;
        items.reverse();
        selection.read(view, &items, (Direction::Older, mark), (count, bytes_max))?;
        end = start;
    }
    Ok(selection)
}

/// Like [`MessageSet::before`], but reads no content, however large.
pub(crate) fn headers_before(
    view: &dyn View,
    mark: Mark,
    count: usize,
) -> Result<Vec<(Mark, EntryHeader)>, ViewError> {
    let mut found: Vec<(Mark, EntryHeader)> = Vec::new();
    let mut end = rank_at(view, mark.time().as_millis().saturating_add(1))?;
    let mut step = 0;
    while found.len() < count && end > 0 {
        step = (2 * step).clamp(STEP_ENTRIES_MIN, STEP_ENTRIES_MAX);
        let start = rank_at(view, view.order().at(end.saturating_sub(step))?.time)?;
        for item in without_values(view, start..end)? {
            let hash = EntryHash::from_bytes(item.id);
            let Some(header) = view.header(&hash)? else {
                continue;
            };
            let place = Mark::of_header(hash, &header);
            if header.kind().is_message() && place < mark {
                let at = found.partition_point(|(other, _)| *other < place);
                found.insert(at, (place, header));
                found.drain(..found.len().saturating_sub(count));
            }
        }
        end = start;
    }
    Ok(found)
}

fn messages_from(
    view: &dyn View,
    mark: Mark,
    count: usize,
    bytes_max: usize,
) -> Result<Selection, ViewError> {
    let order = view.order();
    let total = order.len()?;
    let mut selection = Selection::default();
    let mut start = rank_at(view, mark.time().as_millis())?;
    let mut step = 0;
    while selection.next.is_none() && start < total {
        step = selection.step(count, step);
        let highest = order.at(total.min(start.saturating_add(step)) - 1)?;
        let end = rank_at(view, highest.time.saturating_add(1))?;
        let items = without_values(view, start..end)?;
        selection.read(view, &items, (Direction::Newer, mark), (count, bytes_max))?;
        start = end;
    }
    Ok(selection)
}

/// Reads an entry of the local store, which was verified before it was stored.
pub fn stored_entry(
    view: &dyn View,
    hash: &EntryHash,
) -> Result<Option<Verified<Entry>>, ViewError> {
    view.entry(hash)?.map(trusted).transpose()
}

pub(crate) fn trusted(stored: WireEntry) -> Result<Verified<Entry>, ViewError> {
    let parsed = SignedEntry::parse(stored).map_err(|error| ViewError {
        doing: "reading an entry",
        cause: error.to_string(),
    })?;
    Ok(parsed.trust_stored())
}

impl Selection {
    /// How many entries to list next. The one extra shows whether more messages follow. Steps grow, so that
    /// a long run of values takes few of them.
    fn step(&self, count: usize, last_step: u64) -> u64 {
        let missing = count.saturating_sub(self.messages.len()) as u64;
        let grown = (2 * last_step).clamp(STEP_ENTRIES_MIN, STEP_ENTRIES_MAX);
        missing.saturating_add(1).max(grown)
    }

    /// Takes the messages on one side of `mark`, one millisecond after another, until it has enough.
    fn read(
        &mut self,
        view: &dyn View,
        nearest_first: &[Item],
        (direction, mark): (Direction, Mark),
        (count, bytes_max): (usize, usize),
    ) -> Result<(), ViewError> {
        for millisecond in nearest_first.chunk_by(|one, other| one.time == other.time) {
            for item in millisecond {
                let Some((place, entry)) = message(view, &EntryHash::from_bytes(item.id))? else {
                    continue;
                };
                if (place < mark) == (direction == Direction::Older) {
                    self.insert(place, entry);
                    self.trim(direction, count, bytes_max);
                }
            }
            if self.next.is_some() {
                break;
            }
        }
        Ok(())
    }

    fn insert(&mut self, mark: Mark, entry: Verified<Entry>) {
        self.bytes += entry.size();
        self.messages.insert(mark, entry);
    }

    /// Drops the farthest messages, so that memory stays bounded within a crowded millisecond. One
    /// that lies beyond a dropped message goes too, although it may fit: it would leave a gap.
    fn trim(&mut self, direction: Direction, count: usize, bytes_max: usize) {
        loop {
            let held = self.messages.len();
            let farthest = match direction {
                Direction::Older => self.messages.first_entry(),
                Direction::Newer => self.messages.last_entry(),
            };
            let Some(farthest) = farthest else {
                return;
            };
            let mark = *farthest.key();
            let is_beyond = self.next.is_some_and(|next| match direction {
                Direction::Older => mark < next,
                Direction::Newer => mark > next,
            });
            let is_over = held > count || (held > 1 && self.bytes > bytes_max);
            if !is_beyond && !is_over {
                return;
            }
            self.bytes -= farthest.remove().size();
            if !is_beyond {
                self.next = Some(mark);
            }
        }
    }
}

/// The number of entries before a millisecond.
fn rank_at(view: &dyn View, time_ms: u64) -> Result<u64, ViewError> {
    view.order().rank(&Bound::at_time(time_ms))
}

/// Two scans of keys cost far less than reading each entry for its kind.
fn without_values(view: &dyn View, ranks: Range<u64>) -> Result<Vec<Item>, ViewError> {
    let mut items = Vec::new();
    view.order().items(ranks, &mut |item| items.push(item))?;
    if let (Some(first), Some(last)) = (items.first(), items.last()) {
        let values = view.values_between(first, last)?;
        items.retain(|item| values.binary_search(item).is_err());
    }
    Ok(items)
}

fn message(
    view: &dyn View,
    hash: &EntryHash,
) -> Result<Option<(Mark, Verified<Entry>)>, ViewError> {
    let entry = stored_entry(view, hash)?.filter(|entry| is_message(entry));
    Ok(entry.map(|entry| (Mark::of(&entry), entry)))
}

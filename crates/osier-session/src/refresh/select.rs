//! Chooses the entries that a cache should have, and divides them into ranges (`LGT-4`).

use osier_core::{Entry, EntryHash, Head, Kind, NodeId, OrderKey, Seq, SetSum, Timestamp};
use osier_reconcile::Item;
use osier_view::{View, ViewError, is_message};

use super::{CacheGoal, CacheSize};
use crate::{
    excerpt::stored_entry,
    limit::{CACHE_SIZE_MAX, CACHE_VALUES_PER_MESSAGE},
    transfer::damaged,
};

/// Places of the order that are read at a time: about one screen.
const PAGE_ENTRIES: u64 = 64;

/// What a refresh needs to know of an entry.
#[derive(Debug, Clone, Copy)]
pub(super) struct Listed {
    pub(super) hash: EntryHash,
    pub(super) time: Timestamp,
    pub(super) author: NodeId,
    pub(super) seq: Seq,
    pub(super) kind: Kind,
    pub(super) items_with_text: usize,
    pub(super) dropped_items: usize,
}

#[derive(Debug, Default)]
pub(super) struct Selection {
    pub(super) floor: Option<Timestamp>,
    pub(super) entries: Vec<Listed>,
}

/// `floor_min` is how far back the cache may reach.
pub(super) fn select(
    view: &dyn View,
    goal: &CacheGoal,
    floor_min: Option<Timestamp>,
) -> Result<Selection, ViewError> {
    if floor_min.is_none()
        && let Some(entries) = whole(view, goal)?
    {
        return Ok(Selection {
            floor: None,
            entries,
        });
    }
    newest(view, goal, floor_min.unwrap_or_default())
}

fn whole(view: &dyn View, goal: &CacheGoal) -> Result<Option<Vec<Listed>>, ViewError> {
    let size = limited(goal.whole);
    if view.summary().set.count() > size.entries {
        return Ok(None);
    }
    let mut entries = Vec::new();
    let mut bytes = 0;
    let mut controls = 0;
    let has_all = walk_back(view, |entry| {
        let listed = Listed::of(entry);
        bytes += entry.size() as u64;
        controls += u64::from(listed.is_control());
        entries.push(listed);
        bytes <= size.bytes && controls <= goal.whole_controls
    })?;
    Ok(has_all.then_some(entries))
}

/// A floor is the start of a millisecond (`STO-221`), so the oldest one is taken whole or not at all.
fn newest(view: &dyn View, goal: &CacheGoal, floor_min: Timestamp) -> Result<Selection, ViewError> {
    let size = limited(goal.newest);
    let mut entries: Vec<Listed> = Vec::new();
    let mut taken = CacheSize::default();
    // Values take neither the places nor the bytes of a screen's messages, but they stay within the share.
    let share = limited(goal.whole);
    let values_max = share.entries.min(CACHE_VALUES_PER_MESSAGE * size.entries);
    let mut values = CacheSize::default();
    let mut floor = floor_min;
    walk_back(view, |entry| {
        let listed = Listed::of(entry);
        if listed.time < floor_min {
            return false;
        }
        let is_same_time = entries.last().is_some_and(|last| last.time == listed.time);
        let places = if is_same_time {
            2 * size.entries
        } else {
            size.entries
        };
        let bytes = if listed.is_control() {
            0
        } else {
            entry.size() as u64
        };
        if entry.header().kind() == Kind::VALUE {
            values.entries += 1;
            values.bytes += bytes;
        } else {
            taken.bytes += bytes;
        }
        if taken.entries >= places
            || taken.bytes > size.bytes
            || values.entries > values_max
            || taken.bytes + values.bytes > share.bytes.max(size.bytes)
        {
            floor = Timestamp::from_millis(listed.time.as_millis().saturating_add(1));
            return false;
        }
        taken.entries += u64::from(is_message(entry) && listed.time <= goal.horizon);
        if !listed.is_control() {
            entries.push(listed);
        }
        true
    })?;
    entries.retain(|listed| listed.time >= floor);
    Ok(Selection {
        floor: Some(floor),
        entries,
    })
}

fn limited(size: CacheSize) -> CacheSize {
    CacheSize {
        entries: size.entries.min(CACHE_SIZE_MAX.entries),
        bytes: size.bytes.min(CACHE_SIZE_MAX.bytes),
    }
}

/// Visits the entries from the newest, while `goes_on` agrees. Returns whether it did to the end.
fn walk_back(view: &dyn View, mut goes_on: impl FnMut(&Entry) -> bool) -> Result<bool, ViewError> {
    let mut end = view.order().len()?;
    while end > 0 {
        let start = end.saturating_sub(PAGE_ENTRIES);
        let mut hashes = Vec::new();
        let mut take = |item: Item| hashes.push(EntryHash::from_bytes(item.id));
        view.order().items(start..end, &mut take)?;
        for hash in hashes.iter().rev() {
            let entry = stored_entry(view, hash)?.ok_or_else(|| damaged(hash))?;
            if !goes_on(&entry) {
                return Ok(false);
            }
        }
        end = start;
    }
    Ok(true)
}

impl Listed {
    pub(super) fn of(entry: &Entry) -> Self {
        let header = entry.header();
        Self {
            hash: entry.hash(),
            time: header.time().min(OrderKey::TIME_MAX),
            author: header.author(),
            seq: header.seq(),
            items_with_text: entry
                .items()
                .iter()
                .filter(|item| item.bytes().is_some())
                .count(),
            kind: header.kind(),
            dropped_items: entry
                .items()
                .iter()
                .filter_map(osier_core::Item::reason)
                .count(),
        }
    }

    pub(super) fn is_control(&self) -> bool {
        self.kind == Kind::CONTROL
    }

    pub(super) const fn place(&self) -> Head {
        Head {
            author: self.author,
            seq: self.seq,
            hash: self.hash,
        }
    }

    /// Whether it belongs in a cache with this floor.
    pub(super) fn is_within(&self, floor: Option<Timestamp>) -> bool {
        floor.is_none_or(|floor| self.time >= floor && !self.is_control())
    }

    /// The number of the digest that covers it.
    pub(super) fn range(&self, bounds: &[Timestamp]) -> usize {
        if self.is_control() {
            return 0;
        }
        1 + bounds.partition_point(|bound| *bound <= self.time)
    }

    /// Whether the bit of its range is set.
    pub(super) fn is_among(&self, ranges: u32, bounds: &[Timestamp]) -> bool {
        ranges & (1 << self.range(bounds)) != 0
    }
}

/// The sum of each range.
pub(super) fn sums(entries: &[Listed], bounds: &[Timestamp]) -> Vec<SetSum> {
    let mut sums = vec![SetSum::EMPTY; bounds.len() + 2];
    for listed in entries {
        sums[listed.range(bounds)].insert(&listed.hash);
    }
    sums
}

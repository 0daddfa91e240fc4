//! What a cache holds, and how it must change to match a marker (`LGT-7`).

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use osier_core::{
    Entry, EntryHash, Head, Kind, NodeId, Seq, SetSum, SignedEntry, Timestamp, Verified,
};
use osier_view::{Lsn, QuarantineEdit, Uncached, View, ViewError};

use super::{
    CacheGoal, Digest, Refresh, RefreshMarker, RefreshOrder, Refreshed,
    audit::Doubts,
    select::{Listed, sums},
};
use crate::{
    limit::{BATCH_BYTES_TARGET, CACHE_RANGE_ENTRIES_MIN, CACHE_RANGES_MAX, TEXT_WANTED_MAX},
    transfer::damaged,
};

/// Witness that the cached and the received entries add up to a marker's set.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Matched(());

pub(super) struct Inventory {
    me: NodeId,
    order: RefreshOrder,
    /// In log order.
    held: Vec<Listed>,
    /// Those that the digests cover.
    compared: Vec<Listed>,
    /// The pending entries that have left the cache.
    kept_pending: Vec<Head>,
    /// The rest of the history, as of the last refresh.
    uncached: Option<SetSum>,
    /// The end of the own chain, whether it is pending or not.
    pub(super) own_last: Option<Seq>,
    pub(super) request: Refresh,
}

pub(super) struct Difference {
    pub(super) matched: Matched,
    pub(super) refreshed: Refreshed,
    /// What the provider lacks or has yet to confirm, in log order.
    pub(super) surplus: Vec<Head>,
    pub(super) doubts: Doubts,
    /// What the provider has within the new cache.
    pub(super) cached: Vec<Listed>,
}

/// The entries outside the cache (`LGT-14`).
struct Outside {
    /// By the marker, before this refresh.
    stated: SetSum,
    /// What the refresh adds and takes.
    change: SetSum,
}

impl Outside {
    /// `None` if what is `known` stays right.
    fn update(&self, known: Option<SetSum>, marker: &RefreshMarker) -> Option<Uncached> {
        let Self { stated, change } = *self;
        let mut set = known.unwrap_or(stated);
        // A provider that is still filling up lacks old entries, which says nothing about this node.
        let has_more = stated.count().wrapping_sub(set.count()).cast_signed() > 0;
        let has_skipped = stated != set && (has_more || marker.completeness.is_complete());
        if has_skipped {
            set = stated;
        }
        set.add(&change);
        (has_skipped || Some(set) != known).then_some(Uncached { set, has_skipped })
    }
}

impl Inventory {
    pub(super) fn take(
        view: &dyn View,
        me: NodeId,
        order: RefreshOrder,
        goal: CacheGoal,
    ) -> Result<Self, ViewError> {
        let held = list(view)?;
        let floor = view.summary().coverage.floor().map(|floor| floor.time);
        let mut compared = held.clone();
        compared.retain(|listed| listed.is_within(floor) && !order.starts_over);
        let bounds = bounds(&compared);
        let wanted = view.missing_text_after(Lsn::START, TEXT_WANTED_MAX)?;
        let own = held.iter().filter(|listed| listed.author == me);
        let own_last = own.map(|listed| listed.seq).max();
        // After a rollback, the provider has other entries in the places of pending ones. It sends the last of those (`VAL-18`).
        let last_archived = Seq::new(order.outbox.get() - 1);
        let request = Refresh {
            goal,
            floor,
            digests: sums(&compared, &bounds).iter().map(Digest::of).collect(),
            bounds,
            own_last: own_last.min(last_archived),
            wanted: wanted.into_iter().map(|(_, hash)| hash).collect(),
        };
        Ok(Self {
            me,
            held,
            compared,
            kept_pending: view.quarantined_chain(&me, order.outbox)?,
            order,
            uncached: view.omitted()?.uncached,
            own_last,
            request,
        })
    }

    /// `None` if the entries do not add up to what the marker says.
    pub(super) fn compare(
        &self,
        marker: &RefreshMarker,
        mut received: Vec<Verified<Entry>>,
    ) -> Option<Difference> {
        let theirs = self.providers_entries(marker, &received)?;
        let sent: BTreeSet<EntryHash> = received.iter().map(|entry| entry.hash()).collect();
        let own_sent = received.iter().filter(|entry| entry.signer() == self.me);
        let own_last = own_sent.map(|entry| entry.header().seq()).max();
        let own_last = own_last.max(self.own_last);
        // Positions up to the marker's count as archived, which would include later writes (`LGT-9`).
        if marker.own_last > own_last {
            return None;
        }

        let mut surplus = Vec::new();
        let mut evicted = Vec::new();
        let mut erased = Vec::new();
        let mut kept = BTreeSet::new();
        let mut has_leftovers = false;
        for listed in &self.held {
            let is_within = listed.is_within(marker.floor);
            let is_sent = sent.contains(&listed.hash);
            let is_lacked = is_within && !theirs.contains_key(&listed.hash);
            let is_own = listed.author == self.me;
            let is_pending = is_own && self.is_pending(listed.seq, marker);
            if is_lacked || is_pending && self.order.may_write {
                surplus.push(listed.place());
            }
            // The next own entry must link to the last.
            let is_tip = is_own && Some(listed.seq) == own_last;
            has_leftovers |= is_pending && !is_tip && !is_within;
            // A provider erases text a moment after a deletion, which this refresh may have skipped.
            has_leftovers |= is_tip && !is_within && listed.is_within(self.request.floor);
            let is_pinned = is_pending || is_tip || Some(listed.hash) == self.order.own_record;
            let is_unneeded = marker.cached.is_some() && !(is_within || is_sent || is_pinned);
            let has_less_text = |entry: &Verified<Entry>| {
                entry.hash() == listed.hash
                    && Listed::of(entry).items_with_text < listed.items_with_text
            };
            if is_tip && !is_within && received.iter().any(has_less_text) {
                erased.push(listed.hash);
            } else if is_unneeded || is_sent && self.order.starts_over {
                evicted.push(listed.hash);
            } else if !self.request.wanted.contains(&listed.hash) {
                kept.insert(listed.hash);
            }
        }
        let leaving = evicted.iter().filter(|hash| !sent.contains(hash)).collect();
        let outside = self.outside(marker, &theirs, &received, &leaving);
        let uncached = outside.update(self.uncached, marker);
        let has_changed = outside.stated != self.uncached.unwrap_or(SetSum::EMPTY);
        let doubts = self.doubts(has_changed, &leaving, &surplus);
        received.retain(|entry| !kept.contains(&entry.hash()));
        let writers: BTreeSet<NodeId> = theirs.values().map(|listed| listed.author).collect();
        let refreshed = Refreshed {
            floor: marker.floor,
            held: self.held.len() as u64,
            lacked: surplus
                .iter()
                .filter(|place| place.author != self.me)
                .count() as u64,
            entries: received,
            evicted,
            erased,
            rejected: Vec::new(),
            own_rejected: Vec::new(),
            quarantine: QuarantineEdit::default(),
            writers: writers.into_iter().collect(),
            own_evicted: self.own_evicted(marker),
            uncached,
            is_trimmed: marker.cached.is_some(),
            has_leftovers,
            screen: None,
            page: None,
            saved_views: Vec::new(),
        };
        Some(Difference {
            matched: Matched(()),
            refreshed,
            surplus,
            doubts,
            cached: theirs.into_values().collect(),
        })
    }

    /// Whether the cache may have a Nostr deletion or a moderator's record. The store cannot tell what those erase.
    pub(super) fn has_erasers(&self) -> bool {
        let may_erase = |listed: &Listed| [Kind::NOSTR, Kind::MODERATION].contains(&listed.kind);
        self.held.iter().any(may_erase)
    }

    /// While nothing has changed outside the cache, the provider has lost nothing there, and each retraction has passed
    /// through the cache (`LGT-18`).
    fn doubts(
        &self,
        has_changed: bool,
        leaving: &BTreeSet<&EntryHash>,
        surplus: &[Head],
    ) -> Doubts {
        let includes_own = has_changed || self.has_erasers();
        let lacked: BTreeSet<EntryHash> = surplus.iter().map(|place| place.hash).collect();
        let is_doubted = |listed: &&Listed| {
            let is_leaving = leaving.contains(&listed.hash);
            if listed.author == self.me {
                // One that has stayed below the floor may have missed its retraction earlier. So may a value, whose
                // message can have been retracted before the provider had the value.
                let may_have_missed =
                    listed.kind == Kind::VALUE || !listed.is_within(self.request.floor);
                is_leaving && (includes_own || may_have_missed)
            } else {
                let is_own_record = Some(listed.hash) == self.order.own_record;
                (is_leaving || is_own_record) && has_changed || lacked.contains(&listed.hash)
            }
        };
        Doubts {
            cached: self.held.iter().filter(is_doubted).copied().collect(),
            includes_own,
        }
    }

    /// Sums are additive. So unless something was skipped, the provider's set is what was outside the cache,
    /// what was inside, and the new entries that belong inside (`LGT-14`).
    fn outside(
        &self,
        marker: &RefreshMarker,
        theirs: &BTreeMap<EntryHash, Listed>,
        received: &[Verified<Entry>],
        leaving: &BTreeSet<&EntryHash>,
    ) -> Outside {
        let mut stated = marker.summary.set;
        let mut change = SetSum::EMPTY;
        let mut seen = BTreeSet::new();
        for listed in &self.held {
            seen.insert(listed.hash);
            if self.is_counted(listed, marker, theirs) {
                stated.remove(&listed.hash);
                if leaving.contains(&listed.hash) {
                    change.insert(&listed.hash);
                }
            }
        }
        for entry in received.iter().filter(|entry| seen.insert(entry.hash())) {
            if Listed::of(entry).is_within(self.request.floor) {
                stated.remove(&entry.hash());
            } else {
                change.remove(&entry.hash());
            }
        }
        Outside { stated, change }
    }

    /// Whether the provider's set has this held entry. Below the floor, the marker says so only of own ones.
    fn is_counted(
        &self,
        listed: &Listed,
        marker: &RefreshMarker,
        theirs: &BTreeMap<EntryHash, Listed>,
    ) -> bool {
        if listed.is_within(marker.floor) {
            return theirs.contains_key(&listed.hash);
        }
        listed.author != self.me || Some(listed.seq) <= marker.own_last
    }

    fn own_evicted(&self, marker: &RefreshMarker) -> Vec<RangeInclusive<Seq>> {
        let own = self.held.iter().filter(|listed| listed.author == self.me);
        let mut ends: BTreeSet<Seq> = own.map(|listed| listed.seq).collect();
        ends.extend(self.kept_pending.iter().map(|place| place.seq));
        ends.retain(|seq| Some(*seq) <= marker.own_last);
        ends.extend(marker.own_last.and_then(Seq::next));
        let mut ranges = Vec::new();
        let mut from = self.order.outbox;
        for end in ends.range(from..) {
            if let Some(last) = Seq::new(end.get() - 1).filter(|last| *last >= from) {
                ranges.push(from..=last);
            }
            from = end.next().unwrap_or(*end);
        }
        ranges
    }

    /// A provider that was rolled back lacks own entries that it once had.
    fn is_pending(&self, seq: Seq, marker: &RefreshMarker) -> bool {
        seq >= self.order.outbox || Some(seq) > marker.own_last
    }

    /// The entries that the marker vouches for, if all of them are here.
    fn providers_entries(
        &self,
        marker: &RefreshMarker,
        received: &[Verified<Entry>],
    ) -> Option<BTreeMap<EntryHash, Listed>> {
        let bounds = &self.request.bounds;
        let equal = self.compared.iter().copied();
        let equal = equal.filter(|listed| !listed.is_among(marker.differing, bounds));
        let mut theirs = BTreeMap::new();
        let mut sum = SetSum::EMPTY;
        for listed in equal.chain(received.iter().map(|entry| Listed::of(entry))) {
            if listed.is_within(marker.floor) && theirs.insert(listed.hash, listed).is_none() {
                sum.insert(&listed.hash);
            }
        }
        let adds_up = match marker.cached {
            Some(cached) => sum == cached && (marker.floor.is_some() || sum == marker.summary.set),
            None => {
                self.request.goal.matched == Some(Digest::of(&marker.summary.set))
                    && marker.floor == self.request.floor
            }
        };
        adds_up.then_some(theirs)
    }
}

fn list(view: &dyn View) -> Result<Vec<Listed>, ViewError> {
    let mut listed = Vec::new();
    let mut after = Lsn::START;
    loop {
        let page = view.log(after, usize::MAX, BATCH_BYTES_TARGET)?;
        for (position, wire) in page.entries {
            after = position;
            let entry = SignedEntry::parse(wire.clone()).map_err(|_| damaged(&wire.hash()))?;
            listed.push(Listed::of(&entry.trust_stored()));
        }
        if page.done {
            return Ok(listed);
        }
    }
}

/// Ranges of equal size. The last begins after the newest entry, so new messages come alone.
fn bounds(entries: &[Listed]) -> Vec<Timestamp> {
    let entries = entries.iter().filter(|listed| !listed.is_control());
    let mut times: Vec<u64> = entries.map(|listed| listed.time.as_millis()).collect();
    times.sort_unstable();
    let size = times
        .len()
        .div_ceil(CACHE_RANGES_MAX)
        .max(CACHE_RANGE_ENTRIES_MIN);
    let ends = times.chunks(size).filter_map(<[u64]>::last);
    let mut bounds: Vec<_> = ends
        .map(|last| Timestamp::from_millis(last.saturating_add(1)))
        .collect();
    bounds.dedup();
    bounds
}

//! An index from new events to the subscriptions they match.
//!
//! Each filter is registered under **one** dimension: its ids, its authors, one of its tags, its
//! kinds, or none. An event looks up its own id, author, tag values and kind, and only the filters
//! found there are evaluated (`NOS-40`). Unrelated subscriptions therefore cost nothing.
//!
//! The filters under one value form a *slot*. For example, `{"authors":[a,b],"kinds":[1]}` normally
//! goes into the slots of `a` and `b`, and a note by any other author never evaluates it.

mod slot;
mod update;

use std::{cell::OnceCell, collections::BTreeMap, sync::Arc};

use self::slot::{FilterKey, Slot, cost, values_of};
pub use self::update::FanoutUpdate;
use crate::{
    event::Event,
    filter::Filter,
    key::{EventId, PublicKey},
    kind::EventKind,
    tag::{IndexedTags, Letter},
};

/// Guessed relative frequencies of events per kind, author, tag value and id. They only affect
/// where a filter is registered, never what matches.
const KIND_WEIGHT: usize = 16_384;
const AUTHOR_WEIGHT: usize = 64;
const TAG_WEIGHT: usize = 64;
const ID_WEIGHT: usize = 1;

/// The index, for subscriptions named by `K`.
#[derive(Debug, Clone)]
pub struct Fanout<K> {
    next: FilterKey,
    filters: BTreeMap<FilterKey, Registered<K>>,
    by_key: BTreeMap<K, Vec<FilterKey>>,
    ids: BTreeMap<EventId, Slot>,
    authors: BTreeMap<PublicKey, Slot>,
    tags: BTreeMap<Letter, BTreeMap<Box<str>, Slot>>,
    kinds: BTreeMap<EventKind, Slot>,
    unindexed: Slot,
}

#[derive(Debug, Clone)]
struct Registered<K> {
    key: K,
    filter: Arc<Filter>,
    dimension: Dimension,
}

/// Where a filter is registered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Dimension {
    Ids,
    Authors,
    Tag(Letter),
    Kinds,
    Unindexed,
}

impl<K> Default for Fanout<K> {
    fn default() -> Self {
        Self {
            next: 0,
            filters: BTreeMap::new(),
            by_key: BTreeMap::new(),
            ids: BTreeMap::new(),
            authors: BTreeMap::new(),
            tags: BTreeMap::new(),
            kinds: BTreeMap::new(),
            unindexed: Slot::Empty,
        }
    }
}

impl<K: Ord + Copy> Fanout<K> {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_key.is_empty()
    }

    /// Registers a subscription, replacing one with the same key.
    pub fn insert(&mut self, key: K, filters: impl IntoIterator<Item = Filter>) {
        self.remove(&key);
        self.by_key.insert(key, Vec::new());
        for filter in filters {
            if let Some(mut insertion) = self.begin_insert(key, filter) {
                self.advance(&mut insertion, usize::MAX);
            }
        }
    }

    /// Removes a subscription. Returns whether it existed.
    pub fn remove(&mut self, key: &K) -> bool {
        let Some(removals) = self.begin_remove(key) else {
            return false;
        };
        for mut filter in removals {
            self.advance(&mut filter, usize::MAX);
        }
        true
    }

    /// Starts registering a filter, unless it matches nothing. It may miss events until
    /// [`Self::advance`] has finished.
    pub fn begin_insert(&mut self, key: K, filter: Filter) -> Option<FanoutUpdate> {
        let filter_keys = self.by_key.entry(key).or_default();
        if filter.matches_nothing() {
            return None;
        }
        // Keys are never reused, so an unfinished removal cannot take a newer filter out of a slot.
        let filter_key = self.next;
        self.next += 1;
        filter_keys.push(filter_key);
        let dimension = self.most_selective(&filter);
        let filter = Arc::new(filter);
        let registered = Registered {
            key,
            filter: Arc::clone(&filter),
            dimension,
        };
        self.filters.insert(filter_key, registered);
        Some(FanoutUpdate {
            filter_key,
            filter,
            dimension,
            is_removal: false,
            done: 0,
        })
    }

    /// Ends a subscription at once. Pass the results to [`Self::advance`] to free its memory.
    pub fn begin_remove(&mut self, key: &K) -> Option<Vec<FanoutUpdate>> {
        let filter_keys = self.by_key.remove(key)?;
        let removals = filter_keys.into_iter().filter_map(|filter_key| {
            let Registered {
                filter, dimension, ..
            } = self.filters.remove(&filter_key)?;
            Some(FanoutUpdate {
                filter_key,
                filter,
                dimension,
                is_removal: true,
                done: 0,
            })
        });
        Some(removals.collect())
    }

    /// Processes up to `values_max` values and returns whether any remain. A registration must
    /// finish before its subscription ends.
    pub fn advance(&mut self, update: &mut FanoutUpdate, values_max: usize) -> bool {
        let filter = Arc::clone(&update.filter);
        match update.dimension {
            Dimension::Ids => {
                let ids = filter.ids().unwrap_or_default();
                update.step(&mut self.ids, ids, values_max)
            }
            Dimension::Authors => {
                let authors = filter.authors().unwrap_or_default();
                update.step(&mut self.authors, authors, values_max)
            }
            Dimension::Tag(letter) => {
                let slots = self.tags.entry(letter).or_default();
                let has_more = update.step(slots, values_of(&filter, letter), values_max);
                if slots.is_empty() {
                    self.tags.remove(&letter);
                }
                has_more
            }
            Dimension::Kinds => {
                let kinds = filter.kinds().unwrap_or_default();
                update.step(&mut self.kinds, kinds, values_max)
            }
            Dimension::Unindexed => {
                if update.is_removal {
                    self.unindexed.remove(update.filter_key);
                } else {
                    self.unindexed.insert(update.filter_key);
                }
                false
            }
        }
    }

    /// The subscriptions that match the event, each once, in order (`NOS-40`).
    pub fn matching(&self, event: &Event) -> Vec<K> {
        let tags = IndexedTags::of(event.tags());
        // The event's text is split into words at most once, and only if a candidate has a search.
        let text = OnceCell::new();
        let mut keys = Vec::new();
        for filter_key in self.candidates(event, &tags) {
            // A filter that is being removed is still in some slots, but must match nothing.
            let Some(candidate) = self.filters.get(&filter_key) else {
                continue;
            };
            // A slot settles one condition only, so the whole filter is evaluated.
            if candidate.filter.matches_prepared(event, &tags, &text) {
                keys.push(candidate.key);
            }
        }
        // Several filters of one subscription may match.
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    /// The number of filters evaluated for this event.
    pub fn candidates_count(&self, event: &Event) -> usize {
        self.candidates(event, &IndexedTags::of(event.tags())).len()
    }

    /// The candidate filters, deduplicated so that repeated tags add no work.
    fn candidates(&self, event: &Event, tags: &IndexedTags<'_>) -> Vec<FilterKey> {
        let of_id = self.ids.get(&event.id());
        let of_author = self.authors.get(&event.pubkey());
        let of_kind = self.kinds.get(&event.kind());
        let values = if self.tags.is_empty() {
            &[]
        } else {
            tags.all()
        };
        let of_tag = |(letter, value): &(Letter, &str)| self.tags.get(letter)?.get(*value);
        let of_tags = values.iter().filter_map(of_tag);
        let slots = [of_id, of_author, of_kind, Some(&self.unindexed)];
        let mut filter_keys = Vec::new();
        for slot in slots.into_iter().flatten().chain(of_tags) {
            slot.add_to(&mut filter_keys);
        }
        filter_keys.sort_unstable();
        filter_keys.dedup();
        filter_keys
    }

    /// Picks the dimension with the fewest expected evaluations, assuming that popular values get
    /// more events. Ties go to ids, then authors, tags, kinds.
    fn most_selective(&self, filter: &Filter) -> Dimension {
        let mut best = (usize::MAX, Dimension::Unindexed);
        let mut offer = |cost: usize, dimension| {
            if cost < best.0 {
                best = (cost, dimension);
            }
        };
        if let Some(ids) = filter.ids() {
            let cost = cost(ID_WEIGHT, ids, |id| self.ids.get(id));
            offer(cost, Dimension::Ids);
        }
        if let Some(authors) = filter.authors() {
            let cost = cost(AUTHOR_WEIGHT, authors, |author| self.authors.get(author));
            offer(cost, Dimension::Authors);
        }
        for condition in filter.tags() {
            let letter = condition.letter();
            let slots = self.tags.get(&letter);
            let cost = cost(TAG_WEIGHT, condition.values(), |value| slots?.get(value));
            offer(cost, Dimension::Tag(letter));
        }
        if let Some(kinds) = filter.kinds() {
            let cost = cost(KIND_WEIGHT, kinds, |kind| self.kinds.get(kind));
            offer(cost, Dimension::Kinds);
        }
        best.1
    }
}

#[cfg(test)]
mod tests;

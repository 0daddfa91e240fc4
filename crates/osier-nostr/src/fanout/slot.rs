//! Slots of filters and their estimated cost.

use std::collections::BTreeSet;

use crate::{
    filter::{Filter, TagCondition},
    tag::Letter,
};

/// Identifies a registered filter.
pub(super) type FilterKey = u64;

/// The filters registered under one value. Most values have one filter, which then needs no allocation.
#[derive(Debug, Clone, Default)]
pub(super) enum Slot {
    #[default]
    Empty,
    One(FilterKey),
    Many(BTreeSet<FilterKey>),
}

impl Slot {
    pub(super) fn insert(&mut self, key: FilterKey) {
        match self {
            Self::Empty => *self = Self::One(key),
            Self::One(first) => *self = Self::Many([*first, key].into()),
            Self::Many(keys) => _ = keys.insert(key),
        }
    }

    pub(super) fn remove(&mut self, key: FilterKey) {
        match self {
            Self::One(only) if *only == key => *self = Self::Empty,
            Self::Empty | Self::One(_) => {}
            Self::Many(keys) => _ = keys.remove(&key),
        }
    }

    fn len(&self) -> usize {
        match self {
            Self::Empty => 0,
            Self::One(_) => 1,
            Self::Many(keys) => keys.len(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn add_to(&self, list: &mut Vec<FilterKey>) {
        match self {
            Self::Empty => {}
            Self::One(key) => list.push(*key),
            Self::Many(keys) => list.extend(keys),
        }
    }
}

/// The number of values sampled from a long list.
const SAMPLE: usize = 64;

pub(super) fn values_of(filter: &Filter, letter: Letter) -> &[Box<str>] {
    filter.tag(letter).map_or_default(TagCondition::values)
}

/// Estimates how often a filter registered under `values` would be evaluated.
pub(super) fn cost<'a, V>(
    weight: usize,
    values: &[V],
    slot_of: impl Fn(&V) -> Option<&'a Slot>,
) -> usize {
    let step = values.len() / SAMPLE + 1;
    let sampled = values.iter().step_by(step).map(slot_of);
    let each = sampled.map(|slot| weight * step * (slot.map_or(0, Slot::len) + 1));
    each.fold(0, usize::saturating_add)
}

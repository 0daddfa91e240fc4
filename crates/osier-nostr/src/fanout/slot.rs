//! Slots of filters and their estimated cost.

use std::collections::BTreeSet;

use crate::{
    filter::{Filter, TagCondition},
    tag::Letter,
};

/// Identifies a registered filter.
pub(super) type FilterKey = u64;

/// The filters registered under one value.
pub(super) type Slot = BTreeSet<FilterKey>;

/// The number of values sampled from a long list.
const SAMPLE: usize = 64;

pub(super) fn values_of(filter: &Filter, letter: Letter) -> &[Box<str>] {
    filter
        .tag(letter)
        .map(TagCondition::values)
        .unwrap_or_default()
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

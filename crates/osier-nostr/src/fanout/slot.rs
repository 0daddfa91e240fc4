//! Buckets of filters and their estimated cost.

use std::collections::BTreeSet;

use crate::{
    filter::{Filter, TagCondition},
    tag::Letter,
};

/// Identifies a registered filter.
pub(super) type Slot = u64;

/// The filters registered under one value.
pub(super) type Bucket = BTreeSet<Slot>;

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
    bucket_of: impl Fn(&V) -> Option<&'a Bucket>,
) -> usize {
    let step = values.len() / SAMPLE + 1;
    let sampled = values.iter().step_by(step).map(bucket_of);
    let each = sampled.map(|bucket| weight * step * (bucket.map_or(0, Bucket::len) + 1));
    each.fold(0, usize::saturating_add)
}

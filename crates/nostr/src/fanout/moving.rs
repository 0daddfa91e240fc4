//! A filter on its way into the index, or out of it, some values at a time.

use std::{collections::BTreeMap, sync::Arc};

use super::{
    Dimension,
    bucket::{Bucket, Slot},
};
use crate::filter::Filter;

/// A filter that is being registered or forgotten. A long list takes milliseconds, and whoever
/// keeps the index behind a lock lets others at it in between ([`super::Fanout::go_on`]).
#[derive(Debug)]
pub struct Moving {
    pub(super) slot: Slot,
    pub(super) filter: Arc<Filter>,
    pub(super) dimension: Dimension,
    /// Whether it is on its way out.
    pub(super) leaves: bool,
    /// How many of its values are done.
    pub(super) done: usize,
}

impl Moving {
    /// Puts the filter under so many more of these values, or takes it away from there; whether
    /// some are left.
    pub(super) fn step<V: Ord + Clone>(
        &mut self,
        buckets: &mut BTreeMap<V, Bucket>,
        values: &[V],
        values_max: usize,
    ) -> bool {
        let left = values.get(self.done..).unwrap_or_default();
        let (now, later) = left.split_at(values_max.min(left.len()));
        for value in now {
            if !self.leaves {
                buckets.entry(value.clone()).or_default().insert(self.slot);
            } else if let Some(bucket) = buckets.get_mut(value) {
                bucket.remove(&self.slot);
                if bucket.is_empty() {
                    buckets.remove(value);
                }
            }
        }
        self.done += now.len();
        !later.is_empty()
    }
}

//! Incremental insertion and removal of a filter.

use std::{collections::BTreeMap, sync::Arc};

use super::Dimension;
use crate::{
    fanout::slot::{FilterKey, Slot},
    filter::Filter,
};

/// An unfinished insertion or removal. A long filter takes milliseconds, so the owner of the index
/// can release its lock between calls to [`super::Fanout::advance`].
#[derive(Debug)]
pub struct FanoutUpdate {
    pub(super) filter_key: FilterKey,
    pub(super) filter: Arc<Filter>,
    pub(super) dimension: Dimension,
    pub(super) is_removal: bool,
    /// The number of values processed.
    pub(super) done: usize,
}

impl FanoutUpdate {
    /// Processes up to `values_max` values and returns whether any remain.
    pub(super) fn step<V: Ord + Clone>(
        &mut self,
        slots: &mut BTreeMap<V, Slot>,
        values: &[V],
        values_max: usize,
    ) -> bool {
        let left = values.get(self.done..).unwrap_or_default();
        let (now, later) = left.split_at(values_max.min(left.len()));
        for value in now {
            if !self.is_removal {
                slots
                    .entry(value.clone())
                    .or_default()
                    .insert(self.filter_key);
            } else if let Some(slot) = slots.get_mut(value) {
                slot.remove(self.filter_key);
                if slot.is_empty() {
                    slots.remove(value);
                }
            }
        }
        self.done += now.len();
        !later.is_empty()
    }
}

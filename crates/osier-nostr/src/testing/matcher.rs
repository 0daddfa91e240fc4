//! A linear-scan oracle for the fan-out index.

use std::collections::BTreeMap;

use crate::{event::Event, filter::Filter};

#[derive(Debug, Clone, Default)]
pub struct Matcher<K>(BTreeMap<K, Vec<Filter>>);

impl<K: Ord + Copy> Matcher<K> {
    pub fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub fn insert(&mut self, key: K, filters: impl IntoIterator<Item = Filter>) {
        self.0.insert(key, filters.into_iter().collect());
    }

    pub fn remove(&mut self, key: &K) -> bool {
        self.0.remove(key).is_some()
    }

    /// The subscriptions that match the event, each once, in order (`NOS-40`).
    pub fn matching(&self, event: &Event) -> Vec<K> {
        let matches = |filters: &[Filter]| filters.iter().any(|filter| filter.matches(event));
        let found = self.0.iter().filter(|(_, filters)| matches(filters));
        found.map(|(key, _)| *key).collect()
    }
}

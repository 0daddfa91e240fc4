//! A size-bounded cache of events by id.

use std::collections::{HashMap, hash_map::IntoValues};

use osier_nostr::{Event, EventId};
use parking_lot::Mutex;

/// Approximates LRU with two generations. Used events move to the young one, and when that reaches
/// half the budget the old one is evicted. A cached event is not necessarily visible.
#[derive(Debug)]
pub(crate) struct EventCache {
    generations: Mutex<Generations>,
    bytes_max: usize,
}

#[derive(Debug, Default)]
struct Generations {
    young: HashMap<EventId, Event>,
    old: HashMap<EventId, Event>,
    young_cost: usize,
    /// Freeing a whole generation would hold up a commit for tens of milliseconds, so each new
    /// event frees only as much as it takes.
    evicted: IntoValues<EventId, Event>,
}

impl EventCache {
    /// A cache that uses about `bytes_max` of memory at most.
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            generations: Mutex::default(),
            bytes_max,
        }
    }

    pub(crate) fn insert(&self, event: &Event) {
        let cost = bytes_of(event);
        if cost <= self.bytes_max / 2 {
            self.put(&mut self.generations.lock(), event, cost);
        }
    }

    pub(crate) fn get(&self, id: &EventId) -> Option<Event> {
        let mut generations = self.generations.lock();
        if let Some(event) = generations.young.get(id) {
            return Some(event.clone());
        }
        let event = generations.old.remove(id)?;
        self.put(&mut generations, &event, bytes_of(&event));
        Some(event)
    }

    pub(crate) fn take(&self, id: &EventId) -> Option<Event> {
        let mut generations = self.generations.lock();
        match generations.young.remove(id) {
            Some(event) => {
                generations.young_cost = generations.young_cost.saturating_sub(bytes_of(&event));
                Some(event)
            }
            None => generations.old.remove(id),
        }
    }

    fn put(&self, generations: &mut Generations, event: &Event, cost: usize) {
        if generations.young_cost + cost > self.bytes_max / 2 {
            let young = std::mem::take(&mut generations.young);
            generations.evicted = std::mem::replace(&mut generations.old, young).into_values();
            generations.young_cost = 0;
        }
        if generations
            .young
            .insert(event.id(), event.clone())
            .is_none()
        {
            generations.young_cost += cost;
        }
        let mut freed = 0;
        while freed < cost
            && let Some(evicted) = generations.evicted.next()
        {
            freed += bytes_of(&evicted);
        }
    }
}

/// Estimates memory use: the JSON, the parsed fields, and allocation overhead.
fn bytes_of(event: &Event) -> usize {
    let strings: usize = event.tags().iter().map(|tag| tag.strings().count()).sum();
    2 * event.json().len() + 512 + 48 * strings
}

#[cfg(test)]
mod tests {
    use osier_nostr::testing;

    use super::*;

    fn in_memory(cache: &EventCache) -> usize {
        let generations = cache.generations.lock();
        generations.young.len() + generations.old.len() + generations.evicted.len()
    }

    #[test]
    fn an_event_frees_one_of_its_size_and_no_more() {
        let author = testing::pubkey(1);
        let events: Vec<Event> = (100..200)
            .map(|n| testing::draft(n, 1, &[], "").unsigned(&author))
            .collect();
        let cache = EventCache::new(20 * bytes_of(&events[0]));
        for (before, event) in events.iter().enumerate() {
            cache.insert(event);
            assert_eq!(in_memory(&cache), (before + 1).min(20));
        }
    }

    #[test]
    fn eviction_spares_recently_used_events() {
        let author = testing::pubkey(1);
        let events: Vec<Event> = (0..100)
            .map(|n| testing::draft(n, 1, &[], "").unsigned(&author))
            .collect();
        let cache = EventCache::new(8 * bytes_of(&events[99]));
        for event in &events {
            cache.insert(event);
            assert!(
                cache.get(&events[0].id()).is_some(),
                "the first is used all the time"
            );
            assert!(in_memory(&cache) <= 8);
        }
        assert!(cache.get(&events[50].id()).is_none());
        assert_eq!(cache.take(&events[99].id()), Some(events[99].clone()));
        assert!(cache.get(&events[99].id()).is_none());
    }
}

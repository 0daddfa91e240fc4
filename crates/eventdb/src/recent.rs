//! A size-bounded cache of events by id.

use std::collections::HashMap;

use osier_nostr::{Event, EventId};
use parking_lot::{Mutex, MutexGuard};

/// Approximates LRU with two generations. Used events move to the young one, and when that reaches
/// half the budget the old one is evicted. A cached event is not necessarily visible.
#[derive(Debug)]
pub(crate) struct Recent {
    halves: Mutex<Halves>,
    bytes_max: usize,
}

#[derive(Debug, Default)]
struct Halves {
    young: HashMap<EventId, Event>,
    old: HashMap<EventId, Event>,
    young_cost: usize,
}

impl Recent {
    /// A cache that uses about `bytes_max` of memory at most.
    pub(crate) fn of_bytes(bytes_max: usize) -> Self {
        Self {
            halves: Mutex::default(),
            bytes_max,
        }
    }

    pub(crate) fn insert(&self, event: &Event) {
        let cost = bytes_of(event);
        if cost <= self.bytes_max / 2 {
            self.put(self.halves.lock(), event, cost);
        }
    }

    pub(crate) fn get(&self, id: &EventId) -> Option<Event> {
        let mut halves = self.halves.lock();
        if let Some(event) = halves.young.get(id) {
            return Some(event.clone());
        }
        let event = halves.old.remove(id)?;
        self.put(halves, &event, bytes_of(&event));
        Some(event)
    }

    pub(crate) fn take(&self, id: &EventId) -> Option<Event> {
        let mut halves = self.halves.lock();
        match halves.young.remove(id) {
            Some(event) => {
                halves.young_cost = halves.young_cost.saturating_sub(bytes_of(&event));
                Some(event)
            }
            None => halves.old.remove(id),
        }
    }

    fn put(&self, mut halves: MutexGuard<'_, Halves>, event: &Event, cost: usize) {
        let mut evicted = None;
        if halves.young_cost + cost > self.bytes_max / 2 {
            let young = std::mem::take(&mut halves.young);
            evicted = Some(std::mem::replace(&mut halves.old, young));
            halves.young_cost = 0;
        }
        if halves.young.insert(event.id(), event.clone()).is_none() {
            halves.young_cost += cost;
        }
        // Freeing a generation takes milliseconds, so unlock first.
        drop(halves);
        drop(evicted);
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

    #[test]
    fn what_is_used_stays_and_the_bound_holds() {
        let author = testing::pubkey(1);
        let events: Vec<Event> = (0..100)
            .map(|n| testing::draft(n, 1, &[], "").unsigned(&author))
            .collect();
        let recent = Recent::of_bytes(8 * bytes_of(&events[99]));
        for event in &events {
            recent.insert(event);
            assert!(
                recent.get(&events[0].id()).is_some(),
                "the first is used all the time"
            );
            let halves = recent.halves.lock();
            assert!(halves.young.len() + halves.old.len() <= 8);
        }
        assert!(recent.get(&events[50].id()).is_none());
        assert_eq!(recent.take(&events[99].id()), Some(events[99].clone()));
        assert!(recent.get(&events[99].id()).is_none());
    }
}

//! The event queue that orders a simulation.

use std::collections::BTreeMap;

use crate::clock::Time;

pub type NodeIndex = usize;

/// Counts a node's starts, so that events from before a restart can be discarded.
pub(crate) type Epoch = u64;

/// Orders events by time. Ties go by insertion order, which keeps runs deterministic.
#[derive(Debug)]
pub(crate) struct Queue<E> {
    events: BTreeMap<(Time, u64), E>,
    next: u64,
}

impl<E> Queue<E> {
    pub(crate) fn new() -> Self {
        Self {
            events: BTreeMap::new(),
            next: 0,
        }
    }

    pub(crate) fn push(&mut self, at: Time, event: E) {
        self.events.insert((at, self.next), event);
        self.next += 1;
    }

    /// Removes the next event if it is due by `until`.
    pub(crate) fn pop_due(&mut self, until: Time) -> Option<(Time, E)> {
        let first = self.events.first_entry()?;
        let (at, _) = *first.key();
        (at <= until).then(|| (at, first.remove()))
    }

    pub(crate) fn retain(&mut self, keeps: impl Fn(&E) -> bool) {
        self.events.retain(|_, event| keeps(event));
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &E> {
        self.events.values()
    }

    pub(crate) fn len(&self) -> usize {
        self.events.len()
    }
}

/// Tracks the pending wake-up for a moving deadline, since queued events cannot be cancelled.
#[derive(Debug, Default)]
pub(crate) struct Timer(Option<Time>);

impl Timer {
    /// Returns when to queue a wake-up, unless one is already pending in time.
    pub(crate) fn arm(&mut self, deadline: Option<Time>, now: Time) -> Option<Time> {
        let at = deadline?.max(now + 1);
        let covered = self.0.is_some_and(|pending| now < pending && pending <= at);
        (!covered).then(|| *self.0.insert(at))
    }

    /// Returns false for a wake-up that was superseded.
    pub(crate) fn fire(&mut self, now: Time) -> bool {
        // A suspended node wakes up late.
        self.0.take_if(|at| *at <= now).is_some()
    }
}

//! Every timer of the engine, in one place: what is due, and when to wake.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Instant, NodeId, TopicId};

/// What a topic is woken for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TopicTimer {
    /// The topic's watermark may be due.
    Watermark,
    /// The verdict may change by the time alone: a search is over, a provider has become slow, or
    /// may be asked at last.
    Evaluate,
    /// A comparison with this peer may be due.
    Compare(NodeId),
    /// It is time to choose a peer for the periodic comparison.
    Periodic,
    /// Holes have had time to close by themselves.
    Holes,
    /// Addresses have waited long enough for a commit to join.
    SavePeers,
    /// A provider may be asked again.
    Retry(NodeId),
    /// The provider of a session may have been silent for too long.
    Silence(NodeId),
}

/// A timer of a topic.
type Timer = (TopicId, TopicTimer);

/// Timers by name and by time. Setting one moves it.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    by_time: BTreeSet<(Instant, Timer)>,
    by_name: BTreeMap<Timer, Instant>,
}

impl Schedule {
    /// Sets a timer, or moves it.
    pub(crate) fn set(&mut self, timer: Timer, at: Instant) {
        self.cancel(timer);
        self.by_time.insert((at, timer));
        self.by_name.insert(timer, at);
    }

    /// Takes a timer off. One that is not set stays so.
    pub(crate) fn cancel(&mut self, timer: Timer) {
        if let Some(at) = self.by_name.remove(&timer) {
            self.by_time.remove(&(at, timer));
        }
        assert_eq!(
            self.by_time.len(),
            self.by_name.len(),
            "both maps hold the same timers"
        );
    }

    pub(crate) fn cancel_topic(&mut self, topic: TopicId) {
        self.by_name.retain(|(of, _), _| *of != topic);
        self.by_time.retain(|(_, (of, _))| *of != topic);
    }

    pub(crate) fn is_set(&self, timer: Timer) -> bool {
        self.by_name.contains_key(&timer)
    }

    /// The next timer that is due, taken off.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<Timer> {
        let (at, timer) = *self.by_time.first()?;
        if at > now {
            return None;
        }
        self.cancel(timer);
        Some(timer)
    }

    /// When the next timer is due.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.by_time.first().map(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{Duration, testing::topic};

    use super::*;

    #[test]
    fn timers_fire_in_order_and_once() {
        let mut schedule = Schedule::default();
        let at = |ms| Instant::START.after(Duration::from_millis(ms));
        let of = |timer| (topic(), timer);
        schedule.set(of(TopicTimer::Holes), at(5));
        schedule.set(of(TopicTimer::Watermark), at(3));
        schedule.set(of(TopicTimer::Holes), at(1));
        assert_eq!(schedule.deadline(), Some(at(1)));
        assert_eq!(schedule.pop_due(at(0)), None);
        assert_eq!(schedule.pop_due(at(4)), Some(of(TopicTimer::Holes)));
        assert_eq!(schedule.pop_due(at(4)), Some(of(TopicTimer::Watermark)));
        assert_eq!(schedule.pop_due(at(9)), None);
    }
}

//! The timer queue that all topics share.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Instant, NodeId, TopicId};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TopicTimer {
    /// The topic's watermark may be due.
    Watermark,
    /// Time alone may have changed the facts: a search, deadline or backoff has expired.
    Evaluate,
    /// A comparison with this peer may be due.
    Compare(NodeId),
    /// Pick a peer for the periodic comparison.
    Periodic,
    /// The grace period for new holes is over.
    Holes,
    /// Flush peer records that found no commit to share.
    SavePeers,
    /// This provider's backoff is over.
    Retry(NodeId),
    /// The deadline of the session with this provider.
    Silence(NodeId),
    /// The next read of this writer's bucket, or the deadline of the current one.
    Bucket(NodeId),
}

type Timer = (TopicId, TopicTimer);

/// Timers, indexed by deadline and by name.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    by_time: BTreeSet<(Instant, Timer)>,
    by_name: BTreeMap<Timer, Instant>,
}

impl Schedule {
    /// Replaces the timer's previous deadline, if any.
    pub(crate) fn set(&mut self, timer: Timer, at: Instant) {
        self.cancel(timer);
        self.by_time.insert((at, timer));
        self.by_name.insert(timer, at);
    }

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

    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<Timer> {
        let (at, timer) = *self.by_time.first()?;
        if at > now {
            return None;
        }
        self.cancel(timer);
        Some(timer)
    }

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

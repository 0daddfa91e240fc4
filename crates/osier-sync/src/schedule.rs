//! The timer queue that all topics share.
//!
//! Timers fire only through a [`Round`], which ends whatever their handlers do. After it, every deadline
//! is in the future, so the engine cannot wake itself without time passing.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Instant, NodeId, TopicId};

use crate::limit::{SPINNING_TIMER_PAUSE, TIMER_FIRINGS_MAX, TIMER_SLACK, TIMERS_COALESCED_MIN};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
pub(crate) enum TopicTimer {
    /// The topic's watermark may be due.
    Watermark,
    /// Time alone may have changed the facts: a provider wait, deadline or backoff has expired.
    Evaluate,
    /// A comparison with this peer may be due.
    Compare(NodeId),
    /// Pick a peer for the periodic comparison.
    Periodic,
    /// The grace period for new holes is over.
    Holes,
    /// Flush peer records that found no commit to share.
    SavePeers,
    /// The ledger may need storing.
    SaveLedger,
    /// The tips of uncovered checkpoints may be looked up again.
    Inspect,
    /// A request for runs is due.
    Runs,
    /// The subscribers may be sent their next update.
    Subscribers,
    /// A light node's cache has grown enough for a refresh.
    Trim,
    /// A light node has waited long enough for its archives, and joins the swarm.
    Swarm,
    /// No entries were refused for a while.
    Refusal,
    /// A light node's next delivery is due.
    Delivery,
    /// The next offer is due.
    Offer,
    /// The owner looks at what it has set aside.
    Review,
    /// The deadline of the look at this node's own bucket.
    OwnBucket,
    /// Writes have waited long enough for a recovery.
    HeldWrites,
    /// A request for an excerpt is due, or has timed out.
    Timelines,
    /// It is time to ask an archive about this node's pending entries.
    Pending,
    /// The store is to be brought in line with the roster, after a commit has failed.
    ApplyRoster,
    /// Something is due in the closed space that this topic controls.
    Space,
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

    /// Delays a distant deadline to a shared one if there are many timers. On an idle node, waking
    /// up costs more than the work.
    pub(crate) fn coalesce(&self, at: Instant, now: Instant) -> Instant {
        if self.by_time.len() < TIMERS_COALESCED_MIN || at.since(now) < TIMER_SLACK.times(2) {
            return at;
        }
        Instant::from_nanos(at.as_nanos().next_multiple_of(TIMER_SLACK.as_nanos()))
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

    fn pop_due(&mut self, now: Instant) -> Option<Timer> {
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

/// The firing of all timers that are due at one instant.
#[derive(Debug)]
pub(crate) struct Round {
    now: Instant,
    firings: BTreeMap<Timer, u32>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Due {
    Fire(Timer),
    /// The timer has fired too often in this round, and has been put off instead.
    Spinning(Timer),
}

impl Round {
    pub(crate) const fn at(now: Instant) -> Self {
        Self {
            now,
            firings: BTreeMap::new(),
        }
    }

    pub(crate) fn next(&mut self, schedule: &mut Schedule) -> Option<Due> {
        let timer = schedule.pop_due(self.now)?;
        let firings = self.firings.entry(timer).or_default();
        if *firings == TIMER_FIRINGS_MAX {
            schedule.set(timer, self.now.after(SPINNING_TIMER_PAUSE));
            return Some(Due::Spinning(timer));
        }
        *firings += 1;
        Some(Due::Fire(timer))
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{Duration, testing::topic};

    use super::*;

    #[test]
    fn only_distant_deadlines_among_many_are_coalesced() {
        let mut schedule = Schedule::default();
        let at = |s| Instant::START.after(Duration::from_secs(s));
        assert_eq!(schedule.coalesce(at(99), at(0)), at(99));
        for n in 0..=u8::MAX {
            schedule.set((TopicId::from_bytes([n; 32]), TopicTimer::Periodic), at(1));
        }
        assert_eq!(schedule.coalesce(at(99), at(0)), at(104));
        assert_eq!(schedule.coalesce(at(99), at(98)), at(99));
    }

    #[test]
    fn timers_that_wake_themselves_or_each_other_are_put_off() {
        let holes = (topic(), TopicTimer::Holes);
        let runs = (topic(), TopicTimer::Runs);
        let bystander = (topic(), TopicTimer::Space);
        let now = Instant::START;
        for cycle in [[holes, holes], [holes, runs]] {
            let mut schedule = Schedule::default();
            schedule.set(holes, now);
            schedule.set(bystander, now);
            let mut round = Round::at(now);
            let mut others = Vec::new();
            for _ in 0..100 {
                match round.next(&mut schedule) {
                    Some(Due::Fire(timer)) if timer == cycle[0] => schedule.set(cycle[1], now),
                    Some(Due::Fire(timer)) if timer == cycle[1] => schedule.set(cycle[0], now),
                    other => others.extend(other),
                }
            }
            assert_eq!(others, [Due::Spinning(holes), Due::Fire(bystander)]);
            let later = now.after(SPINNING_TIMER_PAUSE);
            assert_eq!(schedule.deadline(), Some(later));
            assert_eq!(Round::at(later).next(&mut schedule), Some(Due::Fire(holes)));
        }
    }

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

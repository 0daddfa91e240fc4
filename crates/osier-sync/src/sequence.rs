//! Gossip sequence numbers (`GOS-202`). They follow the signer's clock, so they keep growing across
//! restarts and expose replayed messages.

use osier_core::{Duration, Instant, Timestamp};

use crate::limit::REPLAY_FILTER_TTL_MS;

/// More numbers than a node can sign messages in a millisecond.
const PER_MILLISECOND: u64 = 1_000;

/// Leaves room to count upwards from any clock value.
const CLOCK_MAX: u64 = u64::MAX / 2;

/// Numbers this node's own messages in one topic.
#[derive(Debug)]
pub(crate) struct SequenceCounter {
    last: u64,
    /// Random per run, so that a restart with the same clock does not repeat a message.
    offset: u64,
}

impl SequenceCounter {
    pub(crate) fn new(random: u64) -> Self {
        Self {
            last: 0,
            offset: random % PER_MILLISECOND,
        }
    }

    /// Strictly increasing, even if the clock is not.
    pub(crate) fn next(&mut self, wall: Timestamp) -> u64 {
        let clock = wall.as_millis().saturating_mul(PER_MILLISECOND);
        let clock = clock.min(CLOCK_MAX) + self.offset;
        self.last = clock.max(self.last + 1);
        self.last
    }
}

/// The highest sequence number seen from one signer for one kind of message, and when.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ReplayFilter(Option<(u64, Instant)>);

impl ReplayFilter {
    /// Records `number` and returns whether it is new. The record expires: clocks can go back.
    pub(crate) fn accept(&mut self, number: u64, now: Instant) -> bool {
        let remembered = Duration::from_millis(REPLAY_FILTER_TTL_MS);
        let is_old = |(last, at): (u64, Instant)| number <= last && now < at.after(remembered);
        if self.0.is_some_and(is_old) {
            return false;
        }
        self.0 = Some((number, now));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `GOS-202`: whatever the clock does, no number comes twice in a life; over lives they grow.
    #[test]
    fn numbers_grow_with_the_clock_and_without_it() {
        let mut sequencer = SequenceCounter::new(7);
        let mut last = 0;
        for ms in [5, 5, 9, 2, u64::MAX, u64::MAX, 3] {
            let next = sequencer.next(Timestamp::from_millis(ms));
            assert!(next > last, "at {ms}");
            last = next;
        }
        let mut before = SequenceCounter::new(999);
        let mut after = SequenceCounter::new(0);
        let at = Timestamp::from_millis;
        assert!(before.next(at(70)) < after.next(at(71)));
    }

    #[test]
    fn replays_are_rejected_until_the_filter_expires() {
        let at = |ms| Instant::START.after(Duration::from_millis(ms));
        let mut latest = ReplayFilter::default();
        assert!(latest.accept(5, at(0)));
        assert!(!latest.accept(5, at(1)) && !latest.accept(4, at(1)));
        assert!(latest.accept(6, at(2)));
        assert!(!latest.accept(5, at(1 + REPLAY_FILTER_TTL_MS)));
        assert!(
            latest.accept(5, at(2 + REPLAY_FILTER_TTL_MS)),
            "a clock went back"
        );
    }
}

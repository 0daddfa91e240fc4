//! When to clear the free pages that hold deleted text (`STO-25`).

use std::{mem::take, time::Duration};

/// The shortest time between scrubs, each of which restarts the write-ahead log.
const SCRUB_EVERY_MIN: Duration = Duration::from_mins(1);

/// The time between scrubs, in multiples of the last one's duration: 1 % of a core at most.
const SCRUB_PAUSE_FACTOR: u32 = 100;

/// The time from a deletion to a second scrub. Queries and sync sessions, whose snapshots keep old
/// pages in use, have ended by then.
const RESCRUB_AFTER: Duration = Duration::from_mins(13);

/// Paces [`Store::scrub`](crate::Store::scrub), because anybody can delete. Times count from any
/// fixed moment.
#[derive(Debug, Default)]
pub struct ScrubSchedule {
    is_pending: bool,
    not_before: Duration,
    /// When the snapshots that may have kept some pages are gone.
    repeat_at: Option<Duration>,
}

impl ScrubSchedule {
    /// Whether to scrub now. `has_deletions` says whether there were any since the last call.
    pub fn is_due(&mut self, has_deletions: bool, now: Duration) -> bool {
        let repeats = self.repeat_at.take_if(|at| *at <= now).is_some();
        self.is_pending |= has_deletions || repeats;
        if has_deletions {
            self.repeat_at = Some(now + RESCRUB_AFTER);
        }
        self.not_before <= now && take(&mut self.is_pending)
    }

    /// Records a scrub. One that has failed is due again after the pause.
    pub fn ran(&mut self, begun: Duration, took: Duration, succeeded: bool) {
        self.is_pending |= !succeeded;
        self.not_before = begun + SCRUB_EVERY_MIN.max(took * SCRUB_PAUSE_FACTOR);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which scrubs run, if each takes `took_s` and the purge runs every ten.
    fn scrubs(deletions_s: &[u64], took_s: u64) -> Vec<u64> {
        let mut schedule = ScrubSchedule::default();
        let runs = |second: &u64| {
            let now = Duration::from_secs(*second);
            let is_due = schedule.is_due(deletions_s.contains(second), now);
            if is_due {
                schedule.ran(now, Duration::from_secs(took_s), true);
            }
            is_due
        };
        (0..3_600).step_by(10).filter(runs).collect()
    }

    #[test]
    fn deletions_share_scrubs_and_the_last_is_repeated() {
        assert_eq!(scrubs(&[], 0), [0; 0]);
        assert_eq!(scrubs(&[10], 0), [10, 790]);
        assert_eq!(scrubs(&[10, 20, 30], 0), [10, 70, 810]);
        assert_eq!(scrubs(&[10, 20], 5), [10, 510, 1_010]);
    }
}

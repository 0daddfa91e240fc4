//! The source of time for the engine and the sessions.

use std::time::Duration;

use osier_core::{Instant, Timestamp};
use osier_sync::Now;
use osier_task::SystemTime;

/// Reads the monotonic clock since the node's start, and the wall clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clock {
    start: osier_task::Instant,
}

impl Clock {
    pub(crate) fn start() -> Self {
        Self {
            start: osier_task::Instant::now(),
        }
    }

    pub(crate) fn now(&self) -> Now {
        Now {
            at: self.at(),
            wall: wall(SystemTime::now()),
        }
    }

    /// Time since the node started. Saturates after 584 years.
    pub(crate) fn at(&self) -> Instant {
        let ns = self.start.elapsed().as_nanos();
        Instant::from_nanos(u64::try_from(ns).unwrap_or(u64::MAX))
    }

    /// Converts a deadline for a timer, capped at a year from now to avoid overflow.
    pub(crate) fn wake_at(&self, at: Instant) -> osier_task::Instant {
        const YEAR: Duration = Duration::from_hours(365 * 24);
        let offset = Duration::from_nanos(at.as_nanos());
        let latest = self.start.elapsed() + YEAR;
        self.start + offset.min(latest)
    }
}

/// The time of day.
pub fn wall_clock() -> Timestamp {
    wall(SystemTime::now())
}

/// Sleeps until `at`, or forever if it is `None`.
pub(crate) async fn until(at: Option<osier_task::Instant>) {
    match at {
        Some(at) => osier_task::sleep_until(at).await,
        None => std::future::pending().await,
    }
}

/// Clamps times before 1970 to zero. Timestamps are only hints, so a bad clock must not panic.
fn wall(now: SystemTime) -> Timestamp {
    let since = now
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    Timestamp::from_millis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_before_1970_is_stamped_zero() {
        let early = SystemTime::UNIX_EPOCH - Duration::from_secs(1);
        assert_eq!(wall(early), Timestamp::from_millis(0));
        let late = SystemTime::UNIX_EPOCH + Duration::from_secs(2);
        assert_eq!(wall(late), Timestamp::from_millis(2000));
    }

    #[test]
    fn an_endless_deadline_becomes_a_distant_wakeup() {
        let clock = Clock::start();
        let wake = clock.wake_at(Instant::from_nanos(u64::MAX));
        assert!(wake > osier_task::Instant::now() + Duration::from_hours(1));
    }
}

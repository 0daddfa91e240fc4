//! Virtual time, and each node's skewed view of it.

use osier_core::{Instant, Timestamp};
use osier_sync::Now;

/// Nanoseconds of virtual time since the world began.
pub type Time = u64;

pub const MS: Time = 1_000_000;

pub const SEC: Time = 1_000 * MS;

/// Unix time at the start of a run.
const WALL_START_MS: i64 = 1_700_000_000_000;

/// One node's clocks. The monotonic clock starts at boot and drifts. The wall clock has an offset
/// and can jump either way.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Clock {
    booted: Time,
    /// Parts per million that the monotonic clock runs fast.
    drift_ppm: i64,
    wall_off_ms: i64,
}

impl Clock {
    pub(crate) fn new(booted: Time, drift_ppm: i64, wall_off_ms: i64) -> Self {
        assert!(drift_ppm.abs() < 100_000, "a clock is at most a tenth off");
        Self {
            booted,
            drift_ppm,
            wall_off_ms,
        }
    }

    pub(crate) fn read(&self, now: Time) -> Now {
        let run = i128::from(now - self.booted);
        let at = run + run * i128::from(self.drift_ppm) / 1_000_000;
        let world_ms = i64::try_from(now / MS).expect("short runs");
        let wall = (WALL_START_MS + world_ms).saturating_add(self.wall_off_ms);
        Now {
            at: Instant::from_nanos(u64::try_from(at).expect("drift is small")),
            wall: Timestamp::from_millis(u64::try_from(wall).unwrap_or(0)),
        }
    }

    /// The virtual time at which the monotonic clock reaches `at`, rounded up.
    pub(crate) fn when(&self, at: Instant) -> Time {
        let local = i128::from(at.as_nanos());
        let run = local * 1_000_000 / i128::from(1_000_000 + self.drift_ppm) + 1;
        self.booted
            .saturating_add(u64::try_from(run).unwrap_or(u64::MAX))
    }

    pub(crate) fn jump_wall(&mut self, by_ms: i64) {
        self.wall_off_ms = self.wall_off_ms.saturating_add(by_ms);
    }

    #[must_use]
    pub(crate) fn rebooted(&self, now: Time) -> Self {
        Self {
            booted: now,
            ..*self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deadline_is_reached_when_the_world_wakes_the_node() {
        for drift in [-400, 0, 350] {
            let clock = Clock::new(7 * SEC, drift, -5);
            for at in [0, 1, 999, 5 * SEC, 86_400 * SEC] {
                let at = Instant::from_nanos(at);
                assert!(clock.read(clock.when(at)).at >= at);
            }
        }
    }
}

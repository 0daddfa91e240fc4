//! Notices that the node was not running, as after a suspension or in a paused machine (`POL-205`).

use osier_core::Duration;

use crate::{engine::Now, limit::SLEEP_MIN};

/// Whether a node that looks at its clocks every [`crate::limit::AWAKE_CHECK_EVERY`] was asleep
/// between two looks.
///
/// Both clocks count. A stopped process finds that both have moved on, but most systems halt the
/// monotonic clock while they are suspended. Setting the wall clock forward looks the same, and
/// costs one more session with each archive.
pub fn has_slept(before: Now, now: Now) -> bool {
    let wall_ms = now.wall.as_millis().saturating_sub(before.wall.as_millis());
    let gap = now.at.since(before.at).max(Duration::from_millis(wall_ms));
    gap >= SLEEP_MIN
}

#[cfg(test)]
mod tests {
    use osier_core::{Instant, Timestamp};

    use super::*;

    fn now(monotonic_s: u64, wall_s: u64) -> Now {
        Now {
            at: Instant::START.after(Duration::from_secs(monotonic_s)),
            wall: Timestamp::from_millis(wall_s * 1_000),
        }
    }

    #[test]
    fn a_gap_on_either_clock_is_sleep() {
        assert!(!has_slept(now(0, 100), now(2, 102)));
        assert!(
            !has_slept(now(0, 100), now(2, 50)),
            "the clock was set back"
        );
        assert!(
            has_slept(now(0, 100), now(60, 160)),
            "the process was stopped"
        );
        assert!(
            has_slept(now(0, 100), now(2, 160)),
            "the machine was suspended"
        );
    }
}

//! The relay's source of time.

use std::time::{SystemTime, UNIX_EPOCH};

use osier::Instant;
use osier_nostr::{Now, Seconds};

/// The wall clock, and a monotonic clock that starts with the relay.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clock {
    start: std::time::Instant,
}

impl Clock {
    pub(crate) fn start() -> Self {
        Self {
            start: std::time::Instant::now(),
        }
    }

    pub(crate) fn now(&self) -> Now {
        let ns = self.start.elapsed().as_nanos();
        Now {
            wall: wall(SystemTime::now()),
            instant: Instant::from_nanos(u64::try_from(ns).unwrap_or(u64::MAX)),
        }
    }

    pub(crate) fn millis(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

/// Clamps a clock before 1970 to zero.
fn wall(now: SystemTime) -> Seconds {
    let since = now.duration_since(UNIX_EPOCH).unwrap_or_default();
    Seconds::new(since.as_secs()).unwrap_or(Seconds::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_before_1970_is_at_zero() {
        let early = UNIX_EPOCH - std::time::Duration::from_secs(1);
        assert_eq!(wall(early), Seconds::ZERO);
        let late = UNIX_EPOCH + std::time::Duration::from_millis(2_900);
        assert_eq!(wall(late).get(), 2);
    }
}

//! Rate limiting for repetitive log lines.

use std::time::{Duration, Instant};

const TOLD_EVERY: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct LogThrottle {
    untold: u64,
    told: Option<Instant>,
}

impl LogThrottle {
    /// Counts an occurrence. If it is time to log, returns the count since the last line.
    pub(crate) fn one(&mut self, now: Instant) -> Option<u64> {
        self.untold += 1;
        let soon = |told: Instant| now.saturating_duration_since(told) < TOLD_EVERY;
        if self.told.is_some_and(soon) {
            return None;
        }
        self.told = Some(now);
        Some(std::mem::take(&mut self.untold))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_is_told_at_once_and_the_others_together() {
        let mut seldom = LogThrottle::default();
        let start = Instant::now();
        assert_eq!(seldom.one(start), Some(1));
        for _ in 0..500 {
            assert_eq!(seldom.one(start + TOLD_EVERY / 2), None);
        }
        assert_eq!(seldom.one(start + TOLD_EVERY), Some(501));
        assert_eq!(seldom.one(start + TOLD_EVERY), None);
    }
}

//! Rate limiting for repetitive log lines.

use std::time::Duration;

use osier_task::Instant;

const LOG_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct LogThrottle {
    suppressed: u64,
    last_logged: Option<Instant>,
}

impl LogThrottle {
    /// Counts an occurrence. If it is time to log, returns the count since the last line.
    pub(crate) fn hit(&mut self, now: Instant) -> Option<u64> {
        self.suppressed += 1;
        let soon = |last_logged: Instant| now.saturating_duration_since(last_logged) < LOG_INTERVAL;
        if self.last_logged.is_some_and(soon) {
            return None;
        }
        self.last_logged = Some(now);
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_the_first_occurrence_and_batches_the_rest() {
        let mut throttle = LogThrottle::default();
        let start = Instant::now();
        assert_eq!(throttle.hit(start), Some(1));
        for _ in 0..500 {
            assert_eq!(throttle.hit(start + LOG_INTERVAL / 2), None);
        }
        assert_eq!(throttle.hit(start + LOG_INTERVAL), Some(501));
        assert_eq!(throttle.hit(start + LOG_INTERVAL), None);
    }
}

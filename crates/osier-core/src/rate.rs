//! A token bucket rate limiter that takes the time as an argument.

use crate::time::{Duration, Instant};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    /// Tokens added every [`Rate::per`]; 0 allows nothing.
    pub count: u32,
    pub per: Duration,
    /// The bucket's capacity, treated as at least 1.
    pub burst: u32,
}

impl Rate {
    pub const fn per_second(count: u32, burst: u32) -> Self {
        Self {
            count,
            per: Duration::from_secs(1),
            burst,
        }
    }

    pub const fn per_minute(count: u32, burst: u32) -> Self {
        Self {
            count,
            per: Duration::from_secs(60),
            burst,
        }
    }

    /// Nanoseconds per token.
    fn interval(self) -> u64 {
        match u64::from(self.count) {
            0 => u64::MAX,
            count => self.per.as_nanos() / count,
        }
    }
}

/// The state of a limiter, stored as the time at which it is full again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TokenBucket {
    full_at: Instant,
}

impl TokenBucket {
    /// Takes a token, or returns `false` if there is none.
    pub fn take(&mut self, rate: Rate, now: Instant) -> bool {
        if rate.count == 0 {
            return false;
        }
        let interval = rate.interval();
        let full_at = self.full_at.max(now).after(Duration::from_nanos(interval));
        let room = Duration::from_nanos(interval).times(u64::from(rate.burst.max(1)));
        let fits = full_at.since(now) <= room;
        if fits {
            self.full_at = full_at;
        }
        fits
    }

    /// A full bucket equals a new one, so it can be discarded.
    pub fn is_full(self, now: Instant) -> bool {
        self.full_at <= now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Instant {
        Instant::START.after(Duration::from_millis(ms))
    }

    #[test]
    fn a_burst_goes_through_and_then_the_rate() {
        let rate = Rate::per_second(10, 5);
        let mut bucket = TokenBucket::default();
        let taken = (0..20).filter(|_| bucket.take(rate, at(1_000))).count();
        assert_eq!(taken, 5);
        assert!(!bucket.take(rate, at(1_099)), "a tenth of a second each");
        assert!(bucket.take(rate, at(1_100)));
        assert!(!bucket.take(rate, at(1_100)));
        assert!(!bucket.is_full(at(1_599)) && bucket.is_full(at(1_600)));
        let taken = (0..20).filter(|_| bucket.take(rate, at(9_000))).count();
        assert_eq!(taken, 5, "a pause gives no more than a burst");
    }

    #[test]
    fn over_time_no_more_than_the_rate_goes_through() {
        let rate = Rate::per_minute(60, 1);
        let mut bucket = TokenBucket::default();
        let taken = (0..60_000).filter(|ms| bucket.take(rate, at(*ms))).count();
        assert_eq!(taken, 60);
        assert!(!TokenBucket::default().take(Rate::per_second(0, 9), at(0)));
    }
}

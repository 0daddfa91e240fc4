//! When to try again after a failure.

use osier_core::{Duration, Instant};

use crate::limit;

/// Exponential backoff for one provider (`POL-219`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Backoff {
    failures: u32,
    up_since: Option<Instant>,
}

impl Backoff {
    /// Records that the link is up. Repeated calls keep the first time.
    pub fn up(&mut self, now: Instant) {
        self.up_since.get_or_insert(now);
    }

    /// Records a failure and returns when to retry.
    ///
    /// The delay doubles from 500 ms to a minute, jittered to 50-100% so that clients spread out.
    /// The provider's `retry_after` is a lower bound, capped at ten minutes and also jittered.
    #[must_use]
    pub fn failed(&mut self, now: Instant, retry_after: Option<Duration>, random: u64) -> Instant {
        let up_for = self.up_since.take().map(|since| now.since(since));
        if up_for.is_some_and(|span| span >= limit::BACKOFF_STABLE) {
            self.failures = 0;
        }
        let factor = 1_u64.checked_shl(self.failures).unwrap_or(u64::MAX);
        self.failures = self.failures.saturating_add(1);
        let whole = limit::BACKOFF_FIRST.times(factor).min(limit::BACKOFF_MAX);
        let half = Duration::from_nanos(whole.as_nanos() / 2);
        let own = now.after(half).after(up_to(half, random));
        let asked = retry_after.map_or(now, |span| {
            let span = span.min(limit::RETRY_AFTER_MAX);
            now.after(span).after(up_to(half, random))
        });
        own.max(asked)
    }
}

/// The delay before the first session after a restart.
pub fn start_jitter(random: u64) -> Duration {
    up_to(limit::START_JITTER_MAX, random)
}

fn up_to(most: Duration, random: u64) -> Duration {
    Duration::from_nanos(random % most.as_nanos().saturating_add(1).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::at_ms;

    const SHORTEST: u64 = 0;

    fn wait_ms(backoff: &mut Backoff, retry_after_ms: Option<u64>, random: u64) -> u64 {
        let now = at_ms(1_000_000);
        let retry_after = retry_after_ms.map(Duration::from_millis);
        let at = backoff.failed(now, retry_after, random);
        at.since(now).as_millis()
    }

    /// `POL-219`: doubles, and is capped.
    #[test]
    fn wait_doubles_up_to_a_minute() {
        let mut backoff = Backoff::default();
        let waits: Vec<_> = (0..9)
            .map(|_| wait_ms(&mut backoff, None, SHORTEST))
            .collect();
        let half = [250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000];
        assert_eq!(waits, half);
        for _ in 0..200 {
            assert_eq!(wait_ms(&mut backoff, None, SHORTEST), 30_000);
        }
    }

    /// `POL-219`: between half of the wait and all of it, and both ends are met.
    #[test]
    fn jitter_spreads_over_the_upper_half() {
        let whole_ns = limit::BACKOFF_FIRST.as_nanos();
        for random in [0, 1, 77, whole_ns / 2, whole_ns, u64::MAX] {
            let wait = wait_ms(&mut Backoff::default(), None, random);
            assert!((250..=500).contains(&wait));
        }
        assert_eq!(wait_ms(&mut Backoff::default(), None, whole_ns / 2), 500);
        assert!(start_jitter(u64::MAX) <= limit::START_JITTER_MAX);
        let most = limit::START_JITTER_MAX.as_nanos();
        assert_eq!(start_jitter(most), limit::START_JITTER_MAX);
    }

    /// `POL-219`: the provider's own pacing is a floor, with jitter on top, and is itself capped.
    #[test]
    fn retry_after_is_honoured() {
        let whole_ns = limit::BACKOFF_FIRST.as_nanos();
        assert_eq!(
            wait_ms(&mut Backoff::default(), Some(9_000), SHORTEST),
            9_000
        );
        assert_eq!(
            wait_ms(&mut Backoff::default(), Some(9_000), whole_ns / 2),
            9_250
        );
        assert_eq!(wait_ms(&mut Backoff::default(), Some(1), SHORTEST), 250);
        assert_eq!(
            wait_ms(&mut Backoff::default(), Some(u64::MAX), SHORTEST),
            600_000
        );
    }

    /// `POL-219`: only a stable minute starts it afresh, however often the link was up before.
    #[test]
    fn only_a_stable_minute_resets() {
        let mut backoff = Backoff::default();
        let mut now = at_ms(0);
        for _ in 0..4 {
            backoff.up(now);
            now = now.after(Duration::from_millis(59_999));
            now = backoff.failed(now, None, SHORTEST);
        }
        assert_eq!(backoff.failures, 4);
        backoff.up(now);
        backoff.up(now.after(Duration::from_secs(30)));
        now = now.after(Duration::from_secs(60));
        let next = backoff.failed(now, None, SHORTEST);
        assert_eq!(backoff.failures, 1);
        assert_eq!(next.since(now).as_millis(), 250);
    }
}

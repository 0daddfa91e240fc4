//! Detects transfers that make progress but are too slow to wait for (`POL-218`).

use osier_core::Duration;
use osier_policy::HEDGE_AFTER_START;

use crate::limit::{
    CRAWLING_AFTER_MS, SESSION_RENEWED_AFTER, SPLIT_BYTES_MIN, SPLIT_TIME_MIN, STREAM_MAX_MS,
};

/// Whether the rest would take longer than [`STREAM_MAX_MS`] at the average rate so far. A transfer
/// of unknown size gets half of a session's lifetime.
pub(crate) fn is_too_slow(age: Duration, received: u64, expected: Option<u64>) -> bool {
    let Some(expected) = expected else {
        return age.times(2) > SESSION_RENEWED_AFTER;
    };
    let left = expected.saturating_sub(received);
    let needed = u128::from(left) * u128::from(age.as_millis());
    age >= Duration::from_millis(CRAWLING_AFTER_MS)
        && needed > u128::from(STREAM_MAX_MS) * u128::from(received)
}

/// What a session has delivered.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Volume {
    pub(crate) entries: u64,
    pub(crate) bytes: u64,
}

/// Whether `left` more entries are enough work to share, at the averages so far (`POL-41`).
pub(crate) fn is_worth_splitting(age: Duration, done: Volume, left: u64) -> bool {
    let projected = |so_far: u64| so_far.saturating_mul(left) / done.entries.max(1);
    age >= HEDGE_AFTER_START
        && projected(age.as_millis()) > SPLIT_TIME_MIN.as_millis()
        && projected(done.bytes) > SPLIT_BYTES_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_that_would_take_more_than_an_hour_is_too_slow() {
        let minute = Duration::from_secs(60);
        let hopeless = |received, expected| is_too_slow(minute, received, Some(expected));
        assert!(!hopeless(100, 6_000), "59 minutes more");
        assert!(hopeless(100, 6_200), "61 minutes more");
        assert!(hopeless(0, 1), "nothing in a minute");
        assert!(!hopeless(0, 0), "nothing is to come");
        assert!(hopeless(1_000, u64::MAX), "no end at all");
        assert!(
            !is_too_slow(Duration::from_secs(29), 0, Some(9)),
            "it has just begun"
        );
        assert!(!is_too_slow(minute, 0, None), "nobody knows yet");
        assert!(
            is_too_slow(Duration::from_secs(301), 9, None),
            "nobody will"
        );
    }
}

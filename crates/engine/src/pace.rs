//! Detects transfers that make progress but are too slow to wait for (`POL-17`).

use osier_core::Duration;

use crate::limit::{CRAWLING_AFTER_MS, SESSION_RENEWED_AFTER, STREAM_MAX_MS};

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_that_would_take_more_than_an_hour_is_hopeless() {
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

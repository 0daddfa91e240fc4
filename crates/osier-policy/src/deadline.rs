//! Deadlines for slow and silent providers, and for finding one (`POL-214`, `POL-215`).

use osier_core::{Duration, Instant};

/// Timeout for any progress: enough for a relayed dial, a busy disk or a pause on Wi-Fi.
pub const SILENT_AFTER: Duration = Duration::from_secs(5);

/// A pause after which a second provider is asked. It allows for a retransmission at a 150 ms round
/// trip, and is no failure.
pub const HEDGE_AFTER_PROGRESS: Duration = Duration::from_millis(500);

/// Delay before a second provider is asked. A working one shows progress within a second.
pub const HEDGE_AFTER_START: Duration = Duration::from_secs(1);

/// How long to wait for a trusted provider. "None found" must not precede "silent".
pub const NO_PROVIDER_AFTER: Duration = Duration::from_secs(5);

/// How long an untrusted provider's evidence is kept in case its grant arrives (`POL-203`).
pub const UNTRUSTED_MARKER_TTL: Duration = Duration::from_secs(60);

const _: () = assert!(HEDGE_AFTER_PROGRESS.as_nanos() < SILENT_AFTER.as_nanos());
const _: () = assert!(HEDGE_AFTER_START.as_nanos() < SILENT_AFTER.as_nanos());
const _: () = assert!(NO_PROVIDER_AFTER.as_nanos() >= SILENT_AFTER.as_nanos());

/// When a session times out. Its start counts as progress.
pub const fn silent_at(last_progress: Instant) -> Instant {
    last_progress.after(SILENT_AFTER)
}

/// When the session counts as slow, and another provider is asked in parallel.
pub fn hedge_at(since: Instant, last_progress: Instant) -> Instant {
    since
        .after(HEDGE_AFTER_START)
        .max(last_progress.after(HEDGE_AFTER_PROGRESS))
}

/// When the wait for providers ends.
pub const fn no_provider_at(wait_start: Instant) -> Instant {
    wait_start.after(NO_PROVIDER_AFTER)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::at_ms;

    /// `POL-215`: only five seconds without progress are a failure, however late they come.
    #[test]
    fn silence_is_five_seconds_after_the_last_progress() {
        for (progress, silent) in [(0, 5_000), (4_400, 9_400), (60_000, 65_000)] {
            assert_eq!(silent_at(at_ms(progress)), at_ms(silent));
        }
    }

    /// `POL-218`: whichever is later.
    #[test]
    fn a_hedge_is_the_later_of_both() {
        let table = [(0, 0, 1_000), (0, 500, 1_000), (0, 501, 1_001)];
        let later = [(0, 60_000, 60_500), (700, 700, 1_700)];
        for (since, progress, hedge) in table.into_iter().chain(later) {
            assert_eq!(hedge_at(at_ms(since), at_ms(progress)), at_ms(hedge));
        }
    }

    #[test]
    fn deadlines_at_the_end_of_time_saturate() {
        let last = Instant::from_nanos(u64::MAX);
        assert_eq!(silent_at(last), last);
        assert_eq!(no_provider_at(last), last);
        assert_eq!(no_provider_at(Instant::START), at_ms(5_000));
    }
}

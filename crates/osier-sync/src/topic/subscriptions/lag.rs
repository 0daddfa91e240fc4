//! How far a subscription may be behind its archive (`TML-14`).
//!
//! An update has no time, and on a slow link many can wait in the transport, each of which then arrives promptly. So the lag counts
//! from when the stream was last idle. A busy stream is not idle between two updates either: it is then carrying the next announcement,
//! which takes about as long as a small entry does.

use osier_core::{Duration, Instant};

use crate::limit::{STALE_PROOF_MAX, UPDATE_GAP, UPDATE_PAUSE_FACTOR, UPDATE_PAUSE_MAX};

#[derive(Debug)]
pub(super) struct Lag {
    /// No change that has yet to arrive is older, unless the stream has been idle since.
    since: Instant,
    stage: Stage,
}

#[derive(Debug, Clone, Copy)]
enum Stage {
    /// The first update has yet to be announced.
    Requested,
    /// `pause` is how much longer the stream could have paused without being idle.
    Arriving {
        announced: Instant,
        pause: Duration,
    },
    Paused {
        idle_at: Instant,
    },
}

impl Lag {
    /// The first update has all changes `since` then.
    pub(super) const fn new(since: Instant) -> Self {
        Self {
            since,
            stage: Stage::Requested,
        }
    }

    pub(super) fn on_announced(&mut self, now: Instant) {
        let pause = match self.stage {
            Stage::Arriving { .. } => return,
            Stage::Requested => Duration::ZERO,
            Stage::Paused { idle_at } => {
                if now > idle_at {
                    self.since = now;
                }
                idle_at.since(now)
            }
        };
        self.stage = Stage::Arriving {
            announced: now,
            pause,
        };
    }

    pub(super) fn on_arrived(&mut self, now: Instant) {
        let mut idle_at = now;
        if let Stage::Arriving { announced, pause } = self.stage {
            let earned = now.since(announced).times(UPDATE_PAUSE_FACTOR);
            idle_at = now.after(pause).after(earned);
        }
        self.stage = Stage::Paused {
            idle_at: idle_at.min(now.after(UPDATE_PAUSE_MAX)),
        };
        // The archive has signed the next update at least this much later.
        self.since = self.since.after(UPDATE_GAP).min(now);
    }

    /// Since when a change may be on its way.
    pub(super) fn awaited_since(&self, now: Instant) -> Option<Instant> {
        match self.stage {
            Stage::Paused { idle_at } if idle_at <= now => None,
            _ => Some(self.since),
        }
    }

    pub(super) fn is_overdue(&self, now: Instant) -> bool {
        self.awaited_since(now).is_some() && self.overdue_at() <= now
    }

    /// When [`Self::is_overdue`] changes, unless an update is announced or arrives.
    pub(super) fn deadlines(&self) -> impl Iterator<Item = Instant> {
        let overdue_at = self.overdue_at();
        let times = match self.stage {
            Stage::Paused { idle_at } if idle_at <= overdue_at => [None, None],
            Stage::Paused { idle_at } => [Some(overdue_at), Some(idle_at)],
            Stage::Requested | Stage::Arriving { .. } => [Some(overdue_at), None],
        };
        times.into_iter().flatten()
    }

    const fn overdue_at(&self) -> Instant {
        self.since.after(STALE_PROOF_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lag after ten seconds of updates that each take `transfer_ms` and follow a pause, and when the last has arrived.
    fn after_updates(pause_ms: u64, transfer_ms: u64) -> (Lag, Instant) {
        let mut now = Instant::START;
        let mut lag = Lag::new(now);
        for _ in 0..10_000 / (pause_ms + transfer_ms) {
            now = now.after(Duration::from_millis(pause_ms));
            lag.on_announced(now);
            now = now.after(Duration::from_millis(transfer_ms));
            lag.on_arrived(now);
        }
        (lag, now)
    }

    #[test]
    fn a_stream_that_is_never_idle_is_overdue_until_it_is() {
        for (pause_ms, transfer_ms) in [(20, 800), (100, 70)] {
            let (lag, now) = after_updates(pause_ms, transfer_ms);
            assert!(lag.is_overdue(now));
            let idle_at = lag.deadlines().last().unwrap();
            assert!(idle_at <= now.after(UPDATE_PAUSE_MAX) && !lag.is_overdue(idle_at));
        }
    }

    #[test]
    fn a_stream_that_keeps_up_is_never_overdue() {
        // The last is as fast as an archive signs.
        for (pause_ms, transfer_ms) in [(30, 1), (1_000, 2_000), (5, 15)] {
            let (lag, now) = after_updates(pause_ms, transfer_ms);
            assert!(!lag.is_overdue(now), "{pause_ms}");
        }
    }
}

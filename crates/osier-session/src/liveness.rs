//! Keep-alives and session timeouts (`SES-13`).

use osier_core::{Duration, Instant};

use crate::limit::{
    ALIVE_EVERY, PEER_SILENT, PEER_STALLED, PROGRESS_BYTES_MIN, PROGRESS_EVERY, SESSION_AGE_MAX_MS,
    WORKING_EVERY, WORKING_MAX,
};

/// Bytes transferred on a session's stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moved {
    /// Bytes were read.
    Read {
        /// The size of the incomplete message that remains buffered.
        partial: usize,
    },
    /// Bytes were written.
    Wrote {
        bytes: usize,
        /// Bytes still waiting to be written.
        waiting: usize,
    },
}

/// Tracks when a session last sent, received and made progress.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Liveness {
    started: Instant,
    last_sent: Instant,
    last_received: Instant,
    last_progress: Instant,
    /// Bytes of the incoming message already counted as progress.
    read: usize,
    /// Bytes written but not yet counted as progress.
    wrote: usize,
    /// When progress without entries was last reported.
    last_reported: Instant,
}

impl Liveness {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            started: now,
            last_sent: now,
            last_received: now,
            last_progress: now,
            read: 0,
            wrote: 0,
            last_reported: now,
        }
    }

    pub(crate) fn on_sent(&mut self, now: Instant) {
        self.last_sent = self.last_sent.max(now);
    }

    /// Resets the silence timeout: the peer sent something, or we resumed reading.
    pub(crate) fn on_received(&mut self, now: Instant) {
        self.last_received = self.last_received.max(now);
    }

    /// Records progress: a message other than `Alive`, bulk data sent, or a batch stored.
    pub(crate) fn on_progress(&mut self, now: Instant) {
        self.last_progress = self.last_progress.max(now);
    }

    pub(crate) fn on_message(&mut self, is_keep_alive: bool, now: Instant) {
        self.on_received(now);
        self.read = 0;
        if !is_keep_alive {
            self.on_progress(now);
        }
    }

    /// Returns whether the bytes count as progress (`SES-213`). Keep-alives never add up to any.
    pub(crate) fn on_bytes(&mut self, bytes: Moved, now: Instant) -> bool {
        self.on_received(now);
        let is_progress = match bytes {
            Moved::Read { partial } => {
                // A shorter remainder belongs to a new message.
                let counted = if partial < self.read { 0 } else { self.read };
                let is_progress = partial - counted >= PROGRESS_BYTES_MIN;
                self.read = if is_progress { partial } else { counted };
                is_progress
            }
            Moved::Wrote { bytes, waiting } => {
                let wrote = self.wrote.saturating_add(bytes);
                let is_progress = wrote >= PROGRESS_BYTES_MIN;
                self.wrote = if is_progress || waiting == 0 {
                    0
                } else {
                    wrote
                };
                is_progress
            }
        };
        if is_progress {
            self.on_progress(now);
        }
        is_progress
    }

    /// Returns whether a progress report is due, and restarts the interval if so.
    pub(crate) fn should_report(&mut self, now: Instant) -> bool {
        let due = now >= self.last_reported.after(PROGRESS_EVERY);
        if due {
            self.last_reported = now;
        }
        due
    }

    /// Whether the peer's "still comparing" keep-alives count as progress.
    pub(crate) fn within_compare_limit(&self, now: Instant) -> bool {
        now < self.last_progress.after(WORKING_MAX)
    }

    /// Whether a "still comparing" keep-alive is due.
    pub(crate) fn compare_alive_due(&self, now: Instant) -> bool {
        now >= self.last_sent.after(WORKING_EVERY)
    }

    /// When an `Alive` is due.
    pub(crate) fn alive_at(&self) -> Instant {
        self.last_sent.after(ALIVE_EVERY)
    }

    /// When the session times out. Silence only counts while we are reading.
    pub(crate) fn timeout_at(&self, reads: bool) -> Instant {
        let stalled = self.last_progress.after(PEER_STALLED);
        let silent = self.last_received.after(PEER_SILENT);
        // Even a healthy session must release its snapshot eventually (`SES-13`).
        let too_old = self
            .started
            .after(Duration::from_millis(SESSION_AGE_MAX_MS));
        too_old.min(if reads { stalled.min(silent) } else { stalled })
    }

    pub(crate) fn deadline(&self, reads: bool) -> Instant {
        self.alive_at().min(self.timeout_at(reads))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `SES-13`: a peer that drips cannot keep a snapshot open.
    #[test]
    fn steady_progress_does_not_extend_the_life_of_a_session() {
        let at = |ms| Instant::START.after(Duration::from_millis(ms));
        let mut liveness = Liveness::new(at(0));
        liveness.on_message(false, at(SESSION_AGE_MAX_MS - 1));
        for reads in [true, false] {
            assert_eq!(liveness.timeout_at(reads), at(SESSION_AGE_MAX_MS));
        }
    }

    /// `SES-213`: a side that only says that it is there is given up, however much it says.
    #[test]
    fn keep_alives_never_count_as_progress() {
        let start = Instant::START;
        let mut liveness = Liveness::new(start);
        for ms in (0..PEER_STALLED.as_millis()).step_by(500) {
            let now = start.after(Duration::from_millis(ms));
            for _ in 0..200 {
                let bytes = 7;
                let waiting = 0;
                assert!(!liveness.on_bytes(Moved::Wrote { bytes, waiting }, now));
                liveness.on_message(true, now);
                assert!(!liveness.on_bytes(Moved::Read { partial: 6 }, now));
            }
        }
        let stalled = start.after(PEER_STALLED);
        assert_eq!(liveness.timeout_at(true), stalled);
    }
}

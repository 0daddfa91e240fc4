//! Whether a peer is in reach, through gossip or a session connection, and when to ask it again.

use osier_core::{Duration, Instant, Timestamp};
use osier_policy::Outcome;

use crate::topic::peers::{evidence::Invalidation, peer::Peer};

/// The state of the connection used for sessions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SessionLink {
    /// Not tried since the topic was opened.
    Untried,
    /// The last session was answered, and the connection has not closed since.
    Up,
    /// The last try failed, or the connection has closed.
    Down {
        /// Whether the failure was reported. Failed retries are not reported again.
        reported: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LinkChange {
    Neighbor(bool),
    Session(SessionLink),
}

/// The kinds of failure, each of which has its own backoff.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setback {
    Unanswered,
    Cut,
    Overloaded,
}

impl Peer {
    /// Returns whether [`Self::is_reached`] has changed.
    pub(crate) fn change_link(&mut self, change: LinkChange, now: Instant) -> bool {
        let was_reached = self.is_reached();
        let was_connected = self.is_connected();
        match change {
            LinkChange::Neighbor(is_neighbor) => self.neighbor = is_neighbor,
            LinkChange::Session(link) => self.link = link,
        }
        if !was_connected && self.is_connected() {
            self.invalidate(Invalidation::Returned { now });
        }
        self.is_reached() != was_reached
    }

    /// Follows a change of [`Self::is_reached`] that is the peer's doing, and not this node's shutdown.
    pub(crate) fn on_came_or_went(&mut self, now: Instant, wall: Timestamp) {
        self.note_contact(now, wall);
        if !self.is_connected() && self.session.is_none() {
            self.unanswered = None;
            self.retry_at = None;
            self.invalidate(Invalidation::Lost);
        }
        if self.is_reached() {
            self.retrying = None;
        } else {
            self.lose_contact();
        }
    }

    pub(crate) const fn note_contact(&mut self, now: Instant, wall: Timestamp) {
        self.heard = now;
        self.reached = wall;
    }

    pub(crate) const fn set_retry_at(&mut self, at: Option<Instant>) {
        self.retry_at = at;
    }

    /// Counts a failure, and returns when to try again. `pacing` is the pause that the peer has asked for.
    pub(crate) fn back_off(
        &mut self,
        setback: Setback,
        now: Instant,
        pacing: Option<Duration>,
        random: u64,
    ) -> Instant {
        let backoff = match setback {
            Setback::Unanswered => &mut self.backoff,
            Setback::Cut => &mut self.cut_backoff,
            Setback::Overloaded => &mut self.overload_backoff,
        };
        backoff.failed(now, pacing, random)
    }

    pub(crate) fn note_success(&mut self, now: Instant) {
        self.backoff.up(now);
        self.cut_backoff.up(now);
        self.overload_backoff.up(now);
    }

    /// Its retry waits for other providers. The delay is ours, so it must not count against the peer's deadline.
    pub(crate) fn put_off(&mut self, now: Instant) {
        self.unanswered = None;
        self.put_off_since.get_or_insert(now);
    }

    /// Returns whether the peer needs another session.
    pub(crate) fn end_backoff(&mut self) -> bool {
        self.retry_at = None;
        self.put_off_since = None;
        let needs_session = self.session.is_none() && self.proof().is_none();
        if needs_session {
            self.begin_attempt(Outcome::Unasked);
        }
        needs_session
    }
}

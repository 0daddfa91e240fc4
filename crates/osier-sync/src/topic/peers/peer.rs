//! Per-peer state: reachability, the outbound session and its outcome.

use osier_core::{Instant, Role, SessionId, Timestamp, TokenBucket};
use osier_policy::{Backoff, Outcome, Phase, RefuseReason, UNTRUSTED_MARKER_TTL};
use osier_session::{Evidence, Gossip, GossipMessage, Summary};

use super::compare::Comparison;
use crate::{
    input::BatchId,
    proof::Drained,
    sequence::ReplayFilter,
    topic::{completion::checkpoint::Presented, sessions::outbound::OutboundSession},
};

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

#[derive(Debug)]
pub(crate) enum Stage {
    /// Requested but not yet granted.
    Dialing {
        with_token: bool,
    },
    Streaming(Granted),
    /// Drained, but waiting for this batch: watchers must see entries before evidence (`CMP-30`).
    Settling(Granted, BatchId, Box<Evidence>),
}

/// The provider's answer in the handshake.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Granted {
    pub(crate) session: SessionId,
    pub(crate) snapshot: Summary,
    /// Whether the provider never prunes, and so counts as a replica.
    pub(crate) keeps_all: bool,
}

/// Progress of the current or last session, for the status.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SessionProgress {
    pub(crate) session: Option<SessionId>,
    pub(crate) received: u64,
    pub(crate) expected: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct Peer {
    /// The address that worked last comes first.
    pub(crate) addresses: Vec<String>,
    /// The last contact, by this node or by the peer that shared the address.
    pub(crate) reached: Timestamp,
    /// [`Peer::reached`] as it is on disk.
    pub(crate) reached_saved: Timestamp,
    pub(crate) presented: Option<Presented>,
    /// Known from an earlier run and not compared since, so it may have new entries.
    pub(crate) may_be_ahead: bool,
    /// Whether it was asked for a slice since we last served it.
    pub(crate) has_helped: bool,
    /// How often the present sync with it has repeated its survey (`SES-30`).
    pub(crate) surveys_repeated: u8,
    /// Whether it is a gossip neighbour.
    pub(crate) neighbor: bool,
    pub(crate) link: SessionLink,
    pub(crate) outcome: Outcome<Drained>,
    /// The failure being retried, until the peer answers or the retry fails too.
    pub(crate) retrying: Option<Outcome<Drained>>,
    /// The first unanswered request (`POL-215`). Superseded sessions do not extend the deadline.
    pub(crate) unanswered: Option<Instant>,
    /// Since when its retry has waited for other providers.
    pub(crate) put_off_since: Option<Instant>,
    pub(crate) session: Option<OutboundSession>,
    pub(crate) progress: SessionProgress,
    /// Self-declared, and only used for display.
    pub(crate) claimed_role: Role,
    /// One for watermarks and announcements, one for role messages.
    replay_filters: [ReplayFilter; 2],
    pub(crate) backoff: Backoff,
    /// For sessions that it has answered in vain. The failed dials of a past outage do not count here.
    pub(crate) cut_backoff: Backoff,
    /// For sessions that it had no room for, which is usual right after an outage.
    pub(crate) overload_backoff: Backoff,
    /// The earliest time for the next session.
    pub(crate) retry_at: Option<Instant>,
    pub(crate) comparison: Comparison,
    /// Rate limiter for its ephemeral items.
    pub(crate) ephemeral: TokenBucket,
    /// The last sign of life, which decides eviction order.
    pub(crate) heard: Instant,
}

impl Peer {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            addresses: Vec::new(),
            reached: Timestamp::default(),
            reached_saved: Timestamp::default(),
            presented: None,
            may_be_ahead: false,
            has_helped: false,
            surveys_repeated: 0,
            neighbor: false,
            link: SessionLink::Untried,
            outcome: Outcome::Unasked,
            retrying: None,
            unanswered: None,
            put_off_since: None,
            session: None,
            progress: SessionProgress::default(),
            claimed_role: Role::Peer,
            replay_filters: [ReplayFilter::default(); 2],
            backoff: Backoff::default(),
            cut_backoff: Backoff::default(),
            overload_backoff: Backoff::default(),
            retry_at: None,
            comparison: Comparison::new(now),
            ephemeral: TokenBucket::default(),
            heard: now,
        }
    }

    /// Replaces the outcome for a new attempt, remembering it if it was a failure.
    pub(crate) fn begin_attempt(&mut self, outcome: Outcome<Drained>) {
        let has_failed = !self.outcome.is_open() && self.proof().is_none();
        let previous = std::mem::replace(&mut self.outcome, outcome);
        if has_failed {
            self.retrying = Some(previous);
        }
    }

    /// The outcome to show. Asking again reveals nothing new about a peer (`POL-220`).
    pub(crate) fn reported_outcome(&self) -> &Outcome<Drained> {
        match (&self.retrying, &self.outcome) {
            (Some(failure), outcome) if outcome.is_open() => failure,
            // A dial can take longer to fail than the silence deadline.
            (
                Some(lost @ Outcome::Lost),
                Outcome::Silent {
                    phase: Phase::Hello,
                },
            ) => lost,
            (_, outcome) => outcome,
        }
    }

    /// The evidence from its last session, while valid.
    pub(crate) fn proof(&self) -> Option<&Drained> {
        match &self.outcome {
            Outcome::Drained(proof) => Some(proof),
            _ => None,
        }
    }

    /// Called when the peer goes out of reach, or this node has slept.
    pub(crate) fn lose_contact(&mut self) {
        if let Some(presented) = &mut self.presented {
            presented.is_in_reach = false;
        }
    }

    /// Discards evidence gathered while the peer was untrusted, if it has expired (`POL-203`) or
    /// predates a sign of loss (`CMP-216`).
    pub(crate) fn drop_old_marker(&mut self, now: Instant, last_loss: Option<Instant>) {
        let is_old = self.proof().is_some_and(|proof| {
            now > proof.ended.after(UNTRUSTED_MARKER_TTL)
                || last_loss.is_some_and(|last_loss| proof.began < last_loss)
        });
        if is_old {
            self.outcome = Outcome::Unasked;
            self.retry_at = None;
        }
    }

    /// Detects replayed gossip (`GOS-207`). Entries and checkpoints are idempotent, and ephemeral
    /// items rate-limited.
    pub(crate) fn is_replay(&mut self, message: &GossipMessage, now: Instant) -> bool {
        let [holdings, role] = &mut self.replay_filters;
        let latest = match message.body {
            Gossip::Watermark(_) | Gossip::Announce { .. } => holdings,
            Gossip::Provider { .. } => role,
            Gossip::Live(_) | Gossip::Checkpoint(_) | Gossip::Ephemeral { .. } => return false,
        };
        !latest.accept(message.sequence, now)
    }

    /// The peer may have restarted, with another clock: reset its sequence filter.
    pub(crate) fn reset_sequences(&mut self) {
        self.replay_filters = [ReplayFilter::default(); 2];
    }

    /// Whether the peer is reachable or untried. A lost peer counts again only once it answers, so
    /// that redialling it does not retract "synced".
    pub(crate) fn is_connected(&self) -> bool {
        self.neighbor || !matches!(self.link, SessionLink::Down { .. })
    }

    /// Whether it has been reached and not lost since.
    pub(crate) fn is_reached(&self) -> bool {
        self.neighbor || self.link == SessionLink::Up
    }

    /// Called when the peer becomes unreachable. It must be drained again after it returns.
    pub(crate) fn invalidate_evidence(&mut self) {
        if self.proof().is_some() {
            self.outcome = Outcome::Lost;
        }
    }

    /// Called when the peer returns. A session that has outlasted its absence must not keep the
    /// evidence from before it alive (`POL-202`).
    pub(crate) fn stop_verifying(&mut self, now: Instant) {
        if self.proof().is_some()
            && let Some(session) = &mut self.session
        {
            session.verifies = false;
            session.is_quiet = false;
            self.outcome = Outcome::Streaming {
                since: now,
                last_progress: now,
                phase: Phase::Hello,
            };
        }
    }

    /// Whether it has said that it does not know the topic.
    pub(crate) const fn has_left_topic(&self) -> bool {
        matches!(
            self.outcome,
            Outcome::Refused {
                reason: RefuseReason::UnknownTopic,
                ..
            }
        )
    }

    /// Whether it is in reach, and has put off a session because it has too many.
    pub(crate) fn is_overloaded(&self) -> bool {
        let Outcome::Refused { reason, .. } = self.outcome else {
            return false;
        };
        reason == RefuseReason::Overloaded && self.is_reached()
    }

    /// Whether it has refused a session as a light node does.
    pub(crate) const fn serves_nobody(&self) -> bool {
        matches!(
            self.outcome,
            Outcome::Refused {
                reason: RefuseReason::NotProvider,
                ..
            }
        )
    }

    /// Whether either side has refused the last session because of its roster.
    pub(crate) const fn is_refused_by_roster(&self) -> bool {
        matches!(
            self.outcome,
            Outcome::Refused {
                reason: RefuseReason::Roster,
                ..
            }
        )
    }

    pub(crate) fn may_ask(&self, now: Instant) -> bool {
        self.session.is_none() && self.retry_at.is_none_or(|at| at <= now)
    }

    /// Whether a session with it is open, and it has not fallen silent.
    pub(crate) fn is_answering(&self) -> bool {
        self.session.is_some() && !matches!(self.outcome, Outcome::Silent { .. })
    }

    /// Forgets how the last session ended and any backoff, unless a session is open.
    pub(crate) fn reset_outcome(&mut self) {
        self.retrying = None;
        if self.session.is_none() {
            self.outcome = Outcome::Unasked;
            self.retry_at = None;
        }
    }
}

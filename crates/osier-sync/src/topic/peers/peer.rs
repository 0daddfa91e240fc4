//! Per-peer state: reachability, the outbound session and its outcome.

use std::sync::Arc;

use osier_core::{Instant, Role, SessionId, StateHash, StoreId, Timestamp, TokenBucket};
use osier_policy::{Backoff, Heard, Outcome, Phase, RefuseReason};
use osier_session::{Gossip, GossipMessage};
use osier_status::ProviderOutcome;

use super::uptake::Uptake;
use crate::{
    limit::EPHEMERAL_RECEIVED,
    proof::Drained,
    sequence::ReplayFilter,
    topic::peers::{
        Presented, comparison::Comparison, link::SessionLink, session::OutboundSession,
    },
};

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
    pub(super) addresses: Vec<String>,
    /// The last contact, by this node or by the peer that shared the address.
    pub(super) reached: Timestamp,
    /// [`Peer::reached`] as it is on disk.
    pub(super) reached_saved: Timestamp,
    pub(super) presented: Option<Presented>,
    /// Known from an earlier run and not compared since, so it may have new entries.
    pub(super) may_be_ahead: bool,
    /// Whether it was asked for a slice since we last served it.
    pub(super) has_helped: bool,
    /// How often the present sync with it has repeated its survey (`SES-30`).
    pub(super) surveys_repeated: u8,
    /// Whether it is a gossip neighbour.
    pub(super) neighbor: bool,
    pub(super) link: SessionLink,
    pub(super) outcome: Outcome<Drained>,
    /// The failure being retried, until the peer answers or the retry fails too.
    pub(super) retrying: Option<Outcome<Drained>>,
    /// The first unanswered request (`POL-215`). Superseded sessions do not extend the deadline.
    pub(super) unanswered: Option<Instant>,
    /// Since when its retry has waited for other providers.
    pub(super) put_off_since: Option<Instant>,
    pub(super) session: Option<OutboundSession>,
    pub(super) progress: SessionProgress,
    /// Self-declared, and only used for display.
    pub(super) claimed_role: Role,
    /// One for watermarks and announcements, one for role messages.
    replay_filters: [ReplayFilter; 2],
    pub(super) backoff: Backoff,
    /// For sessions that it has answered in vain. The failed dials of a past outage do not count here.
    pub(super) cut_backoff: Backoff,
    /// For sessions that it had no room for, which is usual right after an outage.
    pub(super) overload_backoff: Backoff,
    /// The earliest time for the next session.
    pub(super) retry_at: Option<Instant>,
    pub(crate) comparison: Comparison,
    pub(crate) uptake: Uptake,
    /// Rate limiter for its ephemeral items.
    pub(super) ephemeral: TokenBucket,
    /// The last sign of life, which decides eviction order.
    pub(super) heard: Instant,
}

impl Peer {
    pub(super) fn new(now: Instant) -> Self {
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
            uptake: Uptake::default(),
            ephemeral: TokenBucket::default(),
            heard: now,
        }
    }

    /// Replaces the outcome for a new attempt, remembering it if it was a failure.
    pub(super) fn begin_attempt(&mut self, outcome: Outcome<Drained>) {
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

    /// Detects replayed gossip (`GOS-207`). Entries and checkpoints are idempotent, and ephemeral
    /// items rate-limited.
    fn is_replay(&mut self, message: &GossipMessage, now: Instant) -> bool {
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

    /// Returns `false` for a replayed message.
    pub(crate) fn accept_gossip(&mut self, message: &GossipMessage, now: Instant) -> bool {
        if self.is_replay(message, now) {
            return false;
        }
        self.heard = now;
        true
    }

    /// Counts one ephemeral item. Returns `false` if it exceeds the rate.
    pub(crate) fn admit_ephemeral(&mut self, now: Instant) -> bool {
        self.ephemeral.take(EPHEMERAL_RECEIVED, now)
    }

    pub(crate) const fn claim_role(&mut self, role: Role) {
        self.claimed_role = role;
    }

    pub(crate) const fn set_has_helped(&mut self, has_helped: bool) {
        self.has_helped = has_helped;
    }

    pub(crate) const fn set_surveys_repeated(&mut self, repeats: u8) {
        self.surveys_repeated = repeats;
    }

    /// It has uploaded all that it had.
    pub(crate) const fn note_upload(&mut self) {
        self.may_be_ahead = false;
    }

    /// `is_fresh` says that this node has been awake since the session began.
    pub(crate) fn present(&mut self, heard: &Arc<Heard>, is_fresh: bool, now: Instant) {
        self.comparison.exchanged = now;
        self.presented = Some(Presented {
            heard: Arc::clone(heard),
            is_covered: false,
            is_in_reach: is_fresh && self.is_reached(),
        });
    }

    /// Whether its last checkpoint is of another store than `store`.
    pub(crate) fn presents_other_store(&self, store: StoreId) -> bool {
        self.presented
            .as_ref()
            .is_some_and(|presented| presented.heard.checkpoint.store != store)
    }

    pub(crate) fn cover_presented(&mut self, heard: &Arc<Heard>) {
        if let Some(presented) = &mut self.presented {
            presented.is_covered |= presented.heard == *heard;
        }
    }

    /// Moves its evidence to the state that its subscription has reached. Returns whether that is a change.
    pub(crate) fn follow_state(&mut self, state: StateHash) -> bool {
        let Outcome::Drained(proof) = &mut self.outcome else {
            return false;
        };
        std::mem::replace(&mut proof.state, state) != state
    }

    pub(crate) const fn claimed_role(&self) -> Role {
        self.claimed_role
    }

    pub(crate) const fn has_helped(&self) -> bool {
        self.has_helped
    }

    pub(crate) const fn link(&self) -> SessionLink {
        self.link
    }

    pub(crate) const fn may_be_ahead(&self) -> bool {
        self.may_be_ahead
    }

    pub(crate) const fn neighbor(&self) -> bool {
        self.neighbor
    }

    pub(crate) const fn outcome(&self) -> &Outcome<Drained> {
        &self.outcome
    }

    pub(crate) const fn presented(&self) -> Option<&Presented> {
        self.presented.as_ref()
    }

    pub(crate) const fn progress(&self) -> SessionProgress {
        self.progress
    }

    pub(crate) const fn reached(&self) -> Timestamp {
        self.reached
    }

    pub(crate) const fn reached_saved(&self) -> Timestamp {
        self.reached_saved
    }

    pub(crate) const fn retry_at(&self) -> Option<Instant> {
        self.retry_at
    }

    pub(crate) const fn retrying(&self) -> Option<&Outcome<Drained>> {
        self.retrying.as_ref()
    }

    pub(crate) const fn session(&self) -> Option<&OutboundSession> {
        self.session.as_ref()
    }

    pub(crate) const fn surveys_repeated(&self) -> u8 {
        self.surveys_repeated
    }

    pub(crate) const fn unanswered(&self) -> Option<Instant> {
        self.unanswered
    }
}

pub(crate) fn outcome_kind(peer: &Peer) -> ProviderOutcome {
    match peer.reported_outcome() {
        Outcome::Unasked => ProviderOutcome::Unasked,
        Outcome::Streaming { .. } => ProviderOutcome::Streaming,
        Outcome::Drained(_) => ProviderOutcome::Drained,
        Outcome::Cut(_) => ProviderOutcome::Cut,
        Outcome::Refused { .. } => ProviderOutcome::Refused,
        Outcome::Silent { .. } => ProviderOutcome::Silent,
        Outcome::Lost => ProviderOutcome::Lost,
    }
}

//! The state of the session that this node has opened with a peer.

use std::sync::Arc;

use osier_core::{Entry, Instant, Role, Seq, SessionId, StateHash, Timestamp, Verified};
use osier_policy::{Heard, Outcome, Phase};
use osier_session::{Evidence, Lsn, ReplayStep, Summary};

use crate::{
    input::{BatchId, SessionKey},
    limit, pace,
    pace::Volume,
    proof::Drained,
    topic::peers::peer::{Peer, SessionProgress},
};

#[derive(Debug)]
pub(crate) enum SessionStage {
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

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct OutboundSession {
    pub(super) key: SessionKey,
    pub(super) stage: SessionStage,
    pub(super) opened: Instant,
    pub(super) last_progress: Instant,
    /// Whether this only re-checks a drained provider, whose evidence stays valid meanwhile.
    pub(super) verifies: bool,
    /// Whether it fetches announced entries in gossip's place (`GOS-20`).
    pub(super) is_quiet: bool,
    /// Whether the transfer is too slow to wait for (`POL-218`).
    pub(super) is_crawling: bool,
    /// The wall clock at `opened`.
    pub(super) opened_wall: Timestamp,
    /// The provider's own checkpoint, unless it is an older release.
    pub(super) checkpoint: Option<Arc<Heard>>,
    /// Whether that is an earlier one, which a standby has said still holds.
    pub(super) is_reaffirmed: bool,
    /// It asks for the missing text of entries after this position.
    pub(super) text_after: Lsn,
    pub(super) reported: EventThrottle,
    /// Commits in flight. While there are any, a pause is not the provider's fault.
    pub(super) storing: u32,
    pub(super) volume: Volume,
    /// The last local entry when the session started.
    pub(super) own: Option<Seq>,
    /// The local state then.
    pub(super) state: StateHash,
    /// The step, if this node fetches only what it keeps (`SES-30`).
    pub(super) replay: Option<ReplayStep>,
    /// Whether the provider has just answered an earlier step.
    pub(super) continues: bool,
}

/// Throttles a session's events.
#[derive(Debug, Default)]
pub(crate) struct EventThrottle {
    pub(super) progress: Option<Instant>,
    slow_disk: bool,
}

/// What this node had and asked for when it opened a session.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SessionStart {
    pub(crate) key: SessionKey,
    pub(crate) verifies: bool,
    pub(crate) with_token: bool,
    pub(crate) text_after: Lsn,
    pub(crate) own: Option<Seq>,
    pub(crate) state: StateHash,
    pub(crate) replay: Option<ReplayStep>,
}

/// What the end of a session says about its provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    Conclusive,
    /// A cancelled attempt says nothing about the provider, so its last failure stands.
    Cancelled,
    /// The request is still unanswered too, and its deadline keeps running. Otherwise a provider could stall this node for
    /// ever by superseding every session (`POL-215`).
    Superseded,
}

impl OutboundSession {
    pub(crate) fn granted(&self) -> Option<&Granted> {
        match &self.stage {
            SessionStage::Dialing { .. } => None,
            SessionStage::Streaming(granted) | SessionStage::Settling(granted, ..) => Some(granted),
        }
    }

    fn phase(&self) -> Phase {
        match self.granted() {
            None => Phase::Hello,
            Some(_) if self.is_crawling => Phase::Crawling,
            Some(_) => Phase::Sending,
        }
    }

    pub(crate) fn waits_for_disk(&self) -> bool {
        self.storing > 0 || matches!(self.stage, SessionStage::Settling(..))
    }

    pub(crate) const fn mark_quiet(&mut self) {
        self.is_quiet = true;
    }

    pub(crate) const fn mark_continued(&mut self) {
        self.continues = true;
    }

    pub(crate) fn set_checkpoint(&mut self, heard: Option<Arc<Heard>>) {
        self.checkpoint = heard;
    }

    pub(crate) fn reaffirm(&mut self, heard: Option<Arc<Heard>>) {
        self.checkpoint = heard;
        self.is_reaffirmed = true;
    }

    pub(crate) const fn is_reaffirmed(&self) -> bool {
        self.is_reaffirmed
    }

    pub(crate) fn count_received(&mut self, entries: &[Verified<Entry>]) {
        self.volume.entries += entries.len() as u64;
        self.volume.bytes += entries.iter().map(|entry| entry.size() as u64).sum::<u64>();
    }

    pub(crate) const fn begin_commit(&mut self) {
        self.storing += 1;
    }

    pub(crate) fn end_commit(&mut self) {
        assert!(self.storing > 0, "every stored batch was handed out");
        self.storing -= 1;
    }

    /// Returns whether the transfer has just become too slow to wait for.
    pub(crate) fn slows_down(
        &mut self,
        received: u64,
        expected: Option<u64>,
        now: Instant,
    ) -> bool {
        let was_crawling = self.is_crawling;
        self.is_crawling = pace::is_too_slow(now.since(self.opened), received, expected);
        self.is_crawling && !was_crawling
    }

    /// Whether watchers are to hear of progress now.
    pub(crate) fn take_progress_report(&mut self, is_last: bool, now: Instant) -> bool {
        let is_due = is_last
            || self
                .reported
                .progress
                .is_none_or(|at| now.since(at) >= limit::PROGRESS_EVERY);
        if is_due {
            self.reported.progress = Some(now);
        }
        is_due
    }

    /// Whether watchers are to hear of a stalled disk now. They do once.
    pub(crate) fn take_slow_disk_report(&mut self, now: Instant) -> bool {
        now.since(self.last_progress) >= limit::DISK_SLOW
            && !std::mem::replace(&mut self.reported.slow_disk, true)
    }

    pub(crate) fn settle(&mut self, granted: Granted, last: BatchId, evidence: Box<Evidence>) {
        self.stage = SessionStage::Settling(granted, last, evidence);
    }

    pub(crate) const fn checkpoint(&self) -> Option<&Arc<Heard>> {
        self.checkpoint.as_ref()
    }

    pub(crate) const fn is_quiet(&self) -> bool {
        self.is_quiet
    }

    pub(crate) const fn key(&self) -> SessionKey {
        self.key
    }

    pub(crate) const fn opened(&self) -> Instant {
        self.opened
    }

    pub(crate) const fn opened_wall(&self) -> Timestamp {
        self.opened_wall
    }

    pub(crate) const fn own(&self) -> Option<Seq> {
        self.own
    }

    pub(crate) const fn stage(&self) -> &SessionStage {
        &self.stage
    }

    pub(crate) const fn state(&self) -> StateHash {
        self.state
    }

    pub(crate) const fn text_after(&self) -> Lsn {
        self.text_after
    }

    pub(crate) const fn verifies(&self) -> bool {
        self.verifies
    }

    pub(crate) const fn continues(&self) -> bool {
        self.continues
    }

    pub(crate) const fn last_progress(&self) -> Instant {
        self.last_progress
    }

    pub(crate) const fn replay(&self) -> Option<ReplayStep> {
        self.replay
    }

    pub(crate) const fn storing(&self) -> u32 {
        self.storing
    }

    pub(crate) const fn volume(&self) -> Volume {
        self.volume
    }
}

impl Peer {
    /// Returns since when the peer owes an answer.
    pub(crate) fn begin_session(
        &mut self,
        start: SessionStart,
        now: Instant,
        wall: Timestamp,
    ) -> Instant {
        assert!(self.session.is_none(), "one session a provider and topic");
        self.comparison.on_request(now);
        self.retry_at = None;
        self.put_off_since = None;
        self.progress = SessionProgress::default();
        let since = *self.unanswered.get_or_insert(now);
        if !start.verifies {
            self.begin_attempt(Outcome::Streaming {
                since,
                last_progress: since,
                phase: Phase::Hello,
            });
        }
        self.session = Some(OutboundSession {
            key: start.key,
            stage: SessionStage::Dialing {
                with_token: start.with_token,
            },
            opened: now,
            last_progress: now,
            verifies: start.verifies,
            is_quiet: false,
            is_crawling: false,
            opened_wall: wall,
            checkpoint: None,
            is_reaffirmed: false,
            text_after: start.text_after,
            reported: EventThrottle::default(),
            storing: 0,
            volume: Volume::default(),
            own: start.own,
            state: start.state,
            replay: start.replay,
            continues: false,
        });
        since
    }

    pub(crate) fn on_granted(&mut self, session: SessionId, role: Role, snapshot: Summary) {
        if let Some(outbound) = &mut self.session {
            outbound.stage = SessionStage::Streaming(Granted {
                session,
                snapshot,
                keeps_all: keeps_all(role, &snapshot),
            });
        }
        self.unanswered = None;
        self.claimed_role = role;
        self.progress.session = Some(session);
        self.retrying = None;
    }

    /// Returns whether more entries have come.
    pub(crate) fn count_progress(&mut self, received: u64, expected: Option<u64>) -> bool {
        assert!(
            received >= self.progress.received,
            "progress never goes backwards"
        );
        self.progress.expected = expected;
        std::mem::replace(&mut self.progress.received, received) < received
    }

    /// Records a sign of life in the session. Returns whether that ends a silence.
    pub(crate) fn note_activity(&mut self, now: Instant) -> bool {
        let Some(session) = &mut self.session else {
            return false;
        };
        let resumes = matches!(self.outcome, Outcome::Silent { .. });
        session.last_progress = now;
        if resumes || matches!(self.outcome, Outcome::Streaming { .. }) {
            self.outcome = Outcome::Streaming {
                since: session.opened,
                last_progress: now,
                phase: session.phase(),
            };
        }
        resumes
    }

    pub(crate) fn fall_silent(&mut self, phase: Phase) {
        self.unanswered = None;
        self.outcome = Outcome::Silent { phase };
    }

    pub(crate) fn end_session(&mut self, ending: Ending) -> OutboundSession {
        if ending != Ending::Superseded {
            self.unanswered = None;
            self.may_be_ahead = false;
        }
        if ending == Ending::Conclusive {
            self.retrying = None;
        }
        self.session.take().expect("only an open session ends")
    }

    /// Records what has come of asking the peer.
    pub(crate) fn conclude(&mut self, outcome: Outcome<Drained>) {
        assert!(self.session.is_none(), "a running session has no result");
        self.outcome = outcome;
    }
}

/// Whether a peer never prunes. A former replay node of an earlier release still has a floor.
pub(crate) fn keeps_all(role: Role, summary: &Summary) -> bool {
    role != Role::Replay && summary.coverage.is_complete()
}

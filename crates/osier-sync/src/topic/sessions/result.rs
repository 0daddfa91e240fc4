//! Turns the end of an outbound session into a provider outcome, events and a retry time.

use std::sync::Arc;

use osier_core::{Completeness, Duration, NodeId, SessionId};
use osier_policy::{CutReason, Heard, Outcome, Phase};
use osier_session::{
    ClientEnd, CutReason as Cut, Evidence, FailureReason, Fault, Mode, RefuseReason, Violation,
};
use osier_status::{DegradedReason, ProviderOutcome, SyncEvent};

use super::outbound::OutboundSession;
use crate::{
    context::Context,
    limit::{
        OVERLOADED_RETRY_MS, REDIAL_FOR_NEIGHBOR, REDUNDANT_RETRY, SUPERSEDED_RETRY_MAX_MS,
        SUPERSEDED_RETRY_MS,
    },
    proof::Drained,
    reason,
    schedule::TopicTimer,
    topic::{
        Topic,
        completion::{checkpoint::currency, status::outcome_kind},
        ingest::Origin,
        peers::peer::SessionLink,
    },
};

#[derive(Debug)]
pub(crate) enum SessionResult {
    /// The provider's whole snapshot is verified to be stored locally.
    Drained(Box<Evidence>),
    /// The dial or the connection failed, with this cause.
    Lost(String),
    /// Something is missing, or the provider broke a rule.
    Cut(CutReason, DegradedReason),
    /// Refused, with a retry delay in milliseconds; 0 means "do not retry" (`POL-219`).
    Refused(RefuseReason, u64, DegradedReason),
    Silent,
    /// Cancelled because another provider is sending the same entries.
    Redundant,
    /// Replaced by another session with this provider, with a retry delay in milliseconds.
    Superseded(u64),
    /// A replay node's next step follows at once (`SES-30`).
    Continued,
}

impl Topic {
    /// Called exactly once for each outbound session.
    pub(crate) fn on_session_end(
        &mut self,
        provider: NodeId,
        result: SessionResult,
        cx: &mut Context<'_>,
    ) {
        self.end_split(provider, cx);
        let result = self.excuse_roster_refusal(provider, result, cx.now);
        let peer = self.peer_mut(provider, cx.now);
        let session = peer.session.take().expect("only an open session ends");
        cx.routes.forget_session(session.key);
        cx.cancel(TopicTimer::Silence(provider));
        // A superseded request is still unanswered, and its deadline keeps running. Otherwise a
        // provider could stall this node for ever by superseding every session (`POL-215`).
        if !matches!(
            result,
            SessionResult::Superseded(_) | SessionResult::Continued
        ) {
            peer.unanswered = None;
            peer.may_be_ahead = false;
        }
        // A cancelled attempt says nothing about the provider, so its last failure stands.
        if !matches!(
            result,
            SessionResult::Superseded(_) | SessionResult::Redundant | SessionResult::Continued
        ) {
            peer.retrying = None;
        }
        // A provider that is lost or silent was reported when that happened. The end of its session
        // is the same outage.
        let was_reported = matches!(peer.outcome, Outcome::Lost | Outcome::Silent { .. });
        let has_drained = matches!(result, SessionResult::Drained(_));
        let degraded = self.conclude(provider, Some(&session), result, cx);
        let peer = self.peer_mut(provider, cx.now);
        let outcome = match peer.outcome {
            // The session drained, but `drained` discarded its evidence as outdated.
            Outcome::Unasked if has_drained => ProviderOutcome::Overtaken,
            Outcome::Unasked => ProviderOutcome::Superseded,
            _ => outcome_kind(peer),
        };
        let granted = session.granted().map(|granted| granted.session);
        // Only a granted session has emitted `SyncStarted`, which needs exactly one `SyncEnded`
        // (`CMP-212`).
        if let Some(session) = granted {
            let ended = SyncEvent::SyncEnded {
                provider,
                session,
                outcome: outcome.into(),
            };
            self.emit(ended, cx);
        }
        if let Some(reason) = degraded
            && !was_reported
        {
            self.report_degraded(provider, granted, reason, cx);
        }
        if outcome == ProviderOutcome::Overtaken
            && self.trusts(provider)
            && !self.is_archive(provider)
        {
            self.ask_waiting_archives(cx);
        }
        // Falling behind cancels the check for holes, and leaves it to the end of a session.
        self.schedule_hole_check(cx);
        self.facts_changed = true;
    }

    /// An overtaken session has brought the bulk, but leaves no evidence of that. The plan would ask a peer
    /// of better rank alone again, for as long as its sessions are overtaken (`POL-218`).
    fn ask_waiting_archives(&mut self, cx: &mut Context<'_>) {
        let waiting = self
            .peers_where(|node, peer| self.is_archive(node) && peer.outcome == Outcome::Unasked);
        for archive in waiting {
            if self.has_room_to_ask(archive, cx.now) {
                self.open_session(archive, false, cx);
            }
        }
    }

    /// Ends a provider's evidence for a failure outside a session.
    pub(crate) fn fail_provider(
        &mut self,
        node: NodeId,
        failure: SessionResult,
        cx: &mut Context<'_>,
    ) {
        self.cancel_session(node, SessionResult::Redundant, cx);
        self.peer_mut(node, cx.now).invalidate_evidence();
        if let Some(reason) = self.conclude(node, None, failure, cx) {
            self.report_degraded(node, None, reason, cx);
        }
        self.facts_changed = true;
    }

    /// Sets the provider's outcome and retry time. Returns the degradation to report, if any.
    fn conclude(
        &mut self,
        node: NodeId,
        session: Option<&OutboundSession>,
        result: SessionResult,
        cx: &mut Context<'_>,
    ) -> Option<DegradedReason> {
        let now = cx.now;
        let random = cx.random_u64();
        let peer = self.peer_mut(node, now);
        let link = peer.link;
        let is_connected = peer.is_connected();
        let mut backoff = |pacing| Some(peer.backoff.failed(now, pacing, random));
        let (outcome, degraded, retry_at) = match result {
            SessionResult::Drained(evidence) => {
                self.drained(node, session?, *evidence, cx);
                return None;
            }
            SessionResult::Lost(cause) => {
                let down = SessionLink::Down { reported: true };
                let mut retry_at = backoff(None);
                // Gossip shows that it is back, however long the outage before has made the backoff.
                if peer.neighbor
                    && session.and_then(OutboundSession::granted).is_none()
                    && self.is_archive(node)
                {
                    retry_at = retry_at.min(Some(cx.after_jittered(REDIAL_FOR_NEIGHBOR)));
                }
                self.update_link(node, |peer| peer.link = down, cx);
                // Failed redials belong to the same outage, and are not reported again.
                let degraded = (link != down).then_some(DegradedReason::ProviderLost { cause });
                (Outcome::Lost, degraded, retry_at)
            }
            SessionResult::Cut(reason, degraded) => {
                let retry_at = peer.cut_backoff.failed(now, None, random);
                (Outcome::Cut(reason), Some(degraded), Some(retry_at))
            }
            SessionResult::Silent => {
                let phase = session
                    .and_then(OutboundSession::granted)
                    .map_or(Phase::Hello, |_| Phase::Sending);
                let degraded = DegradedReason::Timeout;
                (Outcome::Silent { phase }, Some(degraded), backoff(None))
            }
            // A refusal without a delay is final (`POL-219`).
            SessionResult::Refused(reason, 0, degraded) => {
                let retry_at = None;
                (Outcome::Refused { reason, retry_at }, Some(degraded), None)
            }
            SessionResult::Refused(reason, wait_ms, degraded) => {
                // The outcome keeps the time that the provider named. The timer also backs off, so
                // that a provider which keeps refusing is asked less and less often.
                let pacing = Duration::from_millis(wait_ms);
                let retry_at = Some(now.after(pacing));
                let paced = if reason == RefuseReason::Overloaded {
                    Some(peer.overload_backoff.failed(now, Some(pacing), random))
                } else {
                    backoff(Some(pacing))
                };
                (Outcome::Refused { reason, retry_at }, Some(degraded), paced)
            }
            SessionResult::Continued => (Outcome::Unasked, None, None),
            // The plan only picks connected providers; the others need a retry timer.
            SessionResult::Redundant if is_connected => (Outcome::Unasked, None, None),
            SessionResult::Redundant => (Outcome::Unasked, None, Some(now.after(REDUNDANT_RETRY))),
            SessionResult::Superseded(wait_ms) => {
                // Watchers are not told of this wait, so the provider must not make it long.
                let wait_ms = wait_ms.clamp(SUPERSEDED_RETRY_MS, SUPERSEDED_RETRY_MAX_MS);
                let at = cx.after_jittered(Duration::from_millis(wait_ms));
                (Outcome::Unasked, None, Some(at))
            }
        };
        if let Some(at) = retry_at {
            self.retry_at(node, at, cx);
        }
        let peer = self.peer_mut(node, now);
        // A postponed verification leaves the old evidence valid.
        let is_postponed = matches!(
            outcome,
            Outcome::Unasked
                | Outcome::Refused {
                    retry_at: Some(_),
                    ..
                }
        );
        if peer.proof().is_some() && is_postponed {
            // It has compared nothing, so the same difference is worth another session.
            if retry_at.is_some() {
                peer.comparison.probe = None;
            }
            return None;
        }
        peer.outcome = outcome;
        // Its connection can stay open for other topics (`POL-205`).
        if peer.has_left_topic() {
            peer.lose_contact();
            self.ledger.leave(node);
        }
        degraded
    }

    /// Records `evidence` as the provider's outcome, unless it is outdated or adds nothing.
    fn drained(
        &mut self,
        node: NodeId,
        session: &OutboundSession,
        evidence: Evidence,
        cx: &mut Context<'_>,
    ) {
        if !self.is_light() {
            self.note_replica(node, session, &evidence, cx);
        } else if !self.follow_refresh(node, session, cx) {
            let failure = ClientEnd::Fault(Violation::CheckpointsForm.into());
            return self.fail_provider(node, failure.into(), cx);
        }
        let agrees = evidence.state() == self.held.summary.state;
        let mut proof = Drained::new(
            evidence,
            self.ticket.owner() == node,
            session.opened,
            cx.now,
        );
        proof.note_comparison(session.state);
        let heard = self.cover_provider(node, session, &proof, cx);
        proof.discount((cx.me, self.ledger.store()), &heard.checkpoint);
        // The provider's checkpoint may have shown that the earlier entries are worth asking for.
        let has_skipped = self.text_request(node).after < session.text_after
            || self.was_asked_too_soon(node, &proof.evidence);
        let needs_text = if has_skipped {
            self.may_have_missing_text(node)
        } else {
            self.note_text_asked(node, proof.evidence.text_asked())
        };
        let last_loss = self.completion.last_loss;
        let peer = self.peer_mut(node, cx.now);
        peer.backoff.up(cx.now);
        peer.cut_backoff.up(cx.now);
        peer.overload_backoff.up(cx.now);
        if agrees {
            peer.comparison.agreed = Some(cx.now);
        }
        // A snapshot from before the latest sign of loss proves nothing (`CMP-216`), and neither
        // does one whose provider has yet to be asked for missing text. The plan asks it again.
        if Some(session.opened) < last_loss || needs_text {
            peer.reset_outcome();
            // Another session like this one would achieve nothing either.
            let has_advanced = has_skipped || proof.evidence.text_asked() > session.text_after;
            if needs_text && !has_advanced {
                let at = peer.cut_backoff.failed(cx.now, None, cx.random_u64());
                self.retry_at(node, at, cx);
            }
            return;
        }
        if session.is_quiet {
            let comparison = &mut peer.comparison;
            comparison.claim = comparison
                .claim
                .and_then(|claim| claim.after(session.opened));
            comparison.deferred = None;
            // The entries count as if gossip had delivered them, which leaves the evidence as it is.
            if peer.proof().is_some_and(|old| proof.is_as_complete_as(old)) {
                return;
            }
        }
        // Evidence that says nothing new leaves the old in place. A new session id would make every
        // periodic comparison emit `HistorySynced`.
        let disputed = peer.comparison.probe.map(|probe| probe.theirs);
        if !peer.proof().is_some_and(|old| proof.repeats(old, disputed)) {
            peer.outcome = Outcome::Drained(proof);
        }
    }

    /// Records what a drained provider has of this node's entries, and where to resume.
    fn note_replica(
        &mut self,
        node: NodeId,
        session: &OutboundSession,
        evidence: &Evidence,
        cx: &mut Context<'_>,
    ) {
        // The provider never prunes and needed no upload, so it holds every local entry that
        // existed when the session began (`STO-12`).
        let keeps_all = session.granted().is_some_and(|granted| granted.keeps_all);
        if keeps_all && evidence.surplus() == 0 {
            self.mark_replicated(node, session.own);
        }
        self.confirm_by_session(node, session, evidence, cx);
        // In other modes batches carry tokens. A session that stored nothing is not worth a write.
        if matches!(evidence.mode(), Mode::Heads | Mode::Ranges)
            && evidence.received() > 0
            && let Some(token) = evidence.resume()
        {
            self.commit(Vec::new(), Origin::Token(node, token.clone()), cx);
        }
    }

    /// Records that a drained provider's snapshot is held, and returns its checkpoint.
    fn cover_provider(
        &mut self,
        node: NodeId,
        session: &OutboundSession,
        proof: &Drained,
        cx: &mut Context<'_>,
    ) -> Arc<Heard> {
        let evidence = &proof.evidence;
        // An older release sends no checkpoint, so an unsigned one is built from its marker.
        let heard = session.checkpoint.clone().unwrap_or_else(|| {
            let shown = (evidence.set(), evidence.state());
            let currency = currency(&proof.completeness);
            let stand_in = Arc::new(Heard::unsigned(
                (cx.topic, node),
                shown,
                currency,
                session.opened_wall,
            ));
            self.present(&stand_in, session.opened, cx);
            stand_in
        });
        self.cover_presented(&heard);
        // A hint only guesses the count, and a revocation lowers it. A store that is not partial
        // has everything that it ever announced, unless it has announced that during the session.
        let is_quiet = self
            .peers
            .get(&node)
            .is_some_and(|peer| peer.comparison.announced <= session.opened);
        if is_quiet && proof.completeness != Completeness::Partial {
            self.ledger.cover_hint(node, u64::MAX);
        }
        self.ledger.cover_hint(node, evidence.entries());
        self.mark_met(node);
        heard
    }

    /// Emits [`SyncEvent::HistorySyncDegraded`], for trusted providers only.
    pub(crate) fn report_degraded(
        &mut self,
        provider: NodeId,
        session: Option<SessionId>,
        mut reason: DegradedReason,
        cx: &mut Context<'_>,
    ) {
        if self.stopping || !self.trusts(provider) {
            return;
        }
        if self.refuses_cache(provider) {
            reason = DegradedReason::Refused {
                reason: reason::NO_CACHE.to_owned(),
            };
        }
        let still_pending = osier_policy::still_pending(&self.facts(cx.me, cx.now));
        let degraded = SyncEvent::HistorySyncDegraded {
            provider,
            session,
            reason,
            still_pending,
        };
        self.emit(degraded, cx);
    }
}

impl From<ClientEnd> for SessionResult {
    fn from(end: ClientEnd) -> Self {
        match end {
            ClientEnd::Drained(evidence) => Self::Drained(evidence),
            ClientEnd::Cut { reason } => cut(reason),
            ClientEnd::Refused {
                reason,
                retry_after_ms,
            } => refused(reason, retry_after_ms),
            ClientEnd::Failed(reason) => failed(reason),
            ClientEnd::Fault(Fault::Local(error)) => {
                let cause = error.to_string();
                Self::Cut(CutReason::Disk, DegradedReason::LocalDisk { cause })
            }
            ClientEnd::Fault(fault) => {
                let rule = fault.to_string();
                Self::Cut(CutReason::Fault, DegradedReason::Misbehaved { rule })
            }
            ClientEnd::Lost => {
                Self::Lost("the connection closed before the marker arrived".to_owned())
            }
            ClientEnd::Replay(_) => Self::Continued,
            ClientEnd::Sliced { .. }
            | ClientEnd::Excerpted(_)
            | ClientEnd::Runs(_)
            | ClientEnd::Delivered
            | ClientEnd::LogChanged => Self::Redundant,
            ClientEnd::Silent => Self::Silent,
        }
    }
}

fn cut(cut: Cut) -> SessionResult {
    let kind = match cut {
        Cut::Count { .. } | Cut::Last => CutReason::Rejected,
        Cut::Set | Cut::Head | Cut::Withheld | Cut::Holes { open: 0 } => {
            CutReason::Missing { entries: 1 }
        }
        Cut::Holes { open } => CutReason::Missing { entries: open },
        Cut::Wants => CutReason::Closed,
        Cut::Unauthentic => CutReason::Fault,
    };
    let reason = reason::unproven(cut);
    SessionResult::Cut(kind, DegradedReason::Cut { reason })
}

fn refused(kind: RefuseReason, wait_ms: u64) -> SessionResult {
    if kind == RefuseReason::Superseded {
        return SessionResult::Superseded(wait_ms);
    }
    let reason = reason::refused(kind).to_owned();
    SessionResult::Refused(kind, wait_ms, DegradedReason::Refused { reason })
}

fn failed(failure: FailureReason) -> SessionResult {
    let reason = reason::failed(failure).to_owned();
    let degraded = DegradedReason::Failed { reason };
    let (kind, wait_ms) = match failure {
        FailureReason::Overloaded { retry_after_ms } => (RefuseReason::Overloaded, retry_after_ms),
        FailureReason::Restarting => (RefuseReason::Restarting, OVERLOADED_RETRY_MS),
        FailureReason::StoreError => (RefuseReason::StoreError, OVERLOADED_RETRY_MS),
        FailureReason::NotProvider => (RefuseReason::NotProvider, 0),
        FailureReason::Truncated => {
            return SessionResult::Cut(CutReason::Truncated { floor: None }, degraded);
        }
        FailureReason::TokenUnserviceable
        | FailureReason::Cancelled
        | FailureReason::ClientFault => return SessionResult::Cut(CutReason::Cancelled, degraded),
    };
    SessionResult::Refused(kind, wait_ms, degraded)
}

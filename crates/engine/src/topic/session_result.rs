//! What the end of a session means: the provider's outcome, what to tell, when to ask again.

use osier_core::{Duration, NodeId, SessionId};
use osier_policy::{CutReason, Outcome, Phase, RefuseReason as Refused};
use osier_proto::{
    ClientEnd, CutReason as Cut, Evidence, FailureReason, Fault, Mode, RefuseReason,
};

use super::{Topic, ingest::Origin, outbound::OutboundSession, peer::Link, status::outcome_kind};
use crate::{
    context::Context,
    event::{DegradedReason, ProviderOutcome, SyncEvent},
    limit::{CARRIED_RETRY, OVERLOADED_RETRY_MS, SUPERSEDED_RETRY_MAX_MS, SUPERSEDED_RETRY_MS},
    proof::Drained,
    schedule::TopicTimer,
    word,
};

/// Every way in which a session that this node opened can end.
#[derive(Debug)]
pub(crate) enum SessionResult {
    /// Everything that the provider vouches for is here.
    Drained(Box<Evidence>),
    /// The provider could not be reached, or is gone, for this cause.
    Lost(String),
    /// Something is missing, or the provider broke a rule.
    Cut(CutReason, DegradedReason),
    /// The provider would not serve: ask again after so many milliseconds, or with 0 not at all
    /// (`POL-17`).
    Refused(Refused, u64, DegradedReason),
    Silent,
    /// Given up because another provider sends the same: ask again when that is done.
    LeftToAnother,
    /// It gave way to another session with the same provider: ask again after so many milliseconds.
    Superseded(u64),
}

impl Topic {
    /// The one end of the session that this node has open with a provider.
    pub(super) fn on_session_end(
        &mut self,
        provider: NodeId,
        result: SessionResult,
        cx: &mut Context<'_>,
    ) {
        let peer = self.peer_mut(provider, cx.now);
        let session = peer.session.take().expect("only an open session ends");
        cx.routes.forget_session(session.key);
        cx.cancel(TopicTimer::Silence(provider));
        if !matches!(result, SessionResult::Superseded(_)) {
            (peer.unanswered, peer.may_have_news) = (None, false);
        }
        let was_told = matches!(peer.outcome, Outcome::Lost | Outcome::Silent { .. });
        let has_drained = matches!(result, SessionResult::Drained(_));
        let degraded = self.conclude(provider, &session, result, cx);
        let peer = self.peer_mut(provider, cx.now);
        let outcome = match peer.outcome {
            Outcome::Unasked if has_drained => ProviderOutcome::Overtaken,
            Outcome::Unasked => ProviderOutcome::Superseded,
            _ => outcome_kind(peer),
        };
        let granted = session.granted().map(|granted| granted.session);
        if let Some(session) = granted {
            let ended = SyncEvent::SyncEnded {
                provider,
                session,
                outcome: outcome.into(),
            };
            self.tell(ended, cx);
        }
        if let Some(reason) = degraded.filter(|_| !was_told) {
            self.tell_degraded(provider, granted, reason, cx);
        }
        self.look_into_holes(cx);
        self.facts_changed = true;
    }

    /// Sets the provider's outcome and its next try. Why it is degraded, if that is news.
    fn conclude(
        &mut self,
        node: NodeId,
        session: &OutboundSession,
        result: SessionResult,
        cx: &mut Context<'_>,
    ) -> Option<DegradedReason> {
        let (now, random) = (cx.now, cx.random_u64());
        let peer = self.peer_mut(node, now);
        let (link, is_connected) = (peer.link, peer.is_connected());
        let mut backoff = |pacing| Some(peer.backoff.failed(now, pacing, random));
        let (outcome, degraded, retry_at) = match result {
            SessionResult::Drained(evidence) => {
                self.drained(node, session, *evidence, cx);
                return None;
            }
            SessionResult::Lost(cause) => {
                let (down, retry_at) = (Link::Down { told: true }, backoff(None));
                self.relink(node, |peer| peer.link = down, cx);
                let told = (link != down).then_some(DegradedReason::ProviderLost { cause });
                (Outcome::Lost, told, retry_at)
            }
            SessionResult::Cut(reason, told) => (Outcome::Cut(reason), Some(told), backoff(None)),
            SessionResult::Silent => {
                let (phase, told) = (Phase::Sending, DegradedReason::Timeout);
                (Outcome::Silent { phase }, Some(told), backoff(None))
            }
            SessionResult::Refused(reason, wait_ms, told) => {
                let pacing = (wait_ms > 0).then(|| Duration::from_millis(wait_ms));
                let retry_at = pacing.map(|pacing| now.after(pacing));
                let paced = pacing.and_then(|_| backoff(pacing));
                (Outcome::Refused { reason, retry_at }, Some(told), paced)
            }
            // The plan asks whom it can reach; one that was being dialled needs a time of its own.
            SessionResult::LeftToAnother if is_connected => (Outcome::Unasked, None, None),
            SessionResult::LeftToAnother => {
                (Outcome::Unasked, None, Some(now.after(CARRIED_RETRY)))
            }
            SessionResult::Superseded(wait_ms) => {
                let wait_ms = wait_ms.clamp(SUPERSEDED_RETRY_MS, SUPERSEDED_RETRY_MAX_MS);
                let at = cx.after_about(Duration::from_millis(wait_ms));
                (Outcome::Unasked, None, Some(at))
            }
        };
        if let Some(at) = retry_at {
            self.retry_at(node, at, cx);
        }
        let peer = self.peer_mut(node, now);
        // A verification that was put off leaves the evidence standing.
        if peer.proof().is_some() && matches!(outcome, Outcome::Unasked | Outcome::Refused { .. }) {
            return None;
        }
        peer.outcome = outcome;
        degraded
    }

    fn drained(
        &mut self,
        node: NodeId,
        session: &OutboundSession,
        evidence: Evidence,
        cx: &mut Context<'_>,
    ) {
        if session.granted().is_some_and(|it| it.keeps_all) && evidence.surplus() == 0 {
            self.own.is_replicated(session.own);
        }
        // In other modes batches carry tokens. A session that stored nothing is not worth a write.
        if matches!(evidence.mode(), Mode::Heads | Mode::Ranges) && evidence.received() > 0 {
            let token = evidence.resume().clone();
            self.commit(Vec::new(), Origin::Token(node, token), cx);
        }
        let agrees = evidence.state() == self.held.summary.state;
        let proof = Drained::new(
            evidence,
            self.ticket.owner() == node,
            session.opened,
            cx.now,
        );
        self.inherit(node, &proof, cx);
        let doubted = self.completion.doubted;
        let peer = self.peer_mut(node, cx.now);
        peer.backoff.up(cx.now);
        peer.comparison.agreed = agrees.then_some(cx.now).or(peer.comparison.agreed);
        // The snapshot may lack what has come to light since the session began.
        if Some(session.opened) < doubted {
            return peer.ask_afresh();
        }
        let disputed = peer.comparison.probe.map(|probe| probe.theirs);
        if !peer.proof().is_some_and(|old| proof.repeats(old, disputed)) {
            peer.outcome = Outcome::Drained(proof);
        }
        self.set_in_sync(node, true, cx);
    }

    /// Tells that a trusted provider cannot be counted on now.
    pub(super) fn tell_degraded(
        &mut self,
        provider: NodeId,
        session: Option<SessionId>,
        reason: DegradedReason,
        cx: &mut Context<'_>,
    ) {
        if self.stopping || !self.trusts(provider) {
            return;
        }
        let still_pending = osier_policy::still_pending(&self.facts(cx.me, cx.now));
        let degraded = SyncEvent::HistorySyncDegraded {
            provider,
            session,
            reason,
            still_pending,
        };
        self.tell(degraded, cx);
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
            ClientEnd::Lost => Self::Lost("the connection closed before a marker came".to_owned()),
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
    let reason = word::unproven(cut);
    SessionResult::Cut(kind, DegradedReason::Cut { reason })
}

fn refused(reason: RefuseReason, wait_ms: u64) -> SessionResult {
    let kind = match reason {
        RefuseReason::Superseded => return SessionResult::Superseded(wait_ms),
        RefuseReason::UnknownTopic => Refused::UnknownTopic,
        RefuseReason::Version => Refused::Version,
        RefuseReason::Overloaded => Refused::Overloaded,
        RefuseReason::NotProvider => Refused::NotProvider,
        RefuseReason::Restarting => Refused::Restarting,
        RefuseReason::StoreError => Refused::StoreError,
    };
    let reason = word::refused(kind).to_owned();
    SessionResult::Refused(kind, wait_ms, DegradedReason::Refused { reason })
}

fn failed(failure: FailureReason) -> SessionResult {
    let reason = format!("{failure:?}");
    let told = DegradedReason::Failed { reason };
    let (kind, wait_ms) = match failure {
        FailureReason::Overloaded { retry_after_ms } => (Refused::Overloaded, retry_after_ms),
        FailureReason::Restarting => (Refused::Restarting, OVERLOADED_RETRY_MS),
        FailureReason::StoreError => (Refused::StoreError, OVERLOADED_RETRY_MS),
        FailureReason::NotProvider => (Refused::NotProvider, 0),
        FailureReason::Truncated => {
            return SessionResult::Cut(CutReason::Truncated { floor: None }, told);
        }
        FailureReason::TokenUnserviceable
        | FailureReason::Cancelled
        | FailureReason::ClientFault => return SessionResult::Cut(CutReason::Cancelled, told),
    };
    SessionResult::Refused(kind, wait_ms, told)
}

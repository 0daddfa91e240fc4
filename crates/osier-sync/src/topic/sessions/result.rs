//! Turns the end of an outbound session into a provider outcome, events and a retry time.

use std::sync::Arc;

use osier_core::{Completeness, Duration, Instant, NodeId, RefuseReason};
use osier_policy::{CutReason, Heard, Outcome, Phase};
use osier_session::{ClientEnd, CutReason as Cut, Evidence, FailureReason, Fault, Mode, Violation};
use osier_status::{DegradedReason, ProviderOutcome, SyncEvent};

use crate::{
    context::Context,
    limit::{
        OVERLOADED_RETRY_MS, REDIAL_FOR_NEIGHBOR, REDUNDANT_RETRY, ROSTER_REFUSAL_GRACE,
        ROSTER_RETRY_MS, SUPERSEDED_RETRY_MAX_MS, SUPERSEDED_RETRY_MS,
    },
    proof::Drained,
    reason,
    schedule::TopicTimer,
    topic::{
        base::Base,
        commits::Origin,
        compat,
        completion::Completion,
        history::{History, checkpoint::currency},
        links,
        peers::{
            evidence::Invalidation,
            link::{LinkChange, SessionLink, Setback},
            peer::{Peer, outcome_kind},
            session::{Ending, OutboundSession},
        },
        sessions,
        sessions::{follow, split},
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

impl SessionResult {
    /// Takes a refusal because of the roster as no failure, unless it says not to retry.
    pub(crate) fn excusing_roster(self) -> Self {
        match self {
            Self::Refused(RefuseReason::Roster, 1.., _) => Self::Superseded(ROSTER_RETRY_MS),
            other => other,
        }
    }
}

impl From<ClientEnd> for SessionResult {
    fn from(end: ClientEnd) -> Self {
        match end {
            ClientEnd::Drained(evidence) => Self::Drained(evidence),
            ClientEnd::Cut { reason } => cut_result(reason),
            ClientEnd::Refused {
                reason,
                retry_after_ms,
            } => refused_result(reason, retry_after_ms),
            ClientEnd::Failed(reason) => failed_result(reason),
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

/// A node that returns is often a few records behind, and has them a moment later.
fn excuse_roster_refusal(
    base: &Base,
    provider: NodeId,
    result: SessionResult,
    now: Instant,
) -> SessionResult {
    let since = base.peers.get(&provider).and_then(Peer::unanswered);
    let is_recent = since.is_some_and(|since| now.since(since) < ROSTER_REFUSAL_GRACE);
    if is_recent {
        result.excusing_roster()
    } else {
        result
    }
}

/// Called exactly once for each outbound session.
pub(super) fn on_session_end(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    result: SessionResult,
    cx: &mut Context<'_>,
) {
    split::end(base, provider, cx);
    let result = excuse_roster_refusal(base, provider, result, cx.now);
    let peer = base.peer_mut(provider, cx.now);
    let session = peer.end_session(match result {
        SessionResult::Superseded(_) | SessionResult::Continued => Ending::Superseded,
        SessionResult::Redundant => Ending::Cancelled,
        _ => Ending::Conclusive,
    });
    cx.routes.forget_session(session.key());
    cx.cancel(TopicTimer::Silence(provider));

    // A provider that is lost or silent was reported when that happened. The end of its session
    // is the same outage.
    let was_reported = matches!(peer.outcome(), Outcome::Lost | Outcome::Silent { .. });
    let has_drained = matches!(result, SessionResult::Drained(_));
    let degraded = conclude(base, completion, provider, Some(&session), result, cx);
    cx.held_standbys.forget(session.key());
    let peer = base.peer_mut(provider, cx.now);
    let outcome = match *peer.outcome() {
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
        base.emit(ended, cx);
    }
    if let Some(reason) = degraded
        && !was_reported
    {
        completion.report_degraded(base, provider, granted, reason, cx);
    }
    if outcome == ProviderOutcome::Overtaken
        && base.authority.trusts(provider)
        && !base.authority.is_archive(provider)
    {
        ask_waiting_archives(base, completion, cx);
    }
    // Falling behind cancels the check for holes, and leaves it to the end of a session.
    completion.schedule_hole_check(base, cx);
    base.facts_changed.set();
}

/// An overtaken session has brought the bulk, but leaves no evidence of that. The plan would ask a peer
/// of better rank alone again, for as long as its sessions are overtaken (`POL-218`).
fn ask_waiting_archives(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    let waiting = base.peers.matching(|node, peer| {
        base.authority.is_archive(node) && *peer.outcome() == Outcome::Unasked
    });
    for archive in waiting {
        if base.peers.has_room_to_ask(archive, cx.now) {
            sessions::open(base, completion, archive, false, cx);
        }
    }
}

/// Ends a provider's evidence for a failure outside a session.
pub(crate) fn fail_provider(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    failure: SessionResult,
    cx: &mut Context<'_>,
) {
    sessions::cancel(base, completion, node, SessionResult::Redundant, cx);
    base.peer_mut(node, cx.now).invalidate(Invalidation::Lost);
    if let Some(reason) = conclude(base, completion, node, None, failure, cx) {
        completion.report_degraded(base, node, None, reason, cx);
    }
    base.facts_changed.set();
}

/// Sets the provider's outcome and retry time. Returns the degradation to report, if any.
fn conclude(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    session: Option<&OutboundSession>,
    result: SessionResult,
    cx: &mut Context<'_>,
) -> Option<DegradedReason> {
    let now = cx.now;
    let random = cx.random_u64();
    let is_archive = base.authority.is_archive(node);
    let peer = base.peer_mut(node, now);
    // Gossip shows that it is back, however long the outage before has made the backoff.
    let is_back =
        is_archive && peer.neighbor() && session.and_then(OutboundSession::granted).is_none();
    let hasten = |at: Instant, cx: &mut Context<'_>| {
        if is_back {
            at.min(cx.after_jittered(REDIAL_FOR_NEIGHBOR))
        } else {
            at
        }
    };
    let link = peer.link();
    let is_connected = peer.is_connected();
    let mut backoff = |pacing| Some(peer.back_off(Setback::Unanswered, now, pacing, random));
    let (outcome, degraded, retry_at) = match result {
        SessionResult::Drained(evidence) => {
            drained(base, completion, node, session?, *evidence, cx);
            return None;
        }
        SessionResult::Lost(cause) => {
            let down = SessionLink::Down { reported: true };
            let retry_at = backoff(None).map(|at| hasten(at, cx));
            links::update_link(
                base,
                &mut completion.history,
                node,
                LinkChange::Session(down),
                cx,
            );
            // Failed redials belong to the same outage, and are not reported again.
            let degraded = (link != down).then_some(DegradedReason::ProviderLost { cause });
            (Outcome::Lost, degraded, retry_at)
        }
        SessionResult::Cut(reason, degraded) => {
            let retry_at = peer.back_off(Setback::Cut, now, None, random);
            (Outcome::Cut(reason), Some(degraded), Some(retry_at))
        }
        SessionResult::Silent => {
            let phase = session
                .and_then(OutboundSession::granted)
                .map_or(Phase::Hello, |_| Phase::Sending);
            let degraded = DegradedReason::Timeout;
            (
                Outcome::Silent { phase },
                Some(degraded),
                backoff(None).map(|at| hasten(at, cx)),
            )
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
                Some(peer.back_off(Setback::Overloaded, now, Some(pacing), random))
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
        links::retry_at(base, completion, node, at, cx);
    }
    let peer = base.peer_mut(node, now);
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
            peer.comparison.forget_probe();
        }
        return None;
    }
    peer.conclude(outcome);
    // Its connection can stay open for other topics (`POL-205`).
    if peer.has_left_topic() {
        peer.lose_contact();
        completion.history.note_departure(node);
    }
    degraded
}

/// Records `evidence` as the provider's outcome, unless it is outdated or adds nothing.
fn drained(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    session: &OutboundSession,
    evidence: Evidence,
    cx: &mut Context<'_>,
) {
    if base.mode.compares() {
        note_replica(base, &mut completion.history, node, session, &evidence, cx);
        let first_pending = completion
            .history
            .first_pending(base)
            .filter(|_| base.confirms_entries(node));
        base.peer_mut(node, cx.now)
            .uptake
            .note(first_pending, cx.now);
    } else if !follow::follow_refresh(base, node, session, cx) {
        let failure = ClientEnd::Fault(Violation::CheckpointsForm.into());
        return fail_provider(base, completion, node, failure.into(), cx);
    }
    let agrees = evidence.state() == base.commits.held().summary.state;
    let mut proof = Drained::new(
        evidence,
        base.ticket().owner() == node,
        session.opened(),
        cx.now,
    );
    proof.note_comparison(session.state());
    let heard = cover_provider(base, completion, node, session, &proof, cx);
    // A checkpoint lists a store only if its signer has proved it, so silence about one settles nothing.
    let ledger = completion.history.ledger();
    if !ledger.has_open_store(cx.me) {
        proof.discount((cx.me, ledger.store()), &heard.checkpoint);
    }
    // The provider's checkpoint may have shown that the earlier entries are worth asking for.
    let has_skipped = completion.history.text_request(base, node).after < session.text_after()
        || completion
            .history
            .was_asked_too_soon(base, node, &proof.evidence);
    let needs_text = if has_skipped {
        completion.history.may_have_missing_text(base, node)
    } else {
        completion
            .history
            .note_text_asked(base, node, proof.evidence.text_asked())
    };
    let last_loss = completion.last_loss();
    let peer = base.peer_mut(node, cx.now);
    peer.note_success(cx.now);
    if agrees {
        peer.comparison.note_agreement(cx.now);
    }
    // A snapshot from before the latest sign of loss proves nothing (`CMP-216`), and neither
    // does one whose provider has yet to be asked for missing text. The plan asks it again.
    if Some(session.opened()) < last_loss || needs_text {
        peer.invalidate(Invalidation::Obsolete);
        // Another session like this one would achieve nothing either.
        let has_advanced = has_skipped || proof.evidence.text_asked() > session.text_after();
        if needs_text && !has_advanced {
            let at = peer.back_off(Setback::Cut, cx.now, None, cx.random_u64());
            links::retry_at(base, completion, node, at, cx);
        }
        return;
    }
    if session.is_quiet() {
        peer.comparison.on_fetched(session.opened());
        // The entries count as if gossip had delivered them, which leaves the evidence as it is.
        if peer.proof().is_some_and(|old| proof.is_as_complete_as(old)) {
            return;
        }
    }
    // Evidence that says nothing new leaves the old in place. A new session id would make every
    // periodic comparison emit `HistorySynced`.
    let disputed = peer.comparison.probe().map(|probe| probe.theirs);
    if !peer.proof().is_some_and(|old| proof.repeats(old, disputed)) {
        peer.conclude(Outcome::Drained(proof));
    }
}

/// Records what a drained provider has of this node's entries, and where to resume.
fn note_replica(
    base: &mut Base,
    history: &mut History,
    node: NodeId,
    session: &OutboundSession,
    evidence: &Evidence,
    cx: &mut Context<'_>,
) {
    // The provider never prunes and needed no upload, so it holds every local entry that
    // existed when the session began (`STO-12`).
    let keeps_all = session.granted().is_some_and(|granted| granted.keeps_all);
    if keeps_all && evidence.surplus() == 0 {
        base.mark_replicated(node, session.own());
    }
    history.confirm_by_session(base, node, session, evidence, cx);
    // In other modes batches carry tokens. A session that stored nothing is not worth a write.
    if matches!(evidence.mode(), Mode::Heads | Mode::Ranges)
        && evidence.received() > 0
        && let Some(token) = evidence.resume()
    {
        history.commit(base, Vec::new(), Origin::Token(node, token.clone()), cx);
    }
}

/// Records that a drained provider's snapshot is held, and returns its checkpoint.
fn cover_provider(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    session: &OutboundSession,
    proof: &Drained,
    cx: &mut Context<'_>,
) -> Arc<Heard> {
    let evidence = &proof.evidence;

    let heard = session.checkpoint().cloned().unwrap_or_else(|| {
        let currency = currency(&proof.completeness);
        let stand_in = Arc::new(compat::stand_in_for_provider(
            (cx.topic, node),
            evidence,
            currency,
            session.opened_wall(),
        ));
        completion.present(base, &stand_in, session.opened(), cx);
        stand_in
    });
    completion.history.cover_presented(base, &heard);
    // A hint only guesses the count, and a revocation lowers it. A store that is not partial
    // has everything that it ever announced, unless it has announced that during the session.
    let is_quiet = base
        .peers
        .get(&node)
        .is_some_and(|peer| peer.comparison.announced() <= session.opened());
    if is_quiet && proof.completeness != Completeness::Partial {
        completion.history.cover_hint(base, node, u64::MAX);
    }
    completion
        .history
        .cover_hint(base, node, evidence.entries());
    completion.history.mark_met(base, node);
    heard
}

fn cut_result(cut: Cut) -> SessionResult {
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

fn refused_result(kind: RefuseReason, wait_ms: u64) -> SessionResult {
    if kind == RefuseReason::Superseded {
        return SessionResult::Superseded(wait_ms);
    }
    let reason = reason::refused(kind).to_owned();
    SessionResult::Refused(kind, wait_ms, DegradedReason::Refused { reason })
}

fn failed_result(failure: FailureReason) -> SessionResult {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_that_leaves_during_a_session_is_explained_in_words() {
        let SessionResult::Refused(_, 0, DegradedReason::Failed { reason }) =
            ClientEnd::Failed(FailureReason::NotProvider).into()
        else {
            panic!("the refusal is not final")
        };
        assert_eq!(reason, "it no longer serves this topic");
    }
}

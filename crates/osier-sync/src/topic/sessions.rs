//! The sessions that this node opens as client: their progress, deadlines and cancellation.
//!
//! Their state is in each peer's record. Every one ends exactly once, in [`result::on_session_end`].

pub(super) mod follow;
pub(super) mod replay;
pub(super) mod result;
pub(super) mod returning;
pub(super) mod split;

use osier_core::{Checkpoint, EntryHash, NodeId, Role, SessionId, Signed, Timestamp};
use osier_policy::{Outcome, Phase, silent_at};
use osier_session::{
    Checkpoints, ClientEnd, FailureReason, Mode, RefuseReason, ReplayStep, Summary,
};
use osier_status::{DegradedReason, SyncEvent};

use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit,
    output::{Introduction, Output, Request},
    schedule::TopicTimer,
    topic::{
        base::Base,
        commits::Origin,
        completion::Completion,
        links,
        links::redial,
        peers::{
            claim::Claim,
            link::SessionLink,
            peer::Peer,
            session::{OutboundSession, SessionStage, SessionStart},
        },
        sessions::result::SessionResult,
    },
};

/// Opens a session that expects a difference, and so leaves the topic synced.
pub(super) fn open_quiet(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    let verifies = base.peer_mut(node, cx.now).proof().is_some();
    open(base, completion, node, verifies, cx);
    if let Some(session) = base.peers.session_mut(node) {
        session.mark_quiet();
    }
}

/// An archive that has just finished a session of its own is alive. A request that it never
/// answered went to its previous run or a dead connection, and is not worth waiting for.
pub(super) fn ask_again_if_silent(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    let is_unanswered = |peer: &Peer| {
        matches!(
            peer.outcome(),
            Outcome::Silent {
                phase: Phase::Hello
            }
        )
    };
    if base.authority.is_archive(node) && base.peers.get(&node).is_some_and(is_unanswered) {
        cancel(base, completion, node, SessionResult::Silent, cx);
        links::retry_at(base, completion, node, cx.now, cx);
    }
}

/// Called when a peer's backoff expires.
pub(super) fn retry(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    if redial::yields_to_screen(base, &completion.history, node, cx) {
        return links::retry_at(
            base,
            completion,
            node,
            cx.now.after(limit::REDIAL_FOR_CACHE),
            cx,
        );
    }
    let standing = base.authority.trust().trusted(node);
    let is_needed = standing.is_some_and(|standing| base.rule().needs(standing.role));
    // Optional providers wait for a free slot: hundreds of writers may be offline.
    let lacks_slot = base.peers.is_full() && !is_needed;
    let is_redundant = standing.is_some()
        && base
            .peers
            .yields_to_transfer(&base.authority, node, is_needed, cx.now);
    let Some(peer) = base.peers.get_mut(&node) else {
        return;
    };
    if peer.session().is_none() && (lacks_slot || is_redundant) {
        peer.put_off(cx.now);
        let at = if lacks_slot && !peer.is_connected() {
            cx.after_jittered(limit::NO_SLOT_RETRY)
        } else {
            cx.now.after(limit::REDUNDANT_RETRY)
        };
        return links::retry_at(base, completion, node, at, cx);
    }

    base.facts_changed.set();
    if peer.end_backoff() {
        let is_wanted = peer.neighbor() || links::wanted_peers(base, completion).contains(&node);
        if is_wanted && !base.is_serving_untrusted(node) {
            open(base, completion, node, false, cx);
        }
    }
}

/// Opens a session. With `verifies`, the provider keeps its current outcome meanwhile.
pub(super) fn open(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    verifies: bool,
    cx: &mut Context<'_>,
) {
    open_step(
        base,
        completion,
        provider,
        verifies,
        replay::first_replay_step(base, &completion.history, cx),
        cx,
    );
}

fn open_step(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    verifies: bool,
    replay: Option<ReplayStep>,
    cx: &mut Context<'_>,
) {
    if !base.is_running() {
        return;
    }
    let request = match follow::refresh_order(base, &completion.history, provider, cx) {
        Some(order) => Request::Refresh(order),
        None => Request::Sync(replay),
    };
    let token = base.peers.token(provider).cloned();
    let with_token = token.is_some();
    let text = completion.history.text_request(base, provider);
    let completeness = completion.completeness_for(base, provider, cx.now);
    let introduction = Introduction {
        token,
        checkpoints: Some(
            completion
                .history
                .checkpoints_for(base, provider, &completeness, cx),
        ),
        text,
        addresses: Vec::new(),
        last: returning::last_checkpoint(base, &completion.history, provider, cx),
    };
    let start = SessionStart {
        key: base.open(provider, request, introduction, cx),
        verifies,
        with_token,
        text_after: text.after,
        own: base.last_own(),
        state: base.commits.held().summary.state,
        replay,
    };
    let since = base
        .peer_mut(provider, cx.now)
        .begin_session(start, cx.now, cx.wall);
    cx.cancel(TopicTimer::Retry(provider));
    cx.wake_at(TopicTimer::Silence(provider), silent_at(since));
}

fn on_provider_checkpoints(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    checkpoints: Checkpoints,
    cx: &mut Context<'_>,
) {
    let Some(opened) = base
        .peers
        .session_mut(provider)
        .map(|session| session.opened())
    else {
        return;
    };
    let heard = completion.on_checkpoints(base, provider, opened, checkpoints, cx);
    if let Some(session) = base.peers.session_mut(provider) {
        session.set_checkpoint(heard);
    }
}

fn on_reaffirmed(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    last: (Signed<Checkpoint>, Timestamp),
    cx: &mut Context<'_>,
) {
    let session = base.peers.session_mut(provider);
    let Some(opened) = session.map(|session| session.opened()) else {
        return;
    };
    let heard = completion.on_reaffirmed(base, last, opened, cx);
    if let Some(session) = base.peers.session_mut(provider) {
        session.reaffirm(heard);
    }
}

/// Passes a commit's result, with the withheld entries, back to its session.
pub(super) fn on_stored(
    base: &mut Base,
    (peer, key): (NodeId, SessionKey),
    batch: u64,
    stored: Result<Vec<EntryHash>, ()>,
    cx: &mut Context<'_>,
) {
    if let Some(session) = base
        .peers
        .session_mut(peer)
        .filter(|session| session.key() == key)
    {
        session.end_commit();
        extend_deadline(base, peer, cx);
    }
    let ok = stored.is_ok();
    let withheld = stored.unwrap_or_default();
    if !withheld.is_empty() {
        // A helper's entries are of no use before the main session has brought their grants.
        split::end_slice(base, (peer, key), cx);
    }
    cx.push(Output::SessionDurable {
        key,
        batch,
        ok,
        withheld,
    });
}

fn session_granted(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    (session, mode): (SessionId, Mode),
    (role, snapshot): (Role, Summary),
    cx: &mut Context<'_>,
) {
    let Some(outbound) = base.peers.session_mut(provider) else {
        return;
    };
    // A quiet fetch expects a difference, and its claim is on record already.
    let verifies = outbound.verifies() && !outbound.is_quiet();
    let with_token = matches!(outbound.stage(), SessionStage::Dialing { with_token: true });
    let opened = outbound.opened_wall();
    let peer = base.peer_mut(provider, cx.now);
    peer.on_granted(session, role, snapshot);
    let is_neighbor = peer.neighbor();
    // This answer may end the topic's failure.
    if completion.is_failed() {
        base.facts_changed.set();
    }
    if verifies && mode != Mode::Equal {
        // Gossip failed to keep us in sync, so link up directly.
        if !is_neighbor {
            base.join_through(&[provider], cx);
        }
        completion.on_history_changed(base, cx);
        if snapshot.set.count() >= base.commits.entries() {
            completion.record_claim(base, provider, Claim::all(cx.now, snapshot), cx);
        }
    }
    completion.history.remember_role(base, provider, role, cx);
    links::connected(base, &mut completion.history, provider, cx);
    completion.on_session_summary(base, provider, snapshot, opened, cx);
    extend_deadline(base, provider, cx);
    let resumed = mode == Mode::Resume || (with_token && mode == Mode::Equal);
    let started = SyncEvent::SyncStarted {
        provider,
        session,
        mode,
        resumed,
    };
    base.emit(started, cx);
}

fn session_progress(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    received: u64,
    expected: Option<u64>,
    cx: &mut Context<'_>,
) {
    let Some(outbound) = base.peers.session_mut(provider) else {
        return;
    };
    let age = cx.now.since(outbound.opened());
    if age >= limit::SESSION_RENEWED_AFTER {
        // Release both snapshots. The next session resumes from the stored entries.
        return cancel(base, completion, provider, SessionResult::Superseded(0), cx);
    }
    let slows_down = outbound.slows_down(received, expected, cx.now);
    let is_due = outbound.take_progress_report(expected == Some(received), cx.now);
    let session = outbound.granted().map(|granted| granted.session);
    extend_deadline(base, provider, cx);
    let brings_entries = base
        .peer_mut(provider, cx.now)
        .count_progress(received, expected);
    if is_due && let Some(session) = session {
        let progress = SyncEvent::Progress {
            provider,
            session,
            received,
            expected,
        };
        base.emit(progress, cx);
    }
    if slows_down {
        base.facts_changed.set();
    } else if brings_entries {
        cancel_slower_sessions(base, completion, provider, cx);
    }
}

/// Cancels slow sessions that would duplicate the transfer from `sender` (`POL-218`). Their
/// providers are asked again afterwards.
fn cancel_slower_sessions(
    base: &mut Base,
    completion: &mut Completion,
    sender: NodeId,
    cx: &mut Context<'_>,
) {
    if !base.peers.is_transferring(&base.authority, sender, cx.now) {
        return;
    }
    if base.authority.is_archive(sender) {
        completion
            .buckets
            .cancel_reads(base, &completion.history, cx);
    }
    let senders_session = base.peers.get(&sender).and_then(Peer::session);
    let senders_start = senders_session.map(OutboundSession::opened);
    let slower = base.peers.matching(|node, peer| {
        // A refresh stores nothing before its end. On a link where each round trip counts as slow, later ones would
        // cancel it for ever.
        let is_earlier_refresh = |session: &OutboundSession| {
            base.mode.light().is_some()
                && peer.is_answering()
                && Some(session.opened()) <= senders_start
        };
        let is_cancellable = |session: &OutboundSession| {
            !session.verifies() && !session.waits_for_disk() && !is_earlier_refresh(session)
        };
        let is_slow = !peer.is_answering() || peer.outcome().is_slow(cx.now);
        peer.session().is_some_and(is_cancellable) && is_slow && base.authority.trusts(node)
    });
    for node in slower {
        cancel(base, completion, node, SessionResult::Redundant, cx);
    }
}

pub(super) fn cancel(
    base: &mut Base,
    completion: &mut Completion,
    with: NodeId,
    why: SessionResult,
    cx: &mut Context<'_>,
) {
    if let Some(session) = base.peers.session_mut(with) {
        let key = session.key();
        let reason = FailureReason::Cancelled;
        cx.push(Output::CancelSession { key, reason });
        result::on_session_end(base, completion, with, why, cx);
    }
}

/// Extends the session's deadline (`POL-215`).
fn extend_deadline(base: &mut Base, provider: NodeId, cx: &mut Context<'_>) {
    let Some(peer) = base
        .peers
        .get_mut(&provider)
        .filter(|peer| peer.session().is_some())
    else {
        return;
    };
    if peer.note_activity(cx.now) {
        base.facts_changed.set();
    }
    cx.wake_at(TopicTimer::Silence(provider), silent_at(cx.now));
}

/// Called when a session's deadline expires.
pub(super) fn on_timeout(
    base: &mut Base,
    completion: &Completion,
    provider: NodeId,
    cx: &mut Context<'_>,
) {
    let Some(peer) = base.peers.get_mut(&provider) else {
        return;
    };
    let Some(session) = peer.session() else {
        return;
    };
    if session.waits_for_disk() {
        return on_slow_disk(base, completion, provider, cx);
    }
    let granted = session.granted().map(|granted| granted.session);
    let phase = granted.map_or(Phase::Hello, |_| Phase::Sending);
    peer.fall_silent(phase);
    base.facts_changed.set();
    if granted.is_some() || peer.link() != (SessionLink::Down { reported: true }) {
        completion.report_degraded(base, provider, granted, DegradedReason::Timeout, cx);
    }
}

/// Extends the deadline, because the delay is local, and reports a stalled disk once.
fn on_slow_disk(base: &mut Base, completion: &Completion, provider: NodeId, cx: &mut Context<'_>) {
    let again = cx.now.after(osier_policy::HEDGE_AFTER_PROGRESS);
    cx.wake_at(TopicTimer::Silence(provider), again);
    let Some(session) = base.peers.session_mut(provider) else {
        return;
    };
    if !session.take_slow_disk_report(cx.now) {
        return;
    }
    let granted = session.granted().map(|granted| granted.session);
    let seconds = limit::DISK_SLOW.as_millis() / 1_000;
    let cause = format!("no write has finished for {seconds} s");
    completion.report_degraded(
        base,
        provider,
        granted,
        DegradedReason::LocalDisk { cause },
        cx,
    );
}

/// Ends a session. A drained one first waits until watchers have been told of its entries.
fn client_ended(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    end: ClientEnd,
    cx: &mut Context<'_>,
) {
    // Only a light node refuses so. It may be known by hearsay, and never ask this node for anything.
    if let ClientEnd::Refused {
        reason: RefuseReason::NotProvider,
        ..
    } = end
    {
        completion
            .history
            .remember_role(base, provider, Role::Replay, cx);
    }
    let last_batch = base.commits.batches_with_entries().next_back();
    if let Some(last) = last_batch
        && let ClientEnd::Drained(evidence) = &end
        && let Some(session) = base.peers.session_mut(provider)
        && let Some(granted) = session.granted().copied()
    {
        session.settle(granted, last, evidence.clone());
    } else {
        result::on_session_end(base, completion, provider, end.into(), cx);
    }
}

/// Ends the sessions whose entries have all been reported.
pub(super) fn end_settled(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    let progress = base.commits.report_progress();
    for node in base.peers.matching(|_, peer| peer.session().is_some()) {
        if let Some(session) = base.peers.session_mut(node)
            && let SessionStage::Settling(_, last, evidence) = session.stage()
            && progress.has_reported(*last)
        {
            let result = SessionResult::Drained(evidence.clone());
            result::on_session_end(base, completion, node, result, cx);
        }
    }
}

/// Handles an event of a session that this node has opened.
pub(super) fn on_event(
    base: &mut Base,
    completion: &mut Completion,
    (peer, key): (NodeId, SessionKey),
    event: SessionEvent,
    cx: &mut Context<'_>,
) {
    match event {
        SessionEvent::Ingest {
            batch,
            entries,
            token,
        } => {
            if let Some(session) = base
                .peers
                .session_mut(peer)
                .filter(|session| session.key() == key)
            {
                session.begin_commit();
                session.count_received(&entries);
                extend_deadline(base, peer, cx);
            }
            completion.history.commit(
                base,
                entries,
                Origin::Session((peer, key), batch, token),
                cx,
            );
        }
        SessionEvent::Peers(peers) => {
            links::on_shared_peers(base, &mut completion.history, peer, peers, cx);
        }
        SessionEvent::Checkpoints(checkpoints) => {
            on_provider_checkpoints(base, completion, peer, checkpoints, cx);
        }
        SessionEvent::Reaffirmed(signed, time) => {
            on_reaffirmed(base, completion, peer, (signed, time), cx);
        }
        SessionEvent::Recalled => returning::on_recalled(base, completion, peer, cx),
        SessionEvent::Started {
            session,
            mode,
            role,
            token_unserviceable,
            summary,
        } => {
            if token_unserviceable {
                base.peers.forget_token(peer);
            }
            session_granted(base, completion, peer, (session, mode), (role, summary), cx);
        }
        SessionEvent::Progress { received, expected } => {
            // Helpers count, but what they duplicate must not push progress past the end.
            let with_help = received
                .saturating_add(split::helped(base, peer))
                .min(expected.unwrap_or(0));
            session_progress(
                base,
                completion,
                peer,
                received.max(with_help),
                expected,
                cx,
            );
        }
        SessionEvent::ClientEnded(ClientEnd::Replay(next)) => {
            replay::next_replay_step(base, completion, peer, next, cx);
        }
        SessionEvent::ClientEnded(end) => client_ended(base, completion, peer, end, cx),

        SessionEvent::Unreachable { cause } => {
            result::on_session_end(base, completion, peer, SessionResult::Lost(cause), cx);
        }
        _ => {}
    }
}

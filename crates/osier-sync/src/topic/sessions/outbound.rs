//! The sessions that this node opens as client: their progress, deadlines and cancellation.
//!
//! The events of inbound sessions also enter here, in `on_session_event`.

use std::sync::Arc;

use osier_core::{
    EntryHash, Instant, NodeId, RequestId, Role, Seq, SessionId, StateHash, Timestamp,
};
use osier_policy::{Heard, Outcome, Phase, silent_at};
use osier_session::{Checkpoints, ClientEnd, FailureReason, Lsn, Mode, ReplayStep, Summary};
use osier_status::{DegradedReason, SyncEvent};

use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit,
    output::{OpenSession, Output},
    pace::{self, Volume},
    routes::{Route, Side},
    schedule::TopicTimer,
    topic::{
        Topic,
        ingest::Origin,
        peers::{
            claim::Claim,
            peer::{Granted, SessionLink, SessionProgress, Stage},
        },
        replicated::keeps_all,
        sessions::result::SessionResult,
    },
};

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct OutboundSession {
    pub(crate) key: SessionKey,
    pub(crate) stage: Stage,
    pub(crate) opened: Instant,
    pub(crate) last_progress: Instant,
    /// Whether this only re-checks a drained provider, whose evidence stays valid meanwhile.
    pub(crate) verifies: bool,
    /// Whether it fetches announced entries in gossip's place (`GOS-20`).
    pub(crate) is_quiet: bool,
    /// Whether the transfer is too slow to wait for (`POL-218`).
    is_crawling: bool,
    /// The wall clock at `opened`.
    pub(crate) opened_wall: Timestamp,
    /// The provider's own checkpoint, unless it is an older release.
    pub(crate) checkpoint: Option<Arc<Heard>>,
    /// It asks for the missing text of entries after this position.
    pub(crate) text_after: Lsn,
    reported: EventThrottle,
    /// Commits in flight. While there are any, a pause is not the provider's fault.
    pub(crate) storing: u32,
    pub(crate) volume: Volume,
    /// The last local entry when the session started.
    pub(crate) own: Option<Seq>,
    /// The local state then.
    pub(crate) state: StateHash,
    /// The step, if this node fetches only what it keeps (`SES-30`).
    pub(crate) replay: Option<ReplayStep>,
    /// Whether the provider has just answered an earlier step.
    pub(crate) continues: bool,
}

/// Throttles a session's events.
#[derive(Debug, Default)]
struct EventThrottle {
    progress: Option<Instant>,
    slow_disk: bool,
}

impl OutboundSession {
    pub(crate) fn granted(&self) -> Option<&Granted> {
        match &self.stage {
            Stage::Dialing { .. } => None,
            Stage::Streaming(granted) | Stage::Settling(granted, ..) => Some(granted),
        }
    }

    fn phase(&self) -> Phase {
        match self.granted() {
            None => Phase::Hello,
            Some(_) if self.is_crawling => Phase::Crawling,
            Some(_) => Phase::Sending,
        }
    }

    fn waits_for_disk(&self) -> bool {
        self.storing > 0 || matches!(self.stage, Stage::Settling(..))
    }
}

impl Topic {
    /// Opens a session. With `verifies`, the provider keeps its current outcome meanwhile.
    pub(crate) fn open_session(&mut self, provider: NodeId, verifies: bool, cx: &mut Context<'_>) {
        self.open_step(provider, verifies, self.first_replay_step(cx), cx);
    }

    pub(super) fn open_step(
        &mut self,
        provider: NodeId,
        verifies: bool,
        replay: Option<ReplayStep>,
        cx: &mut Context<'_>,
    ) {
        if self.stopping {
            return;
        }
        let key = cx.next_session(provider, Side::Client);
        // A random id is never reused, so no old marker can answer this request (`SES-202`).
        let request = RequestId::from_bytes(cx.random_bytes());
        let token = self.tokens.get(&provider).cloned();
        let own = self.last_own(cx.me);
        let state = self.held.summary.state;
        let text = self.text_request(provider);
        let refresh = self.refresh_order(provider, cx);
        let peers = self.peers_to_share(provider, cx);
        let completeness = self.completeness_for(provider, cx.me, cx.now);
        let checkpoints = self.checkpoints_for(provider, &completeness, cx);
        let peer = self.peer_mut(provider, cx.now);
        assert!(peer.session.is_none(), "one session a provider and topic");
        peer.comparison.asked = cx.now;
        peer.comparison.stale = None;
        peer.comparison.has_replaced = false;
        peer.comparison.may_have_changed = false;
        peer.retry_at = None;
        peer.put_off_since = None;
        peer.progress = SessionProgress::default();
        let since = *peer.unanswered.get_or_insert(cx.now);
        if !verifies {
            peer.begin_attempt(Outcome::Streaming {
                since,
                last_progress: since,
                phase: Phase::Hello,
            });
        }
        peer.session = Some(OutboundSession {
            key,
            stage: Stage::Dialing {
                with_token: token.is_some(),
            },
            opened: cx.now,
            last_progress: cx.now,
            verifies,
            is_quiet: false,
            is_crawling: false,
            opened_wall: cx.wall,
            checkpoint: None,
            text_after: text.after,
            reported: EventThrottle::default(),
            storing: 0,
            volume: Volume::default(),
            own,
            state,
            replay,
            continues: false,
        });
        let addresses = peer.addresses.clone();
        cx.cancel(TopicTimer::Retry(provider));
        cx.wake_at(TopicTimer::Silence(provider), silent_at(since));
        cx.push(Output::OpenSession(OpenSession {
            key,
            topic: self.id(),
            keys: self.keys.clone(),
            provider,
            addresses,
            request,
            role: self.stated_role(cx.me),
            token,
            peers,
            slice: None,
            replay,
            excerpt: None,
            runs: None,
            subscription: None,
            refresh,
            checkpoints: Some(checkpoints),
            text,
            roster: None,
            roster_stream: None,
            offer: None,
        }));
    }

    /// A request that shares nothing with the provider.
    pub(crate) fn bare_request(
        &self,
        key: SessionKey,
        provider: NodeId,
        request: RequestId,
    ) -> OpenSession {
        let peer = self.peers.get(&provider);
        OpenSession {
            key,
            topic: self.id(),
            keys: self.keys.clone(),
            provider,
            addresses: peer.map(|peer| peer.addresses.clone()).unwrap_or_default(),
            request,
            role: self.role,
            token: None,
            peers: Vec::new(),
            slice: None,
            replay: None,
            excerpt: None,
            runs: None,
            subscription: None,
            refresh: None,
            checkpoints: None,
            text: osier_session::TextRequest::default(),
            roster: None,
            roster_stream: None,
            offer: None,
        }
    }

    /// Handles an event from an inbound or outbound session.
    pub(crate) fn on_session_event(
        &mut self,
        key: SessionKey,
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        // Ended sessions have no route, which filters out their late events.
        let Some(Route { peer, side, .. }) = cx.routes.session(key) else {
            return;
        };
        match event {
            SessionEvent::Archived(positions) => self.on_archived(peer, &positions, cx.me),
            _ if side == Side::Delivery => self.on_delivery_event(peer, &event, cx),
            _ if side == Side::Offerer => self.on_offerer_event(key, &event, cx),
            _ if side == Side::Collector => self.on_collector_event((peer, key), event, cx),
            _ if side == Side::Slice => self.on_slice_event((peer, key), event, cx),
            _ if side == Side::ExcerptClient => self.on_excerpt_event((peer, key), event, cx),
            _ if side == Side::RunClient => self.on_runs_event((peer, key), event, cx),
            _ if side == Side::Subscriber => self.on_subscription_event(peer, event, cx),
            _ if matches!(side, Side::Responder | Side::Publisher | Side::Refresher) => {
                self.on_responder_event((peer, key), event, cx);
            }
            // Only a subscription or a roster stream reports these.
            SessionEvent::Roster(_)
            | SessionEvent::Appended(_)
            | SessionEvent::Notice(_)
            | SessionEvent::Located(_) => {}
            SessionEvent::Refreshed(refreshed) => self.on_refreshed((peer, key), *refreshed, cx),
            SessionEvent::Ingest {
                batch,
                entries,
                token,
            } => {
                if let Some(session) = self.outbound_mut(peer).filter(|session| session.key == key)
                {
                    session.storing += 1;
                    session.volume.entries += entries.len() as u64;
                    session.volume.bytes +=
                        entries.iter().map(|entry| entry.size() as u64).sum::<u64>();
                    self.extend_deadline(peer, cx);
                }
                // A resume token is of use only to the client of a session.
                let token = if side == Side::Client { token } else { None };
                self.commit(entries, Origin::Session((peer, key), batch, token), cx);
            }
            SessionEvent::Bucket(event) => self.on_read_event((peer, key), event, cx),
            SessionEvent::Peers(peers) => self.on_shared_peers(peer, peers, cx),
            SessionEvent::Checkpoints(checkpoints) if side == Side::Provider => {
                self.on_client_checkpoints(key, checkpoints, cx);
            }
            SessionEvent::Checkpoints(checkpoints) => {
                self.on_provider_checkpoints(peer, checkpoints, cx);
            }
            SessionEvent::ProviderEnded(end) => self.inbound_ended(key, &end, cx),
            SessionEvent::Started { mode, .. } if side == Side::Provider => {
                // These modes are chosen only for a client that has nothing to add.
                if matches!(mode, Mode::Equal | Mode::Empty | Mode::Resume) {
                    self.cover_client(key, cx);
                }
            }
            _ if side == Side::Provider => {}
            SessionEvent::Started {
                session,
                mode,
                role,
                token_unserviceable,
                summary,
            } => {
                if token_unserviceable {
                    self.tokens.remove(&peer);
                }
                self.session_granted(peer, session, mode, role, summary, cx);
            }
            SessionEvent::Progress { received, expected } => {
                // Helpers count, but what they duplicate must not push progress past the end.
                let with_help = received
                    .saturating_add(self.helped(peer))
                    .min(expected.unwrap_or(0));
                self.session_progress(peer, received.max(with_help), expected, cx);
            }
            SessionEvent::ClientEnded(ClientEnd::Replay(next)) => {
                self.next_replay_step(peer, next, cx);
            }
            SessionEvent::ClientEnded(end) => self.client_ended(peer, end, cx),
            SessionEvent::Unreachable { cause } => {
                self.on_session_end(peer, SessionResult::Lost(cause), cx);
            }
        }
    }

    fn outbound_mut(&mut self, provider: NodeId) -> Option<&mut OutboundSession> {
        self.peers.get_mut(&provider)?.session.as_mut()
    }

    fn on_provider_checkpoints(
        &mut self,
        provider: NodeId,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) {
        let Some(opened) = self.outbound_mut(provider).map(|session| session.opened) else {
            return;
        };
        let heard = self.on_checkpoints(provider, opened, checkpoints, cx);
        if let Some(session) = self.outbound_mut(provider) {
            session.checkpoint = heard;
        }
    }

    /// Passes a commit's result, with the withheld entries, back to its session.
    pub(crate) fn session_stored(
        &mut self,
        (peer, key): (NodeId, SessionKey),
        batch: u64,
        stored: Result<Vec<EntryHash>, ()>,
        cx: &mut Context<'_>,
    ) {
        if let Some(session) = self.outbound_mut(peer).filter(|session| session.key == key) {
            assert!(session.storing > 0, "every stored batch was handed out");
            session.storing -= 1;
            self.extend_deadline(peer, cx);
        }
        let ok = stored.is_ok();
        let withheld = stored.unwrap_or_default();
        if !withheld.is_empty() {
            // A helper's entries are of no use before the main session has brought their grants.
            self.end_slice((peer, key), cx);
        }
        cx.push(Output::SessionDurable {
            key,
            batch,
            ok,
            withheld,
        });
    }

    fn session_granted(
        &mut self,
        provider: NodeId,
        session: SessionId,
        mode: Mode,
        role: Role,
        snapshot: Summary,
        cx: &mut Context<'_>,
    ) {
        let Some(outbound) = self.outbound_mut(provider) else {
            return;
        };
        // A quiet fetch expects a difference, and its claim is on record already.
        let verifies = outbound.verifies && !outbound.is_quiet;
        let with_token = matches!(outbound.stage, Stage::Dialing { with_token: true });
        let opened = outbound.opened_wall;
        outbound.stage = Stage::Streaming(Granted {
            session,
            snapshot,
            keeps_all: keeps_all(role, &snapshot),
        });
        let peer = self.peer_mut(provider, cx.now);
        peer.unanswered = None;
        peer.claimed_role = role;
        peer.progress.session = Some(session);
        peer.retrying = None;
        let is_neighbor = peer.neighbor;
        // This answer may end the topic's failure.
        self.facts_changed |= self.completion.is_failed();
        if verifies && mode != Mode::Equal {
            // Gossip failed to keep us in sync, so link up directly.
            if !is_neighbor {
                self.join_through(&[provider], cx);
            }
            self.on_history_changed(cx);
            if snapshot.set.count() >= self.held.summary.set.count() {
                self.record_claim(provider, Claim::all(cx.now, snapshot), cx);
            }
        }
        self.remember_role(provider, role, cx.me);
        self.connected(provider, cx);
        self.on_session_summary(provider, snapshot, opened, cx);
        self.extend_deadline(provider, cx);
        let resumed = mode == Mode::Resume || (with_token && mode == Mode::Equal);
        let started = SyncEvent::SyncStarted {
            provider,
            session,
            mode,
            resumed,
        };
        self.emit(started, cx);
    }

    fn session_progress(
        &mut self,
        provider: NodeId,
        received: u64,
        expected: Option<u64>,
        cx: &mut Context<'_>,
    ) {
        let Some(outbound) = self.outbound_mut(provider) else {
            return;
        };
        let age = cx.now.since(outbound.opened);
        if age >= limit::SESSION_RENEWED_AFTER {
            // Release both snapshots. The next session resumes from the stored entries.
            return self.cancel_session(provider, SessionResult::Superseded(0), cx);
        }
        let is_crawling = pace::is_too_slow(age, received, expected);
        let slows_down = is_crawling && !outbound.is_crawling;
        outbound.is_crawling = is_crawling;
        let every = limit::PROGRESS_EVERY;
        let is_due = outbound
            .reported
            .progress
            .is_none_or(|reported| cx.now.since(reported) >= every)
            || expected == Some(received);
        if is_due {
            outbound.reported.progress = Some(cx.now);
        }
        let session = outbound.granted().map(|granted| granted.session);
        self.extend_deadline(provider, cx);
        let progress = &mut self.peer_mut(provider, cx.now).progress;
        assert!(
            received >= progress.received,
            "progress never goes backwards"
        );
        let brings_entries = received > progress.received;
        progress.received = received;
        progress.expected = expected;
        if is_due && let Some(session) = session {
            let progress = SyncEvent::Progress {
                provider,
                session,
                received,
                expected,
            };
            self.emit(progress, cx);
        }
        if slows_down {
            self.facts_changed = true;
        } else if brings_entries {
            self.cancel_slower_sessions(provider, cx);
        }
    }

    /// Cancels slow sessions that would duplicate the transfer from `sender` (`POL-218`). Their
    /// providers are asked again afterwards.
    fn cancel_slower_sessions(&mut self, sender: NodeId, cx: &mut Context<'_>) {
        if !self.is_transferring(sender, cx.now) {
            return;
        }
        if self.is_archive(sender) {
            self.cancel_reads(cx);
        }
        let slower = self.peers_where(|node, peer| {
            let is_cancellable =
                |session: &OutboundSession| !session.verifies && !session.waits_for_disk();
            let is_slow = !peer.is_answering() || peer.outcome.is_slow(cx.now);
            peer.session.as_ref().is_some_and(is_cancellable) && is_slow && self.trusts(node)
        });
        for node in slower {
            self.cancel_session(node, SessionResult::Redundant, cx);
        }
    }

    pub(crate) fn cancel_session(
        &mut self,
        with: NodeId,
        why: SessionResult,
        cx: &mut Context<'_>,
    ) {
        if let Some(session) = self.outbound_mut(with) {
            let key = session.key;
            let reason = FailureReason::Cancelled;
            cx.push(Output::CancelSession { key, reason });
            self.on_session_end(with, why, cx);
        }
    }

    /// Whether `node` is trusted and streaming at an acceptable rate.
    pub(crate) fn is_transferring(&self, node: NodeId, now: Instant) -> bool {
        let peer = self.peers.get(&node);
        peer.is_some_and(|peer| peer.outcome.is_streaming_well(now)) && self.trusts(node)
    }

    /// Extends the session's deadline (`POL-215`).
    fn extend_deadline(&mut self, provider: NodeId, cx: &mut Context<'_>) {
        let Some(peer) = self.peers.get_mut(&provider) else {
            return;
        };
        let resumes = matches!(peer.outcome, Outcome::Silent { .. });
        let Some(session) = &mut peer.session else {
            return;
        };
        session.last_progress = cx.now;
        if resumes || matches!(peer.outcome, Outcome::Streaming { .. }) {
            peer.outcome = Outcome::Streaming {
                since: session.opened,
                last_progress: cx.now,
                phase: session.phase(),
            };
        }
        self.facts_changed |= resumes;
        cx.wake_at(TopicTimer::Silence(provider), silent_at(cx.now));
    }

    /// Called when a session's deadline expires.
    pub(crate) fn on_session_timeout(&mut self, provider: NodeId, cx: &mut Context<'_>) {
        let Some(peer) = self.peers.get_mut(&provider) else {
            return;
        };
        let Some(session) = &peer.session else {
            return;
        };
        if session.waits_for_disk() {
            return self.on_slow_disk(provider, cx);
        }
        let granted = session.granted().map(|granted| granted.session);
        let phase = granted.map_or(Phase::Hello, |_| Phase::Sending);
        peer.unanswered = None;
        peer.outcome = Outcome::Silent { phase };
        self.facts_changed = true;
        if granted.is_some() || peer.link != (SessionLink::Down { reported: true }) {
            self.report_degraded(provider, granted, DegradedReason::Timeout, cx);
        }
    }

    /// Extends the deadline, because the delay is local, and reports a stalled disk once.
    fn on_slow_disk(&mut self, provider: NodeId, cx: &mut Context<'_>) {
        let again = cx.now.after(osier_policy::HEDGE_AFTER_PROGRESS);
        cx.wake_at(TopicTimer::Silence(provider), again);
        let Some(session) = self.outbound_mut(provider) else {
            return;
        };
        if cx.now.since(session.last_progress) < limit::DISK_SLOW || session.reported.slow_disk {
            return;
        }
        session.reported.slow_disk = true;
        let granted = session.granted().map(|granted| granted.session);
        let seconds = limit::DISK_SLOW.as_millis() / 1_000;
        let cause = format!("no write has finished for {seconds} s");
        self.report_degraded(provider, granted, DegradedReason::LocalDisk { cause }, cx);
    }

    /// Ends a session. A drained one first waits until watchers have been told of its entries.
    fn client_ended(&mut self, provider: NodeId, end: ClientEnd, cx: &mut Context<'_>) {
        let last_batch = self.batches_with_entries().next_back();
        if let Some(last) = last_batch
            && let ClientEnd::Drained(evidence) = &end
            && let Some(session) = self.outbound_mut(provider)
            && let Some(granted) = session.granted().copied()
        {
            session.stage = Stage::Settling(granted, last, evidence.clone());
        } else {
            self.on_session_end(provider, end.into(), cx);
        }
    }

    /// Ends the sessions whose entries have all been reported.
    pub(crate) fn end_settled_sessions(&mut self, cx: &mut Context<'_>) {
        let progress = self.report_progress();
        for node in self.peers_where(|_, peer| peer.session.is_some()) {
            if let Some(session) = self.outbound_mut(node)
                && let Stage::Settling(_, last, evidence) = &session.stage
                && progress.has_reported(*last)
            {
                let result = SessionResult::Drained(evidence.clone());
                self.on_session_end(node, result, cx);
            }
        }
    }

    /// Whether all session slots are taken. Silent sessions do not count.
    pub(crate) fn is_full(&self) -> bool {
        let open = self.peers.values().filter(|peer| peer.is_answering());
        open.count() >= limit::SESSIONS_ASKED_PER_TOPIC_MAX
    }

    pub(crate) fn has_room_to_ask(&self, node: NodeId, now: Instant) -> bool {
        let peer = self.peers.get(&node);
        peer.is_some_and(|peer| peer.is_connected() && peer.may_ask(now)) && !self.is_full()
    }
}

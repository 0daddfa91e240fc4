//! The provider side of a session: serves one snapshot and signs a marker for it.
//!
//! ```text
//! accept -> Finding (Heads -> Ranges | Ranges | done at once) -> flow drained -> marker
//!        -> at most one repair -> the client's Received, and its uploads durable -> Served
//! ```
//!
//! The marker describes only the snapshot taken in `accept`, never the client's uploads.
//!
//! | module | contents |
//! | --- | --- |
//! | `plan` | choosing the mode of the session |
//! | `resume` | checking a resume token against the log |
//! | `finding` | finding the difference by heads or by ranges |
//! | `stream` | sending the entries, the holes, the marker and at most one repair |
//! | `upload` | receiving the entries that the provider lacks |

mod finding;
mod plan;
mod resume;
mod stream;
mod upload;

use std::sync::Arc;

use finding::Finding;
use osier_core::{
    Completeness, EntryHash, Instant, NodeId, NodeSecret, RequestId, Role, SessionId, Signed,
    TopicId, TopicKeys, VersionVector,
};
use osier_view::{Source, Summary, View, ViewError};
use stream::{Flow, Holes, Repair};
use upload::Uploads;

use crate::{
    channel::Channel,
    checkpoints::Checkpoints,
    fault::{Fault, Violation},
    limit::{UPLOAD_DECLINED_RETRY_MS, VERSIONS_MAX},
    liveness::Moved,
    marker::{FailureReason, HistorySyncFailed},
    message::{
        Alive, Entries, Hello, HelloAck, Message, Mode, Phase, Received, Refuse, RefuseReason,
        Window,
    },
    output::{ProviderEnd, SessionOutput, Started},
    peer_address::PeerAddress,
    proof,
    session::{Interruption, Session},
    token::TokenSeal,
    transfer::Tally,
    version,
};

pub struct ProviderConfig {
    /// Signs the marker.
    pub me: NodeSecret,
    /// The connection's authenticated peer.
    pub client: NodeId,
    /// As found by [`crate::find_topic`].
    pub topic: TopicId,
    pub keys: TopicKeys,
    /// Exported from the connection's TLS session.
    pub binding: [u8; 32],
    /// Random and never reused.
    pub session: SessionId,
    pub role: Role,
    /// Names the topic's log, as in this node's checkpoints.
    pub store: osier_core::StoreId,
    pub source: Arc<dyn Source>,
    pub seal: TokenSeal,
    /// Must predate the snapshot, or the marker could vouch for entries that the snapshot lacks.
    pub completeness: Completeness,
    /// Other members to share with the client.
    pub peers: Vec<PeerAddress>,
    /// Must predate the snapshot too.
    pub checkpoints: Option<Checkpoints>,
    /// For a request for runs: the vector as it was when the checkpoint was signed.
    pub runs: Option<VersionVector>,
    /// The control entries that the client of an excerpt or a refresh needs.
    pub records: Vec<EntryHash>,
    /// The session fails as overloaded if the client has more entries to upload (`SES-32`).
    pub upload_max: Option<u64>,
}

impl ProviderConfig {
    /// Returns the refusal for a client that does not know the topic's secret.
    pub(crate) fn require_proof(&self, hello: &Hello) -> Result<(), Refuse> {
        if self.is_proven_by(hello) {
            return Ok(());
        }
        Err(Refuse {
            request: hello.request,
            reason: RefuseReason::UnknownTopic,
            retry_after_ms: 0,
        })
    }

    /// Whether the client knows the topic's secret (`SES-2`).
    pub(crate) fn is_proven_by(&self, hello: &Hello) -> bool {
        self.keys.topic() == self.topic
            && proof::holds(
                &self.keys,
                self.client,
                self.me.node_id(),
                &self.binding,
                hello.request,
                &hello.proof,
            )
    }
}

impl std::fmt::Debug for ProviderConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "ProviderConfig({:?} of {:?} for {:?})",
            self.session, self.topic, self.client
        )
    }
}

/// The provider's state machine, driven through [`Session`].
pub struct ProviderSession {
    config: ProviderConfig,
    request: RequestId,
    version: u16,
    theirs: Summary,
    client_role: Role,
    view: Box<dyn View>,
    ours: Summary,
    window: Option<Window>,
    mode: Mode,
    finding: Finding,
    flow: Flow,
    sent: Tally,
    uploads: Uploads,
    holes: Option<Holes>,
    marker_sent: bool,
    repair: Repair,
    received: Option<Received>,
    channel: Channel,
    over: bool,
}

impl std::fmt::Debug for ProviderSession {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "ProviderSession({:?}, {}, {} sent)",
            self.config,
            self.state_name(),
            self.sent.count()
        )
    }
}

impl ProviderSession {
    /// Takes a snapshot and queues `HelloAck`, or returns the refusal to send (`SES-204`).
    #[expect(
        clippy::needless_pass_by_value,
        reason = "a request is answered once, so it is given away"
    )]
    pub fn accept(config: ProviderConfig, hello: Hello, now: Instant) -> Result<Self, Refuse> {
        let request = hello.request;
        let refuse = |reason| Refuse {
            request,
            reason,
            retry_after_ms: 0,
        };
        if hello.versions.len() > VERSIONS_MAX {
            return Err(refuse(RefuseReason::Version));
        }
        let version = version::choose(&hello.versions).ok_or(refuse(RefuseReason::Version))?;
        if !config.is_proven_by(&hello) {
            return Err(refuse(RefuseReason::UnknownTopic));
        }
        Self::granted(config, version, &hello, now).map_err(|_| Refuse::store_error(request))
    }

    fn granted(
        config: ProviderConfig,
        version: u16,
        hello: &Hello,
        now: Instant,
    ) -> Result<Self, ViewError> {
        let view = config.source.view(config.topic)?;
        let ours = view.summary();
        let chosen = plan::choose(&*view, hello, &config.seal, config.topic)?;
        let mut session = Self {
            request: hello.request,
            version,
            theirs: hello.summary,
            client_role: hello.role,
            ours,
            window: chosen.window,
            mode: chosen.plan.mode(),
            finding: Finding::Done,
            flow: Flow::Nothing,
            sent: Tally::default(),
            uploads: Uploads::new(config.topic),
            holes: None,
            marker_sent: false,
            repair: Repair::Unused,
            received: None,
            channel: Channel::new(now),
            over: false,
            view,
            config,
        };
        session.send_ack(hello, chosen.token_unserviceable, now);
        session.begin(chosen.plan, now)?;
        Ok(session)
    }

    fn send_ack(&mut self, hello: &Hello, token_unserviceable: bool, now: Instant) {
        let me = self.config.me.node_id();
        let proof =
            self.config
                .keys
                .proof(me, self.config.client, &self.config.binding, self.request);
        let ack = HelloAck {
            version: self.version,
            session: self.config.session,
            proof,
            role: self.config.role,
            summary: self.ours,
            mode: self.mode,
            token_unserviceable,
            window: self.window,
        };
        self.channel.send(Message::HelloAck(ack), now);
        let checkpoints = self.config.checkpoints.take();
        self.channel
            .send_checkpoints(checkpoints, self.version, now);
        let peers = std::mem::take(&mut self.config.peers);
        self.channel.send_peers(peers, self.version, now);
        self.channel.push(SessionOutput::Started(Started {
            session: self.config.session,
            mode: self.mode,
            role: hello.role,
            summary: hello.summary,
            token_unserviceable,
        }));
    }

    /// Whether either side has pruned, or may prune during the session.
    fn involves_replay_node(&self) -> bool {
        self.window.is_some()
            || self.config.role == Role::Replay
            || self.client_role == Role::Replay
    }

    fn end(&mut self, end: ProviderEnd) {
        assert!(!self.over, "a session ends once");
        self.over = true;
        self.channel.push(SessionOutput::ProviderEnded(end));
    }

    /// Ends the session. The client learns only which side was at fault.
    fn fail(&mut self, fault: Fault, now: Instant) {
        let reason = match &fault {
            Fault::Local(_) => FailureReason::StoreError,
            _ => FailureReason::ClientFault,
        };
        self.send_failed(reason, now);
        self.end(ProviderEnd::Fault(fault));
    }

    fn send_alive(&mut self, now: Instant) {
        let alive = Alive {
            phase: self.phase(),
            sent: self.sent.count(),
        };
        self.channel.send(Message::Alive(alive), now);
    }

    /// Sends a failure marker, unless the completion marker is already out.
    fn send_failed(&mut self, reason: FailureReason, now: Instant) {
        if self.marker_sent {
            return;
        }
        let failed = HistorySyncFailed {
            topic: self.config.topic,
            session: self.config.session,
            requester: self.config.client,
            request: self.request,
            reason,
        };
        self.channel
            .send(Message::Failed(Signed::sign(&self.config.me, &failed)), now);
    }

    /// What the session is doing, for faults.
    fn state_name(&self) -> &'static str {
        match (&self.finding, self.marker_sent) {
            _ if self.over => "over",
            (Finding::Heads(_), _) => "waiting for heads",
            (Finding::Comparing(..), _) => "comparing heads",
            (Finding::Ranges(_), _) => "comparing ranges",
            (Finding::Done, false) => "sending entries",
            (Finding::Done, true) => "waiting for the client's verdict",
        }
    }

    fn phase(&self) -> Phase {
        match &self.finding {
            Finding::Done if self.marker_sent => Phase::Storing,
            Finding::Done => Phase::Sending,
            _ => Phase::Finding,
        }
    }

    fn on_message(&mut self, message: Message, now: Instant) -> Result<(), Fault> {
        let name = message.name();
        match message {
            Message::Alive(_) => Ok(()),
            Message::Heads(heads) => self.on_heads(heads),
            Message::Range(frame) => self.on_range(&frame.0, now),
            Message::Entries(entries) => self.on_entries(entries, now),
            Message::UploadEnd => self.on_upload_end(),
            Message::Want(want) => self.on_want(&want),
            Message::Received(received) => self.on_received(received),
            Message::Peers(peers) => Ok(self.channel.on_peers(peers)?),
            Message::Checkpoints(checkpoints) => Ok(self.channel.on_checkpoints(checkpoints)?),
            Message::Hello(_)
            | Message::HelloAck(_)
            | Message::Refuse(_)
            | Message::Expect(_)
            | Message::Holes(_)
            | Message::CompleteV1(_)
            | Message::Complete(_)
            | Message::Extent(_)
            | Message::ExcerptEnd(_)
            | Message::RunQuery(_)
            | Message::Runs(_)
            | Message::Subscribe(_)
            | Message::Update(_)
            | Message::Listing(_)
            | Message::Notice(_)
            | Message::Refresh(_)
            | Message::RefreshMarker(_)
            | Message::Receipt(_)
            | Message::Query(_)
            | Message::QueryEnd(_)
            | Message::ClosedHello(_)
            | Message::Roster(_)
            | Message::Host(_)
            | Message::Hosted(_)
            | Message::Version(_)
            | Message::Audit(_)
            | Message::Offer(_)
            | Message::Counts(_)
            | Message::Audited(_)
            | Message::Screen(_)
            | Message::ScreenChange(_)
            | Message::Standby(_)
            | Message::StandbyMarker(_)
            | Message::Recall(_)
            | Message::Failed(_) => Err(self.unexpected(name)),
        }
    }

    fn unexpected(&self, message: &'static str) -> Fault {
        Fault::unexpected(message, self.state_name())
    }

    fn on_entries(&mut self, entries: Entries, now: Instant) -> Result<(), Fault> {
        if !self.uploads.is_open() {
            return Err(self.unexpected("Entries"));
        }
        let source = &*self.config.source;
        if let Some(ingest) = self.uploads.take(entries, source, &*self.view, now)? {
            self.channel.push(SessionOutput::Ingest(ingest));
        }
        self.channel.push(SessionOutput::Progress {
            received: self.uploads.received(),
            expected: Some(self.uploads.wanted()),
        });
        Ok(())
    }

    fn on_upload_end(&mut self) -> Result<(), Fault> {
        // Uploads cannot be complete before our final `Want`.
        if !matches!(self.finding, Finding::Done) || !self.uploads.is_open() {
            return Err(self.unexpected("UploadEnd"));
        }
        Ok(self.uploads.end()?)
    }

    fn on_received(&mut self, received: Received) -> Result<(), Fault> {
        if !self.marker_sent || self.received.is_some() {
            return Err(self.unexpected("Received"));
        }
        if received.session != self.config.session {
            return Err(Violation::ReceivedSession.into());
        }
        self.received = Some(received);
        Ok(())
    }

    fn is_upload_too_large(&self) -> bool {
        let upload = match &self.finding {
            Finding::Comparing(_, surplus) => surplus.count(),
            _ => self.uploads.wanted(),
        };
        self.config.upload_max.is_some_and(|max| upload > max)
    }

    fn advance(&mut self, now: Instant) {
        if self.over {
            return;
        }
        if self.is_upload_too_large() {
            let retry_after_ms = UPLOAD_DECLINED_RETRY_MS;
            return self.cancel(FailureReason::Overloaded { retry_after_ms }, now);
        }
        self.release_range(now);
        if let Err(fault) = self.uploads.check(self.involves_replay_node()) {
            return self.fail(fault, now);
        }
        let Some(received) = self.received else {
            return;
        };
        if self.uploads.is_done() {
            self.end(ProviderEnd::Served {
                verdict: received.verdict,
                state: received.state,
                sent: self.sent.count(),
                received: self.uploads.received(),
            });
        }
    }
}

impl Session for ProviderSession {
    fn handle(&mut self, message: Message, now: Instant) {
        if self.over {
            return;
        }
        let is_keep_alive = matches!(message, Message::Alive(_));
        self.channel.liveness.on_message(is_keep_alive, now);
        if let Err(fault) = self.on_message(message, now) {
            return self.fail(fault, now);
        }
        self.advance(now);
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        if !self.over {
            self.channel.liveness.on_bytes(bytes, now);
        }
    }

    fn work(&mut self, now: Instant) -> bool {
        if self.over {
            return false;
        }
        match self.compare(now) {
            Ok(worked) => {
                self.advance(now);
                worked
            }
            Err(fault) => {
                self.fail(fault, now);
                true
            }
        }
    }

    fn has_work(&self) -> bool {
        !self.over && matches!(self.finding, Finding::Comparing(..))
    }

    fn withheld(&mut self, entries: Vec<EntryHash>) {
        if !entries.is_empty() {
            self.uploads.note_withheld();
        }
    }

    fn durable(&mut self, batch: u64, ok: bool, now: Instant) {
        if self.over {
            return;
        }
        let was_blocked = !self.wants_input();
        self.channel.liveness.on_progress(now);
        let outcome = if ok {
            let source = &*self.config.source;
            self.uploads.durable(batch, source, &*self.view)
        } else {
            Err(ViewError::not_stored())
        };
        match outcome {
            Ok(ingest) => {
                self.channel.extend(ingest.map(SessionOutput::Ingest));
                if was_blocked && self.wants_input() {
                    self.channel.liveness.on_received(now);
                }
                self.advance(now);
            }
            Err(error) => self.fail(error.into(), now),
        }
    }

    fn interrupt(&mut self, why: Interruption, now: Instant) {
        match why {
            _ if self.over => {}
            Interruption::Closed => {
                self.channel.liveness.on_received(now);
                if self.received.is_none_or(|_| self.uploads.is_open()) {
                    self.end(ProviderEnd::Lost);
                }
            }
            Interruption::Fault(fault) => self.fail(fault, now),
            Interruption::Cancelled(reason) => {
                self.send_failed(reason, now);
                self.end(ProviderEnd::Failed(reason));
            }
            Interruption::Silent => self.end(ProviderEnd::Silent),
        }
    }

    fn on_time(&mut self, now: Instant) {
        if self.over {
            return;
        }
        if now >= self.channel.liveness.timeout_at(self.wants_input()) {
            return self.end(ProviderEnd::Silent);
        }
        if self.channel.needs_keep_alive(now) {
            self.send_alive(now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        (!self.over).then(|| self.channel.liveness.deadline(self.wants_input()))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn poll_bulk(&mut self, now: Instant) -> Option<Message> {
        if self.over || self.channel.has_sends() {
            return None;
        }
        match self.next_bulk() {
            Ok(message) => {
                if message.is_some() {
                    self.channel.liveness.on_sent(now);
                    self.channel.liveness.on_progress(now);
                }
                self.advance(now);
                message
            }
            Err(fault) => {
                self.fail(fault, now);
                None
            }
        }
    }

    fn wants_input(&self) -> bool {
        !self.over && self.uploads.has_room()
    }

    fn is_over(&self) -> bool {
        self.over
    }
}

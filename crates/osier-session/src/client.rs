//! The client side of a session: requests, receives, uploads, and verifies the marker.
//!
//! ```text
//! Asked -> Granted (finding -> receiving -> marker parked -> verified) -> Tail -> Over
//! ```
//!
//! `ClientEnded` is emitted as soon as the marker is checked. Uploads may continue after that.
//!
//! | module | contents |
//! | --- | --- |
//! | `receive` | handling the provider's messages, and finding the difference |
//! | `replay` | the steps of a replay node that is far behind |
//! | `upload` | sending the entries that the provider lacks |
//! | `text` | asking for the text of entries that are stored without it |
//! | `verify` | checking the marker, which yields [`Evidence`] |

mod receive;
mod replay;
mod text;
mod upload;
mod verify;

use std::sync::Arc;

use osier_core::{
    EntryHash, Instant, NodeId, OrderKey, RequestId, Role, StateHash, TopicId, TopicKeys,
};
use osier_view::{Source, Summary, Token, View, ViewError};
use receive::{Finding, Remote};
use text::Text;
pub use text::TextRequest;
use upload::Upload;
pub use verify::Evidence;
pub(crate) use verify::Withheld;
use verify::{Counted, ParkedMarker, Repair, Verification};

use crate::{
    channel::Channel,
    checkpoints::Checkpoints,
    fault::{Fault, Incompatible, Violation},
    intake::Intake,
    liveness::Moved,
    message::{Alive, Hello, HelloAck, Message, Mode, Phase, Received, Refuse, Verdict},
    output::{ClientEnd, SessionOutput, Started},
    peer_address::PeerAddress,
    proof,
    replay::{ReplayNext, ReplayStep, Survey},
    session::{Interruption, Session},
    version::{CAPABILITY_ALL_TIPS, SUPPORTED, has_checkpoints},
    window,
};

pub struct ClientConfig {
    pub me: NodeId,
    /// The connection's authenticated peer.
    pub provider: NodeId,
    pub topic: TopicId,
    pub keys: TopicKeys,
    /// Exported from the connection's TLS session.
    pub binding: [u8; 32],
    /// Random and never reused.
    pub request: RequestId,
    /// This node's role in the topic.
    pub role: Role,
    /// The resume token from the last session with this provider.
    pub token: Option<Token>,
    pub source: Arc<dyn Source>,
    /// Other members to share with the provider.
    pub peers: Vec<PeerAddress>,
    /// Must predate the snapshot, or the provider could cover entries that it was never sent.
    pub checkpoints: Option<Checkpoints>,
    pub text: TextRequest,
}

impl ClientConfig {
    pub(crate) fn hello(&self, summary: Summary) -> Message {
        Message::Hello(self.request(summary))
    }

    pub(crate) fn request(&self, summary: Summary) -> Hello {
        Hello {
            versions: SUPPORTED.to_vec(),
            request: self.request,
            proof: self
                .keys
                .proof(self.me, self.provider, &self.binding, self.request),
            role: self.role,
            summary,
            token: self.token.clone(),
        }
    }

    /// Checks the provider's version and its proof of membership (`SES-2`).
    pub(crate) fn check_ack(&self, ack: &HelloAck, is_survey: bool) -> Result<(), Fault> {
        let was_offered =
            SUPPORTED.contains(&ack.version) || is_survey && ack.version == CAPABILITY_ALL_TIPS;
        if !was_offered {
            return Err(Incompatible::WireVersion(ack.version).into());
        }
        let proven = proof::holds(
            &self.keys,
            self.provider,
            self.me,
            &self.binding,
            self.request,
            &ack.proof,
        );
        if !proven {
            return Err(Violation::Proof.into());
        }
        Ok(())
    }
}

impl std::fmt::Debug for ClientConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "ClientConfig({:?} of {:?} from {:?})",
            self.request, self.topic, self.provider
        )
    }
}

/// The client's state machine, driven through [`Session`].
pub struct ClientSession {
    config: ClientConfig,
    /// The snapshot described in `Hello`, against which the difference is computed.
    view: Box<dyn View>,
    /// The summary in `Hello`. It is the snapshot's, except in some steps of a replay node.
    stated: Summary,
    replay: Option<ReplayStep>,
    survey: Option<Box<Survey>>,
    state: ClientState,
    /// What `HelloAck` has said, while the checkpoints that follow it are still due.
    held_start: Option<Started>,
    channel: Channel,
}

#[derive(Debug)]
enum ClientState {
    /// `Hello` was sent.
    Asked,
    Granted(Box<Granted>),
    /// `ClientEnded` was emitted, and only uploads remain.
    Tail(Upload),
    Over,
}

#[derive(Debug)]
struct Granted {
    ack: HelloAck,
    /// The summary sent in `Hello`.
    ours: Summary,
    /// How many entries had left the store by then. Some sessions replace their snapshot, so it cannot say.
    pruned: u64,
    /// Differs from `ack.mode` after a fallback from heads to ranges.
    mode: Mode,
    finding: Finding,
    intake: Intake,
    /// The total number of entries to receive, once known.
    expected: Option<u64>,
    upload: Upload,
    remote: Remote,
    parked: Option<Box<ParkedMarker>>,
    /// Set once the marker's counts match, so that a later repair cannot upset them.
    counted: Option<Counted>,
    repair: Repair,
    withheld: Withheld,
    text: Text,
}

impl Granted {
    fn reply(&self, verdict: Verdict, state: StateHash) -> Message {
        Message::Received(Received {
            session: self.ack.session,
            verdict,
            state,
        })
    }

    fn floor(&self) -> Option<OrderKey> {
        self.ack.window.map(|window| window.floor)
    }

    fn state_name(&self) -> &'static str {
        match (&self.parked, &self.finding) {
            (Some(_), _) => "verifying the marker",
            (None, Finding::HeadsAwaited) => "waiting for heads",
            (None, Finding::HeadsCompared(_)) => "comparing heads",
            (None, Finding::HeadsAnswered) => "waiting for the answer to our heads",
            (None, Finding::Ranges(_)) => "comparing ranges",
            (None, Finding::Done) => "receiving entries",
        }
    }
}

impl std::fmt::Debug for ClientSession {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ClientSession({:?}, {})", self.config, self.state_name())
    }
}

impl ClientSession {
    /// Takes a snapshot and queues `Hello` (`SES-2`).
    pub fn new(config: ClientConfig, now: Instant) -> Result<Self, ViewError> {
        Self::with_step(config, None, now)
    }

    /// Like [`Self::new`], for a node that may keep only recent history (`SES-30`).
    pub fn with_step(
        config: ClientConfig,
        replay: Option<ReplayStep>,
        now: Instant,
    ) -> Result<Self, ViewError> {
        let view = config.source.view(config.topic)?;
        let stated = replay.map_or(view.summary(), |step| step.stated(view.summary()));
        let mut hello = config.request(stated);
        if matches!(replay, Some(ReplayStep::Survey(_))) {
            hello.versions.insert(0, CAPABILITY_ALL_TIPS);
        }
        let mut session = Self {
            config,
            view,
            stated,
            replay,
            survey: None,
            state: ClientState::Asked,
            held_start: None,
            channel: Channel::new(now),
        };
        session.channel.send(Message::Hello(hello), now);
        Ok(session)
    }

    fn granted(&self) -> Option<&Granted> {
        match &self.state {
            ClientState::Granted(granted) => Some(granted),
            ClientState::Asked | ClientState::Tail(_) | ClientState::Over => None,
        }
    }

    fn state_name(&self) -> &'static str {
        match &self.state {
            ClientState::Asked => "waiting for the session to be accepted",
            ClientState::Granted(granted) => granted.state_name(),
            ClientState::Tail(_) => "sending the last uploads",
            ClientState::Over => "over",
        }
    }

    fn unexpected(&self, message: &'static str) -> Fault {
        Fault::unexpected(message, self.state_name())
    }

    /// Reports progress other than received entries, at a limited rate.
    fn report_progress(&mut self, now: Instant) {
        if self.has_ended() || !self.channel.liveness.should_report(now) {
            return;
        }
        let granted = self.granted();
        self.channel.push(SessionOutput::Progress {
            received: granted.map_or(0, |granted| granted.intake.arrived().count()),
            expected: granted.and_then(|granted| granted.expected),
        });
    }

    fn has_ended(&self) -> bool {
        matches!(self.state, ClientState::Tail(_) | ClientState::Over)
    }

    fn end(&mut self, end: ClientEnd) {
        assert!(!self.has_ended(), "a session ends once");
        self.state = ClientState::Over;
        self.channel.push(SessionOutput::ClientEnded(end));
    }

    /// Stops the session. If only uploads were left, its earlier result stands.
    fn abort(&mut self, end: ClientEnd) {
        if self.has_ended() {
            self.state = ClientState::Over;
        } else {
            self.end(end);
        }
    }

    fn on_message(&mut self, message: Message, now: Instant) -> Result<(), Fault> {
        if let Some(started) = self.held_start.take() {
            self.channel.push(SessionOutput::Started(started));
        }
        if self.on_replay_message(&message, now)? {
            return Ok(());
        }
        let name = message.name();
        match (&mut self.state, message) {
            (ClientState::Over, _) | (ClientState::Tail(_), Message::Alive(_)) => Ok(()),
            (ClientState::Asked, Message::HelloAck(ack)) => self.on_ack(ack, now),
            (ClientState::Asked, Message::Refuse(refuse)) => self.on_refuse(&refuse),
            (ClientState::Granted(granted), Message::Alive(alive)) => {
                // A keep-alive is progress only while the provider has something to compare.
                let is_comparing =
                    granted.finding.awaits_provider() && alive.phase == Phase::Finding;
                if is_comparing && self.channel.liveness.within_compare_limit(now) {
                    self.report_progress(now);
                }
                Ok(())
            }
            (ClientState::Granted(granted), Message::Failed(marker)) => {
                let reason = granted.open_failure(marker, &self.config)?;
                self.end(ClientEnd::Failed(reason));
                Ok(())
            }
            (ClientState::Granted(granted), message) => {
                granted.on_message(message, &self.config, &*self.view, &mut self.channel, now)
            }
            (ClientState::Asked | ClientState::Tail(_), _) => Err(self.unexpected(name)),
        }
    }

    fn on_refuse(&mut self, refuse: &Refuse) -> Result<(), Fault> {
        if refuse.request != self.config.request {
            return Err(self.unexpected("Refuse"));
        }
        self.end(ClientEnd::Refused {
            reason: refuse.reason,
            retry_after_ms: refuse.retry_after_ms,
        });
        Ok(())
    }

    fn on_ack(&mut self, ack: HelloAck, now: Instant) -> Result<(), Fault> {
        self.config.check_ack(&ack, false)?;
        let ours = self.stated;
        check_mode(&ours, &ack, self.config.token.is_some())?;
        let checkpoints = self.config.checkpoints.take();
        self.channel.send_checkpoints(checkpoints, ack.version, now);
        let peers = std::mem::take(&mut self.config.peers);
        self.channel.send_peers(peers, ack.version, now);
        // Only a checkpoint outlasts a rollback of the provider. A summary that was reported without
        // one would tell the application of entries that could then vanish unnoticed (`SES-23`).
        if has_checkpoints(ack.version) {
            self.held_start = Some((&ack).into());
        } else {
            self.channel.push(SessionOutput::Started((&ack).into()));
        }
        let floor = ack.window.map(|window| window.floor);
        // A comparison keeps its snapshot, so each further commit would only add to the file.
        let is_paced = matches!(ack.mode, Mode::Empty | Mode::Resume)
            && self.config.source.offloads(self.config.topic);
        self.state = ClientState::Granted(Box::new(Granted {
            mode: ack.mode,
            finding: Finding::begin(ack.mode),
            intake: Intake::new(self.config.topic, floor).paced(is_paced),
            expected: match ack.mode {
                Mode::Equal => Some(0),
                Mode::Empty => Some(ack.summary.set.count()),
                Mode::Resume | Mode::Heads | Mode::Ranges => None,
            },
            upload: Upload::begin(ack.mode),
            remote: Remote::default(),
            parked: None,
            counted: None,
            repair: Repair::Unused,
            withheld: Withheld::default(),
            text: Text::new(self.config.text),
            ack,
            ours,
            pruned: self.view.point().pruned,
        }));
        Ok(())
    }

    /// Authenticates the buffered entries if the buffer is due or no more are expected.
    fn flush(&mut self, now: Instant) -> Result<(), Fault> {
        let ClientState::Granted(granted) = &mut self.state else {
            return Ok(());
        };
        let all = granted.expected == Some(granted.intake.arrived().count());
        let last = all || granted.parked.is_some() || granted.remote.closed;
        if last || granted.intake.is_due(now) {
            let ingest = granted.intake.flush(&*self.config.source, &*self.view)?;
            self.channel.extend(ingest.map(SessionOutput::Ingest));
        }
        Ok(())
    }

    /// Checks the parked marker, if any, and acts on the result.
    fn advance(&mut self, now: Instant) {
        if self.has_fetched() {
            return self.conclude(Verdict::Cut, ClientEnd::Replay(ReplayNext::Ordinary), now);
        }
        let ClientState::Granted(granted) = &mut self.state else {
            return;
        };
        match granted.verify_marker(&self.config, &*self.view, now) {
            Ok(Verification::Wait) => {}
            Ok(Verification::Ask(hashes)) => self.channel.send(granted.request_repair(hashes), now),
            Ok(Verification::Drained(evidence)) => {
                self.conclude(Verdict::Drained, ClientEnd::Drained(evidence), now);
            }
            Ok(Verification::Cut(reason)) => {
                self.conclude(Verdict::Cut, ClientEnd::Cut { reason }, now);
            }
            Ok(Verification::Outdated) => self.conclude(Verdict::Cut, ClientEnd::LogChanged, now),
            Ok(Verification::Lost) => self.end(ClientEnd::Lost),
            Err(fault) => self.fail(fault, now),
        }
    }

    /// Ends the session and sends the verdict to the provider. Uploads continue.
    fn conclude(&mut self, verdict: Verdict, end: ClientEnd, now: Instant) {
        let state = match self.config.source.view(self.config.topic) {
            Ok(view) => view.summary().state,
            Err(error) => return self.end(ClientEnd::Fault(error.into())),
        };
        let ClientState::Granted(granted) = std::mem::replace(&mut self.state, ClientState::Asked)
        else {
            unreachable!("only a granted session is concluded");
        };
        self.end(end);
        self.channel.send(granted.reply(verdict, state), now);
        if !granted.upload.is_done() {
            self.state = ClientState::Tail(granted.upload);
        }
    }

    fn fail(&mut self, fault: Fault, now: Instant) {
        // Tell the provider that its marker was rejected, so that it can log that.
        if let Some(granted) = self.granted()
            && granted.parked.is_some()
            && fault.blames_peer()
        {
            let reply = granted.reply(Verdict::Rejected, granted.ours.state);
            self.channel.send(reply, now);
        }
        self.abort(ClientEnd::Fault(fault));
    }

    fn phase(&self) -> Phase {
        match &self.state {
            ClientState::Granted(granted) if matches!(granted.finding, Finding::Done) => {
                if granted.intake.is_settled() {
                    Phase::Sending
                } else {
                    Phase::Storing
                }
            }
            ClientState::Asked | ClientState::Granted(_) => Phase::Finding,
            ClientState::Tail(_) | ClientState::Over => Phase::Sending,
        }
    }

    fn sent(&self) -> u64 {
        match &self.state {
            ClientState::Granted(granted) => granted.upload.sent(),
            ClientState::Tail(upload) => upload.sent(),
            ClientState::Asked | ClientState::Over => 0,
        }
    }

    fn on_closed(&mut self, now: Instant) {
        match &mut self.state {
            ClientState::Asked | ClientState::Tail(_) | ClientState::Over => {
                self.abort(ClientEnd::Lost);
            }
            ClientState::Granted(granted) => {
                granted.remote.closed = true;
                let is_parked = granted.parked.is_some();
                if let Err(fault) = self.flush(now) {
                    return self.fail(fault, now);
                }
                if !is_parked {
                    return self.end(ClientEnd::Lost);
                }
                self.advance(now);
            }
        }
    }
}

/// Rejects a mode or window that contradicts the two summaries (`SES-5`).
fn check_mode(ours: &Summary, ack: &HelloAck, token_shown: bool) -> Result<(), Violation> {
    let theirs = &ack.summary;
    let possible = match ack.mode {
        Mode::Equal => ours.set == theirs.set && ours.state == theirs.state,
        Mode::Empty => ours.set.is_empty() && !theirs.set.is_empty(),
        Mode::Resume => token_shown && ours.set.count() <= theirs.set.count(),
        Mode::Heads | Mode::Ranges => true,
    };
    if !possible || (ack.token_unserviceable && !token_shown) {
        return Err(Violation::Mode);
    }
    // The window follows from the two floors. A provider that could choose it freely could leave
    // any part of the history out of the comparison.
    let floor = match ack.mode {
        Mode::Heads | Mode::Ranges => window::common_floor(&ours.coverage, &theirs.coverage),
        Mode::Equal | Mode::Empty | Mode::Resume => None,
    };
    if ack.window.map(|window| window.floor) == floor {
        Ok(())
    } else {
        Err(Violation::Window)
    }
}

impl Session for ClientSession {
    fn handle(&mut self, message: Message, now: Instant) {
        if self.is_over() {
            return;
        }
        let is_keep_alive = matches!(message, Message::Alive(_));
        self.channel.liveness.on_message(is_keep_alive, now);
        if !is_keep_alive {
            self.report_progress(now);
        }
        let taken = self.on_message(message, now);
        if let Err(fault) = taken.and_then(|()| self.flush(now)) {
            return self.fail(fault, now);
        }
        self.advance(now);
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        if !self.is_over() && self.channel.liveness.on_bytes(bytes, now) {
            self.report_progress(now);
        }
    }

    fn work(&mut self, now: Instant) -> bool {
        let ClientState::Granted(granted) = &mut self.state else {
            return false;
        };
        match granted.compare(&*self.view, &mut self.channel, now) {
            Ok(false) => return false,
            Ok(true) => self.report_progress(now),
            Err(fault) => self.fail(fault, now),
        }
        true
    }

    fn has_work(&self) -> bool {
        let finding = self.granted().map(|granted| &granted.finding);
        matches!(finding, Some(Finding::HeadsCompared(_)))
    }

    fn withheld(&mut self, entries: Vec<EntryHash>) {
        if let ClientState::Granted(granted) = &mut self.state {
            granted.withheld.note(entries);
        }
    }

    fn durable(&mut self, batch: u64, ok: bool, now: Instant) {
        let was_blocked = !self.wants_input();
        self.channel.liveness.on_progress(now);
        let ClientState::Granted(granted) = &mut self.state else {
            return;
        };
        if !ok {
            return self.fail(ViewError::not_stored().into(), now);
        }
        let source = &*self.config.source;
        match granted.intake.durable(batch, source, &*self.view) {
            Ok(ingest) => self.channel.extend(ingest.map(SessionOutput::Ingest)),
            Err(error) => return self.fail(error.into(), now),
        }
        if granted.mode == Mode::Empty || granted.intake.is_paced() {
            // The snapshot is not needed for comparison, so replace it. It would stop the
            // store from reusing pages, and bloat the file during a long first sync.
            match source.view(self.config.topic) {
                Ok(view) => self.view = view,
                Err(error) => return self.fail(error.into(), now),
            }
        }
        if was_blocked && self.wants_input() {
            self.channel.liveness.on_received(now);
        }
        self.advance(now);
    }

    fn interrupt(&mut self, why: Interruption, now: Instant) {
        match why {
            Interruption::Closed => self.on_closed(now),
            Interruption::Fault(fault) => self.fail(fault, now),
            Interruption::Silent | Interruption::Cancelled(_) => self.abort(why.into()),
        }
    }

    fn on_time(&mut self, now: Instant) {
        if self.is_over() {
            return;
        }
        if let Err(fault) = self.flush(now) {
            return self.fail(fault, now);
        }
        self.advance(now);
        if !self.is_over() && now >= self.channel.liveness.timeout_at(self.wants_input()) {
            self.abort(ClientEnd::Silent);
        }
        if !self.is_over() && self.channel.needs_keep_alive(now) {
            let alive = Alive {
                phase: self.phase(),
                sent: self.sent(),
            };
            self.channel.send(Message::Alive(alive), now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        if self.is_over() {
            return None;
        }
        let deadline = self.channel.liveness.deadline(self.wants_input());
        let granted = self.granted();
        let buffered = granted.and_then(|granted| granted.intake.deadline());
        let parked = granted.and_then(Granted::deadline);
        [Some(deadline), buffered, parked]
            .into_iter()
            .flatten()
            .min()
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn poll_bulk(&mut self, now: Instant) -> Option<Message> {
        if self.channel.has_sends() {
            return None;
        }
        let upload = match &mut self.state {
            ClientState::Granted(granted) => &mut granted.upload,
            ClientState::Tail(upload) => upload,
            ClientState::Asked | ClientState::Over => return None,
        };
        let message = match upload.next_bulk(&*self.view) {
            Ok(message) => message,
            Err(error) => {
                self.fail(error.into(), now);
                return None;
            }
        };
        if message.is_some() {
            self.channel.liveness.on_sent(now);
            self.channel.liveness.on_progress(now);
        }
        if matches!(&self.state, ClientState::Tail(upload) if upload.is_done()) {
            self.state = ClientState::Over;
        }
        message
    }

    fn wants_input(&self) -> bool {
        match &self.state {
            ClientState::Asked | ClientState::Tail(_) => true,
            ClientState::Granted(granted) => granted.intake.has_room() && !granted.remote.closed,
            ClientState::Over => false,
        }
    }

    fn is_over(&self) -> bool {
        matches!(self.state, ClientState::Over)
    }
}

//! Connects a session machine to the engine, without I/O.
//!
//! Sessions read the disk, so the node runs each in a task of its own, outside the engine. The node
//! and the simulators all use [`SessionDriver`] and differ only in how they move its inputs and
//! actions.

use std::{fmt, sync::Arc};

use osier_core::{EntryHash, Instant, NodeId, NodeSecret, RecordHash};
use osier_roster::Exchange;
use osier_session::{
    Advance, ClientConfig, ClientSession, ExcerptProvider, ExcerptSession, FailureReason, Fault,
    FrameError, Hello, Message, Moved, Notice, OfferClient, OfferProvider, ProviderConfig,
    ProviderSession, RefreshClient, RefreshProvider, Refuse, RequestKind, RosterStream, RunSession,
    Session, SessionOutput, SliceSession, Source, StandbyClient, StandbyNews, StandbyProvider,
    SubscriptionClient, SubscriptionProvider, TokenSeal,
};

use crate::{
    input::{Input, SessionEvent},
    output::{AdmitSession, OpenSession, Request},
    space::CAN_SEQUENCE,
};

/// A client or provider session that takes the engine's commands and produces its events.
pub struct SessionDriver {
    machine: Box<dyn Session + Send>,
    /// The record to name beside the `Hello`, for a topic of a closed space.
    roster: Option<RecordHash>,
}

impl SessionDriver {
    fn new(machine: impl Session + Send + 'static) -> Self {
        Self {
            machine: Box::new(machine),
            roster: None,
        }
    }

    /// Starts a client session. Fails if the store cannot be read.
    pub fn connect(config: ClientConfig, now: Instant) -> Result<Self, Fault> {
        let machine = ClientSession::new(config, now).map_err(Fault::Local)?;
        Ok(Self::new(machine))
    }

    /// Starts a provider session, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: Hello, now: Instant) -> Result<Self, Refuse> {
        Ok(match hello.kind() {
            Some(RequestKind::Roster) => Self::new(RosterStream::accept(&config, &hello)?),
            Some(RequestKind::Offer) if CAN_SEQUENCE => {
                Self::new(OfferProvider::accept(config, &hello, now)?)
            }
            Some(RequestKind::Runs) => Self::new(RunSession::accept(config, &hello, now)?),
            Some(RequestKind::Subscription) => {
                Self::new(SubscriptionProvider::accept(config, &hello, now)?)
            }
            Some(RequestKind::Refresh) => Self::new(RefreshProvider::accept(config, &hello, now)?),
            Some(RequestKind::Standby) => Self::new(StandbyProvider::accept(config, &hello, now)?),
            Some(RequestKind::Excerpt | RequestKind::Query | RequestKind::Values) => {
                Self::new(ExcerptProvider::accept(config, &hello, now)?)
            }
            // A session refuses an offer as an unknown version.
            None | Some(RequestKind::Offer) => {
                Self::new(ProviderSession::accept(config, hello, now)?)
            }
        })
    }

    /// May verify signatures and read the disk.
    pub fn handle(&mut self, input: SessionInput, now: Instant) {
        match input {
            SessionInput::Message(message) => self.machine.handle(message, now),
            SessionInput::Moved(bytes) => self.machine.stream_moved(bytes, now),
            SessionInput::Malformed(error) => self.machine.fault(error.into(), now),
            SessionInput::Closed => self.machine.stream_closed(now),
            SessionInput::Command(SessionCommand::Durable {
                batch,
                ok,
                withheld,
            }) => {
                self.machine.withheld(withheld);
                self.machine.durable(batch, ok, now);
            }
            SessionInput::Command(SessionCommand::Cancel(reason)) => {
                self.machine.cancel(reason, now);
            }
            SessionInput::Command(SessionCommand::Advance(to)) => self.machine.advance(to),
            SessionInput::Command(SessionCommand::Notify(notice)) => self.machine.notify(*notice),
            SessionInput::Command(SessionCommand::Exchange(message)) => {
                self.machine.exchange(*message);
            }
            SessionInput::Command(SessionCommand::Announce(news)) => {
                self.machine.announce(news, now);
            }
            SessionInput::Tick => self.machine.on_time(now),
            SessionInput::Work => _ = self.machine.work(now),
        }
    }

    /// The next queued action. Never blocks.
    pub fn poll(&mut self) -> Option<SessionAction> {
        Some(match (self.machine.poll()?, self.roster) {
            (SessionOutput::Send(Message::Hello(hello)), Some(record)) => {
                SessionAction::Send(Message::ClosedHello(Box::new((record, hello))))
            }
            (output, _) => SessionAction::of(output),
        })
    }

    /// Like [`Self::poll`], but uses `capacity` to produce an action if none is queued. May read
    /// the disk.
    pub fn step(&mut self, capacity: Capacity, now: Instant) -> Option<SessionAction> {
        while !self.machine.has_output() {
            if capacity.send
                && let Some(message) = self.machine.poll_bulk(now)
            {
                return Some(SessionAction::Send(message));
            }
            // Running out of bulk data can itself queue an output.
            if self.machine.has_output() || !capacity.work || !self.machine.work(now) {
                break;
            }
        }
        self.poll()
    }

    /// The machine, for querying its deadline and state.
    pub fn machine(&self) -> &dyn Session {
        &*self.machine
    }
}

impl fmt::Debug for SessionDriver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SessionDriver").finish_non_exhaustive()
    }
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "passed on, never stored")]
pub enum SessionInput {
    Message(Message),
    /// Part of a frame was read or written.
    Moved(Moved),
    Malformed(FrameError),
    /// The peer will send nothing more.
    Closed,
    Command(SessionCommand),
    /// The deadline may have passed.
    Tick,
    /// Do one slice of pending CPU work.
    Work,
}

/// The payload of an [`Output`](crate::Output) for a running session.
#[derive(Debug, Clone)]
pub enum SessionCommand {
    Durable {
        batch: u64,
        ok: bool,
        withheld: Vec<EntryHash>,
    },
    Cancel(FailureReason),
    Advance(Arc<Advance>),
    Notify(Box<Notice>),
    Exchange(Box<Exchange>),
    Announce(StandbyNews),
}

#[derive(Debug)]
pub enum SessionAction {
    /// Write this to the stream.
    Send(Message),
    /// Pass this to the engine as [`crate::Input::Session`].
    Report(SessionEvent),
}

impl SessionAction {
    fn of(output: SessionOutput) -> Self {
        Self::Report(match output {
            SessionOutput::Send(message) => return Self::Send(message),
            SessionOutput::AtPlace(place, output) => match Self::of(*output) {
                Self::Report(event) => SessionEvent::AtPlace(place, Box::new(event)),
                send @ Self::Send(_) => return send,
            },
            SessionOutput::Standby(request, standby) => SessionEvent::Standby(request, standby),
            SessionOutput::Reaffirmed(signed, time) => SessionEvent::Reaffirmed(signed, time),
            SessionOutput::Recalled => SessionEvent::Recalled,
            SessionOutput::Started(started) => SessionEvent::Started {
                session: started.session,
                mode: started.mode,
                summary: started.summary,
                role: started.role,
                token_unserviceable: started.token_unserviceable,
            },
            SessionOutput::Ingest(ingest) => SessionEvent::Ingest {
                batch: ingest.batch,
                entries: ingest.entries,
                token: ingest.token,
            },
            SessionOutput::Progress { received, expected } => {
                SessionEvent::Progress { received, expected }
            }
            SessionOutput::Peers(peers) => SessionEvent::Peers(peers),
            SessionOutput::Checkpoints(checkpoints) => SessionEvent::Checkpoints(checkpoints),
            SessionOutput::Appended(appended) => SessionEvent::Appended(appended),
            SessionOutput::Notice(notice) => SessionEvent::Notice(notice),
            SessionOutput::Refreshed(refreshed) => SessionEvent::Refreshed(refreshed),
            SessionOutput::Archived(positions) => SessionEvent::Archived(positions),
            SessionOutput::Roster(message) => SessionEvent::Roster(message),
            SessionOutput::ClientEnded(end) => SessionEvent::ClientEnded(end),
            SessionOutput::ProviderEnded(end) => SessionEvent::ProviderEnded(end),
        })
    }
}

/// What [`SessionDriver::step`] may spend.
#[derive(Debug, Clone, Copy)]
pub struct Capacity {
    /// The stream has room for bulk data.
    pub send: bool,
    /// CPU work may run to completion, instead of one slice per [`SessionInput::Work`].
    pub work: bool,
}

impl Capacity {
    pub const UNLIMITED: Self = Self {
        send: true,
        work: true,
    };
}

impl OpenSession {
    /// Starts the session once the connection, and so its `binding`, exists.
    pub fn start(
        self,
        me: NodeId,
        binding: [u8; 32],
        source: Arc<dyn Source>,
        now: Instant,
    ) -> Result<SessionDriver, Fault> {
        let roster = self.roster;
        let driver = self.start_machine(me, binding, source, now)?;
        Ok(SessionDriver { roster, ..driver })
    }

    fn start_machine(
        self,
        me: NodeId,
        binding: [u8; 32],
        source: Arc<dyn Source>,
        now: Instant,
    ) -> Result<SessionDriver, Fault> {
        // A node that offloads to a bucket fetches everything (`SES-30`).
        let replay = match self.request {
            Request::Sync(step) => step.filter(|_| !source.offloads(self.topic)),
            _ => None,
        };
        let config = ClientConfig {
            me,
            provider: self.provider,
            topic: self.topic,
            keys: self.keys,
            binding,
            request: self.id,
            role: self.role,
            // With a token, the provider would stream its log before a replay node can decline.
            token: self.token.filter(|_| replay.is_none()),
            source,
            peers: self.peers,
            checkpoints: self.checkpoints,
            text: self.text,
        };
        Ok(match self.request {
            Request::Sync(_) => SessionDriver::new(ClientSession::with_step(config, replay, now)?),
            Request::Slice(spans) => SessionDriver::new(SliceSession::new(config, spans, now)?),
            Request::Excerpt(query, kind) => {
                SessionDriver::new(ExcerptSession::new(config, *query, kind, now)?)
            }
            Request::Runs(query) => SessionDriver::new(RunSession::ask(config, *query, now)),
            Request::Subscription(prefix, interest) => {
                SessionDriver::new(SubscriptionClient::new(config, *prefix, interest, now))
            }
            Request::Refresh(order) | Request::Delivery(order) => {
                SessionDriver::new(RefreshClient::new(config, *order, now)?)
            }
            Request::Standby(orders) => {
                SessionDriver::new(StandbyClient::new(config, self.roster, orders, now))
            }
            Request::Offer { scope, .. } => {
                SessionDriver::new(OfferClient::new(&config, scope, now)?)
            }
            Request::Roster(order) => SessionDriver::new(RosterStream::open(&config, *order)),
        })
    }
}

impl AdmitSession {
    /// What the engine should hear of the client's address. Only a member that syncs is remembered,
    /// dialled after a restart, and waited for in a recovery.
    pub fn located(&self, hello: &Hello, peer: NodeId, address: String) -> Option<Input> {
        if hello.kind().is_none() {
            return Some(Input::Reached {
                topic: self.topic,
                peer,
                address,
            });
        }
        let event = SessionEvent::Located(address);
        (hello.kind() == Some(RequestKind::Subscription)).then_some(Input::Session {
            key: self.key,
            event,
        })
    }

    /// Configures the session that serves `client` on the connection with this channel `binding`.
    pub fn into_config(
        self,
        me: NodeSecret,
        seal: TokenSeal,
        client: NodeId,
        binding: [u8; 32],
        source: Arc<dyn Source>,
    ) -> ProviderConfig {
        ProviderConfig {
            me,
            client,
            topic: self.topic,
            keys: self.keys,
            binding,
            session: self.session,
            role: self.role,
            store: self.store,
            completeness: self.completeness,
            checkpoints: self.checkpoints,
            runs: self.runs,
            records: self.records,
            peers: self.peers,
            upload_max: self.upload_max.filter(|_| !source.offloads(self.topic)),
            source,
            seal,
        }
    }
}

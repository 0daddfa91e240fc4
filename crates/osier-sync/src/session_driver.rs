//! Connects a session machine to the engine, without I/O.
//!
//! Sessions read the disk, so the node runs each in a task of its own, outside the engine. The node
//! and the simulators all use [`SessionDriver`] and differ only in how they move its inputs and
//! actions.

use std::{fmt, sync::Arc};

use osier_core::{EntryHash, Instant, NodeId, NodeSecret};
use osier_session::{
    Advance, ClientConfig, ClientSession, ExcerptProvider, ExcerptSession, FailureReason, Fault,
    FrameError, Hello, Message, Moved, Notice, ProviderConfig, ProviderSession, RefreshClient,
    RefreshProvider, Refuse, RunSession, Session, SessionOutput, SliceSession, Source,
    SubscriptionClient, SubscriptionProvider, TokenSeal,
};

use crate::{
    input::{Input, SessionEvent},
    output::{AdmitSession, OpenSession},
};

/// A client or provider session that takes the engine's commands and produces its events.
pub struct SessionDriver(Box<dyn Session + Send>);

impl SessionDriver {
    /// Starts a client session. Fails if the store cannot be read.
    pub fn connect(config: ClientConfig, now: Instant) -> Result<Self, Fault> {
        let machine = ClientSession::new(config, now).map_err(Fault::Local)?;
        Ok(Self(Box::new(machine)))
    }

    /// Starts a provider session, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: Hello, now: Instant) -> Result<Self, Refuse> {
        if hello.asks_for_runs() {
            return Ok(Self(Box::new(RunSession::accept(config, &hello, now)?)));
        }
        if hello.asks_for_subscription() {
            let machine = SubscriptionProvider::accept(config, &hello, now)?;
            return Ok(Self(Box::new(machine)));
        }
        if hello.asks_for_refresh() {
            let machine = RefreshProvider::accept(config, &hello, now)?;
            return Ok(Self(Box::new(machine)));
        }
        if hello.asks_for_excerpt() {
            let machine = ExcerptProvider::accept(config, &hello, now)?;
            return Ok(Self(Box::new(machine)));
        }
        Ok(Self(Box::new(ProviderSession::accept(config, hello, now)?)))
    }

    /// May verify signatures and read the disk.
    pub fn handle(&mut self, input: SessionInput, now: Instant) {
        match input {
            SessionInput::Message(message) => self.0.handle(message, now),
            SessionInput::Moved(bytes) => self.0.stream_moved(bytes, now),
            SessionInput::Malformed(error) => self.0.fault(error.into(), now),
            SessionInput::Closed => self.0.stream_closed(now),
            SessionInput::Command(SessionCommand::Durable {
                batch,
                ok,
                withheld,
            }) => {
                self.0.withheld(withheld);
                self.0.durable(batch, ok, now);
            }
            SessionInput::Command(SessionCommand::Cancel(reason)) => self.0.cancel(reason, now),
            SessionInput::Command(SessionCommand::Advance(to)) => self.0.advance(to),
            SessionInput::Command(SessionCommand::Notify(notice)) => self.0.notify(*notice),
            SessionInput::Tick => self.0.on_time(now),
            SessionInput::Work => _ = self.0.work(now),
        }
    }

    /// The next queued action. Never blocks.
    pub fn poll(&mut self) -> Option<SessionAction> {
        let event = match self.0.poll()? {
            SessionOutput::Send(message) => return Some(SessionAction::Send(message)),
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
            SessionOutput::ClientEnded(end) => SessionEvent::ClientEnded(end),
            SessionOutput::ProviderEnded(end) => SessionEvent::ProviderEnded(end),
        };
        Some(SessionAction::Report(event))
    }

    /// Like [`Self::poll`], but uses `capacity` to produce an action if none is queued. May read
    /// the disk.
    pub fn step(&mut self, capacity: Capacity, now: Instant) -> Option<SessionAction> {
        while !self.0.has_output() {
            if capacity.send
                && let Some(message) = self.0.poll_bulk(now)
            {
                return Some(SessionAction::Send(message));
            }
            // Running out of bulk data can itself queue an output.
            if self.0.has_output() || !capacity.work || !self.0.work(now) {
                break;
            }
        }
        self.poll()
    }

    /// The machine, for querying its deadline and state.
    pub fn machine(&self) -> &dyn Session {
        &*self.0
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
}

#[derive(Debug)]
pub enum SessionAction {
    /// Write this to the stream.
    Send(Message),
    /// Pass this to the engine as [`crate::Input::Session`].
    Report(SessionEvent),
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
        // A node that offloads to a bucket fetches everything (`SES-30`).
        let replay = self.replay.filter(|_| !source.offloads(self.topic));
        let config = ClientConfig {
            me,
            provider: self.provider,
            topic: self.topic,
            keys: self.keys,
            binding,
            request: self.request,
            role: self.role,
            // With a token, the provider would stream its log before a replay node can decline.
            token: self.token.filter(|_| replay.is_none()),
            source,
            peers: self.peers,
            checkpoints: self.checkpoints,
            text: self.text,
        };
        if let Some(query) = self.runs {
            let machine = RunSession::ask(config, *query, now);
            return Ok(SessionDriver(Box::new(machine)));
        }
        if let Some(order) = self.refresh {
            let machine = RefreshClient::new(config, *order, now)?;
            return Ok(SessionDriver(Box::new(machine)));
        }
        if let Some((prefix, interest)) = self.subscription.as_deref() {
            let machine = SubscriptionClient::new(config, *prefix, *interest, now);
            return Ok(SessionDriver(Box::new(machine)));
        }
        if let Some(query) = self.excerpt {
            let machine = ExcerptSession::new(config, *query, now)?;
            return Ok(SessionDriver(Box::new(machine)));
        }
        let Some(spans) = self.slice else {
            let machine = ClientSession::with_step(config, replay, now)?;
            return Ok(SessionDriver(Box::new(machine)));
        };
        let machine = SliceSession::new(config, spans, now)?;
        Ok(SessionDriver(Box::new(machine)))
    }
}

impl AdmitSession {
    /// What the engine should hear of the client's address. Only a member that syncs is remembered,
    /// dialled after a restart, and waited for in a recovery.
    pub fn located(&self, hello: &Hello, peer: NodeId, address: String) -> Option<Input> {
        if hello.asks_for_session() {
            return Some(Input::Reached {
                topic: self.topic,
                peer,
                address,
            });
        }
        let event = SessionEvent::Located(address);
        hello.asks_for_subscription().then_some(Input::Session {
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

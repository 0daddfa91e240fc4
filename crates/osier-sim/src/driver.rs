//! An engine together with its sessions, without I/O. Every simulated node is built on this.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use osier_core::{Instant, NodeId, NodeSecret};
use osier_session::{BucketReader, ClientEnd, Hello, ProviderEnd, Source, TokenSeal};
use osier_sync::{
    AdmitSession, AskId, Engine, EngineConfig, Input, Now, OpenSession, Output, SessionCommand,
    SessionDriver, SessionEvent, SessionInput, SessionKey,
};

/// Routes the engine's commands to its sessions, and ends the sessions that fail to start.
///
/// After any other call, the host calls [`Self::poll`] until it returns `None`. The host also steps
/// the sessions and removes finished ones, because only it knows when a stream has room.
#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) engine: Engine,
    pub(crate) sessions: BTreeMap<SessionKey, SessionDriver>,
    pub(crate) readers: BTreeMap<SessionKey, BucketReader>,
    /// Sessions that wait for a connection.
    pub(crate) dials: BTreeSet<SessionKey>,
    /// The peer, channel binding and `Hello` of each undecided request.
    requests: BTreeMap<AskId, (NodeId, [u8; 32], Hello)>,
    effects: VecDeque<Effect>,
    secret: NodeSecret,
    /// A flaw, which the checks of a closed space must find.
    pub(crate) ignores_cancellations: bool,
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "most effects are outputs")]
pub(crate) enum Effect {
    /// An output that needs the host's network, disk or application. Never a session command.
    Output(Output),
    /// Step this session.
    Runnable(SessionKey),
    /// Pass this back as [`Input::Session`].
    Report(SessionKey, SessionEvent),
}

impl Driver {
    pub(crate) fn new(secret: &NodeSecret, seed: [u8; 32], now: Now) -> Self {
        let config = EngineConfig {
            secret: secret.clone(),
            seed,
            is_evictable: false,
            cache_bytes: 32 * 1024 * 1024,
        };
        Self {
            engine: Engine::new(config, now),
            sessions: BTreeMap::new(),
            readers: BTreeMap::new(),
            dials: BTreeSet::new(),
            requests: BTreeMap::new(),
            effects: VecDeque::new(),
            ignores_cancellations: false,
            secret: secret.clone(),
        }
    }

    pub(crate) fn handle(&mut self, input: Input, now: Now) {
        if let Input::SessionRequested {
            ask,
            peer,
            binding,
            hello,
            ..
        } = &input
        {
            self.requests
                .insert(*ask, (*peer, *binding, Hello::clone(hello)));
        }
        self.engine.handle(now, input);
        let deadline = self.engine.deadline();
        assert!(
            deadline.is_none_or(|at| at > now.at),
            "livelock: the engine asks to be woken without time passing"
        );
    }

    /// Input for a session that has ended is ignored.
    pub(crate) fn handle_session(&mut self, key: SessionKey, input: SessionInput, now: Instant) {
        if let Some(session) = self.sessions.get_mut(&key) {
            session.handle(input, now);
            self.effects.push_back(Effect::Runnable(key));
        }
    }

    pub(crate) fn poll(&mut self, now: Instant) -> Option<Effect> {
        while self.effects.is_empty() {
            let output = self.engine.poll()?;
            self.route(output, now);
        }
        self.effects.pop_front()
    }

    fn route(&mut self, output: Output, now: Instant) {
        match output {
            Output::SessionDurable {
                key,
                batch,
                ok,
                withheld,
            } => {
                if let Some(reader) = self.readers.get_mut(&key) {
                    reader.durable(batch, ok, withheld);
                    return self.effects.push_back(Effect::Runnable(key));
                }
                let command = SessionCommand::Durable {
                    batch,
                    ok,
                    withheld,
                };
                return self.handle_session(key, SessionInput::Command(command), now);
            }
            Output::CancelSession { .. } if self.ignores_cancellations => return,
            Output::CancelSession { key, reason } if self.dials.contains(&key) => {
                return self.abort(key, SessionEvent::ClientEnded(ClientEnd::Failed(reason)));
            }
            Output::CancelSession { key, reason } => {
                self.readers.remove(&key);
                let command = SessionCommand::Cancel(reason);
                return self.handle_session(key, SessionInput::Command(command), now);
            }
            Output::AdvanceSubscriber { key, to } => {
                let command = SessionCommand::Advance(to);
                return self.handle_session(key, SessionInput::Command(command), now);
            }
            Output::Notify { key, notice } => {
                let command = SessionCommand::Notify(notice);
                return self.handle_session(key, SessionInput::Command(command), now);
            }
            Output::Announce { key, ref news } => {
                let command = SessionCommand::Announce(news.clone());
                self.handle_session(key, SessionInput::Command(command), now);
            }
            Output::Exchange { key, message } => {
                let command = SessionCommand::Exchange(message);
                return self.handle_session(key, SessionInput::Command(command), now);
            }
            Output::Spinning { timer, .. } => {
                panic!("livelock: the timer {timer} keeps firing without time passing")
            }
            Output::OpenSession(ref open) => _ = self.dials.insert(open.key),
            Output::RefuseSession { ask, .. } => {
                self.requests.remove(&ask).expect("decided only once");
            }
            _ => {}
        }
        self.effects.push_back(Effect::Output(output));
    }

    /// Answers [`Output::OpenSession`] with a connection. Returns whether the session started.
    pub(crate) fn connected(
        &mut self,
        open: OpenSession,
        binding: [u8; 32],
        source: Arc<dyn Source>,
        now: Instant,
    ) -> bool {
        let key = open.key;
        match open.start(self.secret.node_id(), binding, source, now) {
            Ok(session) => self.start(key, session),
            Err(fault) => self.abort(key, SessionEvent::ClientEnded(ClientEnd::Fault(fault))),
        }
        self.sessions.contains_key(&key)
    }

    /// Answers [`Output::OpenSession`] with a failure.
    pub(crate) fn unreachable(&mut self, key: SessionKey) {
        let cause = "the dial failed".to_owned();
        self.abort(key, SessionEvent::Unreachable { cause });
    }

    /// What the engine should hear of the address of a client that it has admitted.
    pub(crate) fn located(&self, grant: &AdmitSession, address: String) -> Option<Input> {
        let (peer, _, hello) = self.requests.get(&grant.ask)?;
        grant.located(hello, *peer, address)
    }

    /// Answers [`Output::AdmitSession`]. Returns whether the session started.
    pub(crate) fn accept(
        &mut self,
        grant: AdmitSession,
        source: Arc<dyn Source>,
        now: Instant,
    ) -> bool {
        let ask = grant.ask;
        let key = grant.key;
        let seal = TokenSeal::new(&self.secret);
        let (peer, binding, hello) = self.requests.remove(&ask).expect("decided only once");
        let config = grant.into_config(self.secret.clone(), seal, peer, binding, source);
        match SessionDriver::accept(config, hello, now) {
            Ok(session) => self.start(key, session),
            Err(refuse) => {
                let refusal = Output::RefuseSession { ask, refuse };
                self.effects.push_back(Effect::Output(refusal));
                self.abort(key, SessionEvent::ProviderEnded(ProviderEnd::Lost));
            }
        }
        self.sessions.contains_key(&key)
    }

    fn start(&mut self, key: SessionKey, session: SessionDriver) {
        self.dials.remove(&key);
        let previous = self.sessions.insert(key, session);
        assert!(previous.is_none(), "a session starts once");
        self.effects.push_back(Effect::Runnable(key));
    }

    fn abort(&mut self, key: SessionKey, end: SessionEvent) {
        self.dials.remove(&key);
        self.effects.push_back(Effect::Report(key, end));
    }
}

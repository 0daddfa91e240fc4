//! An archive in the model. It has no engine: it grants every request and makes none.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{Completeness, EntryHash, Instant, NodeId, NodeSecret, Role, SessionId, testing};
use osier_session::{Hello, Message, ProviderConfig, Refuse, TokenSeal, testing::MemorySource};
use osier_sync::{
    Capacity, SessionAction, SessionCommand, SessionDriver, SessionEvent, SessionInput,
};

use super::{CLIENT_KEY, Fixture, Setup, key_of, stream::Frame};
use crate::{
    clock::Time,
    liar::{Liar, LiarState, Lie, Outgoing},
    memory_node::BINDING,
    rng::{Rng, RngStream},
};

#[derive(Debug)]
pub(super) struct Provider {
    pub(super) id: NodeId,
    pub(super) up: bool,
    secret: NodeSecret,
    source: Arc<MemorySource>,
    pub(super) completeness: Completeness,
    lie: Option<Lie>,
    memory: LiarState,
    rng: Rng,
    sessions: BTreeMap<u64, (SessionDriver, Option<Liar>)>,
    next: u64,
    /// The snapshot of each granted session.
    pub(super) snapshots: BTreeMap<SessionId, BTreeSet<EntryHash>>,
    outgoing: Vec<(u64, Frame)>,
}

impl Provider {
    pub(super) fn new(provider: usize, setup: &Setup, fixture: &Fixture) -> Self {
        let secret = testing::secret(key_of(provider));
        let number = u8::try_from(provider).expect("two archives");
        let source = MemorySource::with(10 + number, fixture.chosen(setup.holds[1 + provider]));
        let lie = setup.liar.filter(|(liar, _)| *liar == provider);
        Self {
            id: secret.node_id(),
            up: true,
            secret,
            source,
            completeness: if setup.joined_empty == Some(provider) {
                Completeness::Partial
            } else {
                Completeness::Complete { away: Vec::new() }
            },
            lie: lie.map(|(_, lie)| lie),
            memory: LiarState::default(),
            rng: Rng::new(provider as u64, RngStream::Liar),
            sessions: BTreeMap::new(),
            next: 0,
            snapshots: BTreeMap::new(),
            outgoing: Vec::new(),
        }
    }

    pub(super) fn accept(
        &mut self,
        hello: Hello,
        fixture: &Fixture,
        now: Instant,
    ) -> Result<u64, Refuse> {
        self.next += 1;
        let mut name = [0; 16];
        name[0] = self.next.to_le_bytes()[0];
        name[1..9].copy_from_slice(&self.id.as_bytes()[..8]);
        let config = ProviderConfig {
            store: osier_core::StoreId::UNNAMED,
            runs: None,
            records: Vec::new(),
            upload_max: None,
            me: self.secret.clone(),
            client: testing::secret(CLIENT_KEY).node_id(),
            topic: fixture.ticket.topic(),
            keys: fixture.ticket.keys(),
            binding: BINDING,
            session: SessionId::from_bytes(name),
            role: Role::Archive,
            completeness: self.completeness.clone(),
            peers: Vec::new(),
            checkpoints: None,
            source: self.source.clone(),
            seal: TokenSeal::new(&self.secret),
        };
        let session = config.session;
        let key = self.next;
        let machine = SessionDriver::accept(config, hello, now)?;
        let held = self.source.hashes(fixture.ticket.topic());
        self.snapshots.insert(session, held);
        let liar = self.lie.map(|lie| Liar::new(lie, self.secret.clone()));
        self.sessions.insert(key, (machine, liar));
        self.drive(key, now);
        Ok(key)
    }

    pub(super) fn write(&self, entry: &osier_core::Verified<osier_core::Entry>) {
        self.source.insert(entry);
    }

    pub(super) fn crash(&mut self) {
        self.up = false;
        self.sessions.clear();
        self.outgoing.clear();
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.sessions
            .values()
            .filter_map(|(session, _)| Some(session.machine().deadline()?.as_nanos()))
            .min()
    }

    pub(super) fn on_time(&mut self, now: Instant) {
        let keys: Vec<u64> = self.sessions.keys().copied().collect();
        for key in keys {
            self.handle_session(key, SessionInput::Tick, now);
        }
    }

    pub(super) fn take_outgoing(&mut self) -> Vec<(u64, Frame)> {
        std::mem::take(&mut self.outgoing)
    }

    pub(super) fn handle_session(&mut self, key: u64, input: SessionInput, now: Instant) {
        if let Some((session, _)) = self.sessions.get_mut(&key) {
            session.handle(input, now);
            self.drive(key, now);
        }
    }

    fn drive(&mut self, key: u64, now: Instant) {
        let (mut session, mut liar) = self.sessions.remove(&key).expect("an open session");
        while let Some(action) = session.step(Capacity::UNLIMITED, now) {
            match action {
                SessionAction::Send(message) => self.send(key, message, liar.as_mut()),
                SessionAction::Report(SessionEvent::Ingest { batch, entries, .. }) => {
                    for entry in &entries {
                        self.source.insert(entry);
                    }
                    let durable = SessionCommand::Durable {
                        batch,
                        ok: true,
                        withheld: Vec::new(),
                    };
                    session.handle(SessionInput::Command(durable), now);
                }
                SessionAction::Report(_) => {}
            }
        }
        if session.machine().is_over() {
            self.outgoing.push((key, Frame::Fin));
        } else {
            self.sessions.insert(key, (session, liar));
        }
    }

    fn send(&mut self, key: u64, message: Message, liar: Option<&mut Liar>) {
        let Some(liar) = liar else {
            return self.outgoing.push((key, Frame::Message(message)));
        };
        for outgoing in liar.corrupt(message, &mut self.memory, &mut self.rng) {
            match outgoing {
                // The checker chooses the delay.
                Outgoing::Message(message)
                | Outgoing::Forged(message)
                | Outgoing::Later(message, _) => {
                    self.outgoing.push((key, Frame::Message(message)));
                }
                // A malformed frame ends the stream.
                Outgoing::Raw(_) => self.outgoing.push((key, Frame::Fin)),
            }
        }
    }
}

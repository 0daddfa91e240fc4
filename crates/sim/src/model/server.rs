//! An archive in the model. It has no engine: it grants every request and makes none.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{Completeness, EntryHash, Instant, NodeId, NodeSecret, Role, SessionId, testing};
use osier_engine::{
    Capacity, SessionAction, SessionCommand, SessionDriver, SessionEvent, SessionInput,
};
use osier_proto::{Hello, Message, ProviderConfig, Refuse, TokenSeal, testing::MemorySource};

use super::{CLIENT_KEY, Cast, Setup, key_of, line::Item};
use crate::{
    clock::Time,
    dice::{Dice, Purpose},
    lean::BINDING,
    liar::{Lie, Memory, Said, Telling},
};

#[derive(Debug)]
pub(super) struct Server {
    pub(super) id: NodeId,
    pub(super) up: bool,
    secret: NodeSecret,
    source: Arc<MemorySource>,
    pub(super) completeness: Completeness,
    lie: Option<Lie>,
    memory: Memory,
    dice: Dice,
    sessions: BTreeMap<u64, (SessionDriver, Option<Telling>)>,
    next: u64,
    /// The snapshot of each granted session.
    pub(super) vouched: BTreeMap<SessionId, BTreeSet<EntryHash>>,
    said: Vec<(u64, Item)>,
}

impl Server {
    pub(super) fn new(server: usize, setup: &Setup, cast: &Cast) -> Self {
        let secret = testing::secret(key_of(server));
        let number = u8::try_from(server).expect("two archives");
        let source = MemorySource::with(10 + number, cast.chosen(setup.holds[1 + server]));
        let lie = setup.liar.filter(|(liar, _)| *liar == server);
        Self {
            id: secret.node_id(),
            up: true,
            secret,
            source,
            completeness: if setup.joined_empty == Some(server) {
                Completeness::Partial
            } else {
                Completeness::Complete { away: Vec::new() }
            },
            lie: lie.map(|(_, lie)| lie),
            memory: Memory::default(),
            dice: Dice::new(server as u64, Purpose::Liar),
            sessions: BTreeMap::new(),
            next: 0,
            vouched: BTreeMap::new(),
            said: Vec::new(),
        }
    }

    pub(super) fn accept(
        &mut self,
        hello: Hello,
        cast: &Cast,
        now: Instant,
    ) -> Result<u64, Refuse> {
        self.next += 1;
        let mut name = [0; 16];
        name[0] = self.next.to_le_bytes()[0];
        name[1..9].copy_from_slice(&self.id.as_bytes()[..8]);
        let config = ProviderConfig {
            me: self.secret.clone(),
            client: testing::secret(CLIENT_KEY).node_id(),
            topic: cast.ticket.topic(),
            keys: cast.ticket.keys(),
            binding: BINDING,
            session: SessionId::from_bytes(name),
            role: Role::Archive,
            completeness: self.completeness.clone(),
            peers: Vec::new(),
            source: self.source.clone(),
            seal: TokenSeal::new(&self.secret),
        };
        let (session, key) = (config.session, self.next);
        let machine = SessionDriver::accept(config, hello, now)?;
        let held = self.source.hashes(cast.ticket.topic());
        self.vouched.insert(session, held);
        let telling = self.lie.map(|lie| Telling::new(lie, self.secret.clone()));
        self.sessions.insert(key, (machine, telling));
        self.drive(key, now);
        Ok(key)
    }

    pub(super) fn write(&self, entry: &osier_core::Verified<osier_core::Entry>) {
        self.source.insert(entry);
    }

    pub(super) fn crash(&mut self) {
        self.up = false;
        self.sessions.clear();
        self.said.clear();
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
            self.hear(key, SessionInput::Tick, now);
        }
    }

    pub(super) fn take_said(&mut self) -> Vec<(u64, Item)> {
        std::mem::take(&mut self.said)
    }

    pub(super) fn hear(&mut self, key: u64, input: SessionInput, now: Instant) {
        if let Some((session, _)) = self.sessions.get_mut(&key) {
            session.handle(input, now);
            self.drive(key, now);
        }
    }

    fn drive(&mut self, key: u64, now: Instant) {
        let (mut session, mut telling) = self.sessions.remove(&key).expect("an open session");
        while let Some(action) = session.step(Capacity::UNLIMITED, now) {
            match action {
                SessionAction::Send(message) => self.say(key, message, telling.as_mut()),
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
            self.said.push((key, Item::Fin));
        } else {
            self.sessions.insert(key, (session, telling));
        }
    }

    fn say(&mut self, key: u64, message: Message, telling: Option<&mut Telling>) {
        let Some(telling) = telling else {
            return self.said.push((key, Item::Message(message)));
        };
        for said in telling.say(message, &mut self.memory, &mut self.dice) {
            match said {
                // The search chooses the delay.
                Said::Message(message) | Said::Later(message, _) => {
                    self.said.push((key, Item::Message(message)));
                }
                // A malformed frame ends the stream.
                Said::Raw(_) => self.said.push((key, Item::Fin)),
            }
        }
    }
}

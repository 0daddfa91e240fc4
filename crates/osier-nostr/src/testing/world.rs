//! A relay in memory: connections, the fan-out index and the oracle, driven one input at a time.

use std::{collections::BTreeMap, sync::Arc};

use osier_core::Instant;
use osier_reconcile::VectorStorage;

use super::Oracle;
use crate::{
    connection::{
        Commit, Connection, Forwarding, Input, Now, Output, Published, ScanEnd, Settings,
    },
    event::Event,
    fanout::Fanout,
    message::CountAnswer,
    nip::{
        nip42::RelayUrl,
        nip67::Gaps,
        nip77::{NegEnd, NegSession},
    },
    subscription::{ConnectionId, Generation, RequestKey},
    time::Seconds,
};

const URL: &str = "wss://relay.test";

/// A relay with a synchronous driver and a manual clock.
#[derive(Debug)]
pub struct World {
    pub oracle: Oracle,
    /// Whether all topics are complete.
    pub synced: bool,
    pub now: Now,
    settings: Arc<Settings>,
    connections: BTreeMap<ConnectionId, Connection>,
    frames: BTreeMap<ConnectionId, Vec<String>>,
    fanout: Fanout<RequestKey>,
    sessions: BTreeMap<RequestKey, (NegSession, VectorStorage)>,
    commit: Commit,
}

impl World {
    /// A relay with these settings, at second 1,000,000.
    pub fn new(mut settings: Settings) -> Self {
        settings.urls = RelayUrl::parse(URL).into_iter().collect();
        settings.vanish_urls = settings.urls.clone();
        Self {
            oracle: Oracle::new(settings.urls.clone()),
            synced: true,
            now: Now {
                wall: Seconds::new(1_000_000).expect("in range"),
                instant: Instant::START,
            },
            settings: Arc::new(settings),
            connections: BTreeMap::new(),
            frames: BTreeMap::new(),
            fanout: Fanout::new(),
            sessions: BTreeMap::new(),
            commit: Commit(0),
        }
    }

    /// A client connects; its challenge is `challenge-` and its number.
    pub fn connect(&mut self) -> ConnectionId {
        let id = ConnectionId(self.connections.len() as u64);
        let mut out = Vec::new();
        let challenge = challenge(id);
        let connection = Connection::open(id, Arc::clone(&self.settings), &challenge, &mut out);
        self.connections.insert(id, connection);
        self.drive(id, out);
        id
    }

    /// Takes the frames sent to a client so far.
    pub fn frames(&mut self, id: ConnectionId) -> Vec<String> {
        self.frames.remove(&id).unwrap_or_default()
    }

    /// Sends a text frame as the client and takes the replies.
    pub fn say(&mut self, id: ConnectionId, text: &str) -> Vec<String> {
        self.input(id, Input::Text(text));
        self.frames(id)
    }

    /// Publishes an event as the client and takes the replies.
    pub fn publish(&mut self, id: ConnectionId, event: &Event) -> Vec<String> {
        self.say(id, &format!("[\"EVENT\",{}]", event.json()))
    }

    /// A client authenticates as test user `n`; true if it was accepted.
    pub fn authenticate(&mut self, id: ConnectionId, n: u8) -> bool {
        let tags: &[&[&str]] = &[&["relay", URL], &["challenge", &challenge(id)]];
        let event = super::event(n, self.now.wall.get(), 22_242, tags, "");
        let frames = self.say(id, &format!("[\"AUTH\",{}]", event.json()));
        frames
            .iter()
            .any(|frame| frame.starts_with("[\"OK\"") && frame.contains(",true,"))
    }

    /// Adds an event synced from another node.
    pub fn receive(&mut self, event: &Event) {
        let shown = self.oracle.fate(event, self.now.wall).is_none();
        self.oracle.receive(event);
        if shown {
            self.commit.0 += 1;
            self.fan_out(event, Some(self.commit));
        }
    }

    pub fn input(&mut self, id: ConnectionId, input: Input<'_>) {
        let mut out = Vec::new();
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.handle(self.now, input, &mut out);
        }
        self.drive(id, out);
    }

    fn drive(&mut self, id: ConnectionId, out: Vec<Output>) {
        for output in out {
            self.work(id, output);
        }
    }

    fn scanned(&mut self, id: ConnectionId, generation: Generation, drained: bool) {
        let end = ScanEnd::Done {
            drained,
            more: !drained,
            synced: self.synced,
            gaps: Gaps::default(),
            commit: self.commit,
        };
        self.input(id, Input::ScanEnded { generation, end });
    }

    fn work(&mut self, connection: ConnectionId, output: Output) {
        let key = |generation| RequestKey {
            connection,
            generation,
        };
        match output {
            Output::Send(frame) => self
                .frames
                .entry(connection)
                .or_default()
                .push(frame.to_text()),
            Output::Verify { purpose, event } => {
                let input = Input::Verified {
                    purpose,
                    id: event.claimed_id(),
                    outcome: event.verify(),
                };
                self.input(connection, input);
            }
            Output::Append(event) => {
                let id = event.id();
                let outcome = self.oracle.publish(&event, self.now.wall);
                let stored = outcome == Published::Stored;
                self.input(connection, Input::Published { id, outcome });
                if stored {
                    self.commit.0 += 1;
                    self.fan_out(&event, Some(self.commit));
                }
            }
            Output::Broadcast(event) => {
                let listeners = self.fan_out(&event, None);
                let id = event.id();
                let reach = Forwarding::Alone;
                let outcome = Published::Broadcast { listeners, reach };
                self.input(connection, Input::Published { id, outcome });
            }
            Output::Subscribe {
                generation,
                filters,
            } => self.fanout.insert(key(generation), filters.iter().cloned()),
            Output::Scan {
                generation,
                pages,
                viewer,
            } => {
                let answer = self.oracle.answer(&pages, &viewer, self.now.wall);
                for event in &answer.events {
                    self.input(connection, Input::Stored { generation, event });
                }
                self.scanned(connection, generation, answer.drained);
            }
            Output::StartAuthGrace => self.input(connection, Input::AuthGraceEnded),
            Output::Mark { generation } => self.scanned(connection, generation, true),
            Output::Count {
                generation,
                filters,
                viewer,
            } => {
                let count = self.oracle.count(&filters, &viewer, self.now.wall);
                let input = Input::Counted {
                    generation,
                    outcome: Ok(CountAnswer::exact(count)),
                };
                self.input(connection, input);
            }
            Output::NegOpen {
                generation,
                filter,
                viewer,
                frame,
            } => {
                let records = self.oracle.records(&filter, &viewer, self.now.wall);
                self.open_session(key(generation), records, &frame);
            }
            Output::NegFrame { generation, frame } => self.answer_session(key(generation), &frame),
            Output::Stop { generation } => {
                self.fanout.remove(&key(generation));
                self.sessions.remove(&key(generation));
            }
        }
    }

    fn fan_out(&mut self, event: &Event, commit: Option<Commit>) -> usize {
        let mut keys = self.fanout.matching(event);
        keys.retain(|key| {
            let connection = self.connections.get(&key.connection);
            connection.is_some_and(|connection| connection.viewer().sees(event))
        });
        for key in &keys {
            let input = Input::Live {
                generation: key.generation,
                event,
                commit,
            };
            self.input(key.connection, input);
        }
        keys.len()
    }

    fn open_session(&mut self, key: RequestKey, records: VectorStorage, frame: &[u8]) {
        match NegSession::open(&records, self.settings.neg_items_max) {
            Ok(session) => {
                self.sessions.insert(key, (session, records));
                self.answer_session(key, frame);
            }
            Err(end) => self.session_answered(key, Err(end)),
        }
    }

    fn answer_session(&mut self, key: RequestKey, frame: &[u8]) {
        if let Some((session, records)) = self.sessions.get_mut(&key) {
            let outcome = session.answer(records, frame);
            self.session_answered(key, outcome);
        }
    }

    fn session_answered(&mut self, key: RequestKey, outcome: Result<Vec<u8>, NegEnd>) {
        let input = Input::NegAnswered {
            generation: key.generation,
            outcome,
        };
        self.input(key.connection, input);
    }
}

fn challenge(id: ConnectionId) -> String {
    format!("challenge-{}", id.0)
}

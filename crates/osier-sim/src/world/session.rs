//! Runs sessions over simulated streams, with flow control and CPU time.

use osier_core::{RequestId, TopicId};
use osier_session::{FrameDecoder, StoreId};
use osier_sync::{
    AdmitSession, Capacity, Input, OpenSession, SessionAction, SessionCommand, SessionDriver,
    SessionEvent, SessionInput, SessionKey,
};

use super::{Flaw, NodeEvent, Work, World};
use crate::{
    clock::MS,
    event::{NodeIndex, Timer},
    liar::{Liar, Lie, censored},
    network::{CLIENT, Connection, PROVIDER, Reader},
    node::{Transcript, Transport},
    reach::Fault,
};

impl World {
    pub(super) fn start_client(&mut self, index: NodeIndex, link: &Connection, open: &OpenSession) {
        let key = open.key;
        let topic = open.topic;
        let request = open.id;
        let peer = open.provider;
        let source = self.nodes[index].storage.source();
        let now = self.instant(index);
        let driver = &mut self.nodes[index].running().driver;
        if driver.connected(open.clone(), link.binding, source, now) {
            let stream = self.network.open(link, index, open);
            self.attach(key, topic, stream, Some(request));
            let address = format!("sim:{}", self.index_of(peer).expect("a node"));
            self.push_input(
                index,
                Input::Reached {
                    topic,
                    peer,
                    address,
                },
            );
        }
    }

    pub(super) fn grant_session(&mut self, index: NodeIndex, grant: AdmitSession) {
        let key = grant.key;
        let topic = grant.topic;
        let session = grant.session;
        let stream = grant.ask.0;
        trace!(self, index, "-> grant {key:?} {session:?}");
        let client = self.node_id(self.network.streams[&stream].ends[CLIENT].node);
        let has_access = !self.excludes(index, client, topic);
        self.network.streams.get_mut(&stream).expect("open").ends[CLIENT].was_admitted = has_access;
        let now = self.instant(index);
        let lie = self.lie_of(index);
        let node = &mut self.nodes[index];
        let source = if let Some(lie) = lie.filter(|lie| lie.omits()) {
            // A client cannot detect this lie alone, so it is not held to the real snapshot.
            let id = StoreId::from_bytes(self.rng.liar.bytes());
            let source = censored(lie, (&node.storage, topic), client, id);
            self.checks.note_hidden(
                index,
                topic,
                &*source.view(topic).expect("memory can be read"),
            );
            source
        } else {
            self.checks.granted(index, topic, session);
            node.storage.source()
        };
        let address = format!("sim:{}", self.network.streams[&stream].ends[CLIENT].node);
        let located = node.running().driver.located(&grant, address);
        if node.running().driver.accept(grant, source, now) {
            self.attach(key, topic, stream, None);
            if let Some(located) = located {
                self.push_input(index, located);
            }
        }
    }

    /// Connects a new session to its stream. Only a client has a `request`.
    fn attach(&mut self, key: SessionKey, topic: TopicId, stream: u64, request: Option<RequestId>) {
        let end = if request.is_some() { CLIENT } else { PROVIDER };
        let ends = &mut self.network.streams.get_mut(&stream).expect("open").ends;
        let index = ends[end].node;
        let peer = ends[1 - end].node;
        let decoder = match std::mem::replace(&mut ends[end].reader, Reader::Session(key)) {
            Reader::AwaitingGrant(rest) => rest,
            _ => FrameDecoder::new(),
        };
        let lie = self.lie_of(index).filter(|_| end == PROVIDER);
        if lie.is_some() {
            self.reach.met(Fault::Liar);
        }
        let node = &mut self.nodes[index];
        let transport = Transport {
            topic,
            stream,
            end,
            peer,
            decoder,
            bytes_read: false,
            input_closed: false,
            has_started: false,
            liar: lie.map(|lie| Liar::new(lie, node.secret.clone())),
            transcript: Transcript {
                request,
                ..Transcript::default()
            },
            timer: Timer::default(),
            work_done_at: None,
        };
        node.running().sessions.insert(key, transport);
    }

    fn lie_of(&self, index: NodeIndex) -> Option<Lie> {
        self.nodes[index].spec.lie.filter(|_| !self.is_founding())
    }

    /// Runs a session until it blocks or ends.
    pub(super) fn drive(&mut self, index: NodeIndex, key: SessionKey) {
        let now = self.instant(index);
        let up = self.nodes[index].up.as_mut();
        // Taken out of the node while it runs, so that the whole world can be borrowed.
        let Some((mut session, mut transport)) = up.and_then(|up| {
            up.driver
                .sessions
                .remove(&key)
                .zip(up.sessions.remove(&key))
        }) else {
            return self.drive_reader(index, key);
        };
        while let Some(action) = self.next_action(index, &mut session, &mut transport) {
            match action {
                SessionAction::Send(message) => {
                    self.note_sent(index, transport.topic, &message);
                    self.send(index, &mut transport, message);
                }
                SessionAction::Report(event) => {
                    if let SessionEvent::Ingest { batch, .. } = event
                        && self.has_flaw(Flaw::EarlyAcknowledgement)
                    {
                        let too_early = SessionCommand::Durable {
                            batch,
                            ok: true,
                            withheld: Vec::new(),
                        };
                        session.handle(SessionInput::Command(too_early), now);
                    }
                    transport.has_started |= matches!(event, SessionEvent::Started { .. });
                    self.check_session_end(index, &transport, &event);
                    self.push_input(index, Input::Session { key, event });
                }
            }
        }
        if session.machine().is_over() {
            trace!(self, index, "{key:?} is over");
            return self.close_end(transport.stream, transport.end);
        }
        if session.machine().has_work() && transport.work_done_at.is_none() {
            let done = *transport
                .work_done_at
                .insert(self.now + self.knobs.work_ms * MS);
            self.schedule(done, index, NodeEvent::SessionWake(key));
        }
        let clock = self.nodes[index].clock;
        let deadline = session.machine().deadline().map(|at| clock.when(at));
        if let Some(at) = transport.timer.arm(deadline, self.now) {
            self.schedule(at, index, NodeEvent::SessionWake(key));
        }
        let up = self.nodes[index].running();
        up.driver.sessions.insert(key, session);
        up.sessions.insert(key, transport);
    }

    /// Has the real node's priorities: queued actions, then input, then bulk data and CPU work.
    fn next_action(
        &mut self,
        index: NodeIndex,
        session: &mut SessionDriver,
        transport: &mut Transport,
    ) -> Option<SessionAction> {
        let now = self.instant(index);
        while !session.machine().has_output()
            && session.machine().wants_input()
            && let Some(input) = self.read_stream(index, transport)
        {
            session.handle(input, now);
        }
        let send = self
            .network
            .streams
            .get(&transport.stream)
            .is_some_and(|stream| {
                let far = &stream.ends[1 - transport.end];
                !matches!(far.reader, Reader::Gone) && far.unread_bytes < self.network.window_bytes
            });
        let send = send && self.sends_no_entries != Some(index);
        let work = self.knobs.work_ms == 0;
        session.step(Capacity { send, work }, now)
    }

    pub(super) fn session_wake(&mut self, index: NodeIndex, key: SessionKey) {
        let now = self.instant(index);
        let up = self.nodes[index].running();
        if let Some(session) = up.driver.sessions.get_mut(&key)
            && let Some(transport) = up.sessions.get_mut(&key)
        {
            if transport
                .work_done_at
                .take_if(|done| *done <= self.now)
                .is_some()
            {
                session.handle(SessionInput::Work, now);
            }
            if session.machine().deadline().is_some_and(|at| at <= now) {
                session.handle(SessionInput::Tick, now);
            }
            self.work.push_back(Work::Drive(index, key));
        }
    }
}

//! Runs sessions over simulated streams, with flow control and CPU time.

use osier_core::{Completeness, RequestId, TopicId};
use osier_engine::{
    Capacity, GrantSession, Input, OpenSession, SessionAction, SessionCommand, SessionDriver,
    SessionEvent, SessionInput, SessionKey,
};
use osier_proto::{FrameDecoder, StoreId};

use super::{NodeEvent, Work, World};
use crate::{
    clock::MS,
    event::{NodeIndex, Timer},
    liar::{Telling, shown},
    network::{CLIENT, Connection, PROVIDER, Reader},
    node::{Heard, Live},
};

impl World {
    pub(super) fn start_client(&mut self, index: NodeIndex, link: &Connection, open: OpenSession) {
        let (key, topic, request) = (open.key, open.topic, open.request);
        let (source, now) = (self.nodes[index].vault.source(), self.instant(index));
        let driver = &mut self.nodes[index].running().driver;
        if driver.connected(open, link.binding, source, now) {
            let stream = self.network.open(link, index, key);
            self.attach(key, topic, stream, Some(request));
        }
    }

    pub(super) fn grant_session(&mut self, index: NodeIndex, mut grant: GrantSession) {
        let (key, topic, session, stream) = (grant.key, grant.topic, grant.session, grant.ask.0);
        trace!(self, index, "-> grant {key:?} {session:?}");
        if self.knobs.canary == 2 {
            grant.completeness = Completeness::Complete { away: Vec::new() };
        }
        let client = self.node_id(self.network.streams[&stream].ends[CLIENT].node);
        let now = self.instant(index);
        let node = &mut self.nodes[index];
        let source = if let Some(lie) = node.spec.lie.filter(|lie| lie.omits()) {
            // A client cannot detect this lie alone, so it is not held to the real snapshot.
            let id = StoreId::from_bytes(self.dice.liar.bytes());
            shown(lie, &*node.vault.view(topic), client, id)
        } else {
            self.checks.granted(index, topic, session);
            node.vault.source()
        };
        if node.running().driver.accept(grant, source, now) {
            self.attach(key, topic, stream, None);
        }
    }

    /// Connects a new session to its stream. Only a client has a `request`.
    fn attach(&mut self, key: SessionKey, topic: TopicId, stream: u64, request: Option<RequestId>) {
        let end = if request.is_some() { CLIENT } else { PROVIDER };
        let ends = &mut self.network.streams.get_mut(&stream).expect("open").ends;
        let (index, peer) = (ends[end].node, ends[1 - end].node);
        let decoder = match std::mem::replace(&mut ends[end].reader, Reader::Session(key)) {
            Reader::Asked(rest) => rest,
            _ => FrameDecoder::new(),
        };
        let node = &mut self.nodes[index];
        let lie = node.spec.lie.filter(|_| end == PROVIDER);
        let live = Live {
            topic,
            stream,
            end,
            peer,
            decoder,
            bytes_read: false,
            told_closed: false,
            telling: lie.map(|lie| Telling::new(lie, node.secret.clone())),
            heard: Heard {
                request,
                ..Heard::default()
            },
            timer: Timer::default(),
            works_till: None,
        };
        node.running().sessions.insert(key, live);
        let reached = Input::Reached {
            topic,
            peer: self.node_id(peer),
            address: format!("sim:{peer}"),
        };
        self.tell(index, reached);
    }

    /// Runs a session until it blocks or ends.
    pub(super) fn drive(&mut self, index: NodeIndex, key: SessionKey) {
        let now = self.instant(index);
        let up = self.nodes[index].up.as_mut();
        // Taken out of the node while it runs, so that the whole world can be borrowed.
        let Some((mut session, mut live)) = up.and_then(|up| {
            up.driver
                .sessions
                .remove(&key)
                .zip(up.sessions.remove(&key))
        }) else {
            return;
        };
        while let Some(action) = self.next_action(index, &mut session, &mut live) {
            match action {
                SessionAction::Send(message) => self.say(index, &mut live, message),
                SessionAction::Report(event) => {
                    if let (1, &SessionEvent::Ingest { batch, .. }) = (self.knobs.canary, &event) {
                        let too_early = SessionCommand::Durable {
                            batch,
                            ok: true,
                            withheld: Vec::new(),
                        };
                        session.handle(SessionInput::Command(too_early), now);
                    }
                    self.check_session_end(index, &live, &event);
                    self.tell(index, Input::Session { key, event });
                }
            }
        }
        if session.machine().is_over() {
            trace!(self, index, "{key:?} is over");
            return self.close_end(live.stream, live.end);
        }
        if session.machine().has_work() && live.works_till.is_none() {
            let done = *live.works_till.insert(self.now + self.knobs.work_ms * MS);
            self.schedule(done, index, NodeEvent::SessionWake(key));
        }
        let clock = self.nodes[index].clock;
        let deadline = session.machine().deadline().map(|at| clock.when(at));
        if let Some(at) = live.timer.arm(deadline, self.now) {
            self.schedule(at, index, NodeEvent::SessionWake(key));
        }
        let up = self.nodes[index].running();
        up.driver.sessions.insert(key, session);
        up.sessions.insert(key, live);
    }

    /// Has the real node's priorities: queued actions, then input, then bulk data and CPU work.
    fn next_action(
        &mut self,
        index: NodeIndex,
        session: &mut SessionDriver,
        live: &mut Live,
    ) -> Option<SessionAction> {
        let now = self.instant(index);
        while !session.machine().has_output()
            && session.machine().wants_input()
            && let Some(input) = self.read_stream(index, live)
        {
            session.handle(input, now);
        }
        let send = self.network.streams.get(&live.stream).is_some_and(|it| {
            let far = &it.ends[1 - live.end];
            !matches!(far.reader, Reader::Gone) && far.unread_bytes < self.network.window_bytes
        });
        let work = self.knobs.work_ms == 0;
        session.step(Capacity { send, work }, now)
    }

    pub(super) fn session_wake(&mut self, index: NodeIndex, key: SessionKey) {
        let now = self.instant(index);
        let up = self.nodes[index].running();
        if let Some(session) = up.driver.sessions.get_mut(&key)
            && let Some(live) = up.sessions.get_mut(&key)
        {
            if live.works_till.take_if(|done| *done <= self.now).is_some() {
                session.handle(SessionInput::Work, now);
            }
            if session.machine().deadline().is_some_and(|at| at <= now) {
                session.handle(SessionInput::Tick, now);
            }
            self.work.push_back(Work::Drive(index, key));
        }
    }
}

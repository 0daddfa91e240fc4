//! Delivers events to the nodes of a crowd and executes their effects.

use osier_core::NodeId;
use osier_engine::{AskId, Input, OpenSession, Output, SessionInput, SessionKey, SyncEvent};
use osier_proto::{Lsn, Message, Mode, encode_frame};

use super::{Crowd, Event, SLACK, Seat};
use crate::{
    clock::{MS, Time},
    event::{Life, NodeIndex},
    lean::{Act, BINDING},
    network::{CLIENT, DIAL_STEP, DIAL_WITHIN, PROVIDER},
};

impl Crowd {
    pub(super) fn happen(&mut self, event: Event) {
        match event {
            Event::Wake(node) => {
                if self.members[node].timer.fire(self.now) {
                    self.members[node].lean.on_time(self.now);
                    self.carry(node);
                }
            }
            Event::Dialed(node, life, open, waited) => {
                if self.lives(node, life) {
                    self.dialed(node, open, waited);
                    self.carry(node);
                }
            }
            Event::Arrive(stream, end, message) => self.arrive(stream, end, *message),
            Event::Fin(stream, end) => self.fin(stream, end),
            Event::Lost(node, peer) => {
                if self.members[node].connected.remove(&peer) && self.members[node].up {
                    let peer = self.id(peer);
                    self.tell(node, Input::PeerLost { peer });
                }
            }
            Event::Hop(hop) => self.hop(&hop),
            Event::Start(node) => self.start(node),
        }
    }

    fn lives(&self, node: NodeIndex, life: Life) -> bool {
        self.members[node].up && self.members[node].life == life
    }

    pub(super) fn id(&self, node: NodeIndex) -> NodeId {
        self.members[node].lean.spec.secret.node_id()
    }

    pub(super) fn tell(&mut self, node: NodeIndex, input: Input) {
        if self.members[node].up {
            self.members[node].lean.tell(input);
            self.carry(node);
        }
    }

    fn hear(&mut self, node: NodeIndex, key: SessionKey, input: SessionInput) {
        self.members[node].lean.hear(key, input, self.now);
        self.carry(node);
    }

    pub(super) fn carry(&mut self, node: NodeIndex) {
        while let Some(act) = self.members[node].lean.poll(self.now) {
            self.carry_out(node, act);
        }
        let member = &mut self.members[node];
        if let Some(at) = member.timer.arm(member.lean.deadline(), self.now) {
            self.queue.put(at, Event::Wake(node));
        }
    }

    fn carry_out(&mut self, node: NodeIndex, act: Act) {
        match act {
            Act::Output(Output::Commit(commit)) => self.members[node].lean.stored(&commit, true),
            Act::Output(Output::OpenSession(open)) => {
                self.members[node].watch.asked(self.now, SLACK);
                let peer = self.index[&open.provider];
                let life = self.members[node].life;
                let known = self.members[node].connected.contains(&peer);
                let wait = if known { 0 } else { 2 * self.delay() + MS };
                self.queue.put(
                    self.now + wait,
                    Event::Dialed(node, life, Box::new(open), wait),
                );
            }
            Act::Accepted(ask, key) => self.granted(node, ask, key),
            Act::Output(Output::RefuseSession { ask, refuse }) => {
                self.stats.refusals += 1;
                self.send(ask.0, CLIENT, Message::Refuse(refuse));
                self.end(ask.0, CLIENT);
            }
            Act::Send(key, message) => {
                if let Some((stream, end)) = self.members[node].streams.get(&key).copied() {
                    self.send(stream, 1 - end, message);
                }
            }
            Act::Close(key) => {
                if let Some((stream, end)) = self.members[node].streams.remove(&key) {
                    self.end(stream, 1 - end);
                }
            }
            Act::Output(Output::JoinGossip { .. } | Output::JoinPeers { .. }) => self.join(node),
            Act::Output(Output::Broadcast { bytes, .. }) => self.broadcast(node, bytes),
            Act::Output(Output::Emit { event, .. }) => self.told(node, &event),
            Act::Output(_) => {}
        }
    }

    fn dialed(&mut self, node: NodeIndex, open: Box<OpenSession>, waited: Time) {
        let key = open.key;
        if !self.members[node].lean.driver.dials.contains(&key) {
            return;
        }
        let peer = self.index[&open.provider];
        if !self.members[peer].up {
            if waited < DIAL_WITHIN {
                let life = self.members[node].life;
                let event = Event::Dialed(node, life, open, waited + DIAL_STEP);
                return self.queue.put(self.now + DIAL_STEP, event);
            }
            return self.members[node].lean.driver.unreachable(key);
        }
        self.members[node].connected.insert(peer);
        self.members[peer].connected.insert(node);
        self.next += 1;
        let stream = self.next;
        let seat = |node: NodeIndex, key| Seat {
            node,
            life: self.members[node].life,
            key,
            last: 0,
        };
        let seats = [seat(node, Some(key)), seat(peer, None)];
        self.streams.insert(stream, seats);
        self.members[node].streams.insert(key, (stream, CLIENT));
        self.stats.requests.push((peer, self.now));
        self.members[node].lean.connected(*open, self.now);
    }

    fn granted(&mut self, node: NodeIndex, ask: AskId, key: SessionKey) {
        if let Some(seats) = self.streams.get_mut(&ask.0) {
            seats[PROVIDER].key = Some(key);
            self.members[node].streams.insert(key, (ask.0, PROVIDER));
        }
        let streams = self.members[node].streams.values();
        let served = streams.filter(|(_, end)| *end == PROVIDER).count();
        self.stats.served_max = self.stats.served_max.max(served);
    }

    fn send(&mut self, stream: u64, to: usize, message: Message) {
        let delay = self.delay();
        let Some(seats) = self.streams.get_mut(&stream) else {
            return;
        };
        let at = (self.now + delay).max(seats[to].last + 1);
        seats[to].last = at;
        self.stats.session_bytes += encode_frame(&message).len() as u64;
        self.queue
            .put(at, Event::Arrive(stream, to, Box::new(message)));
    }

    /// Closes a stream towards one end, after the messages in flight.
    fn end(&mut self, stream: u64, for_end: usize) {
        let Some(seats) = self.streams.get(&stream) else {
            return;
        };
        let at = (self.now + super::DELAY).max(seats[for_end].last + 1);
        self.queue.put(at, Event::Fin(stream, for_end));
    }

    fn arrive(&mut self, stream: u64, end: usize, message: Message) {
        let Some(seats) = self.streams.get(&stream) else {
            return;
        };
        let (seat, other) = (seats[end], seats[1 - end]);
        if !self.lives(seat.node, seat.life) {
            return;
        }
        match (seat.key, message) {
            (Some(key), message) => self.hear(seat.node, key, SessionInput::Message(message)),
            (None, Message::Hello(hello)) => {
                let request = Input::SessionAsked {
                    ask: AskId(stream),
                    peer: self.id(other.node),
                    binding: BINDING,
                    hello: Box::new(hello),
                };
                self.tell(seat.node, request);
            }
            (None, _) => {}
        }
    }

    fn fin(&mut self, stream: u64, end: usize) {
        let Some(&seats) = self.streams.get(&stream) else {
            return;
        };
        let seat = seats[end];
        if let Some(key) = seat.key.filter(|_| self.lives(seat.node, seat.life)) {
            self.hear(seat.node, key, SessionInput::Closed);
        }
        let open = seats.iter().enumerate().any(|(end, seat)| {
            let member = &self.members[seat.node];
            let mine = seat.key.and_then(|key| member.streams.get(&key));
            member.life == seat.life && mine == Some(&(stream, end))
        });
        if !open {
            self.streams.remove(&stream);
        }
    }

    fn told(&mut self, node: NodeIndex, event: &SyncEvent) {
        let member = &mut self.members[node];
        let upto = Lsn::new(u64::MAX);
        let wrong = member.watch.tell(self.now, SLACK, upto, event);
        assert!(wrong.is_none(), "node {node}: {wrong:?}");
        match event {
            SyncEvent::HistorySynced(_) | SyncEvent::CaughtUp { .. } => member.synced = true,
            SyncEvent::Behind { .. }
            | SyncEvent::HistorySyncFailed { .. }
            | SyncEvent::Diverged { .. } => member.synced = false,
            SyncEvent::SyncStarted { mode, resumed, .. } => {
                member.begun += 1;
                if node >= self.spec.archives && *mode == Mode::Equal && *resumed {
                    self.stats.resumed_equal += 1;
                }
            }
            _ => {}
        }
    }
}

//! Streams and gossip. Every byte that leaves a node passes [`Club::check_sent`].
//!
//! Two nodes are *linked* until one crashes or their link is cut. What is under way is then lost, and both notice
//! a few seconds later.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use osier_core::{NodeId, RefuseReason, TopicId};
use osier_roster::Exchange;
use osier_session::{FrameDecoder, Message, Refuse, RosterPart, encode_frame};
use osier_sync::{
    AdmitSession, AskId, Audience, Capacity, Input, OpenSession, SessionAction, SessionInput,
    SessionKey,
};

use super::{Club, Event, Leak, NodeEvent, promises::Way};
use crate::{
    clock::{MS, SEC, Time},
    event::{Epoch, NodeIndex, Timer},
    gossip::packet_id,
    network::{CLIENT, PROVIDER, pair},
};

const NEIGHBORS_MAX: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Net {
    cuts: BTreeMap<(NodeIndex, NodeIndex), u32>,
    connections: BTreeMap<(NodeIndex, NodeIndex), Connection>,
    streams: BTreeMap<u64, Stream>,
    by_session: BTreeMap<(NodeIndex, Epoch, SessionKey), (u64, usize)>,
    swarms: BTreeMap<(NodeIndex, TopicId), Swarm>,
    last_id: u64,
}

#[derive(Debug, Clone, Copy)]
struct Connection {
    id: u64,
    /// It carries nothing any more, and its ends have yet to notice.
    is_dead: bool,
}

#[derive(Debug)]
struct Stream {
    connection: u64,
    topic: TopicId,
    is_roster: bool,
    ends: [End; 2],
}

#[derive(Debug, Default)]
struct End {
    node: NodeIndex,
    epoch: Epoch,
    key: Option<SessionKey>,
    has_spoken: bool,
    /// `None` is the end of the stream.
    unread: VecDeque<Option<Message>>,
    /// When the last frame towards it arrives.
    last: Time,
    timer: Timer,
}

#[derive(Debug, Default)]
struct Swarm {
    neighbors: BTreeSet<NodeIndex>,
    known: BTreeSet<NodeIndex>,
    seen: BTreeSet<u64>,
}

impl Net {
    pub(super) fn heal(&mut self, one: NodeIndex, other: NodeIndex) {
        if let Some(cuts) = self.cuts.get_mut(&pair(one, other)) {
            *cuts = cuts.saturating_sub(1);
        }
    }

    pub(super) fn heal_all(&mut self) {
        self.cuts.clear();
    }

    fn carries(&self, stream: &Stream) -> bool {
        let connection = self
            .connections
            .get(&pair(stream.ends[0].node, stream.ends[1].node));
        connection
            .is_some_and(|connection| connection.id == stream.connection && !connection.is_dead)
    }
}

/// Links.
impl Club {
    fn can_reach(&self, one: NodeIndex, other: NodeIndex) -> bool {
        let is_cut = self
            .net
            .cuts
            .get(&pair(one, other))
            .is_some_and(|cuts| *cuts > 0);
        !is_cut && self.hosts[one].up.is_some() && self.hosts[other].up.is_some()
    }

    pub(super) fn cut(&mut self, one: NodeIndex, other: NodeIndex, span: Time) {
        *self.net.cuts.entry(pair(one, other)).or_default() += 1;
        self.queue
            .push(self.now + span, Event::Reconnect(one, other));
        self.sever(one, other);
    }

    pub(super) fn vanish(&mut self, node: NodeIndex) {
        self.net.swarms.retain(|(member, _), _| *member != node);
        for other in 0..self.hosts.len() {
            self.sever(node, other);
        }
    }

    fn sever(&mut self, one: NodeIndex, other: NodeIndex) {
        if let Some(connection) = self.net.connections.get_mut(&pair(one, other)) {
            connection.is_dead = true;
            let at = self.now + self.draw(10, 3_000);
            self.queue.push(at, Event::Timeout(one, other));
        }
    }

    pub(super) fn time_out(&mut self, one: NodeIndex, other: NodeIndex) {
        let known = self.net.connections.get(&pair(one, other));
        let Some(dead) = known
            .filter(|connection| connection.is_dead)
            .map(|connection| connection.id)
        else {
            return;
        };
        self.net.connections.remove(&pair(one, other));
        let streams = self
            .net
            .streams
            .iter()
            .filter(|(_, stream)| stream.connection == dead);
        for stream in streams.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.deliver(stream, CLIENT, None);
            self.deliver(stream, PROVIDER, None);
        }
        for (node, lost) in [(one, other), (other, one)] {
            let peer = self.hosts[lost].id;
            self.inputs.push_back((node, Input::PeerLost { peer }));
            let topics = self.net.swarms.keys().filter(|(member, _)| *member == node);
            for topic in topics.map(|(_, topic)| *topic).collect::<Vec<_>>() {
                self.drop_neighbor(node, topic, lost);
            }
        }
    }

    /// Returns the connection, which may be dead.
    fn connect(&mut self, one: NodeIndex, other: NodeIndex) -> Option<Connection> {
        if !self.net.connections.contains_key(&pair(one, other)) && self.can_reach(one, other) {
            self.net.last_id += 1;
            let connection = Connection {
                id: self.net.last_id,
                is_dead: false,
            };
            self.net.connections.insert(pair(one, other), connection);
        }
        self.net.connections.get(&pair(one, other)).copied()
    }
}

/// Streams.
impl Club {
    pub(super) fn request(&mut self, index: NodeIndex, open: OpenSession) {
        trace!(
            self,
            index,
            "-> open {:?} {:?} with n{:?}",
            open.key,
            open.topic,
            self.index_of(open.provider)
        );
        let takes = self.draw(0, 2 * self.people.delay_ms);
        self.schedule(takes, index, NodeEvent::Dial(Box::new(open)));
    }

    pub(super) fn dial(&mut self, index: NodeIndex, open: OpenSession) {
        let key = open.key;
        if !self.hosts[index].running().driver.dials.contains(&key) {
            return;
        }
        let peer = self
            .index_of(open.provider)
            .expect("only real nodes are named");
        let Some(connection) = self.connect(index, peer) else {
            let takes = self.draw(1, 4_000);
            return self.schedule(takes, index, NodeEvent::DialFailed(key));
        };
        let end = |node: NodeIndex, key| End {
            node,
            epoch: self.hosts[node].epoch,
            key,
            ..End::default()
        };
        let stream = Stream {
            connection: connection.id,
            topic: open.topic,
            is_roster: open.roster_stream.is_some(),
            ends: [end(index, Some(key)), end(peer, None)],
        };
        if !stream.is_roster {
            let address = format!("sim:{peer}");
            let reached = Input::Reached {
                topic: open.topic,
                peer: open.provider,
                address,
            };
            self.inputs.push_back((index, reached));
        }
        self.net.last_id += 1;
        self.net.streams.insert(self.net.last_id, stream);
        let host = &mut self.hosts[index];
        self.net
            .by_session
            .insert((index, host.epoch, key), (self.net.last_id, CLIENT));
        let source = host.storage.source();
        let now = host.clock.read(self.now).at;
        host.running()
            .driver
            .connected(open, binding(connection.id), source, now);
        self.poll(index);
    }

    pub(super) fn fail_dial(&mut self, index: NodeIndex, key: SessionKey) {
        let driver = &mut self.hosts[index].running().driver;
        if driver.dials.contains(&key) {
            driver.unreachable(key);
            self.poll(index);
        }
    }

    pub(super) fn grant(&mut self, index: NodeIndex, grant: AdmitSession) {
        let id = grant.ask.0;
        let key = grant.key;
        let host = &mut self.hosts[index];
        let stream = self.net.streams.get_mut(&id).expect("streams are kept");
        stream.ends[PROVIDER].key = Some(key);
        self.net
            .by_session
            .insert((index, host.epoch, key), (id, PROVIDER));
        let source = host.storage.source();
        let now = host.clock.read(self.now).at;
        let driver = &mut host.running().driver;
        let located = driver.located(&grant, format!("sim:{}", stream.ends[CLIENT].node));
        driver.accept(grant, source, now);
        self.inputs.extend(located.map(|input| (index, input)));
    }

    pub(super) fn refuse(&mut self, index: NodeIndex, ask: AskId, refuse: Refuse) {
        trace!(self, index, "-> refuse {:?}", refuse.reason);
        if self.leak == Some(Leak::Admission) && refuse.reason == RefuseReason::Roster {
            self.send(ask.0, PROVIDER, Some(&Message::UploadEnd));
        }
        self.send(ask.0, PROVIDER, Some(&Message::Refuse(refuse)));
        self.send(ask.0, PROVIDER, None);
    }

    /// The leaks that no output of the engine could be turned into.
    pub(super) fn misbehave(&mut self, index: NodeIndex) {
        let Some(log) = self.hosts[index].shown().cloned() else {
            return;
        };
        let message = match self.leak {
            Some(Leak::Request) => Message::UploadEnd,
            Some(Leak::Roster) => {
                let records = log.records().to_vec();
                let bytes = Exchange::Records {
                    records,
                    is_last: true,
                }
                .to_bytes()
                .into();
                Message::Roster(RosterPart {
                    bytes,
                    is_last: true,
                })
            }
            _ => return,
        };
        let way = if self.leak == Some(Leak::Request) {
            Way::Opening
        } else {
            Way::Roster
        };
        for to in 0..self.hosts.len() {
            for topic in log.roster().topics().keys() {
                self.check_sent((index, to), *topic, way, &encode_frame(&message));
            }
        }
    }

    fn send(&mut self, id: u64, from: usize, message: Option<&Message>) {
        let delay = self.draw(1, self.people.delay_ms);
        let stream = self.net.streams.get_mut(&id).expect("streams are kept");
        let nodes = (stream.ends[from].node, stream.ends[1 - from].node);
        let is_first = !std::mem::replace(&mut stream.ends[from].has_spoken, true);
        let way = match message {
            _ if stream.is_roster => Way::Roster,
            Some(Message::Refuse(_)) => Way::Running,
            _ if is_first => Way::Opening,
            _ => Way::Running,
        };
        let topic = stream.topic;
        let end = 1 - from;
        let at = stream.ends[end].last.max(self.now + delay);
        stream.ends[end].last = at;
        let frame = message.map(encode_frame);
        if let (Some(frame), Some(message)) = (&frame, message) {
            trace!(
                self,
                nodes.0,
                "-> stream {id} to n{} {}",
                nodes.1,
                message.name()
            );
            self.check_sent(nodes, topic, way, frame);
        }
        self.queue.push(
            at,
            Event::Arrive {
                stream: id,
                end,
                frame,
            },
        );
    }

    pub(super) fn arrive(&mut self, id: u64, end: usize, frame: Option<&[u8]>) {
        if self.net.carries(&self.net.streams[&id]) {
            self.deliver(id, end, frame.map(decode));
        }
    }

    fn deliver(&mut self, id: u64, end: usize, message: Option<Message>) {
        let stream = self.net.streams.get_mut(&id).expect("streams are kept");
        let connection = stream.connection;
        let peer = self.hosts[stream.ends[1 - end].node].id;
        let this = &mut stream.ends[end];
        let node = this.node;
        if self.hosts[node].up.is_none() || self.hosts[node].epoch != this.epoch {
            return;
        }
        if matches!(message, Some(Message::Hello(_) | Message::ClosedHello(_))) {
            let (hello, roster) = message
                .and_then(Message::into_hello)
                .expect("it is a hello");
            let request = Input::SessionRequested {
                ask: AskId(id),
                peer,
                binding: binding(connection),
                hello: Box::new(hello),
                roster,
            };
            return self.inputs.push_back((node, request));
        }
        this.unread.push_back(message);
        if let Some(key) = this.key {
            self.drive(node, key);
            self.poll(node);
        }
    }

    /// Runs a session until it blocks or ends.
    pub(super) fn drive(&mut self, index: NodeIndex, key: SessionKey) {
        let host = &mut self.hosts[index];
        let clock = host.clock;
        let now = clock.read(self.now).at;
        let Some(mut session) = host.running().driver.sessions.remove(&key) else {
            return;
        };
        let (id, end) = self.net.by_session[&(index, host.epoch, key)];
        loop {
            let unread = &mut self
                .net
                .streams
                .get_mut(&id)
                .expect("streams are kept")
                .ends[end]
                .unread;
            while !session.machine().has_output()
                && session.machine().wants_input()
                && let Some(next) = unread.pop_front()
            {
                session.handle(
                    next.map_or(SessionInput::Closed, SessionInput::Message),
                    now,
                );
            }
            match session.step(Capacity::UNLIMITED, now) {
                Some(SessionAction::Send(message)) => self.send(id, end, Some(&message)),
                Some(SessionAction::Report(event)) => self
                    .inputs
                    .push_back((index, Input::Session { key, event })),
                None => break,
            }
        }
        if session.machine().is_over() {
            return self.send(id, end, None);
        }
        let deadline = session.machine().deadline().map(|at| clock.when(at));
        self.hosts[index]
            .running()
            .driver
            .sessions
            .insert(key, session);
        let timer = &mut self
            .net
            .streams
            .get_mut(&id)
            .expect("streams are kept")
            .ends[end]
            .timer;
        if let Some(at) = timer.arm(deadline, self.now) {
            self.schedule(at - self.now, index, NodeEvent::SessionWake(key));
        }
    }

    pub(super) fn wake_session(&mut self, index: NodeIndex, key: SessionKey) {
        let host = &mut self.hosts[index];
        let now = host.clock.read(self.now).at;
        host.running()
            .driver
            .handle_session(key, SessionInput::Tick, now);
        self.poll(index);
    }
}

/// Gossip.
impl Club {
    fn gossips_with(&self, index: NodeIndex, topic: TopicId, other: NodeIndex) -> bool {
        let audience = self.hosts[index]
            .up
            .as_ref()
            .and_then(|up| up.audiences.get(&topic));
        let is_admitted = audience.is_some_and(|audience| audience.admits(self.hosts[other].id));
        self.net.swarms.contains_key(&(index, topic))
            && (is_admitted || self.leak == Some(Leak::Gossip))
    }

    /// As in the real node, the other side is not told.
    pub(super) fn confine_gossip(&mut self, index: NodeIndex, audience: Audience) {
        let topic = audience.topic();
        self.hosts[index]
            .running()
            .audiences
            .insert(topic, audience);
        for other in 0..self.hosts.len() {
            if !self.gossips_with(index, topic, other) {
                self.drop_neighbor(index, topic, other);
            }
        }
    }

    pub(super) fn join_swarm(
        &mut self,
        index: NodeIndex,
        topic: TopicId,
        peers: &[(NodeId, Vec<String>)],
        is_first: bool,
    ) {
        let peers: Vec<NodeIndex> = peers
            .iter()
            .filter_map(|(id, _)| self.index_of(*id))
            .collect();
        if is_first && !self.net.swarms.contains_key(&(index, topic)) {
            self.net.swarms.insert((index, topic), Swarm::default());
            self.schedule(SEC, index, NodeEvent::Rejoin(topic));
        }
        if let Some(swarm) = self.net.swarms.get_mut(&(index, topic)) {
            swarm.known.extend(&peers);
            self.add_neighbors(index, topic, peers);
        }
    }

    pub(super) fn rejoin(&mut self, index: NodeIndex, topic: TopicId) {
        let Some(swarm) = self.net.swarms.get(&(index, topic)) else {
            return;
        };
        let room = NEIGHBORS_MAX.saturating_sub(swarm.neighbors.len());
        let known = (&swarm.known - &swarm.neighbors).into_iter();
        let reachable = known.filter(|other| {
            self.can_reach(index, *other) && self.gossips_with(*other, topic, index)
        });
        let chosen = reachable.take(room).collect();
        self.add_neighbors(index, topic, chosen);
        self.schedule(2 * SEC, index, NodeEvent::Rejoin(topic));
    }

    fn add_neighbors(&mut self, index: NodeIndex, topic: TopicId, others: Vec<NodeIndex>) {
        for other in others {
            let are_willing = other != index
                && self.gossips_with(index, topic, other)
                && self.gossips_with(other, topic, index);
            if !are_willing
                || self
                    .connect(index, other)
                    .is_none_or(|connection| connection.is_dead)
            {
                continue;
            }
            for (node, neighbor) in [(index, other), (other, index)] {
                let swarm = self
                    .net
                    .swarms
                    .get_mut(&(node, topic))
                    .expect("it is willing");
                swarm.known.insert(neighbor);
                if swarm.neighbors.insert(neighbor) {
                    let peer = self.hosts[neighbor].id;
                    self.inputs.push_back((
                        node,
                        Input::Neighbor {
                            topic,
                            peer,
                            up: true,
                        },
                    ));
                }
            }
        }
    }

    fn drop_neighbor(&mut self, index: NodeIndex, topic: TopicId, other: NodeIndex) {
        let swarm = self.net.swarms.get_mut(&(index, topic));
        if swarm.is_some_and(|swarm| swarm.neighbors.remove(&other)) {
            let peer = self.hosts[other].id;
            self.inputs.push_back((
                index,
                Input::Neighbor {
                    topic,
                    peer,
                    up: false,
                },
            ));
        }
    }

    pub(super) fn leave_swarm(&mut self, index: NodeIndex, topic: TopicId) {
        let swarm = self.net.swarms.remove(&(index, topic)).unwrap_or_default();
        for other in swarm.neighbors {
            self.drop_neighbor(other, topic, index);
        }
    }

    /// Sends a message that is new to a node on to its other neighbours. Returns whether it was new.
    pub(super) fn spread(
        &mut self,
        (from, index): (NodeIndex, NodeIndex),
        topic: TopicId,
        bytes: &Bytes,
    ) -> bool {
        let swarm = self.net.swarms.get_mut(&(index, topic));
        let Some(swarm) =
            swarm.and_then(|swarm| swarm.seen.insert(packet_id(bytes)).then_some(swarm))
        else {
            return false;
        };
        for to in swarm.neighbors.clone().into_iter().filter(|to| *to != from) {
            self.check_sent((index, to), topic, Way::Opening, bytes);
            if !self.rng.chance(self.people.gossip_loss_pct) {
                let takes = self.draw(1, self.people.delay_ms) + MS;
                let bytes = bytes.clone();
                self.schedule(
                    takes,
                    to,
                    NodeEvent::Gossip {
                        from: index,
                        topic,
                        bytes,
                    },
                );
            }
        }
        true
    }

    pub(super) fn hear_gossip(
        &mut self,
        (from, index): (NodeIndex, NodeIndex),
        topic: TopicId,
        bytes: Bytes,
    ) {
        if self.can_reach(from, index)
            && self.gossips_with(index, topic, from)
            && self.spread((from, index), topic, &bytes)
        {
            self.inputs
                .push_back((index, Input::Gossip { topic, bytes }));
        }
    }
}

const fn binding(connection: u64) -> [u8; 32] {
    let mut binding = [0; 32];
    binding
        .split_at_mut(8)
        .0
        .copy_from_slice(&connection.to_le_bytes());
    binding
}

pub(super) fn decode(frame: &[u8]) -> Message {
    let mut decoder = FrameDecoder::new();
    decoder.push(frame);
    decoder
        .next_message()
        .ok()
        .flatten()
        .expect("a whole frame")
}

//! Delivers events to the nodes of a crowd and executes their effects.

use osier_core::NodeId;
use osier_session::{Lsn, Message, Mode, encode_frame};
use osier_status::SyncEvent;
use osier_sync::{AskId, Input, OpenSession, Output, SessionInput, SessionKey};

use super::{Crowd, Endpoint, Event, SLACK};
use crate::{
    clock::{MS, Time},
    event::{Epoch, NodeIndex},
    memory_node::{BINDING, HostAction},
    network::{CLIENT, DIAL_STEP, DIAL_WITHIN, PROVIDER},
};

impl Crowd {
    pub(super) fn dispatch(&mut self, event: Event) {
        match event {
            Event::Wake(node) => {
                if self.members[node].timer.fire(self.now) {
                    self.members[node].node.on_time(self.now);
                    self.poll_node(node);
                }
            }
            Event::Dialed(node, epoch, open, waited) => {
                if self.is_current(node, epoch) {
                    self.dialed(node, open, waited);
                    self.poll_node(node);
                }
            }
            Event::Arrive(stream, end, message) => self.arrive(stream, end, *message),
            Event::Fin(stream, end) => self.fin(stream, end),
            Event::Lost(node, peer) => {
                if self.members[node].connected.remove(&peer) && self.members[node].up {
                    let peer = self.id(peer);
                    self.push_input(node, Input::PeerLost { peer });
                }
            }
            Event::Hop(hop) => self.hop(&hop),
            Event::Start(node) => self.start(node),
        }
    }

    fn is_current(&self, node: NodeIndex, epoch: Epoch) -> bool {
        self.members[node].up && self.members[node].epoch == epoch
    }

    pub(super) fn id(&self, node: NodeIndex) -> NodeId {
        self.members[node].node.spec.secret.node_id()
    }

    pub(super) fn push_input(&mut self, node: NodeIndex, input: Input) {
        if self.members[node].up {
            self.members[node].node.push_input(input);
            self.poll_node(node);
        }
    }

    fn handle_session(&mut self, node: NodeIndex, key: SessionKey, input: SessionInput) {
        self.members[node].node.handle_session(key, input, self.now);
        self.poll_node(node);
    }

    pub(super) fn poll_node(&mut self, node: NodeIndex) {
        while let Some(action) = self.members[node].node.poll(self.now) {
            self.execute(node, action);
        }
        let member = &mut self.members[node];
        if let Some(at) = member.timer.arm(member.node.deadline(), self.now) {
            self.queue.push(at, Event::Wake(node));
        }
    }

    fn execute(&mut self, node: NodeIndex, action: HostAction) {
        match action {
            HostAction::Output(Output::Commit(commit)) => {
                self.members[node].node.stored(&commit, true);
            }
            HostAction::Output(Output::OpenSession(open)) => {
                self.members[node].watch.asked(self.now, SLACK);
                let peer = self.index[&open.provider];
                let epoch = self.members[node].epoch;
                let known = self.members[node].connected.contains(&peer);
                let wait = if known { 0 } else { 2 * self.delay() + MS };
                self.queue.push(
                    self.now + wait,
                    Event::Dialed(node, epoch, Box::new(open), wait),
                );
            }
            HostAction::Accepted(ask, key) => self.granted(node, ask, key),
            HostAction::Output(Output::RefuseSession { ask, refuse }) => {
                self.stats.refusals += 1;
                self.send(ask.0, CLIENT, Message::Refuse(refuse));
                self.end(ask.0, CLIENT);
            }
            HostAction::Send(key, message) => {
                if let Some((stream, end)) = self.members[node].streams.get(&key).copied() {
                    self.send(stream, 1 - end, message);
                }
            }
            HostAction::Close(key) => {
                if let Some((stream, end)) = self.members[node].streams.remove(&key) {
                    self.end(stream, 1 - end);
                }
            }
            HostAction::Output(Output::JoinGossip { .. } | Output::JoinPeers { .. }) => {
                self.join(node);
            }
            HostAction::Output(Output::Broadcast { bytes, .. }) => self.broadcast(node, bytes),
            HostAction::Output(Output::Emit { event, .. }) => self.on_event(node, &event),
            HostAction::Output(_) => {}
        }
    }

    fn dialed(&mut self, node: NodeIndex, open: Box<OpenSession>, waited: Time) {
        let key = open.key;
        if !self.members[node].node.driver.dials.contains(&key) {
            return;
        }
        let peer = self.index[&open.provider];
        if !self.members[peer].up {
            if waited < DIAL_WITHIN {
                let epoch = self.members[node].epoch;
                let event = Event::Dialed(node, epoch, open, waited + DIAL_STEP);
                return self.queue.push(self.now + DIAL_STEP, event);
            }
            return self.members[node].node.driver.unreachable(key);
        }
        self.members[node].connected.insert(peer);
        self.members[peer].connected.insert(node);
        self.next += 1;
        let stream = self.next;
        let endpoint = |node: NodeIndex, key| Endpoint {
            node,
            epoch: self.members[node].epoch,
            key,
            last: 0,
        };
        let endpoints = [endpoint(node, Some(key)), endpoint(peer, None)];
        self.streams.insert(stream, endpoints);
        self.members[node].streams.insert(key, (stream, CLIENT));
        self.stats.requests.push((peer, self.now));
        self.members[node].node.connected(*open, self.now);
    }

    fn granted(&mut self, node: NodeIndex, ask: AskId, key: SessionKey) {
        if let Some(endpoints) = self.streams.get_mut(&ask.0) {
            endpoints[PROVIDER].key = Some(key);
            self.members[node].streams.insert(key, (ask.0, PROVIDER));
        }
        let streams = self.members[node].streams.values();
        let served = streams.filter(|(_, end)| *end == PROVIDER).count();
        self.stats.served_max = self.stats.served_max.max(served);
    }

    fn send(&mut self, stream: u64, to: usize, message: Message) {
        let delay = self.delay();
        let Some(endpoints) = self.streams.get_mut(&stream) else {
            return;
        };
        let at = (self.now + delay).max(endpoints[to].last + 1);
        endpoints[to].last = at;
        self.stats.session_bytes += encode_frame(&message).len() as u64;
        self.queue
            .push(at, Event::Arrive(stream, to, Box::new(message)));
    }

    /// Closes a stream towards one end, after the messages in flight.
    fn end(&mut self, stream: u64, for_end: usize) {
        let Some(endpoints) = self.streams.get(&stream) else {
            return;
        };
        let at = (self.now + super::DELAY).max(endpoints[for_end].last + 1);
        self.queue.push(at, Event::Fin(stream, for_end));
    }

    fn arrive(&mut self, stream: u64, end: usize, message: Message) {
        let Some(endpoints) = self.streams.get(&stream) else {
            return;
        };
        let endpoint = endpoints[end];
        let other = endpoints[1 - end];
        if !self.is_current(endpoint.node, endpoint.epoch) {
            return;
        }
        match (endpoint.key, message) {
            (Some(key), message) => {
                self.handle_session(endpoint.node, key, SessionInput::Message(message));
            }
            (None, Message::Hello(hello)) => {
                let request = Input::SessionRequested {
                    roster: None,
                    ask: AskId(stream),
                    peer: self.id(other.node),
                    binding: BINDING,
                    hello: Box::new(hello),
                };
                self.push_input(endpoint.node, request);
            }
            (None, _) => {}
        }
    }

    fn fin(&mut self, stream: u64, end: usize) {
        let Some(&endpoints) = self.streams.get(&stream) else {
            return;
        };
        let endpoint = endpoints[end];
        if let Some(key) = endpoint.key
            && self.is_current(endpoint.node, endpoint.epoch)
        {
            self.handle_session(endpoint.node, key, SessionInput::Closed);
        }
        let open = endpoints.iter().enumerate().any(|(end, endpoint)| {
            let member = &self.members[endpoint.node];
            let mine = endpoint.key.and_then(|key| member.streams.get(&key));
            member.epoch == endpoint.epoch && mine == Some(&(stream, end))
        });
        if !open {
            self.streams.remove(&stream);
        }
    }

    fn on_event(&mut self, node: NodeIndex, event: &SyncEvent) {
        let member = &mut self.members[node];
        let upto = Lsn::new(u64::MAX);
        let wrong = member.watch.observe(self.now, SLACK, upto, event);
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

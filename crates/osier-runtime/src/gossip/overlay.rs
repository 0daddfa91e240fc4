//! Sans-I/O state of all swarms: iroh-gossip's protocol plus timers, rejoining and backpressure.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use bytes::Bytes;
use iroh::EndpointId;
use iroh_gossip::proto::{
    self, Command, Config, Event, InEvent, Message, OutEvent, PeerData, Scope, State,
    util::TimerMap,
};
use osier_core::TopicId;
use osier_sync::{Audience, GossipFilter, Input};
use osier_task::Instant;
use rand_chacha::ChaCha12Rng;
use rand_core::SeedableRng;

use super::{
    membership::{Change, Membership},
    wire::{self, MESSAGE_BYTES_MAX, SwarmId},
};
use crate::{
    limit::{
        GOSSIP_HEADER_BYTES, GOSSIP_SHUFFLE_EVERY, GOSSIP_UPKEEP_EVERY, GOSSIP_WAITING_MAX,
        SWARM_ADDRESS_BYTES_MAX,
    },
    metric::SharedCounters,
    net::node_id,
};

const _: () =
    assert!(osier_sync::limit::GOSSIP_PAYLOAD_BYTES_MAX <= MESSAGE_BYTES_MAX - GOSSIP_HEADER_BYTES);

#[derive(Debug)]
pub(super) enum Output {
    /// Send a message; the peer is dialled if there is no connection.
    Send(EndpointId, Message<EndpointId>),
    /// A member advertised a peer's addresses.
    Located(EndpointId, PeerData),
}

#[derive(Debug)]
enum Timer {
    Protocol(proto::Timer<EndpointId>),
    Membership(SwarmId),
}

#[derive(Debug)]
pub(super) struct Overlay {
    protocol: State<EndpointId, ChaCha12Rng>,
    random: ChaCha12Rng,
    /// Our advertised addresses, kept for a restart.
    located: PeerData,
    timers: TimerMap<Timer>,
    /// The origin of the ticks that slow timers share.
    epoch: Option<Instant>,
    swarms: BTreeMap<SwarmId, Membership>,
    topics: BTreeMap<TopicId, SwarmId>,
    filter: GossipFilter,
    outputs: VecDeque<Output>,
    /// For the driver, oldest first.
    messages: VecDeque<(TopicId, Bytes)>,
    /// Swarms that may have unreported changes.
    changed: BTreeSet<SwarmId>,
    counters: SharedCounters,
}

impl Overlay {
    pub(super) fn new(me: EndpointId, seed: [u8; 32], counters: SharedCounters) -> Self {
        let mut random = ChaCha12Rng::from_seed(seed);
        Self {
            protocol: protocol(me, PeerData::default(), &mut random),
            random,
            located: PeerData::default(),
            timers: TimerMap::new(),
            epoch: None,
            swarms: BTreeMap::new(),
            topics: BTreeMap::new(),
            filter: GossipFilter::default(),
            outputs: VecDeque::new(),
            messages: VecDeque::new(),
            changed: BTreeSet::new(),
            counters,
        }
    }

    pub(super) fn join(
        &mut self,
        topic: TopicId,
        swarm: SwarmId,
        peers: Vec<EndpointId>,
        now: Instant,
    ) {
        if let Some(old) = self.topics.get(&topic).copied() {
            if old != swarm {
                self.change_swarm(old, swarm, now);
            }
            return self.join_peers(topic, peers, now);
        }
        let mut membership = Membership::new(topic, now);
        membership.remember(peers);
        self.topics.insert(topic, swarm);
        self.swarms.insert(swarm, membership);
        self.command(swarm, Command::Join(Vec::new()), now);
        self.rejoin_due(swarm, now);
    }

    /// Keeps the known peers, and reports the neighbours as lost.
    fn change_swarm(&mut self, old: SwarmId, new: SwarmId, now: Instant) {
        self.command(old, Command::Quit, now);
        if let Some(membership) = self.swarms.remove(&old) {
            self.topics.insert(membership.topic, new);
            self.swarms.insert(new, membership);
            self.rejoin(new, now);
        }
    }

    pub(super) fn join_peers(&mut self, topic: TopicId, peers: Vec<EndpointId>, now: Instant) {
        let Some(swarm) = self.topics.get(&topic).copied() else {
            return;
        };
        if let Some(membership) = self.swarms.get_mut(&swarm) {
            membership.remember(peers.iter().copied());
        }
        self.command(swarm, Command::Join(peers), now);
        self.set_timer(swarm);
    }

    pub(super) fn leave(&mut self, topic: TopicId, now: Instant) {
        if let Some(swarm) = self.topics.remove(&topic) {
            self.command(swarm, Command::Quit, now);
            self.swarms.remove(&swarm);
            self.changed.remove(&swarm);
        }
    }

    pub(super) fn set_audience(&mut self, audience: Audience, now: Instant) {
        let swarm = self.topics.get(&audience.topic()).copied();
        let membership = swarm.and_then(|swarm| self.swarms.get(&swarm));
        let neighbors = membership.into_iter().flat_map(Membership::neighbors);
        let must_rejoin = self
            .filter
            .confine(audience, neighbors.copied().map(node_id));
        if must_rejoin && let Some(swarm) = swarm {
            self.command(swarm, Command::Quit, now);
            self.rejoin(swarm, now);
        }
    }

    pub(super) fn forget_audience(&mut self, topic: TopicId) {
        self.filter.forget(topic);
    }

    pub(super) const fn filter(&self) -> &GossipFilter {
        &self.filter
    }

    /// A swarm that this node has left only sends its goodbyes.
    pub(super) fn swarm_admits(&self, swarm: &SwarmId, peer: &EndpointId) -> bool {
        self.topic(swarm)
            .is_none_or(|topic| self.filter.admits(topic, node_id(*peer)))
    }

    pub(super) fn leave_all(&mut self, now: Instant) {
        while let Some((topic, _)) = self.topics.first_key_value() {
            self.leave(*topic, now);
        }
    }

    /// Returns `false` if the topic's swarm has not been joined.
    pub(super) fn broadcast(&mut self, topic: TopicId, bytes: Bytes, now: Instant) -> bool {
        let swarm = self.topics.get(&topic).copied();
        if let Some(swarm) = swarm {
            self.command(swarm, Command::Broadcast(bytes, Scope::Swarm), now);
        }
        swarm.is_some()
    }

    pub(super) fn topic(&self, swarm: &SwarmId) -> Option<TopicId> {
        self.swarms.get(swarm).map(|membership| membership.topic)
    }

    /// Whether a peer is a neighbour in any swarm.
    pub(super) fn is_neighbor(&self, peer: &EndpointId) -> bool {
        let mut swarms = self.swarms.values();
        swarms.any(|membership| membership.is_neighbor(peer))
    }

    pub(super) fn received(
        &mut self,
        from: EndpointId,
        (swarm, message): (SwarmId, Message<EndpointId>),
        now: Instant,
    ) {
        if !self.swarm_admits(&swarm, &from) {
            return;
        }
        // iroh-gossip ignores a neighbour's join until that neighbour has answered its first reply. If the reply was
        // lost, the neighbour would stay outside the swarm for as long as its connection lives.
        let membership = self.swarms.get(&swarm);
        if membership.is_some_and(|membership| membership.is_neighbor(&from))
            && wire::is_join(&message)
        {
            self.handle(InEvent::RecvMessage(from, wire::acceptance(swarm)), now);
        }
        let before = self.outputs.len();
        self.handle(InEvent::RecvMessage(from, message), now);
        let Some(membership) = self.swarms.get_mut(&swarm) else {
            return;
        };
        for output in self.outputs.range(before..) {
            if let Output::Located(_, at) = output {
                membership.address_bytes += at.inner().len() + size_of::<(EndpointId, PeerData)>();
            }
        }
        if membership.address_bytes > SWARM_ADDRESS_BYTES_MAX {
            // That drops all that the protocol knows of the swarm.
            self.command(swarm, Command::Quit, now);
            self.rejoin(swarm, now);
        }
    }

    /// A peer has opened a connection.
    pub(super) fn connected(&mut self, peer: EndpointId, now: Instant) {
        let swarms: Vec<SwarmId> = self.swarms.keys().copied().collect();
        for swarm in swarms {
            if let Some(membership) = self.swarms.get_mut(&swarm) {
                membership.connected(peer, now);
            }
            self.set_timer(swarm);
        }
    }

    /// The last connection with a peer is gone, or it cannot be reached.
    pub(super) fn disconnected(&mut self, peer: EndpointId, now: Instant) {
        self.handle(InEvent::PeerDisconnected(peer), now);
    }

    pub(super) fn located(&mut self, at: PeerData, now: Instant) {
        self.located = at.clone();
        self.handle(InEvent::UpdatePeerData(at), now);
    }

    /// A way to peers has opened, so swarms without neighbours try again at once.
    pub(super) fn end_backoff(&mut self, now: Instant) {
        let swarms: Vec<SwarmId> = self.swarms.keys().copied().collect();
        for swarm in swarms {
            if let Some(membership) = self.swarms.get_mut(&swarm) {
                membership.end_backoff(now);
            }
            self.set_timer(swarm);
        }
    }

    /// When [`Overlay::tick`] is due.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.timers.first().copied()
    }

    pub(super) fn tick(&mut self, now: Instant) {
        while let Some((at, timer)) = self.timers.pop_before(now) {
            match timer {
                Timer::Protocol(timer) => self.handle(InEvent::TimerExpired(timer), now),
                Timer::Membership(swarm) => {
                    let membership = self.swarms.get_mut(&swarm);
                    if let Some(membership) =
                        membership.filter(|membership| membership.timer == Some(at))
                    {
                        membership.timer = None;
                        self.rejoin_due(swarm, now);
                    }
                }
            }
        }
    }

    pub(super) fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// The next input for the engine. Membership changes go before messages.
    pub(super) fn poll_input(&mut self) -> Option<Input> {
        while let Some(swarm) = self.changed.first().copied() {
            let membership = self.swarms.get_mut(&swarm);
            match membership.and_then(|membership| Some((membership.topic, membership.change()?))) {
                Some((topic, Change::Neighbor { peer, up })) => {
                    let peer = node_id(peer);
                    return Some(Input::Neighbor { topic, peer, up });
                }
                Some((topic, Change::Lost)) => {
                    self.counters.gossip_lagged.one();
                    return Some(Input::GossipLagged { topic });
                }
                None => self.changed.remove(&swarm),
            };
        }
        let (topic, bytes) = self.messages.pop_front()?;
        Some(Input::Gossip { topic, bytes })
    }

    fn rejoin_due(&mut self, swarm: SwarmId, now: Instant) {
        let membership = self.swarms.get_mut(&swarm);
        let due = membership.map(|membership| membership.due(now));
        if let Some(due) = due.filter(|due| !due.is_empty()) {
            self.command(swarm, Command::Join(due), now);
        }
        self.set_timer(swarm);
    }

    fn set_timer(&mut self, swarm: SwarmId) {
        let Some(membership) = self.swarms.get_mut(&swarm) else {
            return;
        };
        let Some(next) = membership.next() else {
            return;
        };
        if membership.timer.is_none_or(|set| next < set) {
            membership.timer = Some(next);
            self.timers.insert(next, Timer::Membership(swarm));
        }
    }

    fn command(&mut self, swarm: SwarmId, command: Command<EndpointId>, now: Instant) {
        self.handle(InEvent::Command(swarm, command), now);
    }

    /// Runs the protocol. Peer input can make it panic, which must not stop the node.
    fn handle(&mut self, event: InEvent<EndpointId>, now: Instant) {
        let act = || -> Vec<_> { self.protocol.handle(event, now, None).collect() };
        let Ok(events) = catch_unwind(AssertUnwindSafe(act)) else {
            return self.restart(now);
        };
        for event in events {
            match event {
                OutEvent::SendMessage(to, message) => {
                    self.outputs.push_back(Output::Send(to, message));
                }
                OutEvent::EmitEvent(swarm, event) => self.emitted(swarm, event, now),
                OutEvent::ScheduleTimer(after, timer) => {
                    let at = self.coalesce(after, now);
                    self.timers.insert(at, Timer::Protocol(timer));
                }
                // It comes when any swarm drops the peer, although others may need it.
                OutEvent::DisconnectPeer(_) => {}
                OutEvent::PeerData(peer, at) => self.outputs.push_back(Output::Located(peer, at)),
            }
        }
    }

    /// Brings slow timers forward to common ticks, so that all idle swarms share one wake-up.
    fn coalesce(&mut self, after: Duration, now: Instant) -> Instant {
        let at = now + after;
        if after < GOSSIP_UPKEEP_EVERY {
            return at;
        }
        let epoch = *self.epoch.get_or_insert(now);
        let seconds = (at - epoch).as_secs();
        epoch + Duration::from_secs(seconds - seconds % GOSSIP_UPKEEP_EVERY.as_secs())
    }

    fn emitted(&mut self, swarm: SwarmId, event: Event<EndpointId>, now: Instant) {
        let Some(membership) = self.swarms.get_mut(&swarm) else {
            return;
        };
        match event {
            Event::NeighborUp(peer) => membership.neighbor_up(peer),
            Event::NeighborDown(peer) => membership.neighbor_down(peer, now),
            Event::Received(message) => {
                self.counters.gossip_received.one();
                membership.on_message(message.delivered_from);
                if self.messages.len() < GOSSIP_WAITING_MAX {
                    self.messages.push_back((membership.topic, message.content));
                    return;
                }
                membership.lost_messages();
            }
        }
        self.changed.insert(swarm);
        self.set_timer(swarm);
    }

    /// Replaces the protocol state and rejoins every swarm.
    fn restart(&mut self, now: Instant) {
        self.counters.gossip_restarts.one();
        tracing::error!("the gossip protocol panicked and was restarted: this is a bug");
        let me = *self.protocol.me();
        self.protocol = protocol(me, self.located.clone(), &mut self.random);
        self.timers = TimerMap::new();
        let swarms: Vec<SwarmId> = self.swarms.keys().copied().collect();
        for swarm in swarms {
            self.rejoin(swarm, now);
        }
    }

    /// Joins a swarm that the protocol has forgotten.
    fn rejoin(&mut self, swarm: SwarmId, now: Instant) {
        if let Some(membership) = self.swarms.get_mut(&swarm) {
            membership.reset(now);
            membership.timer = None;
        }
        self.changed.insert(swarm);
        self.command(swarm, Command::Join(Vec::new()), now);
        self.set_timer(swarm);
    }
}

fn protocol(
    me: EndpointId,
    located: PeerData,
    random: &mut ChaCha12Rng,
) -> State<EndpointId, ChaCha12Rng> {
    let mut config = Config {
        max_message_size: MESSAGE_BYTES_MAX,
        ..Config::default()
    };
    config.broadcast.cache_evict_interval = GOSSIP_UPKEEP_EVERY;
    config.membership.shuffle_interval = GOSSIP_SHUFFLE_EVERY;
    State::new(me, located, config, ChaCha12Rng::from_rng(random))
}

#[cfg(test)]
mod tests;

//! The network layer for iroh-gossip's sans-I/O protocol, which `overlay` wraps.
//!
//! iroh-gossip's own network layer is unsuitable: a maximum-size message stops it from sending to a
//! neighbour, one stalled neighbour blocks every topic, and it dials any address a member names.
//!
//! One lock guards all state and is never held across an await. Each connection has its own task. A
//! peer that stops reading loses messages, then its connection.
//!
//! | module | what it holds |
//! | --- | --- |
//! | `overlay` | the state of all swarms, without I/O |
//! | `membership`, `rejoin` | each swarm's neighbours, and when to join again |
//! | `links`, `wire` | connections with their send queues, and the framing |
//! | `location` | the addresses that members advertise |

mod links;
mod location;
mod membership;
mod overlay;
mod rejoin;
mod wire;

use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{
    FutureExt,
    future::join4,
    stream::{FuturesUnordered, StreamExt},
};
use iroh::{
    Endpoint, EndpointId, Watcher,
    endpoint::{Connection, RelayStatus},
};
use osier_core::{NodeId, TopicId};
use osier_sync::{Audience, Input};
use osier_task::{Instant, TaskTracker, timeout};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use tokio_util::sync::CancellationToken;

use self::{
    links::{GossipLink, Links, Sent},
    overlay::{Output, Overlay},
    wire::{Frame, Incoming, MESSAGE_BYTES_MAX, SwarmId},
};
use crate::{
    clock::until,
    limit::{
        GOSSIP_FRAMES_WAITING_MAX, GOSSIP_HEADER_BYTES, GOSSIP_UNUSED_AFTER, SHUTDOWN_TIMEOUT,
    },
    log_throttle::LogThrottle,
    metric::SharedCounters,
    net::{
        AddressBook, Probation, Protocol, SharedEndpoint, connect, endpoint_id, heartbeat,
        is_local, reached, shared_tick,
    },
};

/// A shared handle to the swarms of all topics.
#[derive(Debug, Clone)]
pub(crate) struct Swarms {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    endpoint: SharedEndpoint,
    book: AddressBook,
    inputs: mpsc::Sender<Input>,
    counters: SharedCounters,
    state: Mutex<SwarmsState>,
    inputs_ready: Notify,
    deadline_changed: Notify,
    /// Idle time after which an unneeded connection is closed.
    spare_after: Duration,
    connections: TaskTracker,
    tasks: TaskTracker,
    /// Stops new dials and connections.
    closing: CancellationToken,
    /// Aborts the connections that are still flushing.
    closed: CancellationToken,
    /// Set if the task for timers and inputs has panicked.
    failed: CancellationToken,
}

#[derive(Debug)]
struct SwarmsState {
    overlay: Overlay,
    links: Links,
    dropped: LogThrottle,
}

impl Swarms {
    pub(crate) fn start(
        endpoint: &SharedEndpoint,
        book: AddressBook,
        inputs: mpsc::Sender<Input>,
        counters: SharedCounters,
        seed: [u8; 32],
        spare_after: Duration,
    ) -> Self {
        let inner = Arc::new(Inner {
            endpoint: endpoint.clone(),
            book,
            inputs,
            state: Mutex::new(SwarmsState {
                overlay: Overlay::new(endpoint.id(), seed, Arc::clone(&counters)),
                links: Links::default(),
                dropped: LogThrottle::default(),
            }),
            counters,
            inputs_ready: Notify::new(),
            deadline_changed: Notify::new(),
            spare_after,
            connections: TaskTracker::new(),
            tasks: TaskTracker::new(),
            closing: CancellationToken::new(),
            closed: CancellationToken::new(),
            failed: CancellationToken::new(),
        });
        let closing = inner.closing.clone();
        let this = Arc::clone(&inner);
        inner
            .tasks
            .spawn(closing.run_until_cancelled_owned(async move {
                let inputs = this.forward_inputs();
                let timers = this.run_timers();
                let mut is_successor = false;
                let all = join4(
                    inputs,
                    timers,
                    this.endpoint
                        .with(|current| this.advertise_addresses(current)),
                    this.endpoint.with(|current| {
                        this.follow_relay(current, std::mem::replace(&mut is_successor, true))
                    }),
                );
                if AssertUnwindSafe(all).catch_unwind().await.is_err() {
                    this.failed.cancel();
                }
            }));
        Self { inner }
    }

    /// Resolves if gossip has stopped working.
    pub(crate) async fn failed(&self) {
        self.inner.failed.cancelled().await;
    }

    /// Joins a topic's swarm. If already joined, adds the bootstrap peers.
    pub(crate) fn join(
        &self,
        topic: TopicId,
        swarm: [u8; 32],
        bootstrap: Vec<(NodeId, Vec<String>)>,
    ) {
        let peers = self.endpoints(bootstrap);
        let swarm = SwarmId::from_bytes(swarm);
        self.inner
            .update(|state, now| state.overlay.join(topic, swarm, peers, now));
    }

    pub(crate) fn join_peers(&self, topic: TopicId, peers: Vec<(NodeId, Vec<String>)>) {
        let peers = self.endpoints(peers);
        self.inner
            .update(|state, now| state.overlay.join_peers(topic, peers, now));
    }

    /// Confines a topic's gossip, both ways. What waits to be sent to a node that has lost access is dropped.
    pub(crate) fn set_audience(&self, audience: Audience) {
        self.inner.update(|state, now| {
            let filter = state.overlay.filter();
            state.links.drop_broadcasts(|peer| {
                filter.is_expelled_by(&audience, crate::net::node_id(*peer))
            });
            state.overlay.set_audience(audience, now);
        });
    }

    /// For a topic that has been closed.
    pub(crate) fn forget_audience(&self, topic: TopicId) {
        self.inner.state.lock().overlay.forget_audience(topic);
    }

    pub(crate) fn leave(&self, topic: TopicId) {
        self.inner
            .update(|state, now| state.overlay.leave(topic, now));
    }

    /// Drops oversize payloads, which receivers would reject (`IR-01`).
    pub(crate) fn broadcast(&self, topic: TopicId, bytes: Bytes) {
        if bytes.len() > MESSAGE_BYTES_MAX - GOSSIP_HEADER_BYTES {
            self.inner.counters.gossip_oversize.one();
            tracing::error!(bytes = bytes.len(), "oversize broadcast: this is a bug");
            return;
        }
        self.inner.update(|state, now| {
            if state.overlay.broadcast(topic, bytes, now) {
                self.inner.counters.gossip_sent.one();
            }
        });
    }

    /// Serves an inbound connection, holding `permit` until it closes.
    pub(crate) fn accept(&self, connection: Connection, permit: impl Send + 'static) {
        let inner = Arc::clone(&self.inner);
        let probation = Probation::begin(&connection);
        self.inner.connections.spawn(async move {
            inner.run(connection, &probation, true).await;
            drop(permit);
        });
    }

    /// Records the nodes' addresses and returns their distinct ids, without our own.
    fn endpoints(&self, nodes: Vec<(NodeId, Vec<String>)>) -> Vec<EndpointId> {
        let mut ids = Vec::new();
        for (node, addresses) in nodes {
            self.inner.book.add_all(node, &addresses);
            let id = endpoint_id(node).filter(|id| *id != self.inner.endpoint.id());
            ids.extend(id.filter(|id| !ids.contains(id)));
        }
        ids
    }

    /// Leaves every swarm and closes its connections, within a time limit.
    pub(crate) async fn close(&self) {
        let inner = &self.inner;
        inner.update(|state, now| state.overlay.leave_all(now));
        inner.closing.cancel();
        inner.state.lock().links.clear();
        inner.connections.close();
        inner.tasks.close();
        let _ = timeout(SHUTDOWN_TIMEOUT, inner.connections.wait()).await;
        inner.closed.cancel();
        inner.connections.wait().await;
        inner.tasks.wait().await;
    }
}

impl Inner {
    /// Applies a change and executes the overlay's resulting outputs.
    fn update<T>(self: &Arc<Self>, change: impl FnOnce(&mut SwarmsState, Instant) -> T) -> T {
        let mut state = self.state.lock();
        let deadline = state.overlay.deadline();
        let result = change(&mut state, Instant::now());
        while let Some(output) = state.overlay.poll() {
            match output {
                Output::Send(to, message) => {
                    let frame = Frame::encode(&message);
                    if frame
                        .as_ref()
                        .is_some_and(|frame| !state.overlay.swarm_admits(&frame.swarm, &to))
                    {
                        continue;
                    }
                    let sent = frame.map_or(Sent::Dropped, |frame| state.links.send(to, frame));
                    match sent {
                        Sent::Queued => {}
                        Sent::Dial => self.dial(to),
                        Sent::Dropped => self.dropped(&mut state),
                        Sent::TooManyDials => state.overlay.disconnected(to, Instant::now()),
                    }
                }
                Output::Located(peer, at) => self.located(peer, &at),
            }
        }
        if state.overlay.deadline() != deadline {
            self.deadline_changed.notify_one();
        }
        self.inputs_ready.notify_one();
        result
    }

    fn dropped(&self, state: &mut SwarmsState) {
        self.counters.gossip_dropped.one();
        if let Some(dropped) = state.dropped.hit(Instant::now()) {
            tracing::warn!(
                dropped,
                "a neighbour is too slow for gossip; it will resync"
            );
        }
    }

    fn located(&self, peer: EndpointId, at: &iroh_gossip::proto::PeerData) {
        let addresses = location::decode(at);
        let is_local = is_local(&self.endpoint.addr());
        let peer = crate::net::node_id(peer);
        self.book.add_gossiped(peer, addresses, is_local);
    }

    /// Pulls inputs only as fast as the driver takes them, so the overlay can coalesce the rest.
    async fn forward_inputs(&self) {
        loop {
            let Some(input) = self.state.lock().overlay.poll_input() else {
                self.inputs_ready.notified().await;
                continue;
            };
            if self.inputs.send(input).await.is_err() {
                return;
            }
        }
    }

    async fn run_timers(self: &Arc<Self>) {
        loop {
            let deadline = self.state.lock().overlay.deadline();
            tokio::select! {
                () = until(deadline) => self.update(|state, now| state.overlay.tick(now)),
                () = self.deadline_changed.notified() => {}
            }
        }
    }

    /// Advertises our addresses whenever they change.
    async fn advertise_addresses(self: &Arc<Self>, endpoint: Endpoint) {
        let mut own = endpoint.watch_addr();
        let relays = self.book.relays();
        let mut added = relays.changes();
        loop {
            let now = own.get();
            // A node joins a swarm sooner than iroh picks its home relay, and says only then where
            // it is. So until there is a home relay, this names the likely one.
            let relay = relays.advertised(&now).into_iter().next();
            let at = location::encode(&now, relay);
            self.update(|state, now| state.overlay.located(at, now));
            let is_open = tokio::select! {
                updated = own.updated() => updated.is_ok(),
                changed = added.changed() => changed.is_ok(),
            };
            if !is_open {
                return;
            }
        }
    }

    /// Rejoins when the home relay is back. Otherwise our backoff would add to iroh's.
    async fn follow_relay(self: &Arc<Self>, endpoint: Endpoint, mut was_lost: bool) {
        let mut status = endpoint.home_relay_status();
        while let Ok(relays) = status.updated().await {
            if !relays.iter().any(RelayStatus::is_connected) {
                was_lost |= relays.iter().any(|relay| relay.last_error().is_some());
            } else if std::mem::take(&mut was_lost) {
                self.update(|state, now| state.overlay.end_backoff(now));
            }
        }
    }

    fn dial(self: &Arc<Self>, peer: EndpointId) {
        let this = Arc::clone(self);
        self.connections.spawn(async move {
            let connect = connect(&this.endpoint, peer, Protocol::Gossip);
            let dialed = this.closing.run_until_cancelled(connect).await;
            match dialed {
                Some(Ok(connection)) => this.run(connection, &Probation::none(), false).await,
                Some(Err(error)) => {
                    tracing::debug!(%peer, %error, "gossip cannot reach a peer");
                    this.update(|state, now| {
                        if state.links.dialed(peer) {
                            state.overlay.disconnected(peer, now);
                        }
                    });
                }
                None => {}
            }
        });
    }

    /// Serves a connection until either side closes it.
    async fn run(self: &Arc<Self>, connection: Connection, probation: &Probation, incoming: bool) {
        let peer = connection.remote_id();
        let id = connection.stable_id();
        let (queue, frames) = mpsc::channel(GOSSIP_FRAMES_WAITING_MAX);
        if self.closing.is_cancelled() {
            return connection.close(0_u32.into(), b"closing");
        }
        self.update(|state, now| {
            state.links.opened(peer, GossipLink { id, queue });
            if incoming {
                state.overlay.connected(peer, now);
            } else {
                state.links.dialed(peer);
            }
        });
        let reason = tokio::select! {
            reason = wire::write(&connection, frames) => reason,
            () = self.read(&connection, probation) => "closed",
            () = self.unused(&connection) => "unused",
            () = heartbeat(&connection, probation, || self.connections.running()) => "silent",
            () = probation.failed() => "no topic in common",
            () = self.closed.cancelled() => "closing",
        };
        connection.close(0_u32.into(), reason.as_bytes());
        tracing::debug!(%peer, reason, "a gossip connection is closed");
        self.update(|state, now| {
            if state.links.closed(peer, id) {
                state.overlay.disconnected(peer, now);
            }
        });
    }

    async fn read(self: &Arc<Self>, connection: &Connection, probation: &Probation) {
        let mut streams = FuturesUnordered::new();
        loop {
            tokio::select! {
                stream = connection.accept_uni() => {
                    let Ok(stream) = stream else { return };
                    streams.push(async move {
                        if let Some(incoming) = Incoming::begin(stream).await {
                            self.read_stream(connection, incoming, probation).await;
                        }
                    });
                }
                Some(()) = streams.next(), if !streams.is_empty() => {}
            }
        }
    }

    async fn read_stream(
        self: &Arc<Self>,
        connection: &Connection,
        mut incoming: Incoming,
        probation: &Probation,
    ) {
        // The swarm id derives from the topic's secret, so knowing it proves membership.
        let topic = self.state.lock().overlay.topic(&incoming.swarm);
        if let Some(input) = topic.and_then(|topic| reached(topic, connection, self.book.relays()))
        {
            // Don't block on a busy driver. Sessions report the address too.
            let _ = self.inputs.try_send(input);
        }
        while self.state.lock().overlay.topic(&incoming.swarm).is_some() {
            probation.pass(connection);
            let Some(message) = incoming.next().await else {
                break;
            };
            let from = connection.remote_id();
            let swarm = incoming.swarm;
            self.update(|state, now| state.overlay.received(from, (swarm, message), now));
        }
        incoming.stop();
    }

    /// Resolves when the connection is idle and unneeded. Swarms drop peers constantly, and each
    /// open connection costs 110 KB.
    async fn unused(&self, connection: &Connection) {
        let peer = connection.remote_id();
        let id = connection.stable_id();
        let mut passed = 0;
        let mut since = Instant::now();
        loop {
            shared_tick(self.spare_after).await;
            let stats = connection.stats();
            let frames = stats.frame_rx.stream + stats.frame_tx.stream;
            if std::mem::replace(&mut passed, frames) != frames {
                since = Instant::now();
                continue;
            }
            let is_spare = {
                let state = self.state.lock();
                let is_replaced = !state.links.is_newest(&peer, id);
                // With duplicate connections, the two sides may write to different ones. Only the
                // lower id closes its spare, or both could be closed.
                !state.overlay.is_neighbor(&peer) || is_replaced && self.endpoint.id() < peer
            };
            if is_spare || since.elapsed() >= GOSSIP_UNUSED_AFTER {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests;

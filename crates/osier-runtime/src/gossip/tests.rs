//! Nodes that gossip over loopback.

use std::net::SocketAddr;

use iroh::endpoint::{ConnectOptions, QuicTransportConfig, presets};
use iroh_gossip::proto::{Command, Config, InEvent, Message, OutEvent, PeerData, Scope};
use osier_core::testing::{secret, topic};
use rand_chacha::ChaCha12Rng;
use rand_core::SeedableRng;
use tokio::{
    runtime::{Builder, Runtime},
    time::sleep,
};

use super::*;
use crate::{
    config::NodeConfig,
    limit::{GOSSIP_BYTES_WAITING_MAX, GOSSIP_SPARE_AFTER},
    net::{Bound, GOSSIP_ALPN, bind, node_id},
};

const SWARM: [u8; 32] = [1; 32];

const LIMIT: Duration = Duration::from_mins(1);

pub(super) fn peer(n: u8) -> EndpointId {
    iroh::SecretKey::from_bytes(&[n; 32]).public()
}

/// A join request, and a broadcast in reply.
fn messages(content: &[u8]) -> (Message<EndpointId>, Message<EndpointId>) {
    let state = |n| {
        let random = ChaCha12Rng::from_seed([n; 32]);
        iroh_gossip::proto::State::new(peer(n), PeerData::default(), Config::default(), random)
    };
    let mut one = state(1);
    let mut two = state(2);
    let now = Instant::now();
    let command = |command| InEvent::Command(SwarmId::from_bytes(SWARM), command);
    let sent = |events: Vec<OutEvent<EndpointId>>| {
        let sent = events.into_iter().find_map(|event| match event {
            OutEvent::SendMessage(_, message) => Some(message),
            _ => None,
        });
        sent.expect("it sends")
    };
    let begin = command(Command::Join(Vec::new()));
    one.handle(begin, now, None).for_each(drop);
    let join = command(Command::Join(vec![peer(1)]));
    let join = sent(two.handle(join, now, None).collect());
    let joined = InEvent::RecvMessage(peer(2), join.clone());
    assert!(one.handle(joined, now, None).count() > 0);
    let broadcast = Command::Broadcast(Bytes::copy_from_slice(content), Scope::Swarm);
    let broadcast = sent(one.handle(command(broadcast), now, None).collect());
    (join, broadcast)
}

pub(super) fn message(content: &[u8]) -> Message<EndpointId> {
    messages(content).1
}

pub(super) fn join() -> Frame {
    Frame::encode(&messages(b"").0).unwrap()
}

pub(super) fn hello() -> Frame {
    Frame::encode(&message(b"hello")).unwrap()
}

/// A node that accepts every connection, with its driver's queue.
struct Node {
    swarms: Swarms,
    bound: Bound,
    inputs: mpsc::Receiver<Input>,
}

impl Node {
    async fn start(n: u64) -> Self {
        Self::start_with(n, GOSSIP_SPARE_AFTER).await
    }

    async fn start_with(n: u64, spare_after: Duration) -> Self {
        let bound = bind(&NodeConfig::new(secret(n))).await.unwrap();
        let endpoint = bound.endpoint.clone();
        let book = bound.book.clone();
        let (sender, inputs) = mpsc::channel(64);
        let counters = SharedCounters::default();
        let swarms = Swarms::start(&endpoint, book, sender, counters, [7; 32], spare_after);
        let accepting = swarms.clone();
        tokio::spawn(async move {
            while let Some(incoming) = endpoint.current().unwrap().accept().await {
                if let Ok(connection) = incoming.await {
                    accepting.accept(connection, ());
                }
            }
        });
        Self {
            swarms,
            bound,
            inputs,
        }
    }

    fn id(&self) -> EndpointId {
        self.bound.endpoint.id()
    }

    fn address(&self) -> SocketAddr {
        *self.bound.endpoint.addr().ip_addrs().next().unwrap()
    }

    /// Joins the topic through these nodes.
    fn join(&self, through: &[&Node]) {
        let at = |node: &&Node| (node_id(node.id()), vec![node.address().to_string()]);
        self.swarms
            .join(topic(), SWARM, through.iter().map(at).collect());
    }

    fn say(&self, content: &[u8]) {
        self.swarms
            .broadcast(topic(), Bytes::copy_from_slice(content));
    }

    async fn until(&mut self, what: &str, is_it: impl Fn(&Input) -> bool) {
        let waiting = async {
            while let Some(input) = self.inputs.recv().await {
                if is_it(&input) {
                    return;
                }
            }
            panic!("the news have ended");
        };
        let found = timeout(LIMIT, waiting).await;
        found.unwrap_or_else(|_| panic!("not within {LIMIT:?}: {what}"));
    }

    async fn neighbor(&mut self) {
        let is_up = |input: &Input| matches!(input, Input::Neighbor { up: true, .. });
        self.until("a neighbour", is_up).await;
    }

    async fn hear(&mut self, content: &[u8]) {
        let is_it =
            |input: &Input| matches!(input, Input::Gossip { bytes, .. } if bytes == content);
        self.until("a message", is_it).await;
    }

    fn has_connection(&self, peer: &Node) -> bool {
        self.swarms.inner.state.lock().links.has(&peer.id())
    }
}

/// A node that uses iroh-gossip's own network layer.
async fn other_layer(
    max_message_bytes: usize,
    through: &Node,
) -> (Endpoint, iroh_gossip::Gossip, iroh_gossip::api::GossipTopic) {
    let lookup = iroh::address_lookup::memory::MemoryLookup::new();
    lookup.add_endpoint_info(through.bound.endpoint.addr());
    let endpoint = Endpoint::builder(presets::Minimal)
        .alpns(vec![GOSSIP_ALPN.to_vec()])
        .address_lookup(lookup)
        .clear_ip_transports()
        .bind_addr("127.0.0.1:0")
        .unwrap();
    let endpoint = endpoint.bind().await.unwrap();
    let gossip = iroh_gossip::Gossip::builder()
        .max_message_size(max_message_bytes)
        .spawn(endpoint.clone());
    let joined = gossip.subscribe_and_join(SWARM.into(), vec![through.id()]);
    let topic = timeout(LIMIT, joined).await.unwrap().unwrap();
    (endpoint, gossip, topic)
}

/// A maximum-size message is forwarded, and later messages still arrive.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_of_the_largest_size_does_not_stop_gossip() {
    let mut one = Node::start(1).await;
    let mut two = Node::start(2).await;
    one.join(&[]);
    two.join(&[&one]);
    two.neighbor().await;
    let (_endpoint, _gossip, mut topic) = other_layer(8192, &two).await;
    for bytes in [4057, 4058] {
        let largest = vec![7; bytes];
        topic.broadcast(largest.clone().into()).await.unwrap();
        two.hear(&largest).await;
        one.hear(&largest).await;
        // Gossip suppresses a message that repeats an earlier one.
        let after = format!("after {bytes}");
        two.say(after.as_bytes());
        one.hear(after.as_bytes()).await;
    }
    // A larger one is rejected without affecting other peers.
    topic.broadcast(vec![7; 4059].into()).await.unwrap();
    one.say(b"still here");
    two.hear(b"still here").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_wire_is_that_of_iroh_gossip() {
    let mut node = Node::start(1).await;
    node.join(&[]);
    let (_endpoint, _gossip, mut topic) = other_layer(4096, &node).await;
    topic.broadcast(b"from there"[..].into()).await.unwrap();
    node.hear(b"from there").await;
    node.say(b"from here");
    let waiting = async {
        while let Some(event) = topic.next().await {
            if let iroh_gossip::api::Event::Received(message) = event.unwrap() {
                return message.content;
            }
        }
        panic!("the topic has ended");
    };
    assert_eq!(timeout(LIMIT, waiting).await.unwrap(), b"from here"[..]);
    node.swarms.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stalled_neighbor_does_not_block_other_peers() {
    let mut one = Node::start(1).await;
    let mut two = Node::start(2).await;
    one.join(&[]);
    let send_closed = Endpoint::builder(presets::Minimal)
        .clear_ip_transports()
        .bind_addr("127.0.0.1:0")
        .unwrap();
    let send_closed = send_closed.bind().await.unwrap();
    let narrow = QuicTransportConfig::builder()
        .receive_window(1024_u32.into())
        .build();
    let options = ConnectOptions::new().with_transport_config(narrow);
    let at = one.bound.endpoint.addr();
    let connecting = send_closed.connect_with_opts(at, GOSSIP_ALPN, options);
    let connection = connecting.await.unwrap().await.unwrap();
    let (queue, frames) = mpsc::channel(1);
    let mut links = Links::default();
    let peer = one.bound.endpoint.id();
    links.opened(peer, GossipLink { id: 0, queue });
    links.send(peer, join());
    let writing = connection.clone();
    tokio::spawn(async move { wire::write(&writing, frames).await });
    one.neighbor().await;

    two.join(&[&one]);
    two.neighbor().await;
    // Large messages fill the queue before the stalled neighbour is disconnected, also on a slow machine.
    let padding = [0; 3_000];
    for n in 0..2 * GOSSIP_BYTES_WAITING_MAX / padding.len() {
        let message = [&n.to_be_bytes()[..], &padding].concat();
        one.say(&message);
        if n % 100 == 0 {
            two.hear(&message).await;
        }
    }
    one.say(b"last");
    two.hear(b"last").await;
    assert!(one.swarms.inner.counters.read().gossip_dropped > 0);
}

/// Unused connections would otherwise accumulate until the admission limit is reached.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unused_connection_is_closed() {
    let spare_after = Duration::from_millis(100);
    let mut one = Node::start_with(1, spare_after).await;
    let mut two = Node::start(2).await;
    one.join(&[]);
    two.join(&[&one]);
    one.neighbor().await;
    two.neighbor().await;
    sleep(2 * spare_after).await;
    assert!(one.has_connection(&two), "a neighbour is needed");
    two.swarms.leave(topic());
    let is_down = |input: &Input| matches!(input, Input::Neighbor { up: false, .. });
    one.until("a goodbye", is_down).await;
    let closed = async {
        while one.has_connection(&two) || two.has_connection(&one) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(LIMIT, closed).await.expect("it is closed");
}

/// Dropping this runtime kills its node without a clean shutdown.
fn life() -> Runtime {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(1).enable_all().build().unwrap()
}

/// Starts a node with a fixed key and joins through another.
async fn joined(through: EndpointId, at: SocketAddr) -> Node {
    let mut node = Node::start(2).await;
    let through = vec![(node_id(through), vec![at.to_string()])];
    node.swarms.join(topic(), SWARM, through);
    node.neighbor().await;
    node
}

/// case IR-03: a pending request from before the restart blocks the neighbour's join, so we join in
/// the other direction.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn case_ir_03_a_neighbor_is_one_again_after_a_restart() {
    let mut node = Node::start(1).await;
    node.join(&[]);
    let id = node.id();
    let at = node.address();
    let first = life();
    let old = first.spawn(joined(id, at)).await.unwrap();
    // The reply is a neighbour request, which stays pending.
    old.swarms
        .join_peers(topic(), vec![(node_id(id), Vec::new())]);
    old.say(b"one");
    node.hear(b"one").await;
    first.shutdown_background();

    let second = life();
    let new = second.spawn(joined(id, at)).await.unwrap();
    new.say(b"two");
    node.hear(b"two").await;
    second.shutdown_background();
}

/// Constant writes must not postpone rejoining, even with a peer that was unreachable.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_writes_all_the_time_joins_again() {
    let mut one = Node::start(1).await;
    let two = Node::start(2).await;
    // Its address is not known yet.
    one.swarms
        .join(topic(), SWARM, vec![(node_id(two.id()), Vec::new())]);
    let is_up = |input: &Input| matches!(input, Input::Neighbor { up: true, .. });
    let waiting = async {
        for n in 0_u32.. {
            one.say(&n.to_be_bytes());
            if n == 5 {
                two.join(&[]);
                one.bound.book.add_seen(node_id(two.id()), two.address());
            }
            let inputs = timeout(Duration::from_millis(100), one.inputs.recv()).await;
            if matches!(inputs, Ok(Some(input)) if is_up(&input)) {
                return;
            }
        }
    };
    timeout(LIMIT, waiting).await.expect("a neighbour");
}

/// What an engine says of a closed topic for which it has no roster.
fn audience_of_nobody() -> Audience {
    let first = osier_core::RecordHash::first_of(topic());
    let ticket =
        osier_core::Ticket::closed(first, osier_core::TopicSecret::from_bytes([5; 32]), "club")
            .unwrap();
    let (role, retention) = (osier_core::Role::Peer, osier_store::Retention::All);
    let record = crate::topic_record(&ticket, role, retention, osier_sync::Rule::default());
    let store = osier_store::Store::in_memory(osier_session::StoreId::from_bytes([1; 16])).unwrap();
    let setup = crate::topic::save(&store, secret(1).node_id(), None, &record).unwrap();
    let config = osier_sync::EngineConfig {
        secret: secret(1),
        seed: [1; 32],
        is_evictable: false,
        cache_bytes: crate::CACHE_BYTES_DEFAULT,
    };
    let now = crate::clock::Clock::start().now();
    let mut engine = osier_sync::Engine::new(config, now);
    engine.handle(now, Input::Open(Box::new(setup)));
    let audience = std::iter::from_fn(|| engine.poll()).find_map(|output| match output {
        osier_sync::Output::Audience(audience) => Some(audience),
        _ => None,
    });
    audience.unwrap()
}

/// `CLO-6`. The other node ignores its removal: it keeps its connection, and asks to be a neighbour again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_outside_the_audience_neither_hears_nor_is_heard() {
    let mut one = Node::start(1).await;
    let mut removed = Node::start(2).await;
    one.join(&[]);
    removed.join(&[&one]);
    one.neighbor().await;
    one.say(b"before");
    removed.hear(b"before").await;

    one.swarms.set_audience(audience_of_nobody());
    for round in 0..20 {
        removed.join(&[&one]);
        one.say(&[1, round]);
        removed.say(&[2, round]);
        sleep(Duration::from_millis(50)).await;
    }
    for node in [&mut one, &mut removed] {
        while let Ok(input) = node.inputs.try_recv() {
            assert!(!matches!(input, Input::Gossip { .. }), "{input:?}");
        }
    }
}

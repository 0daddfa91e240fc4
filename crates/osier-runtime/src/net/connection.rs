//! The pool of sync connections. Sessions with a peer share its newest live connection.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use iroh::endpoint::{Connection, ConnectionError};
use osier_core::NodeId;
use osier_session::CloseCode;
use osier_sync::Input;
use osier_task::sleep;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};

use super::{
    AddressBook, Probation, Protocol, SharedEndpoint, accept::ConnectionPermit,
    dial::accept_session, endpoint_id, heartbeat, node_id, transport::connect,
};
use crate::{
    driver_event::DriverEvent,
    limit::{ASKS_PER_CONNECTION_MAX, CONNECTIONS_PER_PEER_MAX, PROBE_TIMEOUT},
    net::NetContext,
};

const PROBE_STEP: Duration = Duration::from_millis(50);

/// The reason for closing a connection in favour of another with the same key (`IR-03`).
const REPLACED: &str = "replaced by a newer connection";

#[derive(Debug)]
pub(crate) struct Connections {
    endpoint: SharedEndpoint,
    book: AddressBook,
    net: Arc<NetContext>,
    peers: Mutex<BTreeMap<NodeId, Peer>>,
}

#[derive(Debug, Default)]
struct Peer {
    /// Oldest first. Simultaneous dials and peer restarts leave more than one.
    links: Vec<PooledConnection>,
    /// The dial in progress, shared by concurrent sessions.
    dial: Option<watch::Receiver<Option<Dialed>>>,
}

/// The error is a message for the user.
type Dialed = Result<Connection, String>;

#[derive(Debug, Clone)]
struct PooledConnection {
    connection: Connection,
    incoming: bool,
    probation: Probation,
}

impl Peer {
    /// The newest live connection.
    fn choose(&self) -> Option<Connection> {
        let link = self.links.iter().rev().find(|link| link.is_live())?;
        // We chose this peer, so it needs no proof even if it opened the connection.
        link.probation.pass(&link.connection);
        Some(link.connection.clone())
    }
}

impl PooledConnection {
    fn is_live(&self) -> bool {
        self.connection.close_reason().is_none()
    }

    fn close(&self, why: &'static str) {
        self.connection
            .close(CloseCode::Cancelled.get().into(), why.as_bytes());
    }
}

impl Connections {
    pub(crate) fn new(endpoint: SharedEndpoint, book: AddressBook, net: Arc<NetContext>) -> Self {
        Self {
            endpoint,
            book,
            net,
            peers: Mutex::default(),
        }
    }

    pub(crate) fn endpoint(&self) -> &SharedEndpoint {
        &self.endpoint
    }

    pub(crate) fn book(&self) -> &AddressBook {
        &self.book
    }

    pub(crate) fn net(&self) -> &Arc<NetContext> {
        &self.net
    }

    pub(super) fn is_any_open(&self) -> bool {
        let peers = self.peers.lock();
        peers
            .values()
            .flat_map(|peer| &peer.links)
            .any(PooledConnection::is_live)
    }

    pub(crate) fn connected_peers(&self) -> Vec<NodeId> {
        let peers = self.peers.lock();
        let connected = peers
            .iter()
            .filter(|(_, peer)| peer.links.iter().any(PooledConnection::is_live));
        connected.map(|(node, _)| *node).collect()
    }

    /// Returns the newest live connection to `peer`, dialling if there is none.
    pub(crate) async fn to(self: &Arc<Self>, peer: NodeId) -> Dialed {
        let mut dial = {
            let mut peers = self.peers.lock();
            let entry = peers.entry(peer).or_default();
            if let Some(connection) = entry.choose() {
                return Ok(connection);
            }
            // A closed channel means that the dial task died without a result.
            let under_way = entry.dial.clone().filter(|dial| dial.has_changed().is_ok());
            under_way.unwrap_or_else(|| {
                let (outcome, dial) = watch::channel(None);
                entry.dial = Some(dial.clone());
                let task = Arc::clone(self).dial(peer, outcome);
                self.net.tasks.spawn(task);
                dial
            })
        };
        let dialed = dial.wait_for(Option::is_some).await;
        let dialed = dialed.ok().and_then(|dialed| dialed.clone());
        let dialed = dialed.unwrap_or_else(|| Err("the dial failed".to_owned()));
        // A peer that has started meanwhile may have dialled this node.
        dialed.or_else(|cause| {
            self.peers
                .lock()
                .get(&peer)
                .and_then(Peer::choose)
                .ok_or(cause)
        })
    }

    async fn dial(self: Arc<Self>, peer: NodeId, outcome: watch::Sender<Option<Dialed>>) {
        let dialed = match endpoint_id(peer) {
            Some(id) => connect(&self.endpoint, id, Protocol::Sync).await,
            None => Err("the provider's id is not a valid public key".to_owned()),
        };
        match &dialed {
            Ok(connection) => {
                self.net.counters.connections_dialed.one();
                self.adopt(connection.clone(), None);
            }
            Err(_) => self.net.counters.dials_failed.one(),
        }
        if let Some(entry) = self.peers.lock().get_mut(&peer) {
            entry.dial = None;
        }
        self.forget_closed(peer);
        outcome.send_replace(Some(dialed));
    }

    /// Serves a new connection and prefers it from now on. Older ones are closed once known to be
    /// dead (`IR-03`). Only inbound connections have a `permit`.
    pub(crate) fn adopt(
        self: &Arc<Self>,
        connection: Connection,
        permit: Option<ConnectionPermit>,
    ) {
        let peer = node_id(connection.remote_id());
        let incoming = permit.is_some();
        let probation = if incoming {
            Probation::begin(&connection)
        } else {
            Probation::none()
        };
        let link = PooledConnection {
            connection: connection.clone(),
            incoming,
            probation: probation.clone(),
        };
        for older in self.insert(peer, link) {
            // A peer dials only when it has no live connection, so its previous one is dead.
            if incoming && older.incoming {
                self.replace(&older);
            } else {
                let this = Arc::clone(self);
                self.net.tasks.spawn(async move { this.probe(older).await });
            }
        }
        let this = Arc::clone(self);
        self.net.tasks.spawn(async move {
            this.serve(connection.clone(), probation).await;
            this.on_closed(peer, was_replaced(&connection)).await;
            drop(permit);
        });
    }

    pub(crate) async fn close_all(&self, code: CloseCode) {
        let links: Vec<_> = self
            .peers
            .lock()
            .values()
            .flat_map(|peer| peer.links.clone())
            .collect();
        for link in links {
            self.net.pacer.turn().await;
            link.connection.close(code.get().into(), b"shutting down");
        }
    }

    /// Adds a link and returns the older live ones.
    fn insert(&self, peer: NodeId, link: PooledConnection) -> Vec<PooledConnection> {
        let mut peers = self.peers.lock();
        let links = &mut peers.entry(peer).or_default().links;
        links.retain(PooledConnection::is_live);
        let older = links.clone();
        links.push(link);
        if links.len() > CONNECTIONS_PER_PEER_MAX {
            links.remove(0).close("too many connections");
        }
        older
    }

    /// Closes a superseded connection unless the peer responds on it. A live one may still carry
    /// sessions, and the peer may consider it the newest.
    async fn probe(&self, older: PooledConnection) {
        if !responds(&older.connection).await && older.is_live() {
            self.replace(&older);
        }
    }

    /// Whether `peer` responds now. The connection to a crashed peer stays open until it times out.
    pub(crate) async fn is_alive(self: &Arc<Self>, peer: NodeId) -> bool {
        match osier_task::timeout(PROBE_TIMEOUT, self.to(peer)).await {
            Ok(Ok(connection)) => responds(&connection).await,
            _ => false,
        }
    }

    fn replace(&self, older: &PooledConnection) {
        self.net.counters.connections_replaced.one();
        older.close(REPLACED);
    }

    /// Accepts streams until the connection closes.
    async fn serve(&self, connection: Connection, probation: Probation) {
        let streams = async {
            let asks = Arc::new(Semaphore::new(ASKS_PER_CONNECTION_MAX));
            while let Ok(permit) = Arc::clone(&asks).acquire_owned().await
                && let Ok(stream) = connection.accept_bi().await
            {
                let connection = connection.clone();
                let probation = probation.clone();
                let net = Arc::clone(&self.net);
                let relays = self.book.relays().clone();
                let ask = accept_session(net, relays, connection, probation, (stream, permit));
                self.net.sessions.spawn(ask);
            }
        };
        tokio::select! {
            () = streams => {}
            () = heartbeat(&connection, &probation, || self.peers.lock().len()) => {
                connection.close(CloseCode::Silent.get().into(), b"silent");
            }
            () = probation.failed() => {
                self.net.counters.connections_unproven.one();
                connection.close(CloseCode::Silent.get().into(), b"no topic in common");
            }
            () = self.net.closing.cancelled() => {
                connection.closed().await;
            }
        }
    }

    /// Tells the driver whether a connection to `peer` remains.
    async fn on_closed(&self, peer: NodeId, was_replaced: bool) {
        let to_driver = &self.net.to_driver;
        if !self.forget_closed(peer) {
            let _ = to_driver
                .send(DriverEvent::Input(Input::Reconnected { peer }))
                .await;
            return;
        }
        let _ = to_driver
            .send(DriverEvent::Input(Input::PeerLost { peer }))
            .await;
        // The newer connection is not this process's, or it would be among the live ones.
        if was_replaced {
            let _ = to_driver
                .send(DriverEvent::Input(Input::Replaced { peer }))
                .await;
        }
    }

    /// Returns whether no live connection remains.
    fn forget_closed(&self, peer: NodeId) -> bool {
        let mut peers = self.peers.lock();
        let Some(entry) = peers.get_mut(&peer) else {
            return true;
        };
        entry.links.retain(PooledConnection::is_live);
        let gone = entry.links.is_empty();
        if gone && entry.dial.is_none() {
            peers.remove(&peer);
        }
        gone
    }
}

/// Sends an empty datagram, which the peer's QUIC stack acknowledges.
async fn responds(connection: &Connection) -> bool {
    let before = connection.stats().udp_rx.datagrams;
    if connection.send_datagram(Bytes::new()).is_err() {
        // A peer that takes no datagrams cannot be probed.
        return connection.close_reason().is_none();
    }
    for _ in 0..PROBE_TIMEOUT.as_millis() / PROBE_STEP.as_millis() {
        sleep(PROBE_STEP).await;
        if connection.close_reason().is_some() {
            return false;
        }
        if connection.stats().udp_rx.datagrams > before {
            return true;
        }
    }
    false
}

/// Whether the peer has closed the connection in favour of another.
fn was_replaced(connection: &Connection) -> bool {
    match connection.close_reason() {
        Some(ConnectionError::ApplicationClosed(close)) => close.reason == REPLACED,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::secret;
    use osier_session::StoreId;
    use osier_store::Store;
    use tokio::sync::mpsc;

    use super::*;
    use crate::{
        clock::Clock,
        config::NodeConfig,
        metric::SharedCounters,
        net::{Bound, bind},
    };

    /// Anybody in a topic can name providers that do not exist.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_peer_that_cannot_be_reached_is_dialed_once_and_forgotten() {
        let Bound { endpoint, book, .. } = bind(&NodeConfig::new(secret(1))).await.unwrap();
        let store = Store::in_memory(StoreId::from_bytes([1; 16])).unwrap();
        let (to_driver, _taken) = mpsc::channel(1);
        let counters = SharedCounters::default();
        let net = NetContext::new(
            secret(1),
            Arc::new(store),
            Clock::start(),
            counters,
            to_driver,
            mpsc::channel(1).0,
        );
        let connections = Arc::new(Connections::new(endpoint, book, Arc::new(net)));
        let peer = secret(2).node_id();
        let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        connections
            .book
            .add_seen(peer, silent.local_addr().unwrap());
        let dials = futures_util::future::join_all((0..10).map(|_| connections.to(peer))).await;
        assert!(dials.iter().all(Result::is_err));
        assert_eq!(connections.net.counters.read().dials_failed, 1);
        assert!(connections.peers.lock().is_empty());
    }
}

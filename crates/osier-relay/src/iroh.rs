//! The built-in iroh relay, which forwards packets between nodes that cannot connect directly.
//!
//! The handshake, the frames and the forwarding are iroh-relay's. Its `RelayService` is not used,
//! because that has no timeout between the upgrade and the authentication, cannot count connections
//! per address, and would throttle this node's own connection like any other.
//!
//! | module | purpose |
//! | --- | --- |
//! | `settings` | who may use the relay, and how much |
//! | `http` | the routes `/relay` and `/ping`, and admission |
//! | `link` | one client's WebSocket, and its share of the bandwidth |

mod http;
mod link;
mod settings;

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use iroh_relay::{
    KeyCache,
    server::{Metrics, clients::Clients, streams::Bucket},
};
use osier::NodeId;
use parking_lot::Mutex;
use strum::{EnumCount, IntoEnumIterator};
use tokio::{net::TcpListener, sync::watch, time::timeout};
use tokio_util::{
    sync::{CancellationToken, DropGuard},
    task::TaskTracker,
};

use self::http::{Entrance, Port};
pub use self::settings::{IrohAccess, IrohSettings};
use crate::{
    limit,
    server::{accept, connection_limiter::ConnectionLimiter},
};

/// A running iroh relay. Its clones share it, and it stops accepting when the last is dropped.
#[derive(Debug, Clone)]
pub struct IrohRelay {
    shared: Arc<Shared>,
    local: SocketAddr,
    _stop: Arc<DropGuard>,
}

#[derive(Debug)]
struct Shared {
    settings: watch::Sender<IrohSettings>,
    /// The node that serves the relay. `None` until it is open.
    own_id: watch::Sender<Option<NodeId>>,
    /// Cancelled when that node has connected for the first time.
    own_connected: CancellationToken,
    clients: Clients,
    keys: KeyCache,
    metrics: Arc<Metrics>,
    limiter: Arc<ConnectionLimiter>,
    /// The bandwidth that all other nodes share. `None` is unlimited.
    bandwidth: Mutex<Option<Bucket>>,
    refusals: [RefusalCount; Refusal::COUNT],
    throttled: AtomicU64,
    tasks: TaskTracker,
    stop: CancellationToken,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumCount, strum::EnumIter, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
enum Refusal {
    Connections,
    ConnectionsPerIp,
    NotListed,
}

#[derive(Debug, Default)]
struct RefusalCount {
    total: AtomicU64,
    warned: Mutex<Option<Instant>>,
}

/// The counters of an [`IrohRelay`], since it started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IrohFigures {
    /// Open connections, without that of the serving node.
    pub connections: u64,
    pub bytes_forwarded: u64,
    /// How often a connection had to wait for bandwidth.
    pub throttled: u64,
    /// Refused connections, by reason.
    pub refused: Vec<(&'static str, u64)>,
}

impl IrohRelay {
    /// Starts the relay, at first only for its own node, on a loopback port.
    ///
    /// That node has a port of its own because it may be unable to reach its public URL, and so that
    /// no number of clients can lock it out.
    pub async fn start(settings: IrohSettings) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let stop = CancellationToken::new();
        let shared = Arc::new(Shared {
            limiter: ConnectionLimiter::new(
                settings.connections_max,
                settings.connections_per_ip_max,
            ),
            bandwidth: Mutex::new(link::bucket(settings.total_bytes_per_s)),
            settings: watch::Sender::new(settings),
            own_id: watch::Sender::new(None),
            own_connected: CancellationToken::new(),
            clients: Clients::default(),
            keys: KeyCache::new(limit::IROH_KEYS_CACHED_MAX),
            metrics: Arc::default(),
            refusals: Default::default(),
            throttled: AtomicU64::new(0),
            tasks: TaskTracker::new(),
            stop: stop.clone(),
        });
        let relay = Self {
            shared,
            local: listener.local_addr()?,
            _stop: Arc::new(stop.drop_guard()),
        };
        relay.accept(listener, Entrance::Own);
        Ok(relay)
    }

    /// The URL at which the serving node connects. It admits no other node.
    pub fn local_url(&self) -> String {
        format!("http://{}/", self.local)
    }

    /// Names the serving node, and waits until it has connected. Returns false if it has not
    /// within a few seconds; it then keeps trying.
    pub async fn admit_own(&self, node: NodeId) -> bool {
        self.shared.own_id.send_replace(Some(node));
        let connected = self.shared.own_connected.cancelled();
        let connected = timeout(limit::IROH_OWN_CONNECT_TIMEOUT, connected).await;
        connected.is_ok()
    }

    /// Serves other nodes on a port that has no Nostr relay. To share the Nostr relay's port, use
    /// [`crate::Attached::serve_on`].
    pub fn serve_on(&self, listener: TcpListener) {
        self.accept(listener, Entrance::Public);
    }

    fn accept(&self, listener: TcpListener, entrance: Entrance) {
        let port = Port::new(Arc::clone(&self.shared), entrance);
        let stop = self.shared.stop.clone();
        self.shared.tasks.spawn(accept::run(listener, port, stop));
    }

    /// Applies settings to new and open connections. A node that has lost access is disconnected
    /// before another packet is forwarded for it. Connections beyond the new limits stay open.
    pub fn reconfigure(&self, settings: IrohSettings) {
        let shared = &self.shared;
        shared
            .limiter
            .resize(settings.connections_max, settings.connections_per_ip_max);
        *shared.bandwidth.lock() = link::bucket(settings.total_bytes_per_s);
        shared.settings.send_replace(settings);
    }

    pub fn figures(&self) -> IrohFigures {
        let shared = &self.shared;
        let refused = Refusal::iter().map(|refusal| {
            let count = &shared.refusals[refusal as usize];
            (refusal.into(), count.total.load(Ordering::Relaxed))
        });
        IrohFigures {
            connections: shared.limiter.open() as u64,
            bytes_forwarded: shared.metrics.bytes_sent.get(),
            throttled: shared.throttled.load(Ordering::Relaxed),
            refused: refused.collect(),
        }
    }

    /// Closes the ports and all connections, within a few seconds.
    pub async fn shutdown(&self) {
        let shared = &self.shared;
        shared.stop.cancel();
        shared.tasks.close();
        let closed = async {
            // Handshakes end first, so that no client registers afterwards.
            shared.tasks.wait().await;
            shared.clients.shutdown().await;
        };
        // A client that does not read must not delay the shutdown.
        let _ = timeout(limit::CLOSE_TIMEOUT, closed).await;
    }
}

impl Shared {
    /// Counts a refusal, and logs at most one of each kind a minute.
    fn count_refusal(&self, refusal: Refusal, who: &dyn std::fmt::Display) {
        let count = &self.refusals[refusal as usize];
        let total = count.total.fetch_add(1, Ordering::Relaxed) + 1;
        if accept::is_due(&mut count.warned.lock()) {
            tracing::warn!(total, "the iroh relay refused {who}: {}", refusal.text());
        }
    }
}

impl Refusal {
    /// For both the client and the operator.
    fn text(self) -> &'static str {
        match self {
            Self::Connections => "too many connections (iroh_relay.connections_max)",
            Self::ConnectionsPerIp => {
                "too many connections from this address (iroh_relay.connections_per_ip_max)"
            }
            Self::NotListed => "its operator has not listed this node in iroh_relay.nodes",
        }
    }
}

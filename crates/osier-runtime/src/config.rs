//! Network settings. With the defaults, a node contacts no outside service.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use osier_core::{NodeId, NodeSecret};

/// Enough for the newest thousand messages of 50 channels, and far below a browser's quota.
pub const CACHE_BYTES_DEFAULT: u64 = 32 * 1024 * 1024;

#[derive(Debug, Clone)]
pub struct NodeConfig {
    pub secret: NodeSecret,
    /// The UDP address for peers. Port 0 picks a free port.
    pub listen: SocketAddr,
    /// External addresses that the node cannot discover itself, such as a forwarded port.
    pub announce: Vec<SocketAddr>,
    pub discovery: Discovery,
    /// Whether it dials nobody.
    pub is_isolated: bool,
    /// Whether its store may be deleted without notice, as a browser's may.
    pub is_evictable: bool,
    /// The bytes of entries that all caches of a light node share.
    pub cache_bytes: u64,
    /// The bytes of entries beyond which a topic takes no more messages.
    pub topic_bytes_max: Option<u64>,
}

impl NodeConfig {
    /// Listens on a free loopback port.
    pub fn new(secret: NodeSecret) -> Self {
        Self {
            secret,
            listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            announce: Vec::new(),
            discovery: Discovery::default(),
            is_isolated: false,
            is_evictable: false,
            cache_bytes: CACHE_BYTES_DEFAULT,
            topic_bytes_max: None,
        }
    }

    #[must_use]
    pub fn listen(mut self, listen: SocketAddr) -> Self {
        self.listen = listen;
        self
    }

    #[must_use]
    pub fn announce(mut self, addresses: impl IntoIterator<Item = SocketAddr>) -> Self {
        self.announce = addresses.into_iter().collect();
        self
    }

    #[must_use]
    pub fn discovery(mut self, discovery: Discovery) -> Self {
        self.discovery = discovery;
        self
    }

    #[must_use]
    pub fn isolated(mut self, is_isolated: bool) -> Self {
        self.is_isolated = is_isolated;
        self
    }

    #[must_use]
    pub fn evictable(mut self, is_evictable: bool) -> Self {
        self.is_evictable = is_evictable;
        self
    }

    #[must_use]
    pub fn cache_bytes(mut self, bytes: u64) -> Self {
        self.cache_bytes = bytes;
        self
    }

    #[must_use]
    pub fn topic_bytes_max(mut self, bytes: Option<u64>) -> Self {
        self.topic_bytes_max = bytes;
        self
    }

    pub fn uses_mdns(&self) -> bool {
        self.discovery
            .mdns
            .unwrap_or(!self.listen.ip().is_loopback())
    }
}

/// How other nodes are found. Beyond the local network, only what is set here is contacted.
#[derive(Debug, Clone, Default)]
pub struct Discovery {
    /// Whether to use multicast DNS. Defaults to on unless the node is bound to loopback.
    pub mdns: Option<bool>,
    /// Static peer addresses: `ip:port`, or a relay's URL.
    pub addresses: Vec<(NodeId, String)>,
    /// URLs of iroh relays, used when no direct path exists. With any, the node also dials
    /// other nodes through their relays.
    pub relays: Vec<String>,
    /// Use the relays that the tickets of all topics name.
    pub ticket_relays: bool,
    pub own_relay: Option<OwnRelay>,
    /// Publish the node's home relay, if it has one, to n0's public DNS, and look up peers there.
    pub dns: bool,
    /// Ask the router to forward a port (`UPnP`, `NAT-PMP`, `PCP`).
    pub port_mapping: bool,
    /// The URL of an HTTP proxy through which iroh relays are reached.
    pub proxy: Option<String>,
    /// A PEM file with further authorities that may certify an iroh relay.
    pub ca_file: Option<std::path::PathBuf>,
}

/// An iroh relay that the node's own program serves.
#[derive(Debug, Clone)]
pub struct OwnRelay {
    /// What other nodes are told.
    pub public_url: String,
    /// Where this node connects.
    pub local_url: String,
}

impl Discovery {
    /// DNS names nothing but relays, and only a node with configured ones contacts those of others.
    #[cfg(not(target_family = "wasm"))]
    pub(crate) fn uses_dns(&self) -> bool {
        self.dns && !self.relays.is_empty()
    }
}

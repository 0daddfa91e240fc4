//! Connections and streams: how sessions reach other nodes.
//!
//! | module | what it holds |
//! | --- | --- |
//! | `endpoint`, `transport` | binding iroh's endpoint; dialling and QUIC limits |
//! | `tls` | the algorithms of connections |
//! | `relay_access` | a proxy and further authorities for iroh relays |
//! | `shared`, `outage` | replacing the endpoint when its relay is back after a long outage |
//! | `congestion` | how much a connection may have in flight |
//! | `address`, `local_network`, `own` | the addresses of peers, and those that this node advertises |
//! | `relays` | which iroh relays this node contacts |
//! | `accept`, `connection`, `heartbeat` | inbound admission, the connection pool, keep-alives |
//! | `dial`, `session`, `stream` | starting a session, running it, and framing its messages |
//! | `bucket` | a read of a bucket, which is reported like a session |
//! | `hosting` | asking a server to keep a closed space, and being asked |
//! | `pacer` | spreading out what goes to many peers at once |
//! | `backlog` | slowing downloads while offloading lags |
//! | `reporter`, `context` | the way back to the driver, and the state that tasks share |

mod accept;
mod address;
mod backlog;
mod bucket;
mod congestion;
mod connection;
mod context;
mod dial;
mod endpoint;
mod heartbeat;
mod hosting;
#[cfg(feature = "mdns")]
mod local_network;
mod outage;
mod own;
mod pacer;
#[cfg_attr(target_family = "wasm", path = "net/browser_relay_access.rs")]
mod relay_access;
mod relays;
mod reporter;
mod session;
mod shared;
#[cfg_attr(target_family = "wasm", path = "net/no_socket.rs")]
mod socket;
mod stream;
#[cfg_attr(target_family = "wasm", path = "net/browser_tls.rs")]
mod tls;
mod transport;

pub(crate) use accept::{Acceptor, Decision, SessionRequest};
pub(crate) use address::{AddressBook, is_local, retain_dialable};
pub(crate) use bucket::read_bucket;
pub use bucket::{BucketContents, BucketSource, EntryStream};
pub(crate) use connection::Connections;
pub(crate) use context::NetContext;
pub(crate) use dial::open_session;
pub(crate) use endpoint::{Bound, bind};
pub(crate) use heartbeat::{heartbeat, shared_tick};
pub use hosting::HostAsk;
pub(crate) use hosting::ask_to_host;
pub(crate) use outage::watch_outages;
pub(crate) use own::OwnAddresses;
pub use relays::RelayUse;
pub(crate) use relays::Relays;
pub(crate) use session::SessionCommand;
pub(crate) use shared::SharedEndpoint;
pub(crate) use transport::{GOSSIP_ALPN, Probation, Protocol, connect, reached};

/// `SES-1`.
pub(crate) const SYNC_ALPN: &[u8] = b"osier/sync/1";

/// TLS exporter label for the channel binding.
const BINDING_LABEL: &[u8] = b"osier sync v1";

/// The channel binding: a secret of this connection, which stops proofs from being replayed.
fn binding(connection: &iroh::endpoint::Connection) -> Result<[u8; 32], String> {
    let mut binding = [0; 32];
    connection
        .export_keying_material(&mut binding, BINDING_LABEL, b"")
        .map_err(|_| "cannot export keying material from the connection".to_owned())?;
    Ok(binding)
}

/// Returns `None` if the id is not a valid public key.
pub(crate) fn endpoint_id(node: osier_core::NodeId) -> Option<iroh::EndpointId> {
    iroh::EndpointId::from_bytes(node.as_bytes()).ok()
}

pub(crate) fn node_id(endpoint: iroh::EndpointId) -> osier_core::NodeId {
    osier_core::NodeId::from_bytes(*endpoint.as_bytes())
}

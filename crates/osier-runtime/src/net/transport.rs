//! Dialling, and QUIC limits per protocol.
//!
//! QUIC credit cannot be revoked, so an inbound connection starts with little and gets the rest
//! once the peer proves that it shares a topic.

use std::{
    panic::AssertUnwindSafe,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use futures_util::FutureExt;
use iroh::{
    Endpoint, EndpointId, TransportAddr,
    endpoint::{
        ConnectOptions, Connection, IdleTimeout, QuicTransportConfig, QuicTransportConfigBuilder,
    },
};
use osier_core::TopicId;
use osier_sync::Input;
use osier_task::{sleep, timeout};

use super::{Relays, SYNC_ALPN, SharedEndpoint, congestion::DelayLimitedCubic};
use crate::limit::{
    CONNECTION_IDLE, DIAL_TIMEOUT, GOSSIP_STREAMS_PER_CONNECTION_MAX, GOSSIP_WINDOW_BYTES,
    KEEP_ALIVE, PROOF_TIMEOUT, STREAMS_PER_CONNECTION_MAX, SYNC_WINDOW_BYTES, UNPROVEN_STREAMS_MAX,
    UNPROVEN_WINDOW_BYTES,
};

/// Matches iroh-gossip.
pub(crate) const GOSSIP_ALPN: &[u8] = b"/iroh-gossip/1";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    /// One bidirectional stream per session.
    Sync,
    /// One unidirectional stream per topic.
    Gossip,
}

impl Protocol {
    pub(crate) fn of(connection: &Connection) -> Self {
        if connection.alpn() == SYNC_ALPN {
            Self::Sync
        } else {
            Self::Gossip
        }
    }

    fn alpn(self) -> &'static [u8] {
        match self {
            Self::Sync => SYNC_ALPN,
            Self::Gossip => GOSSIP_ALPN,
        }
    }

    /// The peer's limits for (bidirectional, unidirectional) streams.
    fn streams(self) -> (u32, u32) {
        match self {
            Self::Sync => (STREAMS_PER_CONNECTION_MAX, 0),
            Self::Gossip => (0, GOSSIP_STREAMS_PER_CONNECTION_MAX),
        }
    }

    pub(super) const fn window(self) -> u32 {
        match self {
            Self::Sync => SYNC_WINDOW_BYTES,
            Self::Gossip => GOSSIP_WINDOW_BYTES,
        }
    }

    fn dialed(self) -> QuicTransportConfig {
        let (bidi, uni) = self.streams();
        let config = base().receive_window(self.window().into());
        config
            .max_concurrent_bidi_streams(bidi.into())
            .max_concurrent_uni_streams(uni.into())
            .build()
    }
}

/// Limits for inbound connections, whose protocol is unknown until after the handshake.
pub(super) fn accepted() -> QuicTransportConfig {
    base()
        .receive_window(UNPROVEN_WINDOW_BYTES.into())
        .max_concurrent_bidi_streams(UNPROVEN_STREAMS_MAX.into())
        .max_concurrent_uni_streams(0_u32.into())
        .build()
}

/// The stream window stays at its default of 1.25 MB: larger ones lose slow readers.
fn base() -> QuicTransportConfigBuilder {
    let idle = IdleTimeout::try_from(CONNECTION_IDLE).expect("ten seconds fit");
    QuicTransportConfig::builder()
        .congestion_controller_factory(Arc::new(DelayLimitedCubic))
        .send_window(SYNC_WINDOW_BYTES.into())
        .keep_alive_interval(KEEP_ALIVE)
        .max_idle_timeout(Some(idle))
}

/// The error is a message for the user.
pub(crate) async fn connect(
    endpoint: &SharedEndpoint,
    peer: EndpointId,
    protocol: Protocol,
) -> Result<Connection, String> {
    let dialed = endpoint
        .with(|current| connect_from(current, peer, protocol))
        .await;
    dialed.unwrap_or_else(|| Err("this node has lost its socket".to_owned()))
}

async fn connect_from(
    endpoint: Endpoint,
    peer: EndpointId,
    protocol: Protocol,
) -> Result<Connection, String> {
    let options = ConnectOptions::new().with_transport_config(protocol.dialed());
    let connect = async {
        let connecting = endpoint.connect_with_opts(peer, protocol.alpn(), options);
        let connecting = connecting.await.map_err(|error| format!("{error:#}"))?;
        connecting.await.map_err(|error| format!("{error:#}"))
    };
    // A panic in iroh must still produce a result for those waiting on the dial.
    let connect = AssertUnwindSafe(connect).catch_unwind();
    match timeout(DIAL_TIMEOUT, connect).await {
        Ok(Ok(Ok(connection))) => Ok(connection),
        Ok(Ok(Err(cause))) => Err(format!("cannot connect: {cause}")),
        Ok(Err(_)) => Err("cannot connect: iroh failed unexpectedly".to_owned()),
        Err(_) => Err(format!("no answer for {DIAL_TIMEOUT:?}")),
    }
}

/// The peer's working address.
pub(crate) fn address_of(connection: &Connection, relays: &Relays) -> Option<String> {
    let paths = connection.paths();
    let in_use = paths.iter().find(iroh::endpoint::Path::is_selected);
    let address = match in_use.or_else(|| paths.iter().next())?.remote_addr() {
        TransportAddr::Ip(address) => address.to_string(),
        TransportAddr::Relay(url) => relays.public(url).to_string(),
        _ => return None,
    };
    Some(address)
}

/// Builds the event that reports a topic member's working address.
pub(crate) fn reached(topic: TopicId, connection: &Connection, relays: &Relays) -> Option<Input> {
    let address = address_of(connection, relays)?;
    let peer = super::node_id(connection.remote_id());
    Some(Input::Reached {
        topic,
        peer,
        address,
    })
}

/// Shared flag: whether a connection's peer has proven that it shares a topic.
#[derive(Debug, Clone)]
pub(crate) struct Probation {
    passed: Arc<AtomicBool>,
}

impl Probation {
    /// For inbound connections. The peer has [`PROOF_TIMEOUT`].
    pub(crate) fn begin(connection: &Connection) -> Self {
        if Protocol::of(connection) == Protocol::Gossip {
            connection.set_max_concurrent_uni_streams(UNPROVEN_STREAMS_MAX.into());
        }
        Self {
            passed: Arc::new(AtomicBool::new(false)),
        }
    }

    /// For outbound connections, which need no proof.
    pub(crate) fn none() -> Self {
        Self {
            passed: Arc::new(AtomicBool::new(true)),
        }
    }

    /// Records the proof and grants the protocol's full credit.
    pub(crate) fn pass(&self, connection: &Connection) {
        if self.passed.swap(true, Ordering::Relaxed) {
            return;
        }
        let protocol = Protocol::of(connection);
        let (bidi, uni) = protocol.streams();
        connection.set_receive_window(protocol.window().into());
        if bidi > 0 {
            connection.set_max_concurrent_bi_streams(bidi.into());
        }
        if uni > 0 {
            connection.set_max_concurrent_uni_streams(uni.into());
        }
    }

    pub(super) fn has_passed(&self) -> bool {
        self.passed.load(Ordering::Relaxed)
    }

    /// Resolves only if the time limit passes without a proof.
    pub(crate) async fn failed(&self) {
        if !self.has_passed() {
            sleep(PROOF_TIMEOUT).await;
        }
        if self.has_passed() {
            std::future::pending::<()>().await;
        }
    }
}

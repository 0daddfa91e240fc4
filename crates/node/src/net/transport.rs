//! Connections by protocol: what QUIC lets the other end do, and how one is opened.
//!
//! QUIC credit can be raised and never taken back, so an accepted connection starts with little, and
//! gets the rest when its other end has proven that it shares a topic with this node.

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
use tokio::time::{sleep, timeout};

use super::SYNC_ALPN;
use crate::{
    driver_event::DriverEvent,
    limit::{
        CONNECTION_IDLE, CONNECTION_WINDOW_BYTES, DIAL_WITHIN, GOSSIP_STREAMS_PER_CONNECTION_MAX,
        KEEP_ALIVE, PROOF_WITHIN, STREAMS_PER_CONNECTION_MAX, UNPROVEN_STREAMS_MAX,
        UNPROVEN_WINDOW_BYTES,
    },
};

/// The protocol of gossip; the number is iroh-gossip's.
pub(crate) const GOSSIP_ALPN: &[u8] = b"/iroh-gossip/1";

/// What a connection is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    /// Sessions: a stream in both directions for each.
    Sync,
    /// Gossip: a stream in one direction for each topic.
    Gossip,
}

impl Protocol {
    /// The protocol that a connection was made for.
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

    /// Streams in both directions and in one that the other end may have open.
    fn streams(self) -> (u32, u32) {
        match self {
            Self::Sync => (STREAMS_PER_CONNECTION_MAX, 0),
            Self::Gossip => (0, GOSSIP_STREAMS_PER_CONNECTION_MAX),
        }
    }

    /// For a connection that this node opens.
    fn dialed(self) -> QuicTransportConfig {
        let (both, one) = self.streams();
        let config = base().receive_window(CONNECTION_WINDOW_BYTES.into());
        config
            .max_concurrent_bidi_streams(both.into())
            .max_concurrent_uni_streams(one.into())
            .build()
    }
}

/// For a connection that others open. Its protocol is known only after the handshake.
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
        .keep_alive_interval(KEEP_ALIVE)
        .max_idle_timeout(Some(idle))
}

/// Opens a connection. An error is for people.
pub(crate) async fn connect(
    endpoint: &Endpoint,
    peer: EndpointId,
    protocol: Protocol,
) -> Result<Connection, String> {
    let options = ConnectOptions::new().with_transport_config(protocol.dialed());
    let connect = async {
        let connecting = endpoint.connect_with_opts(peer, protocol.alpn(), options);
        let connecting = connecting.await.map_err(|error| format!("{error:#}"))?;
        connecting.await.map_err(|error| format!("{error:#}"))
    };
    // Whoever waits for a dial would wait for ever if it ended without an outcome.
    let connect = AssertUnwindSafe(connect).catch_unwind();
    match timeout(DIAL_WITHIN, connect).await {
        Ok(Ok(Ok(connection))) => Ok(connection),
        Ok(Ok(Err(cause))) => Err(format!("cannot connect: {cause}")),
        Ok(Err(_)) => Err("cannot connect: iroh has failed".to_owned()),
        Err(_) => Err(format!("no answer to a dial for {DIAL_WITHIN:?}")),
    }
}

/// News for the driver of where a connection reaches a member of a topic.
pub(crate) fn reached(topic: TopicId, connection: &Connection) -> Option<DriverEvent> {
    let paths = connection.paths();
    let in_use = paths.iter().find(iroh::endpoint::Path::is_selected);
    let address = match in_use.or_else(|| paths.iter().next())?.remote_addr() {
        TransportAddr::Ip(address) => address.to_string(),
        TransportAddr::Relay(url) => url.to_string(),
        _ => return None,
    };
    let peer = super::node_id(connection.remote_id());
    Some(DriverEvent::Reached {
        topic,
        peer,
        address,
    })
}

/// Whether the other end of a connection has proven that it shares a topic with this node. Clones
/// share the answer.
#[derive(Debug, Clone)]
pub(crate) struct Probation {
    passed: Arc<AtomicBool>,
}

impl Probation {
    /// For a connection that a peer has opened: it has [`PROOF_WITHIN`] to prove it.
    pub(crate) fn begin(connection: &Connection) -> Self {
        if Protocol::of(connection) == Protocol::Gossip {
            connection.set_max_concurrent_uni_streams(UNPROVEN_STREAMS_MAX.into());
        }
        Self {
            passed: Arc::new(AtomicBool::new(false)),
        }
    }

    /// For a connection that this node has opened: it has chosen whom to reach.
    pub(crate) fn none() -> Self {
        Self {
            passed: Arc::new(AtomicBool::new(true)),
        }
    }

    /// It has: the connection gets the credit of its protocol.
    pub(crate) fn pass(&self, connection: &Connection) {
        if self.passed.swap(true, Ordering::Relaxed) {
            return;
        }
        let (both, one) = Protocol::of(connection).streams();
        connection.set_receive_window(CONNECTION_WINDOW_BYTES.into());
        if both > 0 {
            connection.set_max_concurrent_bi_streams(both.into());
        }
        if one > 0 {
            connection.set_max_concurrent_uni_streams(one.into());
        }
    }

    /// Done when the time is over without a proof; never with one.
    pub(crate) async fn failed(&self) {
        if !self.passed.load(Ordering::Relaxed) {
            sleep(PROOF_WITHIN).await;
        }
        if self.passed.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
    }
}

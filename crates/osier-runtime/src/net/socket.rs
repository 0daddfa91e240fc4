//! The endpoint's UDP sockets, and the ways in which peers find them. `no_socket` takes its place in a
//! browser.

use std::{
    io::{self, ErrorKind},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::LazyLock,
};

use iroh::{
    Endpoint,
    address_lookup::{DnsAddressLookup, PkarrPublisher, PkarrResolver},
    endpoint::{BindOpts, Builder, PortmapperConfig},
};
use tokio::runtime::{self, Runtime};

use crate::{config::NodeConfig, limit::SOCKET_CHECKED_EVERY};

/// Runs the endpoint's own tasks, but not its connections, on a node that serves a relay.
///
/// One task empties iroh's queue of relayed packets. Among a thousand connections its turn would come
/// too seldom. The queue does not recover from that: a connection whose packet was dropped is given
/// the next free place, and keeps it unused until it retransmits.
static PACKET_THREAD: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    let mut thread = runtime::Builder::new_multi_thread();
    thread
        .worker_threads(1)
        .thread_name("osier-packets")
        .enable_all()
        .build()
});

pub(super) async fn bind(builder: Builder, config: &NodeConfig) -> Result<Endpoint, String> {
    let binding = Box::pin(configure(builder, config)?.bind());
    let bound = if config.discovery.own_relay.is_some() {
        let thread = PACKET_THREAD.as_ref().map_err(ToString::to_string)?;
        thread
            .spawn(binding)
            .await
            .map_err(|error| error.to_string())?
    } else {
        binding.await
    };
    bound.map_err(|error| format!("{error:#}"))
}

fn configure(mut builder: Builder, config: &NodeConfig) -> Result<Builder, String> {
    let port_mapping = if config.discovery.port_mapping {
        PortmapperConfig::default()
    } else {
        PortmapperConfig::Disabled
    };
    builder = builder.portmapper_config(port_mapping);
    for address in &config.announce {
        builder = builder.external_addr(*address);
    }
    if config.discovery.uses_dns() {
        builder = builder
            .address_lookup(PkarrPublisher::n0_dns())
            .address_lookup(PkarrResolver::n0_dns())
            .address_lookup(DnsAddressLookup::n0_dns());
    }
    listen(builder, config.listen)
}

pub(super) fn bound(endpoint: &Endpoint) -> Vec<SocketAddr> {
    endpoint.bound_sockets()
}

/// Resolves once all of the endpoint's sockets have failed. iroh would not end the endpoint for that,
/// because its transport for relays still works, even without a relay.
pub(super) async fn lost(endpoint: &Endpoint) {
    // iroh closes and binds its sockets when the network changes, so one look is not enough.
    let mut was_lost = false;
    loop {
        osier_task::sleep(SOCKET_CHECKED_EVERY).await;
        let is_lost = bound(endpoint).into_iter().all(has_failed);
        if is_lost && was_lost {
            return;
        }
        was_lost = is_lost;
    }
}

/// A socket that works keeps its port in use.
fn has_failed(socket: SocketAddr) -> bool {
    match UdpSocket::bind(socket) {
        Ok(_) => true,
        Err(error) => error.kind() == ErrorKind::AddrNotAvailable,
    }
}

/// An unspecified address binds both IP families. The second is optional, as the host may lack it.
fn listen(builder: Builder, at: SocketAddr) -> Result<Builder, String> {
    let builder = builder.clear_ip_transports().bind_addr(at);
    let builder = builder.map_err(|error| error.to_string())?;
    if !at.ip().is_unspecified() {
        return Ok(builder);
    }
    let other: IpAddr = match at {
        SocketAddr::V4(_) => Ipv6Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv4Addr::UNSPECIFIED.into(),
    };
    let is_optional = BindOpts::default().set_is_required(false);
    let other = SocketAddr::new(other, at.port());
    let builder = builder.bind_addr_with_opts(other, is_optional);
    builder.map_err(|error| error.to_string())
}

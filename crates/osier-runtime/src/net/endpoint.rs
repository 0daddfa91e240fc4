//! Binds iroh's endpoint so that it contacts only what is configured.

use std::{
    borrow::Cow,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use iroh::{
    Endpoint, NetReportConfig, RelayMode, SecretKey, TransportAddr,
    address_lookup::{AddrFilter, DnsAddressLookup, PkarrPublisher, PkarrResolver},
    endpoint::{BindOpts, Builder, PortmapperConfig, presets},
};

use super::{AddressBook, GOSSIP_ALPN, OwnAddresses, Relays, SYNC_ALPN, transport::accepted};
use crate::{config::NodeConfig, error::NodeError};

#[derive(Debug)]
pub(crate) struct Bound {
    pub(crate) endpoint: Endpoint,
    pub(crate) book: AddressBook,
    pub(crate) own: OwnAddresses,
}

pub(crate) async fn bind(config: &NodeConfig) -> Result<Bound, NodeError> {
    let relays = Relays::new(&config.discovery)?;
    let book = AddressBook::new(relays.clone());
    for (node, text) in &config.discovery.addresses {
        book.add_text(*node, text)
            .map_err(|_| NodeError::Address { text: text.clone() })?;
    }
    let fail = |cause: String| NodeError::Bind {
        listen: config.listen,
        cause,
    };
    let builder = with_discovery(builder(config, &relays), config, &book);
    let builder = listen(builder, config.listen).map_err(fail)?;
    let endpoint = builder
        .bind()
        .await
        .map_err(|error| fail(format!("{error:#}")))?;
    #[cfg(feature = "mdns")]
    if config.uses_mdns() {
        super::local_network::start(&endpoint, config, relays.clone())?;
    }
    let own = OwnAddresses::new(endpoint.clone(), config, relays);
    Ok(Bound {
        endpoint,
        book,
        own,
    })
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

fn builder(config: &NodeConfig, relays: &Relays) -> Builder {
    let port_mapping = if config.discovery.port_mapping {
        PortmapperConfig::default()
    } else {
        PortmapperConfig::Disabled
    };
    // That check would send a request to port 80 of a relay's host.
    let mut probes = NetReportConfig::default();
    probes.captive_portal_check = false;
    let builder = Endpoint::builder(presets::Minimal)
        .secret_key(SecretKey::from_bytes(&config.secret.to_bytes()))
        .alpns(vec![SYNC_ALPN.to_vec(), GOSSIP_ALPN.to_vec()])
        // Also with an empty map, because a ticket may add a relay to the running node.
        .relay_mode(RelayMode::Custom(relays.map()))
        .net_report_config(probes)
        .addr_filter(public_urls(relays.clone()))
        .portmapper_config(port_mapping)
        .transport_config(accepted());
    let announced = config.announce.iter().copied();
    announced.fold(builder, Builder::external_addr)
}

fn with_discovery(mut builder: Builder, config: &NodeConfig, book: &AddressBook) -> Builder {
    builder = builder.address_lookup(book.clone());
    // DNS names nothing but relays, and only a node with configured ones contacts those of others.
    if config.discovery.dns && !config.discovery.relays.is_empty() {
        builder = builder
            .address_lookup(PkarrPublisher::n0_dns())
            .address_lookup(PkarrResolver::n0_dns())
            .address_lookup(DnsAddressLookup::n0_dns());
    }
    builder
}

/// Keeps the local URL of the node's own relay out of what mDNS and DNS publish.
fn public_urls(relays: Relays) -> AddrFilter {
    AddrFilter::new(move |addresses| {
        let public = addresses.iter().map(|address| match address {
            TransportAddr::Relay(url) => TransportAddr::Relay(relays.public(url)),
            direct => direct.clone(),
        });
        Cow::Owned(public.collect())
    })
}

/// The direct addresses that the endpoint advertises.
pub(crate) fn addresses(endpoint: &Endpoint) -> Vec<SocketAddr> {
    endpoint.addr().ip_addrs().copied().collect()
}

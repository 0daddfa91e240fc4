//! Binds iroh's endpoint so that it contacts only what is configured.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use iroh::{
    Endpoint, RelayMode, RelayUrl, SecretKey,
    address_lookup::{DnsAddressLookup, PkarrPublisher, PkarrResolver},
    endpoint::{BindOpts, Builder, PortmapperConfig, presets},
};

use super::{AddressBook, GOSSIP_ALPN, OwnAddresses, SYNC_ALPN, transport::accepted};
use crate::{config::NodeConfig, error::NodeError};

#[derive(Debug)]
pub(crate) struct Bound {
    pub(crate) endpoint: Endpoint,
    pub(crate) book: AddressBook,
    pub(crate) own: OwnAddresses,
}

pub(crate) async fn bind(config: &NodeConfig) -> Result<Bound, NodeError> {
    let book = AddressBook::default();
    for (node, text) in &config.discovery.addresses {
        book.add_text(*node, text)
            .map_err(|_| NodeError::Address { text: text.clone() })?;
    }
    let relays = relays(&config.discovery.relays)?;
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
        super::local_network::start(&endpoint, config)?;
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

fn builder(config: &NodeConfig, relays: &[RelayUrl]) -> Builder {
    let port_mapping = if config.discovery.port_mapping {
        PortmapperConfig::default()
    } else {
        PortmapperConfig::Disabled
    };
    let builder = Endpoint::builder(presets::Minimal)
        .secret_key(SecretKey::from_bytes(&config.secret.to_bytes()))
        .alpns(vec![SYNC_ALPN.to_vec(), GOSSIP_ALPN.to_vec()])
        .relay_mode(relay_mode(relays))
        .portmapper_config(port_mapping)
        .transport_config(accepted());
    let announced = config.announce.iter().copied();
    announced.fold(builder, Builder::external_addr)
}

fn with_discovery(mut builder: Builder, config: &NodeConfig, book: &AddressBook) -> Builder {
    builder = builder.address_lookup(book.clone());
    if config.discovery.dns {
        builder = builder
            .address_lookup(PkarrPublisher::n0_dns())
            .address_lookup(PkarrResolver::n0_dns())
            .address_lookup(DnsAddressLookup::n0_dns());
    }
    builder
}

fn relay_mode(relays: &[RelayUrl]) -> RelayMode {
    if relays.is_empty() {
        return RelayMode::Disabled;
    }
    RelayMode::Custom(relays.iter().cloned().collect())
}

fn relays(texts: &[String]) -> Result<Vec<RelayUrl>, NodeError> {
    let read = |text: &String| {
        text.parse().map_err(|error| NodeError::Relay {
            text: text.clone(),
            cause: format!("{error}"),
        })
    };
    texts.iter().map(read).collect()
}

/// The direct addresses that the endpoint advertises.
pub(crate) fn addresses(endpoint: &Endpoint) -> Vec<SocketAddr> {
    endpoint.addr().ip_addrs().copied().collect()
}

//! Binds iroh's endpoint so that it contacts only what is configured.

use std::borrow::Cow;

use iroh::{
    Endpoint, NetReportConfig, RelayMode, SecretKey, TransportAddr, address_lookup::AddrFilter,
    endpoint::Builder,
};

use super::{
    AddressBook, GOSSIP_ALPN, OwnAddresses, Relays, SYNC_ALPN, SharedEndpoint, relay_access,
    socket, tls, transport::accepted,
};
use crate::{config::NodeConfig, error::NodeError};

#[derive(Debug)]
pub(crate) struct Bound {
    pub(crate) endpoint: SharedEndpoint,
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
    let endpoint = SharedEndpoint::new(open(config, &book).await?);
    let own = OwnAddresses::new(endpoint.clone(), config, relays);
    Ok(Bound {
        endpoint,
        book,
        own,
    })
}

pub(super) async fn open(config: &NodeConfig, book: &AddressBook) -> Result<Endpoint, NodeError> {
    let relays = book.relays();
    let fail = |cause: String| NodeError::Bind {
        listen: config.listen,
        cause,
    };
    let builder = builder(config, relays).address_lookup(book.clone());
    let builder = relay_access::configure(builder, &config.discovery)?;
    let endpoint = socket::bind(builder, config).await.map_err(fail)?;
    #[cfg(feature = "mdns")]
    if config.uses_mdns() {
        super::local_network::start(&endpoint, config, relays.clone())?;
    }
    Ok(endpoint)
}

fn builder(config: &NodeConfig, relays: &Relays) -> Builder {
    // That check would send a request to port 80 of a relay's host.
    let mut probes = NetReportConfig::default();
    probes.captive_portal_check = false;
    Endpoint::builder(tls::preset())
        .secret_key(SecretKey::from_bytes(&config.secret.to_bytes()))
        .alpns(vec![SYNC_ALPN.to_vec(), GOSSIP_ALPN.to_vec()])
        // Also with an empty map, because a ticket may add a relay to the running node.
        .relay_mode(RelayMode::Custom(relays.map()))
        .net_report_config(probes)
        .addr_filter(public_urls(relays.clone()))
        .transport_config(accepted())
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

//! Binds iroh's endpoint so that it contacts only what is configured.

use std::net::SocketAddr;

use iroh::{
    Endpoint, RelayMode, RelayUrl, SecretKey,
    address_lookup::{PkarrPublisher, PkarrResolver},
    endpoint::{Builder, presets},
};

use super::{AddressBook, GOSSIP_ALPN, OwnAddresses, SYNC_ALPN, socket, transport::accepted};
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
    let builder = socket::configure(builder, config).map_err(fail)?;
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

fn builder(config: &NodeConfig, relays: &[RelayUrl]) -> Builder {
    Endpoint::builder(presets::Minimal)
        .secret_key(SecretKey::from_bytes(&config.secret.to_bytes()))
        .alpns(vec![SYNC_ALPN.to_vec(), GOSSIP_ALPN.to_vec()])
        .relay_mode(relay_mode(relays))
        .transport_config(accepted())
}

fn with_discovery(mut builder: Builder, config: &NodeConfig, book: &AddressBook) -> Builder {
    builder = builder.address_lookup(book.clone());
    if config.discovery.dns {
        builder = builder
            .address_lookup(PkarrPublisher::n0_dns())
            .address_lookup(PkarrResolver::n0_dns());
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

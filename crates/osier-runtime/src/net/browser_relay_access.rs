//! A browser reaches iroh relays with its own proxy and its own authorities.

#![expect(clippy::unnecessary_wraps, reason = "a native node can fail here")]

use iroh::{Endpoint, RelayUrl, endpoint::Builder};
use iroh_relay::client::ClientBuilder;

use crate::{config::Discovery, error::NodeError};

pub(super) fn configure(builder: Builder, _: &Discovery) -> Result<Builder, NodeError> {
    Ok(builder)
}

pub(super) fn client(
    endpoint: &Endpoint,
    url: RelayUrl,
    _: &Discovery,
) -> Result<ClientBuilder, String> {
    Ok(ClientBuilder::new(url, endpoint.secret_key().clone()))
}

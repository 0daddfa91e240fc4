//! A browser has no UDP. Its endpoint sends everything through a relay's WebSocket.

use std::net::SocketAddr;

use iroh::{Endpoint, RelayUrl, endpoint::Builder};
use iroh_relay::client::ClientBuilder;

use crate::config::NodeConfig;

pub(super) async fn bind(builder: Builder, _: &NodeConfig) -> Result<Endpoint, String> {
    builder.bind().await.map_err(|error| format!("{error:#}"))
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "a native endpoint may have lost its resolver"
)]
pub(super) fn relay_client(endpoint: &Endpoint, url: RelayUrl) -> Result<ClientBuilder, String> {
    Ok(ClientBuilder::new(url, endpoint.secret_key().clone()))
}

pub(super) fn bound(_: &Endpoint) -> Vec<SocketAddr> {
    Vec::new()
}

pub(super) async fn lost(_: &Endpoint) {
    std::future::pending::<()>().await;
}

//! A browser has no UDP. Its endpoint sends everything through a relay's WebSocket.

use std::net::SocketAddr;

use iroh::{Endpoint, endpoint::Builder};

use crate::config::NodeConfig;

pub(super) async fn bind(builder: Builder, _: &NodeConfig) -> Result<Endpoint, String> {
    builder.bind().await.map_err(|error| format!("{error:#}"))
}

pub(super) fn bound(_: &Endpoint) -> Vec<SocketAddr> {
    Vec::new()
}

pub(super) async fn lost(_: &Endpoint) {
    std::future::pending::<()>().await;
}

//! A browser has no UDP. Its endpoint sends everything through a relay's WebSocket.

use std::net::SocketAddr;

use iroh::{Endpoint, endpoint::Builder};

use crate::config::NodeConfig;

#[expect(clippy::unnecessary_wraps, reason = "binding a socket can fail")]
pub(super) fn configure(builder: Builder, _: &NodeConfig) -> Result<Builder, String> {
    Ok(builder)
}

pub(super) fn bound(_: &Endpoint) -> Vec<SocketAddr> {
    Vec::new()
}

pub(super) async fn lost(_: &Endpoint) {
    std::future::pending::<()>().await;
}

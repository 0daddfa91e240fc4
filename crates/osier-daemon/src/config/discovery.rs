//! The `[discovery]` section of the settings.

use std::{
    collections::BTreeSet,
    env,
    net::SocketAddr,
    num::{NonZeroU32, NonZeroUsize},
    path::PathBuf,
};

use axum::http::Uri;
use osier::NodeId;
use osier_relay::limit::IROH_BYTES_PER_S_MIN;
use serde::{Deserialize, Deserializer, de::Error};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Discovery {
    pub mdns: Mdns,
    pub relays: Vec<String>,
    pub dns: bool,
    pub port_mapping: bool,
    proxy: String,
    ca_file: PathBuf,
    pub serve_relay: bool,
    #[serde(deserialize_with = "super::optional_address")]
    pub relay_listen: Option<SocketAddr>,
    #[serde(deserialize_with = "relay_url")]
    pub relay_url: Option<String>,
    pub relay_access: RelayAccess,
    pub relay_nodes: BTreeSet<NodeId>,
    pub relay_connections_max: NonZeroUsize,
    pub relay_connections_per_ip_max: NonZeroUsize,
    #[serde(rename = "relay_kib_per_s", deserialize_with = "bandwidth")]
    pub relay_bytes_per_s: Option<NonZeroU32>,
    #[serde(rename = "relay_total_kib_per_s", deserialize_with = "bandwidth")]
    pub relay_total_bytes_per_s: Option<NonZeroU32>,
}

impl Discovery {
    pub(crate) fn proxy(&self) -> Option<String> {
        let url = if self.proxy == "environment" {
            env::var("HTTPS_PROXY")
                .or_else(|_| env::var("https_proxy"))
                .unwrap_or_default()
        } else {
            self.proxy.clone()
        };
        (!url.is_empty()).then_some(url)
    }

    pub(crate) fn ca_file(&self) -> Option<PathBuf> {
        (!self.ca_file.as_os_str().is_empty()).then(|| self.ca_file.clone())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mdns {
    Auto,
    On,
    Off,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RelayAccess {
    Everyone,
    Listed,
}

/// A ticket has room for addresses of this length.
const URL_BYTES_MAX: usize = 256;

fn relay_url<'de, D: Deserializer<'de>>(input: D) -> Result<Option<String>, D::Error> {
    let text = String::deserialize(input)?;
    if text.is_empty() {
        return Ok(None);
    }
    let invalid = || Error::custom("expected a URL without a path, such as https://relay.example");
    http_origin(&text).map(Some).ok_or_else(invalid)
}

/// Turns an HTTP or WebSocket URL into that of an iroh relay. `None` if it has a path, because iroh
/// would replace that with `/relay`.
pub(crate) fn http_origin(text: &str) -> Option<String> {
    let uri: Uri = text.parse().ok()?;
    let scheme = match uri.scheme_str()? {
        "http" | "ws" => "http",
        "https" | "wss" => "https",
        _ => return None,
    };
    let authority = uri.authority()?.as_str();
    if uri.path() != "/" || uri.query().is_some() || authority.contains('@') {
        return None;
    }
    let url = format!("{scheme}://{authority}/");
    (url.len() <= URL_BYTES_MAX).then_some(url)
}

/// Reads KiB as bytes. Zero is no limit.
fn bandwidth<'de, D: Deserializer<'de>>(input: D) -> Result<Option<NonZeroU32>, D::Error> {
    let bytes = u32::deserialize(input)?.saturating_mul(1024);
    if bytes != 0 && bytes < IROH_BYTES_PER_S_MIN {
        let min = IROH_BYTES_PER_S_MIN / 1024;
        return Err(Error::custom(format!(
            "expected at least {min}, or 0 for no limit"
        )));
    }
    Ok(NonZeroU32::new(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relay_url_is_an_origin() {
        for (text, url) in [
            ("https://relay.example", Some("https://relay.example/")),
            ("wss://relay.example/", Some("https://relay.example/")),
            ("ws://[::1]:7777", Some("http://[::1]:7777/")),
            ("https://relay.example/nostr", None),
            ("https://me@relay.example", None),
            ("relay.example:443", None),
            ("ftp://relay.example", None),
        ] {
            assert_eq!(http_origin(text).as_deref(), url, "{text}");
        }
    }
}

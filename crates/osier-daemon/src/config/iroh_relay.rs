//! The `[iroh_relay]` section of the settings.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    num::{NonZeroU32, NonZeroUsize},
};

use axum::http::Uri;
use osier::NodeId;
use osier_relay::limit::IROH_BYTES_PER_S_MIN;
use serde::{Deserialize, Deserializer, de::Error};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IrohRelayConfig {
    pub serve: bool,
    #[serde(deserialize_with = "super::optional_address")]
    pub listen: Option<SocketAddr>,
    #[serde(deserialize_with = "relay_url")]
    pub url: Option<String>,
    pub access: RelayAccess,
    pub nodes: BTreeSet<NodeId>,
    pub connections_max: NonZeroUsize,
    pub connections_per_ip_max: NonZeroUsize,
    #[serde(rename = "kib_per_s", deserialize_with = "bandwidth")]
    pub bytes_per_s: Option<NonZeroU32>,
    #[serde(rename = "total_kib_per_s", deserialize_with = "bandwidth")]
    pub total_bytes_per_s: Option<NonZeroU32>,
}

/// The other name of a key of this section. Release 0.2.0 has them in `[discovery]`.
pub(super) fn alias(key: &str) -> Option<String> {
    match key.strip_prefix("iroh_relay.")? {
        "serve" => Some("discovery.serve_relay".to_owned()),
        name => Some(format!("discovery.relay_{name}")),
    }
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

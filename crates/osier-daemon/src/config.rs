//! The settings. `docs/reference/osier.toml` documents each one and supplies its default.

mod bucket;
mod discovery;
mod error;
mod feature;
mod iroh_relay;
mod layer;
mod log;
mod relay;
mod relay_key;
mod reload;

use std::{
    net::SocketAddr,
    num::{NonZeroU64, NonZeroUsize},
    path::PathBuf,
};

use osier::internal::JoinRole;
use osier_relay::nostr_limit as limit;
use serde::{Deserialize, Deserializer, de::Error};

pub(crate) use self::iroh_relay::http_origin;
pub use self::{
    bucket::BucketConfig,
    discovery::{Discovery, Mdns},
    error::ConfigError,
    feature::features,
    iroh_relay::{IrohRelayConfig, RelayAccess},
    layer::{Flags, Layers, Origin, Setting},
    log::filter as log_filter,
    relay::{Fee, NOT_A_KEY, RelayConfig, Route},
    relay_key::RELAY_KEY_FILE,
};
use crate::config::error::Result;

const REQUEST_BYTES_MIN: usize = 64 * 1024;

/// Settings that can only be lowered: all nodes must agree on what an event is, and buffers are sized
/// for these values.
const MAXIMA: [(&str, u64); 8] = [
    ("relay.message_bytes_max", limit::MESSAGE_BYTES_MAX as u64),
    ("relay.event_bytes_max", limit::EVENT_JSON_BYTES_MAX as u64),
    ("relay.content_chars_max", limit::CONTENT_CHARS_MAX as u64),
    ("relay.event_tags_max", limit::EVENT_TAGS_MAX as u64),
    (
        "relay.subscription_id_chars_max",
        limit::SUBSCRIPTION_ID_CHARS_MAX as u64,
    ),
    ("relay.filter_values_max", limit::FILTER_VALUES_MAX as u64),
    (
        "relay.extended_page_events_max",
        limit::PAGE_EVENTS_HARD_MAX,
    ),
    ("relay.negentropy_events_max", limit::NEG_ITEMS_MAX),
];

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    pub data_dir: PathBuf,
    pub listen_p2p: SocketAddr,
    #[serde(deserialize_with = "dialable")]
    pub announce_p2p: Vec<SocketAddr>,
    pub listen_api: SocketAddr,
    pub api_origins: Vec<String>,
    #[serde(deserialize_with = "optional_address")]
    pub listen_relay: Option<SocketAddr>,
    #[serde(deserialize_with = "role")]
    pub role: JoinRole,
    pub log: String,
    pub discovery: Discovery,
    pub iroh_relay: IrohRelayConfig,
    pub bucket: BucketConfig,
    pub limits: Limits,
    pub relay: RelayConfig,
    /// A default port that is busy falls back to a free one. A configured port does not.
    #[serde(skip)]
    pub listen_api_is_default: bool,
    #[serde(skip)]
    pub listen_relay_is_default: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Limits {
    pub replay_entries: NonZeroU64,
    pub cache_bytes: NonZeroU64,
    pub topic_bytes_max: u64,
    pub request_bytes_max: usize,
    pub streams_max: NonZeroUsize,
}

fn role<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<JoinRole, D::Error> {
    String::deserialize(from)?.parse().map_err(Error::custom)
}

impl Config {
    pub fn from_layers(layers: &Layers) -> Result<Self> {
        let mut config = Self {
            listen_api_is_default: layers.is_default("listen_api"),
            listen_relay_is_default: layers.is_default("listen_relay"),
            ..layers.extract()?
        };
        config.validate(layers)?;
        config.fit_to_features(layers, &features())?;
        config.read_relay_key(layers)?;
        Ok(config)
    }

    /// Checks the constraints that the field types do not express.
    fn validate(&self, layers: &Layers) -> Result {
        if !self.listen_api.ip().is_loopback() {
            let why = "the local API is not encrypted, so it listens on loopback only";
            let hint = "Use 127.0.0.1 or [::1], and a reverse proxy for other machines";
            return Err(layers.invalid("listen_api", why).with_hint(hint));
        }
        if log_filter(&self.log).is_none() {
            let why = "expected levels such as \"info\" or \"warn,osier_runtime=debug\"";
            return Err(layers.invalid("log", why));
        }
        if self.limits.request_bytes_max < REQUEST_BYTES_MIN {
            let why = format!("expected at least {REQUEST_BYTES_MIN}");
            return Err(layers.invalid("limits.request_bytes_max", &why));
        }
        if self.relay.min_pow > 256 {
            return Err(layers.invalid("relay.min_pow", "an id has 256 bits"));
        }
        for (key, max) in MAXIMA {
            if layers
                .get(key)
                .value
                .as_integer()
                .is_some_and(|value| value.unsigned_abs() > max)
            {
                return Err(layers.invalid(key, &format!("expected at most {max}")));
            }
        }
        if self
            .relay
            .proxy_header
            .parse::<axum::http::HeaderName>()
            .is_err()
        {
            return Err(layers.invalid("relay.proxy_header", "expected the name of an HTTP header"));
        }
        Ok(())
    }
}

fn dialable<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<SocketAddr>, D::Error> {
    let can_dial = |at: &SocketAddr| at.port() != 0 && !at.ip().is_unspecified();
    match Vec::deserialize(input) {
        Ok(addresses) if addresses.iter().all(can_dial) => Ok(addresses),
        _ => Err(Error::custom("expected addresses such as 203.0.113.5:7779")),
    }
}

fn optional_address<'de, D: Deserializer<'de>>(input: D) -> Result<Option<SocketAddr>, D::Error> {
    match String::deserialize(input)?.as_str() {
        "" | "off" => Ok(None),
        address => address.parse().map(Some).map_err(Error::custom),
    }
}

#[cfg(test)]
mod tests;

//! The counters of the Nostr relay and of the built-in iroh relay.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Totals count from the relay's start. Null means not measured.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RelayNumbers {
    /// Where clients connect, such as `ws://127.0.0.1:7777`.
    pub url: String,
    pub connections: u64,
    pub subscriptions: Option<u64>,
    /// Events accepted from clients.
    pub events_in_total: Option<u64>,
    pub events_out_total: Option<u64>,
    /// Duplicates received.
    pub events_known_total: Option<u64>,
    pub refused_total: Option<u64>,
    pub refused: Vec<Refused>,
}

/// What was refused for one reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Refused {
    /// `event` or `request`; for the iroh relay, `connection`.
    pub what: String,
    /// The machine-readable prefix of the refusal, such as `rate-limited`.
    pub reason: String,
    pub total: u64,
}

/// The built-in iroh relay. Totals count from its start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IrohRelayNumbers {
    /// What tickets name, such as `https://relay.example/`.
    pub url: String,
    /// Other nodes that are connected.
    pub connections: u64,
    pub forwarded_bytes_total: u64,
    /// How often a node had to wait for bandwidth.
    pub throttled_total: u64,
    pub refused: Vec<Refused>,
}

/// The relays that this node runs.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Relay {
    /// The Nostr relay.
    pub relay: Option<RelayNumbers>,
    #[serde(default)]
    pub iroh_relay: Option<IrohRelayNumbers>,
}

//! The Nostr relay's counters.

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
    /// `event` or `request`.
    pub what: String,
    /// The machine-readable prefix of the refusal, such as `rate-limited`.
    pub reason: String,
    pub total: u64,
}

/// The relay, if one runs.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Relay {
    pub relay: Option<RelayNumbers>,
}

//! The result of importing Nostr events.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Imported {
    /// New events.
    pub stored: u64,
    /// Events that the topic already had.
    pub held: u64,
    pub refused: u64,
    /// Only the first refusals are explained.
    pub reasons: Vec<RefusedLine>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RefusedLine {
    /// Counted from 0.
    pub line: u64,
    pub why: String,
}

/// An announced import. While one lasts, the relay does not say `finish`.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ImportLease {
    /// Milliseconds until it ends, unless it is renewed. 0 once it has ended.
    pub lease_ms: u64,
}

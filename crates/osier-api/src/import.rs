//! The result of importing Nostr events.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Imported {
    /// New events.
    pub stored: u64,
    /// Events that the topic already had.
    pub held: u64,
    pub refused: u64,
    /// Only the first refusals are explained.
    pub reasons: Vec<RefusedLine>,
    /// What the operator should know about the stored events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RefusedLine {
    /// Counted from 0.
    pub line: u64,
    pub why: String,
}

/// An announced import. Until it is ended, no relay of the topic says `finish`.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ImportLease {
    /// Milliseconds until it counts as interrupted, unless it is renewed. 0 once it has ended.
    pub lease_ms: u64,
    /// How many imports this request has ended.
    #[serde(default)]
    pub ended: u64,
}

/// What an import reads. One that ends also ends the unfinished ones with the same `first`, unless they have more `bytes`.
#[derive(Debug, Clone, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ImportQuery {
    /// Any hash of the first event, of up to 64 bytes.
    pub first: Option<String>,
    /// The size of the input. With 0, nothing is read yet, and any import with `first` ends this one.
    pub bytes: Option<u64>,
}

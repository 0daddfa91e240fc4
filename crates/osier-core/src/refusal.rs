//! Refusals, shared by the protocol and the completion policy.

use serde::{Deserialize, Serialize};

/// Why a session is not granted. Variant order is part of the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefuseReason {
    /// The proof matches no topic. A client without the secret gets this too.
    UnknownTopic,
    /// No wire version in common.
    Version,
    /// Too many sessions.
    Overloaded,
    /// The provider does not serve the topic.
    NotProvider,
    /// The store is not open yet, or is closing.
    Restarting,
    /// The store cannot be read.
    StoreError,
    /// The provider's own session with this client continues instead. Not a failure.
    Superseded,
    /// The provider's roster lacks a record that the client has, or does not admit the client (`CLO-4`).
    Roster,
}

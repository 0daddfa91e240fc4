//! Ephemeral items, which reach the members that are connected and are never stored.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Item;

/// The result of sending an ephemeral item. Delivery is never confirmed.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct EphemeralSent {
    /// False if no member is connected, or this node sends too many items too quickly.
    pub sent: bool,
}

/// One message of a topic's stream of ephemeral items.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum EphemeralMessage {
    /// Always first. Items that arrive from now on are delivered.
    Listening,
    /// An item of another node. It has no proven author: any member can forge one.
    Ephemeral { item: Item },
}

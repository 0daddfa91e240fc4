//! Reloading settings, and the relay's members.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Hex;

/// The settings that differ from those that the node was running with.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Reloaded {
    pub applied: Vec<SettingChange>,
    /// Keys that keep their old value until the node is restarted.
    pub needs_restart: Vec<String>,
}

/// The values are in TOML.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SettingChange {
    pub key: String,
    pub old: String,
    pub new: String,
}

/// The public keys of the relay's members (NIP-43).
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RelayMembers {
    pub members: Vec<Hex>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RelayMembership {
    pub key: Hex,
    pub member: bool,
    /// False if it was so already.
    pub changed: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RelayInvite {
    pub code: String,
}

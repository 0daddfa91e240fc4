//! Reloading settings, and the relay's members and groups.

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

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RevokedInvite {
    /// False if it was revoked before.
    pub changed: bool,
}

/// The node that decides changes to the relay's groups (NIP-29).
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct GroupDecider {
    /// Null until a node has been asked for a change.
    pub node: Option<Hex>,
    /// Whether that is the node which answers.
    pub is_this_node: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RemovedGroup {
    pub group: String,
    /// False if it was deleted before.
    pub changed: bool,
}

/// One line for each setting that has changed.
impl std::fmt::Display for Reloaded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut lines = Vec::new();
        for SettingChange { key, old, new } in &self.applied {
            lines.push(format!("{key}: {old} -> {new}"));
        }
        for key in &self.needs_restart {
            lines.push(format!("{key}: not applied, needs a restart"));
        }
        if lines.is_empty() {
            return f.write_str("no setting has changed");
        }
        f.write_str(&lines.join("\n"))
    }
}

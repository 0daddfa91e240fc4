//! The node itself.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Hex;

/// The node behind this API.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Node {
    pub node: Hex,
    /// Where other nodes reach it.
    pub addresses: Vec<String>,
    pub version: String,
    pub pid: u32,
    pub data_dir: String,
}

/// What a check of the whole store found.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct CheckReport {
    /// Entries whose signatures were verified.
    pub entries: u64,
    pub topics: u64,
    /// What is wrong, a sentence each.
    pub faults: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Backup {
    /// An absolute path on the node's machine. The file must not exist.
    #[schema(value_type = String)]
    pub path: PathBuf,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct BackupMade {
    pub path: String,
    pub bytes: u64,
}

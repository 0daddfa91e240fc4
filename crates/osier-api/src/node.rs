//! The node itself.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Hex, hex};

/// The node behind this API.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Node {
    pub node: Hex,
    /// Where other nodes reach it.
    pub addresses: Vec<String>,
    pub version: String,
    pub pid: u32,
    pub data_dir: String,
    /// What keeps failing in the background.
    #[serde(default)]
    #[schema(required)]
    pub problems: Vec<Problem>,
}

/// Something that keeps failing. It is retried, and leaves the list when it works again.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// What is affected, as one word, such as `upload` or `clock`.
    pub part: String,
    /// The topic, if only one is affected.
    pub topic: Option<Hex>,
    /// What fails, why, and what to do.
    pub text: String,
    /// When it was first seen, in milliseconds since 1970.
    pub since: u64,
    /// Whether the node fails at a job that it was given. `/readyz` then answers 503.
    pub serious: bool,
}

impl From<osier::Problem> for Problem {
    fn from(problem: osier::Problem) -> Self {
        Self {
            part: problem.part.to_owned(),
            topic: problem.topic.map(hex),
            text: problem.text,
            since: problem.since.as_millis(),
            serious: problem.is_serious,
        }
    }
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

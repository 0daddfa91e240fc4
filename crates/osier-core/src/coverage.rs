//! How far back a provider's history reaches, and in what role it serves.

use serde::{Deserialize, Serialize};

use crate::set::OrderKey;

/// What a provider's history covers (`CMP-3`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Coverage {
    /// Nothing has been pruned.
    Complete,
    /// Everything known at or above a floor. Below it, only the authors' tips are kept.
    From {
        /// The lowest key from which nothing has been pruned.
        floor: OrderKey,
    },
}

impl Coverage {
    /// Whether nothing has been dropped.
    pub const fn is_complete(&self) -> bool {
        matches!(self, Self::Complete)
    }

    /// The floor, or `None`, which sorts lowest, if nothing has been pruned.
    pub const fn floor(&self) -> Option<OrderKey> {
        match self {
            Self::Complete => None,
            Self::From { floor } => Some(*floor),
        }
    }

    /// Whether this reaches back at least as far as `other`.
    pub fn reaches(&self, other: &Self) -> bool {
        self.floor() <= other.floor()
    }
}

/// How much history a node promises to keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Keeps everything.
    Archive,
    /// Keeps recent history only: the newest entries, down to a floor.
    Replay,
    /// Keeps everything that it gets, but confirms nothing to others.
    Peer,
}

impl Role {
    /// The name used on the command line and in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Archive => "archive",
            Self::Replay => "replay",
            Self::Peer => "peer",
        }
    }
}

impl std::fmt::Display for Role {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for Role {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        [Self::Archive, Self::Replay, Self::Peer]
            .into_iter()
            .find(|role| role.as_str() == text)
            .ok_or_else(|| format!("{text:?} is not a role: use archive, replay or peer"))
    }
}

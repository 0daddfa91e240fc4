//! Display-ready summaries. Their texts are for people and may change.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Away, Completion};

/// Whether a topic is complete, and if not, why.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Status {
    /// The state, for programs, such as `complete`, `loading` or `unreachable`. Treat an unknown one like `unconfirmed`.
    #[serde(default)]
    pub code: String,
    /// What else a person should know, such as `undelivered` or `away`, the most important first.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Whether the history is confirmed back to its beginning.
    pub complete: bool,
    #[serde(flatten)]
    pub completion: Completion,
    /// The archives whose entries are proven only up to a time before `complete_until`.
    #[serde(default)]
    #[schema(required)]
    pub away: Vec<Away>,
    pub badge: Badge,
    /// A few words for a list.
    pub brief: String,
    /// One line for an app's users.
    pub text: String,
    /// The same for an operator, with node ids, causes and commands in backticks.
    #[serde(default)]
    pub details: String,
    /// The largest running transfer.
    pub progress: Option<Progress>,
    /// At least this many entries are missing; null when unknown.
    pub missing: Option<u64>,
    /// How many of this node's own entries no trusted archive is known to have stored.
    #[serde(default)]
    #[schema(required)]
    pub pending: u64,
    /// How many of its messages and values no archive had when it lost write access. Only a light node also counts them as pending.
    #[serde(default)]
    pub undelivered: u64,
    /// Messages from before this time, in milliseconds since 1970, may have been lost with a server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub lost_before: Option<u64>,
}

impl Status {
    pub fn for_operator(&self) -> &str {
        for_operator(&self.details, &self.text)
    }
}

/// A status's `details`. A node of release 0.3.0 has them in its `text`.
pub fn for_operator<'a>(details: &'a str, text: &'a str) -> &'a str {
    if details.is_empty() { text } else { details }
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct Progress {
    pub received: u64,
    pub expected: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Badge {
    pub kind: BadgeKind,
    pub text: String,
}

/// Most urgent first. `floor` means synced, but only the recent history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum BadgeKind {
    Failed,
    Diverged,
    Degraded,
    Behind,
    Syncing,
    Floor,
    #[default]
    Offline,
    Synced,
}

impl BadgeKind {
    pub fn tone(self) -> Tone {
        match self {
            Self::Failed | Self::Diverged => Tone::Bad,
            Self::Degraded | Self::Behind | Self::Syncing | Self::Floor => Tone::Warn,
            Self::Offline => Tone::Neutral,
            Self::Synced => Tone::Good,
        }
    }

    pub(crate) fn badge(self, text: &str) -> Badge {
        let text = text.to_owned();
        Badge { kind: self, text }
    }
}

/// How to colour a text.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Tone {
    Good,
    Warn,
    Bad,
    #[default]
    Neutral,
}

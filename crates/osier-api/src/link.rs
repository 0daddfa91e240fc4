//! One-time links.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A link that opens the dashboard once.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Link {
    pub link: String,
    /// Seconds until it expires.
    pub expires_s: u64,
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UseLink {
    /// What follows `#` in the link.
    pub code: String,
}

impl std::fmt::Debug for UseLink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("UseLink(..)")
    }
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct Token {
    pub token: String,
}

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Token(..)")
    }
}

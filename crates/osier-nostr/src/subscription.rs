//! Identifiers of subscriptions, connections and requests.

use std::fmt;

use crate::{escape, limit};

/// A subscription id: 1 to 64 characters, chosen by the client (NIP-01, `NOS-217`).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SubscriptionId(Box<str>);

impl SubscriptionId {
    /// Returns `None` if the length is invalid.
    pub fn new(text: &str) -> Option<Self> {
        let too_long = text.chars().nth(limit::SUBSCRIPTION_ID_CHARS_MAX).is_some();
        (!text.is_empty() && !too_long).then(|| Self(text.into()))
    }

    /// Truncates an invalid id so that a refusal can echo it.
    pub(crate) fn truncated(text: &str) -> Self {
        let chars = text.chars().take(limit::SUBSCRIPTION_ID_CHARS_MAX);
        Self(chars.collect())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Quoted and escaped.
    pub fn to_json(&self) -> String {
        escape::string(&self.0)
    }
}

impl fmt::Display for SubscriptionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Never reused while the relay runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

/// Numbers a connection's requests, to distinguish those that reuse a subscription id (`NOS-217`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Generation(pub u64);

/// Identifies a request across all connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestKey {
    pub connection: ConnectionId,
    pub generation: Generation,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// NOS-217.
    #[test]
    fn ids_have_1_to_64_characters() {
        let id = |count: usize| SubscriptionId::new(&"\u{e9}".repeat(count));
        assert!(id(0).is_none() && id(65).is_none() && id(1_000_000).is_none());
        assert!(id(1).is_some() && id(64).is_some());
        assert_eq!(
            SubscriptionId::truncated(&"x".repeat(1_000_000))
                .as_str()
                .len(),
            64
        );
        assert_eq!(
            SubscriptionId::new("a\"\n").unwrap().to_json(),
            r#""a\"\n""#
        );
    }
}

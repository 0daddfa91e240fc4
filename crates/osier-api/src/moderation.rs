//! Moderation of the Nostr relay.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::Hex;

/// One action on several subjects. If one is invalid, nothing is done.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ModerationRequest {
    /// `remove` or `dismiss` (events, keys), `ban` or `allow` (keys, kinds, addresses), `follow`
    /// (nodes), or `clear` (any).
    pub action: String,
    /// `event`, `key`, `kind`, `address` or `node`.
    #[serde(rename = "type")]
    pub subject_type: String,
    /// 1 to 10,000. Events and keys are given in hex or as in NIP-19.
    pub subjects: Vec<String>,
    /// Up to 1,024 bytes. Members of the relay's topics can read it.
    pub reason: Option<String>,
    /// Share no record with other nodes. Always so for addresses and nodes.
    pub local: Option<bool>,
}

/// Actions that are now in force on this node.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Moderated {
    pub records: Vec<ModerationRecord>,
    /// How many visible events they removed here.
    pub removed: u64,
    /// The topics that should get the records.
    pub topics: Vec<SharedIn>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SharedIn {
    pub topic: Hex,
    /// Why the topic did not get them; null if it did.
    pub error: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ModerationRecord {
    pub time_ms: u64,
    /// The node that took the action.
    pub node: Hex,
    /// The Nostr key that asked for it; null for the node's operator.
    pub by: Option<Hex>,
    pub action: String,
    #[serde(rename = "type")]
    pub subject_type: String,
    pub subject: String,
    pub reason: String,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ModerationRules {
    /// The records in force about nodes, kinds, addresses and keys. The log has those about events.
    pub rules: Vec<ModerationRecord>,
    /// Up to 100 nodes whose records this node holds but has not applied.
    pub unfollowed: Vec<Unfollowed>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Unfollowed {
    pub node: Hex,
    pub records: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ModerationLog {
    /// Newest first.
    pub records: Vec<ModerationRecord>,
    /// The `after` of the next page; null on the last.
    pub next: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct ModerationLogQuery {
    /// The previous page's `next`. Default: the newest record.
    pub after: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Reports {
    /// Those with the most reporters first.
    pub reports: Vec<Reported>,
    /// Whether there are over 200 subjects, or reports beyond the newest 20,000.
    pub truncated: bool,
}

/// The open reports about one event or key.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Reported {
    /// `event` or `key`.
    #[serde(rename = "type")]
    pub subject_type: String,
    pub subject: Hex,
    /// The event's author, or the key itself.
    pub author: Hex,
    /// The start of the event's content; empty for a key.
    pub content: String,
    /// Distinct keys that reported it.
    pub reporters: u64,
    /// Report types of NIP-56, such as `spam`.
    pub labels: Vec<String>,
    /// The start of the newest report's content.
    pub comment: String,
}

//! Exchanging Nostr events with another relay.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[expect(missing_debug_implementations, reason = "holds a secret key")]
pub struct MirrorRequest {
    /// The relay, `ws:` or `wss:`.
    pub url: String,
    pub direction: MirrorDirection,
    /// A NIP-01 filter as text. Default: all events.
    pub filter: Option<String>,
    /// The secret key to authenticate with, 64 hex digits.
    pub key: Option<String>,
    /// How long the relay may stay silent. Default: 30.
    pub patience_s: Option<u64>,
    /// Reread the time spans that paging has covered.
    pub again: Option<bool>,
    /// Keep pulling until the caller disconnects.
    pub follow: Option<bool>,
    /// Apply the configured routes, and skip events that any served topic holds.
    pub routed: Option<bool>,
    /// Also send the private group events that the key may read, invite codes included.
    pub private_groups: Option<bool>,
}

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::IntoStaticStr,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum MirrorDirection {
    Pull,
    Push,
    Sync,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct MirrorReport {
    /// Why NIP-77 was not used.
    pub paged_because: Option<String>,
    /// Whether all the relay's matching events were read. False for a push.
    pub complete: bool,
    pub incomplete_because: Option<String>,
    /// Whether time spans read earlier were skipped.
    pub resumed: bool,
    pub received: u64,
    /// Received and new.
    pub stored: u64,
    /// Received duplicates.
    pub held: u64,
    /// Received and refused by this node.
    pub refused: u64,
    /// Offered by the relay, but not served. The transfer is then not complete.
    #[serde(default)]
    pub withheld: u64,
    pub sent: u64,
    /// Sent and new to the relay.
    pub taken: u64,
    /// Sent and refused by the relay.
    pub rejected: u64,
    /// Not sent, because only their author may publish them (NIP-70).
    #[serde(default)]
    pub protected: u64,
    /// The first 20 refusals on either side.
    pub reasons: Vec<String>,
    /// What the operator should know about the stored events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

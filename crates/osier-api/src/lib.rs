//! Request and response types of the local HTTP API, shared by the server and the CLI.
//!
//! With one crate for both ends, the compiler checks that they agree. The sentences that describe a
//! state are here too, so that all front ends describe it alike. Sentences may change between
//! releases, so programs read the typed fields.
//!
//! `/openapi.json` is derived from these types, doc comments included. Generated clients depend on
//! schema names, so `#[schema(as = ..)]` pins them. A new response field needs a serde default,
//! because the CLI may talk to an older node.

#![expect(clippy::struct_field_names, reason = "the JSON fixes the names")]

mod bucket;
mod completion;
mod control;
mod entry;
mod ephemeral;
mod event;
mod grant;
mod import;
mod leftover;
mod link;
mod mirror;
mod moderation;
mod node;
mod provider;
mod query;
mod relay;
mod roster;
mod space;
mod space_link;
mod state_code;
mod status;
mod timeline;
mod topic;
mod trust;
mod unread;
mod value;
mod warning;
mod wording;

use std::fmt::Display;

pub use osier::{
    BehindCause, BehindState, Convergence, DegradedReason, EntryPhase, ProviderOutcome,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::{
    bucket::*,
    completion::*,
    control::*,
    entry::*,
    ephemeral::*,
    event::*,
    grant::*,
    import::*,
    leftover::*,
    link::*,
    mirror::*,
    moderation::*,
    node::*,
    provider::*,
    query::*,
    relay::*,
    roster::*,
    space::*,
    space_link::*,
    status::*,
    timeline::*,
    topic::*,
    trust::*,
    unread::*,
    value::*,
    wording::{completion::DUPLICATE_KEY, entries, error::paragraph, time},
};

/// An id or hash in lower-case hex: 32 bytes, or 16 for a session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(pattern = "^([0-9a-f]{32}|[0-9a-f]{64})$")]
pub struct Hex(String);

impl Hex {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The first eight digits.
    pub fn short(&self) -> &str {
        self.0.get(..8).unwrap_or(&self.0)
    }
}

impl Display for Hex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

pub fn hex(id: impl Display) -> Hex {
    Hex(id.to_string())
}

/// A request that was refused, or failed.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Refusal)]
pub struct ErrorBody {
    /// What failed, and why.
    pub error: String,
    /// What to do next; may be empty.
    pub hint: String,
    /// The cause, for programs, such as `not_granted` or `too_large`. Only older nodes leave it out.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub code: Option<String>,
    /// If the request was sent to the wrong route: the path that takes it, such as `/v1/spaces`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub route: Option<String>,
}

impl ErrorBody {
    /// The code of a write that was refused because it might fork this node's chain.
    pub const RECOVERING: &str = "recovering";
    /// The code of a write that a replay node has no room to keep until an archive has it.
    pub const OUTBOX_FULL: &str = "outbox_full";
    /// The code of a resume point that belongs to a log which this node no longer has.
    pub const START_OVER: &str = "start_over";
    /// The code of a write that a browser's storage quota has no room for.
    pub const QUOTA: &str = "quota";
}

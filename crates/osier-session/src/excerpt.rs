//! Excerpts: a few messages around one place in a topic, with a signed marker for just that range
//! (`specs/15-timeline.md`).
//!
//! ```text
//! client                                   provider
//!   | Hello (version 4 only), Extent           |  takes a snapshot
//!   |----------------------------------------->|
//!   |  Checkpoints, Entries ..., ExcerptEnd    |
//!   |<-----------------------------------------|
//! ```
//!
//! The client stores nothing of it. Entries from the end of a long history would leave a gap in
//! every chain, and turn the first sync from a plain stream into a comparison.
//!
//! | module | contents |
//! | --- | --- |
//! | `select` | finding the messages on either side of a mark |
//! | `answer` | the messages that a store has for a request |
//! | `query`, `values` | asking for values or an unread count, with the messages or without |
//! | `provider`, `client` | the state machines |
//! | `verify` | checking the marker, which yields an [`Excerpt`] |

mod answer;
mod client;
mod provider;
mod query;
mod select;
#[cfg(test)]
mod tests;
mod values;
mod verify;

use osier_core::{
    Completeness, Domain, EntryHash, NodeId, Payload, RequestId, SessionId, SetSum, TopicId,
};
use osier_view::{Mark, MarkRange, Summary};
use serde::{Deserialize, Serialize};

pub(crate) use self::select::{headers_before, trusted};
pub use self::{
    client::ExcerptSession,
    provider::ExcerptProvider,
    query::{
        Counts, Findings, MessageFindings, Omission, Query, QueryEnd, QueryMarker, ValueFindings,
    },
    select::{MessageSet, Selection, stored_entry},
    verify::Excerpt,
};

/// Which messages a client wants (`TML-3`). The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    pub anchor: Anchor,
    /// The number of messages before the anchor.
    pub older: u32,
    /// The number of messages at or after the anchor.
    pub newer: u32,
    /// Whether to send the owner's records about providers too, which a newcomer needs to know
    /// whose word counts.
    pub with_grants: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Anchor {
    At(Mark),
    /// The place of this message, which the client does not know.
    Message(EntryHash),
}

/// The marker that ends an excerpt (`TML-4`). The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExcerptMarker {
    pub topic: TopicId,
    pub session: SessionId,
    pub requester: NodeId,
    pub request: RequestId,
    /// The snapshot has no other message in this range than those sent. `None` if it lacks the
    /// message that the anchor names.
    pub range: Option<MarkRange>,
    /// The messages in the range.
    pub messages: SetSum,
    /// The predecessors that `TML-5` asks for and that the provider lacks itself.
    pub holes: Vec<EntryHash>,
    /// The whole snapshot.
    pub summary: Summary,
    pub completeness: Completeness,
}

impl ExcerptMarker {
    /// The part of a query's findings that is about messages and the snapshot.
    fn new((topic, requester, request): (TopicId, NodeId, RequestId), findings: Findings) -> Self {
        let messages = findings.messages.unwrap_or(MessageFindings {
            range: Some(MarkRange::empty()),
            sum: SetSum::EMPTY,
            holes: Vec::new(),
        });
        Self {
            topic,
            session: findings.session,
            requester,
            request,
            range: messages.range,
            messages: messages.sum,
            holes: messages.holes,
            summary: findings.summary,
            completeness: findings.completeness,
        }
    }
}

impl Payload for ExcerptMarker {
    const DOMAIN: Domain = Domain::Excerpt;
    const WHAT: &'static str = "excerpt marker";
}

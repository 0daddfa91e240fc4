//! What a client can ask beyond messages, and the marker that answers it (`VAL-8`).

use osier_core::{
    Completeness, Domain, EntryHash, NodeId, Payload, RequestId, SessionId, SetSum, Signed,
    SubjectId, Thread, TopicId, encode_canonical,
};
use osier_view::{Mark, MarkRange, Summary};
use serde::{Deserialize, Serialize};

use super::{Extent, MessageSet};
use crate::{
    limit::{QUERY_MEMBERS_MAX, QUERY_MESSAGES_MAX},
    refresh::Digest,
    thread::ReplyCount,
    unread::{UnreadCount, UnreadQuery},
    value::{Reactions, ValueQuery},
    version::RequestKind,
};

/// The order of variants and fields is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// Sent as a bare [`Extent`], which earlier releases understand.
    Messages(Extent),
    MessagesWithValues(Extent),
    /// The values of these messages, each given with its author.
    ValuesOf(Vec<(EntryHash, NodeId)>),
    Values {
        query: ValueQuery,
        with_grants: bool,
    },
    Unread {
        query: UnreadQuery,
        with_grants: bool,
    },
    /// Only the replies to this message, with their values.
    Replies(EntryHash, Extent),
}

/// Ends the answer to a [`Query`]. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueryEnd {
    pub findings: Findings,
    pub marker: Signed<QueryMarker>,
}

/// What a snapshot has for a query. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    pub session: SessionId,
    pub summary: Summary,
    pub completeness: Completeness,
    /// Absent if no messages were asked for.
    pub messages: Option<MessageFindings>,
    /// Absent if none were asked for, or the provider's index is not whole yet (`VAL-4`).
    pub values: Option<ValueFindings>,
    pub unread: Option<UnreadCount>,
}

/// As in an [`ExcerptMarker`](super::ExcerptMarker).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageFindings {
    pub range: Option<MarkRange>,
    pub sum: SetSum,
    pub holes: Vec<EntryHash>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueFindings {
    /// All values that were sent.
    pub sum: SetSum,
    /// The subjects of which some are left out.
    pub partial: Vec<Omission>,
    pub withheld_labels: u64,
}

/// As in a [`ValueSet`](crate::ValueSet).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Omission {
    pub subject: SubjectId,
    pub omitted: u64,
    pub older: Option<Mark>,
}

/// What a snapshot has of one subject, and does not send (`VAL-14`). The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub subject: SubjectId,
    /// The current values that are left out.
    pub omitted: Option<Digest>,
    /// The reactions among those.
    pub reactions: Reactions,
    pub replies: ReplyCount,
}

impl Counts {
    /// Roughly its bytes on the wire.
    pub(super) fn size(&self) -> usize {
        100 + self
            .reactions
            .keys()
            .map(|name| name.len() + 12)
            .sum::<usize>()
    }
}

/// Signs a digest, because the findings may exceed an envelope, and the client knows the rest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueryMarker {
    pub digest: [u8; 32],
}

impl Payload for QueryMarker {
    const DOMAIN: Domain = Domain::Query;
    const WHAT: &'static str = "query marker";
}

impl Query {
    /// How this release asks it.
    pub const fn kind(&self) -> RequestKind {
        match self {
            Self::Messages(_) => RequestKind::Excerpt,
            Self::Unread { .. } => RequestKind::Query,
            Self::MessagesWithValues(_)
            | Self::ValuesOf(_)
            | Self::Values { .. }
            | Self::Replies(..) => RequestKind::Values,
        }
    }

    /// The messages among which its extent chooses.
    pub const fn message_set(&self) -> MessageSet {
        match self {
            Self::Replies(parent, _) => MessageSet::Thread(Thread(*parent)),
            _ => MessageSet::Topic,
        }
    }

    pub const fn extent(&self) -> Option<&Extent> {
        match self {
            Self::Messages(extent)
            | Self::MessagesWithValues(extent)
            | Self::Replies(_, extent) => Some(extent),
            Self::ValuesOf(_) | Self::Values { .. } | Self::Unread { .. } => None,
        }
    }

    /// As [`Extent::with_grants`].
    pub const fn with_grants(&self) -> bool {
        match self {
            Self::Messages(extent)
            | Self::MessagesWithValues(extent)
            | Self::Replies(_, extent) => extent.with_grants,
            Self::ValuesOf(_) => false,
            Self::Values { with_grants, .. } | Self::Unread { with_grants, .. } => *with_grants,
        }
    }

    pub const fn ask_for_grants(&mut self) {
        match self {
            Self::Messages(extent)
            | Self::MessagesWithValues(extent)
            | Self::Replies(_, extent) => extent.with_grants = true,
            Self::ValuesOf(_) => {}
            Self::Values { with_grants, .. } | Self::Unread { with_grants, .. } => {
                *with_grants = true;
            }
        }
    }

    /// Whether its lists are within their bounds.
    pub(super) fn is_well_formed(&self) -> bool {
        match self {
            Self::ValuesOf(messages) => messages.len() <= QUERY_MESSAGES_MAX,
            Self::Values { query, .. } => query.members.as_ref().is_none_or(|members| {
                members.len() <= QUERY_MEMBERS_MAX && members.is_sorted_by(|a, b| a < b)
            }),
            Self::Messages(_)
            | Self::MessagesWithValues(_)
            | Self::Unread { .. }
            | Self::Replies(..) => true,
        }
    }
}

impl QueryMarker {
    /// Binds the findings to one request (`CMP-6`).
    pub fn new(
        (topic, requester, request): (TopicId, NodeId, RequestId),
        query: &Query,
        findings: &Findings,
        counts: &[Counts],
    ) -> Self {
        let mut bytes = encode_canonical(&(topic, requester, request, query, findings));
        // Without a length, so that an answer without them has the marker of wire version 9.
        bytes.extend(counts.iter().flat_map(encode_canonical));
        Self {
            digest: Domain::QueryDigest.hash(&[&bytes]),
        }
    }
}

//! The signed end of a session (`CMP-6`). The provider is the envelope's signer; there is
//! no provider field to rewrite.

use osier_core::{
    Completeness, Coverage, Domain, EntryHash, EnvelopeError, Head, KeyCache, NodeId, Payload,
    RequestId, SessionId, SetSum, Signed, StateHash, TopicId,
};
use serde::{Deserialize, Serialize};

use crate::{
    limit::{HOLES_MAX, MARKER_HEADS_MAX},
    message::{Mode, Window},
    token::Token,
};

/// What the provider sent (`CMP-6`). "Nothing" is a statement, not a missing value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Streamed {
    /// No entry was sent.
    Nothing,
    /// Entries were sent.
    Entries { count: u64, last: EntryHash },
}

/// The snapshot that a marker speaks for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vouched {
    /// Entries held.
    pub set: SetSum,
    /// Hash over all tips.
    pub state: StateHash,
    /// Number of authors.
    pub authors: u64,
    /// All tips when there are at most 64; empty otherwise.
    pub heads: Vec<Head>,
    /// How far back the snapshot reaches.
    pub coverage: Coverage,
    /// Number of holes.
    pub hole_count: u64,
    /// All holes in hash order when there are at most 64; empty otherwise.
    pub holes: Vec<EntryHash>,
    /// Digest over all holes in hash order; zeros when there are more than 65,536.
    pub holes_digest: [u8; 32],
    /// The part that was compared when either side is a ring; none for all of it.
    pub window: Option<Window>,
}

/// Whether a marker's holes are listed (`CMP-5`): not when there are too many, and not to who holds
/// the same entries, for holes follow from those.
pub(crate) fn lists_holes(count: u64, mode: Mode, coverage: &Coverage) -> bool {
    let follow = mode == Mode::Equal && coverage.is_complete();
    count <= MARKER_HEADS_MAX as u64 || (count <= HOLES_MAX as u64 && !follow)
}

/// Digest over holes in hash order (`CMP-5`).
pub(crate) fn holes_digest(holes: &[EntryHash]) -> [u8; 32] {
    assert!(holes.is_sorted(), "holes are hashed in order");
    let bytes: Vec<u8> = holes.iter().flat_map(|hole| *hole.as_bytes()).collect();
    Domain::Holes.hash(&[&bytes])
}

/// "I have sent you all I hold, as of this snapshot."
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistorySyncComplete {
    pub topic: TopicId,
    /// Which session; the provider's random name for it.
    pub session: SessionId,
    /// Who asked. With `request` it binds the marker to one request: overheard or replayed
    /// elsewhere it proves nothing.
    pub requester: NodeId,
    /// The requester's random name for the request.
    pub request: RequestId,
    /// What was sent.
    pub streamed: Streamed,
    /// The snapshot that this speaks for.
    pub covers: Vouched,
    /// For the next session with the same provider.
    pub resume: Token,
    /// How complete the snapshot is, as far as the provider knows (`CMP-3`).
    pub completeness: Completeness,
}

/// The same in wire version 1, which says nothing of completeness.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistorySyncCompleteV1 {
    pub topic: TopicId,
    pub session: SessionId,
    pub requester: NodeId,
    pub request: RequestId,
    pub streamed: Streamed,
    pub covers: Vouched,
    pub resume: Token,
}

impl From<HistorySyncComplete> for HistorySyncCompleteV1 {
    fn from(marker: HistorySyncComplete) -> Self {
        Self {
            topic: marker.topic,
            session: marker.session,
            requester: marker.requester,
            request: marker.request,
            streamed: marker.streamed,
            covers: marker.covers,
            resume: marker.resume,
        }
    }
}

/// Whoever does not say that it has everything is not taken to have it.
impl From<HistorySyncCompleteV1> for HistorySyncComplete {
    fn from(marker: HistorySyncCompleteV1) -> Self {
        Self {
            topic: marker.topic,
            session: marker.session,
            requester: marker.requester,
            request: marker.request,
            streamed: marker.streamed,
            covers: marker.covers,
            resume: marker.resume,
            completeness: Completeness::Partial,
        }
    }
}

/// A marker as it came, of either version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SignedMarker {
    V1(Signed<HistorySyncCompleteV1>),
    V2(Signed<HistorySyncComplete>),
}

impl SignedMarker {
    /// Who signed it, and what it says.
    pub(crate) fn verify(
        &self,
        keys: &mut KeyCache,
    ) -> Result<(NodeId, HistorySyncComplete), EnvelopeError> {
        match self {
            Self::V1(signed) => {
                let marker = signed.clone().verify(keys)?;
                Ok((marker.signer(), marker.into_inner().into()))
            }
            Self::V2(signed) => {
                let marker = signed.clone().verify(keys)?;
                Ok((marker.signer(), marker.into_inner()))
            }
        }
    }
}

/// "I could not."
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistorySyncFailed {
    pub topic: TopicId,
    pub session: SessionId,
    /// Who asked.
    pub requester: NodeId,
    pub request: RequestId,
    pub reason: FailureReason,
}

/// Why a granted session failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FailureReason {
    /// History below what was asked for is no longer held.
    Truncated,
    /// The token cannot be served.
    TokenUnserviceable,
    /// Too much to do; ask again after this many milliseconds.
    Overloaded {
        /// In milliseconds.
        retry_after_ms: u64,
    },
    /// This node no longer serves the topic.
    NotProvider,
    /// The node is shutting down.
    Restarting,
    /// The store cannot be read.
    StoreError,
    /// The client or a better session ended it.
    Cancelled,
    /// The client broke a rule of the wire.
    ClientFault,
}

impl Payload for HistorySyncComplete {
    const DOMAIN: Domain = Domain::MarkerV2;
    const WHAT: &'static str = "completion marker";
}

impl Payload for HistorySyncCompleteV1 {
    const DOMAIN: Domain = Domain::Marker;
    const WHAT: &'static str = "completion marker of version 1";
}

impl Payload for HistorySyncFailed {
    const DOMAIN: Domain = Domain::MarkerFailed;
    const WHAT: &'static str = "failure marker";
}

//! Markers: the signed end of a session (`CMP-6`). The signer is the provider.

use osier_core::{
    Completeness, Coverage, Domain, EntryHash, EnvelopeError, Head, KeyCache, NodeId, Payload,
    RequestId, SessionId, SetSum, Signed, StateHash, TopicId,
};
use osier_view::Token;
use serde::{Deserialize, Serialize};

use crate::{
    limit::{HOLES_MAX, MARKER_HEADS_MAX},
    message::{Mode, Window},
};

/// The entries sent in the session (`CMP-6`). Sending none is stated explicitly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Streamed {
    Nothing,
    Entries { count: u64, last: EntryHash },
}

/// The snapshot that a marker describes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vouched {
    pub set: SetSum,
    /// Hash over all tips.
    pub state: StateHash,
    pub authors: u64,
    /// All tips when there are at most 64; empty otherwise.
    pub heads: Vec<Head>,
    pub coverage: Coverage,
    pub hole_count: u64,
    /// All holes in hash order when there are at most 64; empty otherwise.
    pub holes: Vec<EntryHash>,
    /// Digest over all holes in hash order; zeros when there are more than 65,536.
    pub holes_digest: [u8; 32],
    /// The part that was compared if either side has pruned; `None` for the whole history.
    pub window: Option<Window>,
}

/// Whether holes are listed (`CMP-5`). A long list is omitted between equal sets, which imply it.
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

/// The provider's statement that the client now has its whole snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistorySyncComplete {
    pub topic: TopicId,
    pub session: SessionId,
    /// With `request`, prevents replaying the marker to another client or request.
    pub requester: NodeId,
    pub request: RequestId,
    pub streamed: Streamed,
    pub covers: Vouched,
    /// For the next session with the same provider.
    pub resume: Token,
    /// How complete the snapshot is, as far as the provider knows (`CMP-3`).
    pub completeness: Completeness,
}

/// The marker of wire version 1, which lacks `completeness`.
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

/// A provider that does not state its completeness is assumed to be partial.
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

/// An unverified marker of either version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SignedMarker {
    V1(Signed<HistorySyncCompleteV1>),
    V2(Signed<HistorySyncComplete>),
}

impl SignedMarker {
    /// Returns the signer and the content.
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

/// The provider's statement that it could not finish the session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistorySyncFailed {
    pub topic: TopicId,
    pub session: SessionId,
    pub requester: NodeId,
    pub request: RequestId,
    pub reason: FailureReason,
}

/// Why a granted session failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FailureReason {
    /// The requested history has been pruned.
    Truncated,
    TokenUnserviceable,
    Overloaded {
        retry_after_ms: u64,
    },
    /// This node no longer serves the topic.
    NotProvider,
    /// The node is shutting down.
    Restarting,
    StoreError,
    /// The client or a better session ended it.
    Cancelled,
    /// The client violated the protocol.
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

//! Session messages (`SES-1`, `ENV-201`). The order of variants and fields is the wire format:
//! append only, and add a golden vector for each variant.

pub use osier_core::RefuseReason;
use osier_core::{
    EntryHash, Head, OrderKey, RecordHash, RequestId, Role, RunQuery, RunRow, SessionId, SetSum,
    Signed, StateHash, WireEntry,
};
use osier_view::{Lsn, Summary, Token};
use serde::{Deserialize, Serialize};

use crate::{
    checkpoints::Checkpoints,
    excerpt::{Counts, ExcerptMarker, Extent, Query, QueryEnd},
    hosting::{HostRefusal, HostRequest},
    marker::{FailureReason, HistorySyncComplete, HistorySyncCompleteV1, HistorySyncFailed},
    offer::Offer,
    peer_address::PeerAddress,
    refresh::{ChainSpan, Receipt, Refresh, RefreshMarker, SpanContent},
    roster::RosterPart,
    screen::{ScreenChange, ScreenRequest},
    session::Interruption,
    standby::{Place, Standby, StandbyMarker},
    subscription::{Listing, Notice, Update},
    version::{RequestKind, STORE_RETRY_AFTER_MS},
};

/// A message on a session's stream. Each variant names its sender.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum Message {
    /// Client: asks for a session.
    Hello(Hello),
    /// Provider: grants it.
    HelloAck(HelloAck),
    /// Provider: refuses it. This never means "nothing to send".
    Refuse(Refuse),
    /// Both: frontiers, in mode `Heads`.
    Heads(Heads),
    /// Both: negentropy frames, in mode `Ranges`; the provider is the initiator.
    Range(RangeFrame),
    /// Both: requests entries. The client sends it only once, as a repair after the marker.
    Want(Want),
    /// Provider: how many entries it will send in all.
    Expect(Expect),
    /// Both: entries.
    Entries(Entries),
    /// Provider: holes that do not fit in the marker or, ending a repair, the entries it lacks.
    Holes(Vec<EntryHash>),
    /// Both: keep-alive.
    Alive(Alive),
    /// Provider: the completion marker of wire version 1.
    CompleteV1(Signed<HistorySyncCompleteV1>),
    /// Provider: the failure marker.
    Failed(Signed<HistorySyncFailed>),
    /// Client: its verdict on the marker.
    Received(Received),
    /// Client: all uploads are sent.
    UploadEnd,
    /// Provider: the completion marker.
    Complete(Signed<HistorySyncComplete>),
    /// Both, once: addresses of other members.
    Peers(Vec<PeerAddress>),
    /// Both, once: what the sender and the archives hold.
    Checkpoints(Checkpoints),
    /// Client: which messages it wants in an excerpt.
    Extent(Extent),
    /// Provider: the marker of an excerpt.
    ExcerptEnd(Signed<ExcerptMarker>),
    /// Client: which runs it wants to know about.
    RunQuery(RunQuery),
    /// Provider: how far it holds them.
    Runs(Vec<RunRow>),
    /// Subscriber: the log position after which it wants all entries.
    Subscribe(Lsn),
    /// Provider: where its log ends now.
    Update(Update),
    /// Provider: the same, with only the hashes of the entries.
    Listing(Listing),
    /// Both, in a light node's subscription.
    Notice(Notice),
    /// Light node: what its cache holds, and should hold.
    Refresh(Box<Refresh>),
    /// Provider: its answer.
    RefreshMarker(Signed<RefreshMarker>),
    /// Provider: it has stored a light node's batch.
    Receipt(Signed<Receipt>),
    /// Client: which values it wants, or which messages counted.
    Query(Box<Query>),
    /// Provider: what it has found, and its marker.
    QueryEnd(Box<QueryEnd>),
    /// Client: a `Hello` for a topic of a closed space, after the last decision in its roster (`CLO-4`).
    ClosedHello(Box<(RecordHash, Hello)>),
    /// Both, in a roster stream.
    Roster(RosterPart),
    /// Client, in place of a `Hello`: asks a server to keep a closed space.
    Host(Box<HostRequest>),
    /// Provider: its answer.
    Hosted(Result<(), HostRefusal>),
    /// Provider, after the marker of a refresh: it speaks the version that the client's token names.
    Version(u16),
    /// Light node: parts of chains that it holds outside its new cache.
    Audit(Vec<ChainSpan>),
    /// Provider: what it holds of those that differ.
    Audited(Vec<SpanContent>),
    /// Client: entries that the sequencer may want.
    Offer(Offer),
    /// Provider, before its `QueryEnd`: what it has counted without sending it.
    Counts(Vec<Counts>),
    /// Light node: what its saved screen holds, and should hold.
    Screen(Box<ScreenRequest>),
    /// Provider: how that must change.
    ScreenChange(ScreenChange),
    /// Light node: what it last heard of each of some topics.
    Standby(Standby),
    /// Provider: which of them have not changed.
    StandbyMarker(Signed<StandbyMarker>),
    /// Provider: one of them has changed since.
    Recall(Place),
}

/// A client's request (`SES-2`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// Wire versions that the client speaks, best first; at most 8.
    pub versions: Vec<u16>,
    /// Random and never reused.
    pub request: RequestId,
    /// Proves knowledge of the topic's secret, and identifies the topic only to other members.
    pub proof: [u8; 32],
    /// The client's own role in the topic.
    pub role: Role,
    /// What the client holds.
    pub summary: Summary,
    /// The token of the last drained session with this provider, if any. For an excerpt, it stands
    /// for the messages that the client has (`TML-16`). For a refresh, it names a wire version (`LGT-18`). A subscription
    /// with one begins with a checkpoint (`LGT-24`).
    pub token: Option<Token>,
}

impl Hello {
    /// `None` if it asks for a session.
    pub fn kind(&self) -> Option<RequestKind> {
        RequestKind::offered_in(&self.versions)
    }
}

impl Message {
    /// The variant's name, for errors and logs.
    pub fn name(&self) -> &'static str {
        self.into()
    }

    /// The request in a stream's first message, and the roster record that it names.
    pub fn into_hello(self) -> Option<(Hello, Option<RecordHash>)> {
        match self {
            Self::Hello(hello) => Some((hello, None)),
            Self::ClosedHello(parts) => Some((parts.1, Some(parts.0))),
            _ => None,
        }
    }
}

impl Refuse {
    /// Tells the client of a displaced request that the provider is still there (`SES-34`).
    pub(crate) const fn if_displaced(request: RequestId, why: &Interruption) -> Option<Self> {
        match *why {
            Interruption::Cancelled(FailureReason::Overloaded { retry_after_ms }) => Some(Self {
                request,
                reason: RefuseReason::Overloaded,
                retry_after_ms,
            }),
            _ => None,
        }
    }

    pub(crate) const fn store_error(request: RequestId) -> Self {
        Self {
            request,
            reason: RefuseReason::StoreError,
            retry_after_ms: STORE_RETRY_AFTER_MS,
        }
    }
}

/// How a session finds the difference (`SES-5`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[deny(missing_docs)]
pub enum Mode {
    /// Both hold the same: straight to the marker.
    Equal,
    /// The client holds nothing: stream everything.
    Empty,
    /// The client has a prefix of the provider's log: stream the rest.
    Resume,
    /// Exchange frontiers.
    Heads,
    /// Negentropy over the range order.
    Ranges,
}

/// A provider's grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HelloAck {
    pub version: u16,
    /// Random and never reused.
    pub session: SessionId,
    /// The provider's proof of holding the topic's secret, over the same request.
    pub proof: [u8; 32],
    pub role: Role,
    /// The snapshot that will be served.
    pub summary: Summary,
    pub mode: Mode,
    /// Whether the client's token was unusable, forcing another mode.
    pub token_unserviceable: bool,
    /// The part of the order that is compared if either side has pruned; `None` for all of it.
    pub window: Option<Window>,
}

/// The range compared if either side has pruned, so pruned entries are not resent (`SES-9`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// The higher of both floors.
    pub floor: OrderKey,
    /// What the provider's snapshot holds at or above it.
    pub set: SetSum,
}

/// Why a session is not granted, and when to ask again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refuse {
    pub request: RequestId,
    pub reason: RefuseReason,
    /// When to ask again, in milliseconds; 0 when asking again will not help.
    pub retry_after_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heads {
    /// All tips, sorted by (author, seq, hash), unique, at most 4,096. From a client with more:
    /// empty, and ranges follow.
    pub heads: Vec<Head>,
    /// From the client: the entries that it will upload, so that the provider can tell at once
    /// whether both will end equal. From the provider: empty.
    pub surplus: SetSum,
}

/// One negentropy v1 frame.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeFrame(pub bytes::Bytes);

/// Entries asked for, each once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Want {
    /// At most 8,192.
    pub hashes: Vec<EntryHash>,
    /// Whether this is the last `Want` of the session.
    pub last: bool,
}

/// Announces the size of the transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expect {
    /// Entries that the provider will send in this session in all.
    pub entries: u64,
}

/// A batch of entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entries {
    /// In the sender's log order, at most 4,096.
    pub entries: Vec<WireEntry>,
    /// In modes `Empty` and `Resume`: a token for the log up to here, to store with these entries.
    pub token: Option<Token>,
}

/// The sender's current activity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// Waiting for the other's heads or range frames.
    Finding,
    /// Sending entries, or waiting for them.
    Sending,
    /// Waiting for what was received to be durable.
    Storing,
}

/// A keep-alive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alive {
    pub phase: Phase,
    /// Entries sent so far.
    pub sent: u64,
}

/// The client's reply to the marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Received {
    pub session: SessionId,
    pub verdict: Verdict,
    /// The client's state after the session.
    pub state: StateHash,
}

/// The result of verifying a marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Verdict {
    /// Everything that the marker vouches for is held.
    Drained,
    /// Something is missing.
    Cut,
    /// The marker does not bind to this session.
    Rejected,
}

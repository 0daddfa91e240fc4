//! Session errors, classified by who is to blame, and their close codes (`SES-215`).

use osier_core::Malformed;
use osier_view::ViewError;

use crate::frame::FrameError;

/// A fatal session error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    #[error("the peer's bytes are malformed: {0}")]
    Malformed(#[from] MalformedBytes),
    #[error("the peer violated {id}: {0}", id = .0.id())]
    PeerMisbehaved(#[from] Violation),
    #[error("the peer is incompatible: {0}")]
    Incompatible(#[from] Incompatible),
    /// The local store failed.
    #[error(transparent)]
    Local(#[from] ViewError),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MalformedBytes {
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// An entry or a marker.
    #[error(transparent)]
    Content(#[from] Malformed),
    #[error("range frame: {0}")]
    Range(#[from] osier_reconcile::Malformed),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Incompatible {
    #[error("wire version {0} was not offered")]
    WireVersion(u16),
    #[error("range frames of version {0:#04x} are not supported")]
    RangeVersion(u8),
}

/// A protocol violation by the peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    #[error("unexpected {message} while {at}")]
    Unexpected {
        message: &'static str,
        /// What the session was doing, such as "comparing heads".
        at: &'static str,
    },
    /// The provider does not hold the topic's secret.
    #[error("the provider's proof of membership is invalid")]
    Proof,
    #[error("the mode contradicts the summaries")]
    Mode,
    #[error("the heads are unsorted, repeated or more than 4096")]
    HeadsForm,
    #[error("the heads do not hash to the state")]
    HeadsState,
    #[error("ranges: {0}")]
    Ranges(osier_reconcile::Misbehaved),
    #[error("a range frame is larger than 512 KiB")]
    RangeLong,
    /// A client that lists more ids than it said it holds.
    #[error("the peer listed more ids than it has entries")]
    RangeIds,
    #[error("the compared window does not match the floors of the two sides")]
    Window,
    #[error("a batch is empty or has more than 4096 entries")]
    BatchForm,
    #[error("an entry belongs to another topic")]
    ForeignTopic,
    #[error("more entries arrived than were announced")]
    TooManyEntries,
    #[error("the announced number of entries contradicts an earlier message")]
    Expect,
    #[error("an entry was not requested")]
    NotAsked,
    /// An entry that its author did not sign, and no authentic successor.
    #[error("an entry has an invalid signature and no authentic successor")]
    Unauthentic,
    #[error("a request for entries is malformed, too large, or names an unknown entry")]
    Want,
    #[error("the uploads differ from those announced or requested")]
    Uploads,
    #[error("the list of holes is unsorted, too long or unexpected")]
    HolesForm,
    #[error(
        "the list of peers was sent twice or is too large (at most 32 peers with 8 addresses each)"
    )]
    PeersForm,
    #[error("the checkpoints were sent twice, or are too many or too large")]
    CheckpointsForm,
    #[error("a message names too many runs")]
    TooManyRuns,
    #[error("a resume token is longer than 256 bytes")]
    TokenForm,
    #[error("the marker's signature is invalid")]
    MarkerSignature,
    #[error("the marker's signer is not the session's provider")]
    MarkerSigner,
    #[error("the marker is for another topic")]
    MarkerTopic,
    #[error("the marker is for another session")]
    MarkerSession,
    #[error("the marker is for another requester")]
    MarkerRequester,
    #[error("the marker is for another request")]
    MarkerRequest,
    #[error("the marker does not describe the announced snapshot")]
    MarkerSnapshot,
    /// A marker whose heads or holes contradict its own digests.
    #[error("the marker contradicts itself")]
    MarkerContent,
    #[error("two different markers arrived in one session")]
    MarkerTwice,
    #[error("the client's verdict is for another session")]
    ReceivedSession,
    #[error("the excerpt is not the one that was requested")]
    ExcerptRange,
    #[error("a query names too many messages or members, or members out of order")]
    QueryForm,
    #[error("an answer has values that were not asked for")]
    UnaskedValue,
    #[error("a refresh has too many ranges or wanted entries, or ranges out of order")]
    RefreshForm,
    #[error("an ephemeral item is too large")]
    NoticeForm,
    #[error("a standby has too many topics, or names places that it lacks or out of order")]
    StandbyForm,
}

impl Violation {
    /// The rule's id in `specs/`.
    pub const fn id(self) -> &'static str {
        match self {
            Self::Unexpected { .. } => "SES-12",
            Self::Proof => "SES-2",
            Self::Mode => "SES-5",
            Self::HeadsForm | Self::HeadsState => "SES-7",
            Self::Ranges(_) | Self::RangeLong | Self::RangeIds => "SES-8",
            Self::Window => "SES-9",
            Self::BatchForm
            | Self::ForeignTopic
            | Self::TooManyEntries
            | Self::Expect
            | Self::TokenForm => "SES-10",
            Self::Unauthentic => "ENT-10",
            Self::NotAsked | Self::Want | Self::Uploads => "SES-11",
            Self::HolesForm => "CMP-5",
            Self::MarkerSignature
            | Self::MarkerSigner
            | Self::MarkerTopic
            | Self::MarkerSession
            | Self::MarkerRequester
            | Self::MarkerRequest => "CMP-6",
            Self::MarkerSnapshot | Self::MarkerContent => "CMP-7",
            Self::MarkerTwice | Self::ReceivedSession => "CMP-8",
            Self::RefreshForm => "LGT-5",
            Self::NoticeForm => "LGT-10",
            Self::StandbyForm => "LGT-22",
            Self::ExcerptRange => "TML-6",
            Self::QueryForm | Self::UnaskedValue => "VAL-8",
            Self::PeersForm => "SES-21",
            Self::CheckpointsForm => "SES-23",
            Self::TooManyRuns => "SES-33",
        }
    }
}

/// The QUIC error code for closing a stream or connection (`SES-215`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u32)]
pub enum CloseCode {
    Done = 0,
    /// Cancelled by either side.
    Cancelled = 1,
    /// The other side's bytes were malformed.
    Malformed = 2,
    /// The other side broke a rule.
    Misbehaved = 3,
    Incompatible = 4,
    /// This side's own disk failed.
    Internal = 5,
    /// The other side fell silent.
    Silent = 6,
}

impl CloseCode {
    pub const fn get(self) -> u32 {
        self as u32
    }
}

impl Fault {
    pub(crate) fn unexpected(message: &'static str, at: &'static str) -> Self {
        Violation::Unexpected { message, at }.into()
    }

    pub const fn close_code(&self) -> CloseCode {
        match self {
            Self::Malformed(_) => CloseCode::Malformed,
            Self::PeerMisbehaved(_) => CloseCode::Misbehaved,
            Self::Incompatible(_) => CloseCode::Incompatible,
            Self::Local(_) => CloseCode::Internal,
        }
    }

    pub const fn blames_peer(&self) -> bool {
        !matches!(self, Self::Local(_))
    }
}

impl From<Malformed> for Fault {
    fn from(malformed: Malformed) -> Self {
        Self::Malformed(malformed.into())
    }
}

impl From<FrameError> for Fault {
    fn from(error: FrameError) -> Self {
        Self::Malformed(error.into())
    }
}

impl From<osier_reconcile::ReconcileError<ViewError>> for Fault {
    fn from(error: osier_reconcile::ReconcileError<ViewError>) -> Self {
        use osier_reconcile::ReconcileError as E;
        match error {
            E::Malformed(malformed) => Self::Malformed(malformed.into()),
            E::Incompatible { version } => Incompatible::RangeVersion(version).into(),
            E::Misbehaved(rule) => Violation::Ranges(rule).into(),
            E::Storage(error) => Self::Local(error),
            E::Ended => Self::unexpected("Range", "no range exchange is open"),
        }
    }
}

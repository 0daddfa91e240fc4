//! The sync protocol: its messages and its sans-I/O session state machines.
//!
//! One QUIC stream carries one session for one topic (`specs/03-session.md`):
//!
//! ```text
//! client                                   provider
//!   | Hello: proof, request, summary, token    |  takes a snapshot
//!   |----------------------------------------->|
//!   |      HelloAck: session, proof, summary,  |
//!   |                coverage, mode            |
//!   |<-----------------------------------------|
//!   |      Heads | Range frames, both ways     |  only in these modes
//!   |<---------------------------------------->|
//!   |      Expect, Entries ... (pulled)        |
//!   |<-----------------------------------------|
//!   |      Entries ... that the provider lacks |
//!   |----------------------------------------->|
//!   |      Complete or Failed (signed)         |
//!   |<-----------------------------------------|
//!   | Received: the client's verdict           |
//!   |----------------------------------------->|
//! ```
//!
//! Each [`RequestKind`] has machines of its own. All are driven through [`Session`]. They read the store
//! through [`View`]; the driver supplies time and random ids, and does all writing.
//!
//! | modules | contents |
//! | --- | --- |
//! | `runs` | asking an archive which runs it holds |
//! | `message`, `frame`, `version`, `marker`, `token`, `peer_address`, `checkpoints` | the wire format |
//! | `client`, `provider`, `channel` | the state machines; the client produces [`Evidence`] |
//! | `session`, `output`, `fault` | their interface to the driver |
//! | `slice` | a client that fetches only part of the history |
//! | `replay` | how a replay node fetches only what it keeps |
//! | `excerpt` | a few messages with a marker of their own, for a timeline |
//! | `value`, `thread`, `unread` | what a store has about a subject, the replies to a message, and what has arrived since a read mark |
//! | `subscription` | following an archive's log, which keeps excerpts current |
//! | `refresh` | checking and filling a light node's cache, and taking its writes |
//! | `standby` | doing without both, for all topics that have not changed |
//! | `screen` | what a light node saves beside its cache, to show it offline |
//! | `offer` | handing a sequencer what is set aside, or what a former one has |
//! | `roster`, `hosting` | the stream that carries a closed space's roster, and asking a server to keep one |
//! | `bucket` | the marker in a bucket, and its verification |
//! | `heads`, `window` | finding the difference |
//! | `transfer`, `intake` | sending and receiving entries |
//! | `proof`, `binding`, `liveness`, `limit` | membership proofs, whose answer a marker is, timeouts and bounds |
//! | `gossip`, `watermark` | gossip messages |
//! | `testing` | an in-memory store and session pair (feature `testing`) |

mod binding;
mod bucket;
mod channel;
mod checkpoints;
mod client;
mod excerpt;
mod fault;
mod frame;
mod gossip;
mod heads;
mod hosting;
mod intake;
pub mod limit;
mod liveness;
mod marker;
mod message;
mod offer;
mod output;
mod peer_address;
mod proof;
mod provider;
mod refresh;
mod replay;
mod roster;
mod runs;
mod screen;
mod session;
mod slice;
mod standby;
mod subscription;
mod successors;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
mod thread;
mod token;
mod transfer;
mod unread;
mod value;
mod version;
mod watermark;
mod window;

pub use bucket::{
    BucketEvidence, BucketFault, BucketMarker, BucketReader, LastRead, Part, ReadEnd, ReadEvent,
    ReadGoal,
};
pub use checkpoints::Checkpoints;
pub use client::{ClientConfig, ClientSession, Evidence, TextRequest};
pub use excerpt::{
    Anchor, Counts, Excerpt, ExcerptMarker, ExcerptProvider, ExcerptSession, Extent, Findings,
    MessageFindings, MessageSet, Omission, Query, QueryEnd, QueryMarker, Selection, ValueFindings,
    stored_entry,
};
pub use fault::{CloseCode, Fault, Incompatible, MalformedBytes, Violation};
pub use frame::{FrameDecoder, FrameError, encode_frame};
pub use gossip::{Gossip, GossipMessage, decode_gossip, encode_gossip};
pub use hosting::{HostRefusal, HostRequest};
pub use liveness::Moved;
pub use marker::{
    FailureReason, HistorySyncComplete, HistorySyncCompleteV1, HistorySyncFailed, Streamed, Vouched,
};
pub use message::{
    Alive, Entries, Expect, Heads, Hello, HelloAck, Message, Mode, Phase, RangeFrame, Received,
    Refuse, RefuseReason, Verdict, Want, Window,
};
pub use offer::{Offer, OfferClient, OfferProvider, OfferScope};
pub use osier_core::StoreId;
pub use osier_view::{
    CacheEdit, Copies, Demand, Hole, LinkedDevices, LogPage, LogRow, Lsn, Mark, MarkRange,
    MarkTextInvalid, Members, MissingText, Offloaded, Omitted, Outline, OwnBudget, QuarantineEdit,
    Revoked, RowPage, ScreenEdit, ScreenPart, Source, StorePoint, Summary, Token, Uncached,
    Unreplicated, ValueRow, View, ViewError, cache_coverage, is_message, range_item, tips_of,
};
pub use output::{ClientEnd, CutReason, Ingest, ProviderEnd, SessionOutput, Started};
pub use peer_address::PeerAddress;
pub use proof::find_topic;
pub use provider::{ProviderConfig, ProviderSession};
pub use refresh::{
    CacheGoal, CacheSize, ChainListing, ChainPage, ChainSpan, Digest, HeldEntry, Receipt, Refresh,
    RefreshClient, RefreshMarker, RefreshOrder, RefreshProvider, Refreshed, SpanContent,
    quarantined_entry,
};
pub use replay::{Keep, ReplayNext, ReplayStep, SurveyRequest};
pub use roster::{RosterOrder, RosterPart, RosterStream};
pub use runs::RunSession;
pub use screen::{
    Fingerprint, ScreenChange, ScreenGoal, ScreenRequest, saved_entries, saved_values,
    screen_saved_at,
};
pub use session::{Interruption, Session};
pub use slice::{SliceSession, Span};
pub use standby::{
    Place, Standby, StandbyClient, StandbyMarker, StandbyNews, StandbyOrder, StandbyProvider, Tag,
    TopicDigest, standby_session,
};
pub use subscription::{
    Advance, Appended, Interest, Listing, LogEnd, LogPrefix, Notice, SubscriptionClient,
    SubscriptionProvider, Update,
};
pub use thread::{ReplyCount, Threads};
pub use token::{ResumePoint, TokenSeal};
pub use unread::{ReadMark, ReadMarkTextInvalid, UnreadCount, UnreadQuery};
pub use value::{
    Labelled, LatestValues, Lookup, Reactions, Subjects, ValueQuery, ValueSet, count_reactions,
    withheld_labels,
};
pub use version::{
    CAPABILITY_AUDIT, RequestKind, WIRE_NUMBER_MAX, WIRE_VERSION, WIRE_VERSION_1, WIRE_VERSION_2,
};
pub use watermark::Watermark;

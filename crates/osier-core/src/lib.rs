//! Osier's data model, free of clocks, randomness and I/O. Start at [`Entry`].
//!
//! | modules | contents |
//! | --- | --- |
//! | `entry`, `authentic`, `fork` | entries and their validation |
//! | `envelope`, `domain`, `codec` | signatures, hashes and canonical encoding |
//! | `frontier`, `set` | fingerprints of a history |
//! | `coverage`, `completeness`, `checkpoint` | how much of a history a node has |
//! | `run`, `version_vector` | which versions of an archive's log a node holds |
//! | `ticket`, `control`, `writing` | read access, trust and write access |
//! | `retraction` | removing a message's items |
//! | `value`, `thread` | entries that say what they are about, and replies |
//! | `note` | stored metadata of a topic |
//! | `id`, `time`, `rate`, `refusal`, `limit` | small shared types and bounds |
//!
//! `deny(missing_docs)` marks the parts that the crate `osier` exposes.

mod authentic;
mod checkpoint;
#[deny(missing_docs)]
mod codec;
#[deny(missing_docs)]
mod completeness;
mod control;
#[deny(missing_docs)]
mod coverage;
mod cut;
mod domain;
mod entry;
mod envelope;
#[deny(missing_docs)]
mod fork;
mod frontier;
#[deny(missing_docs)]
mod id;
pub mod limit;
mod note;
mod rate;
mod refusal;
#[deny(missing_docs)]
mod retraction;
mod run;
mod set;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod thread;
#[deny(missing_docs)]
mod ticket;
#[deny(missing_docs)]
mod time;
mod value;
mod version_vector;
mod writing;

pub use authentic::{Authenticity, authenticate};
pub use checkpoint::{Checkpoint, Cover, Currency, Sequel, StoreId, Tips, Version};
pub use codec::{Malformed, decode_canonical, decode_canonical_prefix, encode_canonical};
pub use completeness::{Away, Completeness};
pub use control::{Control, Manifest, SpaceTopic};
pub use coverage::{Coverage, Role};
pub use cut::{Cut, CutSpan};
pub use domain::{Domain, keyed_hash};
pub use entry::{
    DropReason, Entry, EntryDraft, EntryError, EntryHeader, Item, Kind, Seq, SignedEntry, WireEntry,
};
pub use envelope::{
    EnvelopeError, KeyCache, NodeSecret, Payload, SignatureInvalid, Signed, Verified,
};
pub use fork::{ForkProof, Forks};
pub use frontier::{AuthorTips, Head, frontier_branch, frontier_leaf, frontier_root, state_hash};
pub use id::{
    BodyHash, EntryHash, IdTextInvalid, ItemHash, LinkKey, MemberId, NodeId, RecordHash, RequestId,
    SessionId, Slot, StateHash, SubjectId, TokenId, TopicId,
};
pub use note::{
    CompletenessRecord, KeyedWrite, KnownPeer, Note, ReplacedLog, ReplacedStore, RosterStep,
    TopicNotes, WriteKey,
};
pub use rate::{Rate, TokenBucket};
pub use refusal::RefuseReason;
pub use retraction::Retraction;
pub use run::{Point, RunId, RunList, RunQuery, RunRow, RunSnapshot};
pub use set::{OrderKey, SetSum};
pub use thread::Thread;
pub use ticket::{
    Hosting, ServerToken, SpaceLink, SpaceLinkKind, TICKET_VERSION, Ticket, TicketInvalid,
    TicketKind, TopicKeys, TopicSecret, check_bucket_url,
};
pub use time::{Duration, Instant, Timestamp};
pub use value::{Label, ValueContent, ValueDraft, ValueInvalid};
pub use version_vector::{RunChanges, RunRecord, VersionVector};
pub use writing::{RevocationPoint, WriteAccess, Writing};

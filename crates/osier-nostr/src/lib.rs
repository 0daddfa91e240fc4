//! The logic of a Nostr relay, without sockets, disk, clocks or randomness.
//!
//! ```text
//!  text frame -> message -> Connection -> Verify, Append, Scan, Count, NegOpen ...  (the driver's)
//!                               ^                          |
//!                               '---- Input (results) -----'---> frames
//!  event -> effects -> visible -> Fanout -> Input::Live
//! ```
//!
//! | module | contents |
//! | --- | --- |
//! | `event`, `key`, `kind`, `tag`, `time` | events and their fields |
//! | [`inbox`] | what strangers may send to a restricted relay |
//! | [`parts`] | ephemeral items that exceed a gossip message |
//! | `bip340` | signature checks, singly and in batches |
//! | `filter` | filters, search queries (NIP-50) and matching |
//! | `json`, `escape` | strict, bounded JSON parsing and writing |
//! | `message`, `reason`, `subscription` | client and relay messages, refusals, request ids |
//! | [`nip`] | one file per NIP, except NIP-29 and NIP-50 |
//! | [`groups`] | NIP-29: the state of groups, who may change them and who may read them |
//! | `effect`, `visible` | replacement, deletion and vanishing; the visibility rule |
//! | `audience` | who may read and write |
//! | [`moderation`] | moderation records, ban and allow lists |
//! | `sketch` | `HyperLogLog` sketches for counts |
//! | `fanout` | the index of live subscriptions |
//! | `connection` | the state machine of a client connection |
//! | `outgoing`, `coverage` | requests to other relays; the time spans read from them |
//! | `mapping` | events as entry items; routing to topics |
//! | [`limit`] | every limit, with unit, reason and consequence |
//! | `testing` | (feature `testing`) keys, events, and a slow relay in memory |
//!
//! Client input never causes a panic, unbounded recursion, or allocations beyond a small multiple
//! of its length. No event is acknowledged before it is durable.
//!
//! Rules are numbered in `specs/07-nostr.md`, and those of groups in `specs/11-groups.md`. Choices
//! are explained in `docs/reference/nips.md`.

mod audience;
mod bip340;
mod connection;
mod coverage;
mod effect;
mod escape;
mod event;
mod fanout;
mod filter;
pub mod groups;
pub mod inbox;
mod json;
mod key;
mod kind;
pub mod limit;
mod mapping;
mod message;
pub mod moderation;
pub mod nip;
mod outgoing;
pub mod parts;
mod reason;
mod sketch;
mod subscription;
mod tag;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod time;
mod visible;

pub use audience::Audience;
pub use connection::{
    AnswerKind, Commit, Connection, Forwarding, Frame, Input, Now, Output, Page, Published,
    Purpose, Quotas, ScanEnd, Settings,
};
pub use coverage::{Coverage, Span};
pub use effect::{Effect, Effects, Ledger, effects};
pub use event::{Event, EventDraft, EventForged, EventKey, EventMalformed, UnverifiedEvent};
pub use fanout::{Fanout, FanoutUpdate};
pub use filter::{Filter, FilterInvalid, SearchQuery, SearchText, TagCondition};
pub use json::{Malformed, SyntaxError};
pub use key::{EventId, PublicKey, Signature};
pub use kind::{Class, EventKind};
pub use mapping::{
    ENTRY_KIND, IMPORT_SUBJECT, ItemInvalid, Routes, bodies, read_ephemeral_item, read_item,
};
pub use message::{ClientMessage, CountAnswer, Refusal, RelayMessage, RelayMessageInvalid, Target};
pub use osier_core::Rate;
// Re-exported because the relay crate does not depend on `osier_core`.
pub use osier_core::TokenBucket;
pub use outgoing::{Ending, OutboundRequest, Step};
pub use reason::{Prefix, Reason};
pub use sketch::{CommonQuery, REGISTERS, Sketch};
pub use subscription::{ConnectionId, Generation, RequestKey, SubscriptionId};
pub use tag::{Address, Letter, Tag};
pub use time::Seconds;
pub use visible::{Hidden, hidden, hidden_from_all};

//! Range-based set reconciliation: negentropy version 1 over sets of `(time, id)` pairs.
//!
//! We don't use the `negentropy` crate's exchange because it reads every item of a range to
//! fingerprint it. Its storage trait has a `fingerprint` method, but as of 0.5.3 the return type is
//! not exported, so a store cannot override it with O(log n) prefix sums. Our [`Storage`] can. The
//! tests check that both implementations send the same bytes.
//!
//! ```text
//!  Initiator                         Responder
//!  start() ------- frame ----------> answer()      ranges with fingerprints or id lists
//!  reconcile() <-- frame ----------                narrower ranges, or the ids themselves
//!     | next frame, have, need
//!     `----------- frame ----------> answer()      ... until there is no next frame
//! ```
//!
//! The initiator learns both sides of the difference: `have` (only it has them) and `need` (only
//! the responder has them). Start reading at `exchange`.
//!
//! | modules | contents |
//! | --- | --- |
//! | `exchange`, `progress` | the two sides, and the initiator's bookkeeping |
//! | `builder`, `split` | the replies of both sides, and how a differing range is narrowed down |
//! | `frame`, `writer`, `varint` | the wire format |
//! | `item`, `summary` | set elements, bounds and fingerprints |
//! | `storage`, `vector`, `subrange` | the interface to a set, a set in memory, and a window of one |
//! | `error`, `limit` | errors and bounds |
//! | `testing` | a conformance suite and a reference peer (feature `testing`) |
//!
//! The crate uses no clock, randomness, I/O or recursion. A peer's frame never causes a panic, and
//! allocates at most a small multiple of its own size plus the reply.
//!
//! The rules are in `specs/08-reconcile.md`, the vectors in `specs/vectors/reconcile.json`.

mod builder;
mod error;
mod exchange;
mod frame;
mod item;
mod limit;
mod progress;
mod split;
mod storage;
mod subrange;
mod summary;
#[cfg(feature = "testing")]
pub mod testing;
mod varint;
mod vector;
mod writer;

pub use error::{Misbehaved, ReconcileError};
pub use exchange::{Initiator, Opening, Responder};
pub use frame::{Frame, Malformed, Part, Payload, Range, Ranges};
pub use item::{Bound, Id, Item, PrefixTooLong};
pub use limit::{
    BUCKETS, BUCKETS_MAX, FRAME_LIMIT_BYTES_MIN, FRAME_RESERVE_BYTES, FrameLimit,
    FrameLimitTooSmall, LIST_BELOW, ROUNDS_MAX, STALL_ROUNDS_MAX, VERSION,
};
pub use progress::Progress;
pub use split::Split;
pub use storage::Storage;
pub use subrange::SubRange;
pub use summary::{Fingerprint, Sum, Summary};
#[cfg(feature = "testing")]
pub use testing::reference::MemoryInitiator;
#[cfg(feature = "testing")]
pub use testing::reference::MemoryResponder;
pub use vector::VectorStorage;
pub use writer::FrameWriter;

//! The interface between a store and the sync protocol: [`View`], and the types that cross it.
//!
//! The stores implement it and the sessions read through it. Neither depends on the other, so a change
//! to the protocol does not compile the stores again.
//!
//! | module | contents |
//! | --- | --- |
//! | `view` | a snapshot of one topic, and its rows |
//! | `summary` | a snapshot's size and hashes |
//! | `mark` | the order of messages |
//! | `members` | which devices are one member's |
//! | `offloaded` | what a store and a bucket exchange about offloaded entries |
//! | `omitted` | what a replay or light node has left out |
//! | `cache`, `screen`, `token`, `unreplicated` | what sessions have a store keep |
//! | `limit` | the bounds that both sides rely on |

mod cache;
pub mod limit;
mod mark;
mod members;
mod offloaded;
mod omitted;
mod screen;
mod summary;
mod token;
mod unreplicated;
mod view;

pub use cache::{CacheEdit, Demand, OwnBudget, QuarantineEdit, cache_coverage};
pub use mark::{Mark, MarkRange, MarkTextInvalid, is_message};
pub use members::{LinkedDevices, Members};
pub use offloaded::{Copies, LogRow, Offloaded, RowPage};
pub use omitted::{Omitted, Uncached};
pub use screen::{ScreenEdit, ScreenPart};
pub use summary::Summary;
pub use token::Token;
pub use unreplicated::Unreplicated;
pub use view::{
    Hole, LogPage, Lsn, MissingText, Outline, OutlineAuthor, Revoked, Source, StorePoint, ValueRow,
    View, ViewError, range_item, tips_of,
};

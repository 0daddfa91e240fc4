//! Refreshes: a light node has its cache checked and filled, and hands over its own entries
//! (`specs/20-light.md`).
//!
//! ```text
//! light node                               archive
//!   | Hello (version 7 only), Refresh          |  takes a snapshot
//!   |----------------------------------------->|
//!   |  RefreshMarker, Checkpoints, Entries ... |  only the ranges that differ
//!   |<-----------------------------------------|
//!   | Audit                                    |  if something has changed outside the cache
//!   |----------------------------------------->|
//!   |                                  Audited |
//!   |<-----------------------------------------|
//!   | Entries that the archive lacks           |
//!   |----------------------------------------->|  for each batch
//!   |                                  Receipt |
//!   |<-----------------------------------------|
//!   | Screen                                   |  if the saved screen may be out of date
//!   |----------------------------------------->|
//!   |                             ScreenChange |
//!   |<-----------------------------------------|
//! ```
//!
//! A *delivery* has only entries and receipts.
//!
//! | module | contents |
//! | --- | --- |
//! | `select` | which entries a cache should have |
//! | `inventory` | which it has, and what must change |
//! | `audit` | what the provider lacks of the entries outside it |
//! | `listing` | what it has of one author |
//! | `upload` | handing entries over, and their receipts |
//! | `provider`, `client` | the state machines, and a rehearsal of the client's for a standby |

mod audit;
mod client;
mod inventory;
mod listing;
mod provider;
mod select;
#[cfg(test)]
mod tests;
mod upload;

use std::ops::RangeInclusive;

use osier_core::{
    Completeness, Domain, Entry, EntryHash, NodeId, Payload, RequestId, Role, Seq, SessionId,
    SetSum, Timestamp, TopicId, Verified,
};
use osier_view::{QuarantineEdit, ScreenEdit, Summary, Uncached};
use serde::{Deserialize, Serialize};

pub use self::{
    audit::{ChainSpan, HeldEntry, SpanContent},
    client::RefreshClient,
    listing::{ChainListing, ChainPage},
    provider::RefreshProvider,
    upload::quarantined_entry,
};
pub(crate) use self::{client::rehearsal::rehearse, inventory::Matched, upload::Upload};
use crate::{screen::ScreenGoal, value::ValueQuery};

/// What the engine asks of a [`RefreshClient`].
#[derive(Debug, Clone)]
pub struct RefreshOrder {
    /// `None` for a delivery.
    pub goal: Option<CacheGoal>,
    pub screen: ScreenGoal,
    /// Whether to fetch the cached entries again, so that older ones precede them in the log.
    pub starts_over: bool,
    /// The first own entry that no archive is known to have.
    pub outbox: Seq,
    /// Whether this node may write. If not, its outbox stays where it is.
    pub may_write: bool,
    /// The owner's latest record about this node. It stays cached, because an archive that loses a grant rejects the
    /// entries that rest on it.
    pub own_record: Option<EntryHash>,
    /// Whether a delivery begins with a batch of the retractions alone, which a full archive still takes.
    pub retracts_first: bool,
    /// What to list on the way.
    pub page: Option<ChainPage>,
}

/// What a cache should hold (`LGT-4`). The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CacheGoal {
    /// A topic within this size is cached whole, unless it has more than `whole_controls` records.
    pub whole: CacheSize,
    pub whole_controls: u64,
    /// Of any other, the newest entries within this size.
    pub newest: CacheSize,
    /// Whether the cache may reach further back than it does.
    pub may_deepen: bool,
    /// Entries dated later than this take no places, only bytes.
    pub horizon: Timestamp,
    /// The provider's whole set when the cache was last known to match it.
    pub matched: Option<Digest>,
    /// The control records that the client has and needs.
    pub records: Digest,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CacheSize {
    pub entries: u64,
    pub bytes: u64,
}

/// The short form of a set of entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest([u8; 16]);

/// A light node's request (`LGT-5`). The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refresh {
    pub goal: CacheGoal,
    /// Where the cache begins. `None` if it has no lower end.
    pub floor: Option<Timestamp>,
    /// The ascending times at which one range ends and the next begins.
    pub bounds: Vec<Timestamp>,
    /// One for the cached control entries, then one for the other entries of each range.
    pub digests: Vec<Digest>,
    /// The client's last own entry that is not pending.
    pub own_last: Option<Seq>,
    /// Cached entries that lack text.
    pub wanted: Vec<EntryHash>,
}

/// Describes the cache as it should be, and announces the entries that follow (`LGT-6`). The field
/// order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefreshMarker {
    pub topic: TopicId,
    pub session: SessionId,
    pub requester: NodeId,
    pub request: RequestId,
    pub role: Role,
    /// The whole snapshot.
    pub summary: Summary,
    pub completeness: Completeness,
    pub floor: Option<Timestamp>,
    /// The entries that the cache should have. `None` if the snapshot is the one that it matched.
    pub cached: Option<SetSum>,
    /// Bit `n` is set if digest `n` differs, and its entries follow.
    pub differing: u32,
    pub entries: u64,
    /// The client's last entry in the snapshot.
    pub own_last: Option<Seq>,
}

/// Says that a batch is durable, apart from the entries that the provider rejects (`LGT-8`). The
/// field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    pub request: RequestId,
    pub batch: SetSum,
    pub rejected: Vec<EntryHash>,
}

/// The verified result of a refresh, for the engine to store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refreshed {
    pub floor: Option<Timestamp>,
    /// How many entries the cache had when the refresh began.
    pub held: u64,
    /// How many of those are of other authors, and were unknown to the provider.
    pub lacked: u64,
    /// The new entries, in the provider's log order.
    pub entries: Vec<Verified<Entry>>,
    /// Entries that the cache no longer needs.
    pub evicted: Vec<EntryHash>,
    /// Entries to replace by the provider's copy, which has lost text.
    pub erased: Vec<EntryHash>,
    /// Entries of other authors that the provider does not count.
    pub rejected: Vec<EntryHash>,
    /// The same for own entries, which stay.
    pub own_rejected: Vec<Seq>,
    pub quarantine: QuarantineEdit,
    /// The authors of the entries that it does count.
    pub writers: Vec<NodeId>,
    /// The pending positions of the own chain that the provider has passed, and that are empty here.
    pub own_evicted: Vec<RangeInclusive<Seq>>,
    /// `None` if the store has it right.
    pub uncached: Option<Uncached>,
    /// Whether the provider has chosen the floor anew.
    pub is_trimmed: bool,
    /// Whether own entries stay below the floor that the next refresh may evict or erase.
    pub has_leftovers: bool,
    /// `None` if the saved screen stays as it is.
    pub screen: Option<ScreenEdit>,
    /// The views that it is for.
    pub saved_views: Vec<ValueQuery>,
    /// The page that was ordered. It has no listing if the provider is not complete, or knows no audits.
    pub page: Option<(ChainPage, Option<ChainListing>)>,
}

impl Digest {
    pub fn of(set: &SetSum) -> Self {
        Self::of_bytes(&[&set.count().to_be_bytes(), set.sum()])
    }

    pub(crate) fn of_bytes(parts: &[&[u8]]) -> Self {
        let hash = Domain::CacheDigest.hash(parts);
        Self(*hash.first_chunk().expect("a hash is longer"))
    }

    pub fn of_hashes(hashes: &[EntryHash]) -> Self {
        let mut set = SetSum::EMPTY;
        for hash in hashes {
            set.insert(hash);
        }
        Self::of(&set)
    }
}

impl Payload for RefreshMarker {
    const DOMAIN: Domain = Domain::Refresh;
    const WHAT: &'static str = "refresh marker";
}

impl Payload for Receipt {
    const DOMAIN: Domain = Domain::Receipt;
    const WHAT: &'static str = "receipt";
}

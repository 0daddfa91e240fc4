//! What a store is told about a light node's cache (`specs/20-light.md`).

use osier_core::{Coverage, EntryHash, Head, OrderKey, Seq, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{omitted::Uncached, screen::ScreenEdit};

/// What an application reads of a topic on a light node, and so what its cache holds (`LGT-3`). Each
/// includes the one before. The variant order is the stored form.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Demand {
    /// Only timelines, which fetch what they show.
    Screens,
    /// Every new entry.
    New,
    /// The newest entries that were there before, too.
    Recent,
}

/// A change to a stored cache, which precedes the entries of its commit (`LGT-12`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CacheEdit {
    /// Also turns a replica into a cache.
    Refresh {
        floor: Option<Timestamp>,
        evicted: Vec<EntryHash>,
        /// Removed as by a revocation.
        withdrawn: Vec<EntryHash>,
        uncached: Option<Uncached>,
        quarantine: Box<QuarantineEdit>,
        own: OwnBudget,
        screen: Option<Box<ScreenEdit>>,
    },
    /// Turns a cache into a replica that has yet to fetch the rest.
    End,
}

/// What a refresh changes among the entries that a light node keeps outside its cache (`LGT-18`).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QuarantineEdit {
    /// Entries of other authors that the provider has rejected. Those that leave the cache are set aside.
    pub rejected: Vec<EntryHash>,
    /// Own entries whose text the provider has erased.
    pub erased: Vec<Head>,
    /// Entries of other authors that the provider has, or that the owner has discarded.
    pub dropped: Vec<Head>,
}

impl QuarantineEdit {
    /// Whether it has an effect even if nothing leaves the cache.
    pub const fn changes_quarantine(&self) -> bool {
        !self.erased.is_empty() || !self.dropped.is_empty()
    }
}

/// Limits the own entries that a light node keeps outside its caches (`LGT-17`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OwnBudget {
    /// For all topics together.
    pub bytes: u64,
    /// This topic's first pending entry. It stays, and so do all later ones.
    pub outbox: Seq,
}

impl OwnBudget {
    /// Five years at a hundred messages of 350 bytes a day. Beyond it, overwritten values and the oldest messages go.
    pub const BYTES_MAX: u64 = 64 * 1024 * 1024;
}

/// The coverage of a cache with this floor.
pub const fn cache_coverage(floor: Option<Timestamp>) -> Coverage {
    match floor {
        None => Coverage::Complete,
        Some(time) => Coverage::From {
            floor: OrderKey {
                time,
                hash: EntryHash::MIN,
            },
        },
    }
}

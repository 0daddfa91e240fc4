//! What a store is told about a light node's cache (`specs/20-light.md`).

use osier_core::{Coverage, EntryHash, OrderKey, Timestamp};
use serde::{Deserialize, Serialize};

use crate::omitted::Uncached;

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
    },
    /// Turns a cache into a replica that has yet to fetch the rest.
    End,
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

//! What a store and a bucket exchange about entries that have left the disk (`TIE-2`).

use std::{collections::BTreeMap, sync::Arc};

use osier_core::{DropReason, Entry, EntryHash, OrderKey, Verified, WireEntry};

use crate::view::Lsn;

/// A row of the log, read without waiting for a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogRow {
    Local(WireEntry),
    /// The caller must fetch the entry, after it has dropped its snapshot.
    Offloaded(Offloaded),
}

/// What a store keeps of an entry that is in a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offloaded {
    pub key: OrderKey,
    /// These items stay dropped, whatever the bucket holds.
    pub gone: BTreeMap<u16, DropReason>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RowPage {
    /// In log order. Removed entries leave gaps in the positions.
    pub rows: Vec<(Lsn, LogRow)>,
    /// Whether the snapshot holds nothing after the last of these.
    pub done: bool,
}

/// What a topic's buckets returned just now for a list of entries.
#[derive(Debug, Clone, Default)]
pub struct Copies {
    /// Changes whenever the content of the buckets does.
    pub revision: u64,
    /// For the start of the list, in order. `None` if no bucket has a readable copy.
    pub entries: Vec<Option<Arc<Verified<Entry>>>>,
}

impl LogRow {
    pub fn hash(&self) -> EntryHash {
        match self {
            Self::Local(entry) => entry.hash(),
            Self::Offloaded(offloaded) => offloaded.key.hash,
        }
    }

    /// How many of its items were dropped for a reason.
    pub fn dropped_items(&self) -> usize {
        match self {
            Self::Local(entry) => {
                let items = entry.items().iter();
                items.filter(|item| item.reason().is_some()).count()
            }
            Self::Offloaded(offloaded) => offloaded.gone.len(),
        }
    }
}

impl Offloaded {
    /// The entry as the store holds it, given the bucket's copy.
    pub fn restore(&self, copy: &Entry) -> WireEntry {
        copy.to_wire_without(&self.gone)
    }
}

//! Subscriptions: an archive sends the entries that follow a position of its log (`TML-13`).
//!
//! ```text
//! subscriber                               archive
//!   | Hello (version 6 only), Subscribe        |
//!   |----------------------------------------->|
//!   |                    Update, Entries ...   |  at once, and whenever its log grows
//!   |<-----------------------------------------|
//! ```
//!
//! Sums are additive, so the subscriber can check that it has got every entry. Whatever is not a
//! plain append fails that check and ends the subscription. The subscriber then fetches its ranges
//! again.

mod client;
mod notice;
mod provider;

use std::sync::{Arc, OnceLock};

use osier_core::{
    Checkpoint, Domain, Entry, EntryHash, Payload, Point, SetSum, Signed, StoreId, TopicId,
    Verified, WireEntry,
};
use osier_view::{Lsn, Summary};
use serde::{Deserialize, Serialize};

pub use self::{
    client::SubscriptionClient,
    notice::{Interest, Notice},
    provider::SubscriptionProvider,
};

/// Where an archive's log ends. It names no subscriber, so one signature serves them all. The field
/// order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    pub topic: TopicId,
    pub store: StoreId,
    /// The run that signs.
    pub run: u64,
    pub point: Point,
    pub summary: Summary,
}

impl Payload for LogEnd {
    const DOMAIN: Domain = Domain::LogEnd;
    const WHAT: &'static str = "end of a log";
}

/// Announces the entries that follow it on the stream. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    pub end: Signed<LogEnd>,
    pub entries: u32,
}

/// An update for a light node that gets the entries from another archive (`LGT-10`). The field order
/// is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    pub end: Signed<LogEnd>,
    pub hashes: Vec<EntryHash>,
}

/// Tells the [`SubscriptionProvider`]s of a topic that the log has reached `position`.
#[derive(Debug)]
pub struct Advance {
    position: Lsn,
    end: Signed<LogEnd>,
    /// A position and the entries after it. The first subscriber reads them for all that are as far.
    read: OnceLock<(Lsn, Vec<WireEntry>)>,
}

impl Advance {
    pub fn new(position: Lsn, end: Signed<LogEnd>) -> Arc<Self> {
        Arc::new(Self {
            position,
            end,
            read: OnceLock::new(),
        })
    }

    fn read_after(&self, after: Lsn) -> Option<&[WireEntry]> {
        let (from, entries) = self.read.get()?;
        (*from == after).then_some(entries)
    }
}

/// The part of an archive's log that a subscriber has accounted for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogPrefix {
    pub store: StoreId,
    pub run: u64,
    pub position: u64,
    pub set: SetSum,
}

impl LogPrefix {
    /// Whether both are of one log, and this one is no longer.
    pub fn is_within(&self, other: &Self) -> bool {
        (self.store, self.run) == (other.store, other.run) && self.position <= other.position
    }
}

impl From<&Checkpoint> for LogPrefix {
    fn from(checkpoint: &Checkpoint) -> Self {
        Self {
            store: checkpoint.store,
            run: checkpoint.run,
            position: checkpoint.version.position,
            set: checkpoint.set,
        }
    }
}

impl From<&LogEnd> for LogPrefix {
    fn from(end: &LogEnd) -> Self {
        Self {
            store: end.store,
            run: end.run,
            position: end.point.position,
            set: end.summary.set,
        }
    }
}

/// A verified update: these entries are all that has changed in the log, up to `end`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Appended {
    pub entries: Vec<Verified<Entry>>,
    pub end: LogEnd,
    /// Whether they were only listed, and the cache has them all.
    pub is_cached: bool,
}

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
mod provider;

use osier_core::{
    Checkpoint, Domain, Entry, Payload, Point, SetSum, Signed, StoreId, TopicId, Verified,
};
use serde::{Deserialize, Serialize};

pub use self::{client::SubscriptionClient, provider::SubscriptionProvider};
use crate::{message::Summary, view::Lsn};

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

/// Tells a [`SubscriptionProvider`] that the log has reached `position`.
#[derive(Debug, Clone)]
pub struct Advance {
    pub position: Lsn,
    pub end: Signed<LogEnd>,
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
}

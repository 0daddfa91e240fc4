//! The items of a topic's stream.

use osier_core::{Entry, Verified};
use osier_status::{EntryPhase, SyncEvent};

use crate::{error::Error, position::Position};

/// An item of a [`Watch`](crate::Watch).
#[derive(Debug)]
pub enum Event {
    /// An entry, each exactly once, in the order of this node's log.
    Entry {
        /// The entry; its signature, or a signature that commits to it, was verified.
        entry: Verified<Entry>,
        /// A watch from this position resumes after the entry.
        position: Position,
        /// Whether it was backfilled or arrived live.
        phase: EntryPhase,
    },
    /// A change in sync state, delivered after all entries that precede it.
    Sync(SyncEvent),
    /// The stream cannot go on: the log could not be read. Always last.
    Broken(Error),
}

//! What a node that keeps only recent entries leaves out, so that streams can report gaps (`CMP-227`).

use osier_core::SetSum;

use crate::view::Lsn;

/// The entries that a topic's log has lost to make room, or has passed over.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Omitted {
    /// A reader that has not reached this position misses something.
    pub upto: Lsn,
    /// How many refreshes have passed entries over. Unlike `upto`, it changes while the log does not.
    pub skips: u64,
    /// Only for a cache: the rest of the history.
    pub uncached: Option<SetSum>,
}

/// What a refresh has learnt of the history outside the cache (`LGT-14`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Uncached {
    /// The entries that are outside once the refresh is stored.
    pub set: SetSum,
    /// Whether they include any that were never inside.
    pub has_skipped: bool,
}

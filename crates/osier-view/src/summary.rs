//! The size and the hashes of a snapshot.

use osier_core::{Coverage, SetSum, StateHash};
use serde::{Deserialize, Serialize};

/// What a node holds of a topic at one moment. The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Number and additive fingerprint of the entries held.
    pub set: SetSum,
    /// Hash over all tips.
    pub state: StateHash,
    /// Number of authors with tips.
    pub authors: u64,
    /// How far back it reaches.
    pub coverage: Coverage,
}

impl Summary {
    /// A topic without entries.
    pub fn empty() -> Self {
        Self {
            set: SetSum::EMPTY,
            state: StateHash::empty(),
            authors: 0,
            coverage: Coverage::Complete,
        }
    }
}

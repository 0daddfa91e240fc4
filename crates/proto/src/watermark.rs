//! Watermarks (`GOS-4`): what a node holds, gossiped now and then, so that others see how far
//! behind they are. A watermark proves nothing and completes nothing.

use serde::{Deserialize, Serialize};

use crate::{message::Summary, view::Lsn};

/// What its signer holds of the topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watermark {
    /// Entries, state hash, authors, coverage.
    pub summary: Summary,
    /// The signer's last place in its own log: only compared with its own earlier ones.
    pub last: Lsn,
}

//! Watermarks let peers notice that they are behind (`GOS-204`). They never prove completion.

use osier_view::{Lsn, Summary};
use serde::{Deserialize, Serialize};

/// A gossiped summary of the signer's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watermark {
    pub summary: Summary,
    /// The end of the signer's log. Only comparable with its earlier watermarks.
    pub last: Lsn,
}

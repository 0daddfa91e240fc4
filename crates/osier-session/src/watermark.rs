//! Watermarks let peers notice that they are behind (`GOS-204`). They never prove completion.

use serde::{Deserialize, Serialize};

use crate::{message::Summary, view::Lsn};

/// A gossiped summary of the signer's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watermark {
    pub summary: Summary,
    /// The end of the signer's log. Only comparable with its earlier watermarks.
    pub last: Lsn,
}

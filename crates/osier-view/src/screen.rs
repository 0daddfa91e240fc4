//! What a store keeps of a light node's saved screen (`LGT-19`).

use osier_core::{Entry, SubjectId, Verified};

/// Replaces a saved screen.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScreenEdit {
    /// What the entries were chosen for. The store does not read it.
    pub outline: Option<Vec<u8>>,
    /// Messages, and values that have their label.
    pub entries: Vec<Verified<Entry>>,
}

/// Which entries of a saved screen to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScreenPart {
    All,
    Messages,
    Values(SubjectId),
}

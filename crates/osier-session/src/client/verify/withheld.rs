//! Entries received but not stored because their authors lack write access (`ENT-211`). Unless a
//! grant arrives later in the session, it ends as cut, without blame.

use std::collections::BTreeSet;

use osier_core::EntryHash;
use osier_view::{View, ViewError};

use crate::limit::WITHHELD_MAX;

#[derive(Debug, Default)]
pub(crate) struct Withheld {
    entries: BTreeSet<EntryHash>,
    /// Set when `entries` overflowed.
    more: bool,
}

impl Withheld {
    pub(crate) fn note(&mut self, entries: Vec<EntryHash>) {
        for hash in entries {
            if self.entries.len() < WITHHELD_MAX {
                self.entries.insert(hash);
            } else {
                self.more = true;
            }
        }
    }

    /// Whether any entry was withheld, even if it was stored later.
    pub(super) fn is_any(&self) -> bool {
        !self.entries.is_empty()
    }

    /// Whether any withheld entry is still not stored.
    pub(crate) fn is_open(&self, view: &dyn View) -> Result<bool, ViewError> {
        // After an overflow we cannot tell which entries to look for, so assume that one is
        // missing.
        if self.more {
            return Ok(true);
        }
        for hash in &self.entries {
            if !view.holds(hash)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

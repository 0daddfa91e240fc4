//! Asks the provider for the text of entries that arrived without it (`CMP-209`).
//!
//! The request is part of the repair after the marker, so every release can answer it.

use std::collections::BTreeSet;

use osier_core::{EntryHash, SignedEntry};
use osier_view::{Lsn, View, ViewError};

use crate::limit::{TEXTLESS_TRACKED_MAX, WANT_HASHES_MAX};

/// Which missing text to ask a provider for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TextRequest {
    /// The provider was already asked about entries up to this position of the local log.
    pub after: Lsn,
    /// Whether to ask at all. Only an archive is expected to have what others have dropped.
    pub asks: bool,
}

#[derive(Debug)]
pub(super) struct Text {
    /// `after` advances as entries turn out to need no request, or are requested.
    request: TextRequest,
    /// The entries that this provider has sent without some text. Asking for them is pointless.
    incomplete: BTreeSet<EntryHash>,
}

impl Text {
    pub(super) fn new(request: TextRequest) -> Self {
        Self {
            request,
            incomplete: BTreeSet::new(),
        }
    }

    pub(super) fn note(&mut self, entries: &[SignedEntry]) {
        for entry in entries.iter().filter(|entry| !entry.has_all_text()) {
            if self.incomplete.len() < TEXTLESS_TRACKED_MAX {
                self.incomplete.insert(entry.hash());
            }
        }
    }

    /// Returns up to `room` entries to request. They count as asked from now on, since a session
    /// only yields evidence once its request is answered.
    pub(super) fn take_wanted(
        &mut self,
        view: &dyn View,
        room: usize,
    ) -> Result<Vec<EntryHash>, ViewError> {
        let room = if self.request.asks { room } else { 0 };
        let mut wanted = Vec::new();
        loop {
            let page = view.missing_text_after(self.request.after, WANT_HASHES_MAX)?;
            if page.is_empty() {
                return Ok(wanted);
            }
            for (position, hash) in page {
                if !self.incomplete.contains(&hash) {
                    if wanted.len() >= room {
                        return Ok(wanted);
                    }
                    wanted.push(hash);
                }
                self.request.after = position;
            }
        }
    }

    /// The position up to which the provider has no text that is missing here.
    pub(super) fn asked_upto(&self) -> Lsn {
        self.request.after
    }
}

//! Lists a chain that a light node does not hold, by an audit of spans that it knows nothing of (`LGT-21`).

use osier_core::{EntryHash, NodeId, Seq};

use super::audit::{self, ChainSpan, SpanContent};
use crate::limit::{AUDIT_ENTRIES_MAX, AUDIT_SPAN_ENTRIES_MAX};

/// As many positions of a chain as one audit covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChainPage {
    pub author: NodeId,
    pub first: Seq,
}

/// What a complete archive has on a page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainListing {
    /// The entries that have lost no content. They may be of any kind.
    pub intact: Vec<EntryHash>,
    /// `None` if this page is empty.
    pub next: Option<ChainPage>,
}

impl ChainPage {
    fn after(self, positions: usize) -> Option<Self> {
        let first = Seq::new(self.first.get().checked_add(positions as u64)?)?;
        Some(Self { first, ..self })
    }

    pub(super) fn question(self) -> Vec<ChainSpan> {
        let offsets = (0..AUDIT_ENTRIES_MAX).step_by(AUDIT_SPAN_ENTRIES_MAX.into());
        let span = |start: Self| ChainSpan {
            author: self.author,
            first: start.first,
            count: AUDIT_SPAN_ENTRIES_MAX,
            digest: audit::digest(&[]),
        };
        offsets
            .filter_map(|offset| self.after(offset))
            .map(span)
            .collect()
    }

    pub(super) fn listing(self, answer: &[SpanContent]) -> ChainListing {
        let held = answer.iter().flat_map(|span| &span.held);
        ChainListing {
            intact: held
                .filter(|held| held.erased_items == 0)
                .map(|held| held.hash)
                .collect(),
            next: self.after(AUDIT_ENTRIES_MAX).filter(|_| !answer.is_empty()),
        }
    }
}

//! Which entries of an author still count once its write access has ended (`ENT-210`, `ROS-12`).

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::{entry::Seq, id::EntryHash, limit::CUT_SPANS_MAX};

/// The parts of one author's chain that count. By default, nothing does.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<CutSpan>")]
pub struct Cut(Vec<CutSpan>);

/// An entry and its predecessors, as far as the maker of the cut holds them. An author could sign into a gap, so nothing
/// counts there. The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CutSpan {
    pub tip: (Seq, EntryHash),
    /// Only greater seqs belong to it. A span without entries remembers a tip that was lost.
    pub above_seq: u64,
    /// It has only retractions, which count whenever they were signed. So it says nothing for what precedes it.
    pub is_isolated: bool,
}

impl Cut {
    /// Of more than `spans_max` spans, it keeps the longest.
    pub fn new(mut spans: Vec<CutSpan>, spans_max: usize) -> Self {
        spans.sort_unstable_by_key(|span| Reverse((span.entries(), *span)));
        spans.dedup();
        spans.truncate(spans_max.min(CUT_SPANS_MAX));
        spans.sort_unstable();
        Self(spans)
    }

    /// A *plain* cut: one chain from its start, or nothing. Release 0.3.0 knows no other.
    pub fn plain(last: Option<(Seq, EntryHash)>) -> Self {
        Self(Vec::from_iter(last.map(|tip| CutSpan {
            tip,
            above_seq: 0,
            is_isolated: false,
        })))
    }

    pub fn is_plain(&self) -> bool {
        *self == Self::plain(self.last())
    }

    /// Ascending.
    pub fn spans(&self) -> &[CutSpan] {
        &self.0
    }

    /// The last entry that counts, apart from retractions that count alone.
    pub fn last(&self) -> Option<(Seq, EntryHash)> {
        let span = self
            .0
            .iter()
            .rfind(|span| !span.is_isolated && span.entries() > 0)?;
        Some(span.tip)
    }

    /// The entries that are known to precede the removal, as all their predecessors then do.
    pub fn tips(&self) -> impl Iterator<Item = (Seq, EntryHash)> + '_ {
        self.0
            .iter()
            .filter(|span| !span.is_isolated)
            .map(|span| span.tip)
    }

    /// The entries after which nothing counts up to a later span. They stay tips for as long as the cut lasts.
    pub fn tips_before_gaps(&self) -> Vec<(Seq, EntryHash)> {
        let mut tips = Vec::new();
        let mut lowest_start: Option<u64> = None;
        for span in self.0.iter().rev().filter(|span| span.entries() > 0) {
            if lowest_start.is_some_and(|above_seq| above_seq > span.tip.0.get()) {
                tips.push(span.tip);
            }
            lowest_start = Some(lowest_start.unwrap_or(u64::MAX).min(span.above_seq));
        }
        tips
    }

    /// Whether one span of this cut [covers](Self::covers) all of another span.
    pub fn contains(&self, part: &CutSpan) -> bool {
        self.0.iter().any(|span| {
            span.above_seq <= part.above_seq && (part.tip.0 < span.tip.0 || part.tip == span.tip)
        })
    }

    /// Whether an entry lies in a span. Only the links from the span's tip can show that it is no fork.
    pub fn covers(&self, seq: Seq, hash: EntryHash) -> bool {
        self.0
            .iter()
            .any(|span| seq.get() > span.above_seq && (seq < span.tip.0 || (seq, hash) == span.tip))
    }
}

impl CutSpan {
    pub const fn entries(&self) -> u64 {
        self.tip.0.get().saturating_sub(self.above_seq)
    }
}

impl TryFrom<Vec<CutSpan>> for Cut {
    type Error = &'static str;

    fn try_from(spans: Vec<CutSpan>) -> Result<Self, Self::Error> {
        let is_valid = spans.len() <= CUT_SPANS_MAX
            && spans.is_sorted_by(|one, next| one < next)
            && spans.iter().all(|span| span.above_seq <= span.tip.0.get());
        is_valid
            .then_some(Self(spans))
            .ok_or("a cut has at most 1,024 spans, which ascend")
    }
}

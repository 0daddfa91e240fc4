//! How a range whose fingerprints differ goes on.

use crate::{
    BUCKETS, LIST_BELOW,
    limit::{QUICK_BUCKET_ITEMS, QUICK_BUCKETS_MAX, QUICK_LIST_BELOW},
};

/// How a range whose fingerprints differ goes on. Both ends may choose for themselves: the wire is
/// the same (`REC-1`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Split {
    /// As every other implementation does.
    Reference,
    /// What an initiator with few places that differ sends least with: a list of its own is
    /// answered with another, so it lists next to nothing.
    FrugalInitiator,
    /// What a responder with few places that differ sends least with: its list ends the matter.
    FrugalResponder,
    /// What a responder saves rounds with, against initiators that split as the reference does:
    /// more parts of a large range, and longer lists.
    QuickResponder,
}

impl Split {
    /// Whether a range of so many items is listed.
    pub(crate) fn sends_ids(self, count: u64) -> bool {
        count
            < match self {
                Self::Reference => LIST_BELOW,
                Self::FrugalInitiator => 4,
                Self::FrugalResponder => 16,
                Self::QuickResponder => QUICK_LIST_BELOW,
            }
    }

    /// The parts of a range of so many items, which is not to be listed.
    pub(crate) fn buckets_for(self, count: u64) -> u64 {
        match self {
            Self::Reference => u64::from(BUCKETS),
            // A part costs 22 bytes and an id 32, so a range that will be listed next goes into
            // about as many parts as the root of 1.5 times its items.
            Self::FrugalInitiator | Self::FrugalResponder => {
                let last = (count.saturating_mul(3) / 2).isqrt() + 1;
                last.min(8).min(count)
            }
            Self::QuickResponder => {
                (count / QUICK_BUCKET_ITEMS).clamp(u64::from(BUCKETS), QUICK_BUCKETS_MAX)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_that_is_split_has_an_item_for_each_part() {
        let all = [
            Split::Reference,
            Split::FrugalInitiator,
            Split::FrugalResponder,
            Split::QuickResponder,
        ];
        for split in all {
            for count in (0..10_000).chain([u64::MAX]) {
                let parts = split.buckets_for(count);
                assert!(
                    split.sends_ids(count) || (2..=count).contains(&parts),
                    "{split:?} {count}"
                );
            }
        }
    }
}

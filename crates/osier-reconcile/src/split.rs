//! Strategies for narrowing down a range whose fingerprints differ.

use crate::{
    BUCKETS, LIST_BELOW,
    limit::{QUICK_BUCKET_ITEMS, QUICK_BUCKETS_MAX, QUICK_LIST_BELOW},
};

/// Each side picks its own strategy; the wire format is the same (`REC-204`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Split {
    /// Matches the reference implementation.
    Reference,
    /// Minimises bytes when differences are few. Rarely lists ids, because an initiator's list is
    /// answered with another list.
    FrugalInitiator,
    /// Minimises bytes when differences are few. A responder's list settles the range.
    FrugalResponder,
    /// Minimises rounds against a reference initiator, with more buckets and longer lists.
    QuickResponder,
}

impl Split {
    pub(crate) fn sends_ids(self, count: u64) -> bool {
        count
            < match self {
                Self::Reference => LIST_BELOW,
                Self::FrugalInitiator => 4,
                Self::FrugalResponder => 16,
                Self::QuickResponder => QUICK_LIST_BELOW,
            }
    }

    pub(crate) fn buckets_for(self, count: u64) -> u64 {
        match self {
            Self::Reference => u64::from(BUCKETS),
            // A bucket costs 22 bytes and an id 32, so the cheapest last split has about sqrt(1.5 *
            // count) buckets.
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

//! Which of this node's own entries a trusted archive is known to have stored (`CMP-219`).

use std::ops::RangeInclusive;

use osier_core::Seq;
use serde::{Deserialize, Serialize};

use crate::limit::ARCHIVED_RANGES_MAX;

/// A set of positions in this node's chain. An own entry that is not in it is *pending*.
///
/// It is usually one range from the start. But an archive can have an entry and lack its
/// predecessor, and some evidence speaks of single entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Archived {
    /// The first and last position of each range. They ascend, and no two touch.
    ranges: Vec<(u64, u64)>,
}

impl Archived {
    /// The set of a node that is a trusted archive itself.
    pub fn everything() -> Self {
        Self {
            ranges: vec![(1, u64::MAX)],
        }
    }

    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    pub fn contains(&self, seq: Seq) -> bool {
        self.pending_in(seq..=seq) == 0
    }

    /// The number of pending entries in a chain that ends at `last`.
    pub fn pending(&self, last: Option<Seq>) -> u64 {
        last.map_or(0, |last| self.pending_in(Seq::FIRST..=last))
    }

    pub fn pending_in(&self, range: RangeInclusive<Seq>) -> u64 {
        let from = range.start().get();
        let upto = range.end().get();
        let mut pending = length(from, upto);
        for (first, last) in &self.ranges {
            pending -= length(from.max(*first), upto.min(*last));
        }
        pending
    }

    /// The first pending position at or after `from`.
    pub fn first_pending(&self, from: Seq) -> Seq {
        for (first, last) in &self.ranges {
            if (*first..=*last).contains(&from.get()) {
                return Seq::new(last.saturating_add(1)).unwrap_or(from);
            }
        }
        from
    }

    /// Only the positions whose predecessors are all in the set.
    #[must_use]
    pub fn before_first_gap(&self) -> Self {
        let first = self.ranges.first().filter(|(from, _)| *from == 1);
        Self {
            ranges: first.into_iter().copied().collect(),
        }
    }

    /// Returns whether anything was added.
    pub(crate) fn insert(&mut self, range: RangeInclusive<Seq>) -> bool {
        if self.pending_in(range.clone()) == 0 {
            return false;
        }
        let mut from = range.start().get();
        let mut upto = range.end().get();
        self.ranges.retain(|(first, last)| {
            let touches = *first <= upto.saturating_add(1) && from <= last.saturating_add(1);
            if touches {
                from = from.min(*first);
                upto = upto.max(*last);
            }
            !touches
        });
        self.ranges.push((from, upto));
        self.ranges.sort_unstable();
        self.shorten();
        true
    }

    /// Returns whether anything was removed.
    pub(crate) fn remove(&mut self, range: RangeInclusive<Seq>) -> bool {
        let from = range.start().get();
        let upto = range.end().get();
        if self.pending_in(range) == length(from, upto) {
            return false;
        }
        for (first, last) in std::mem::take(&mut self.ranges) {
            if first < from {
                self.ranges.push((first, last.min(from - 1)));
            }
            if last > upto {
                self.ranges.push((first.max(upto + 1), last));
            }
        }
        self.shorten();
        true
    }

    /// Whether a set that was read from disk keeps the invariant of `ranges`.
    pub(crate) fn is_well_formed(&self) -> bool {
        let mut ranges = self.ranges.iter();
        let mut neighbours = self.ranges.windows(2);
        self.ranges.len() <= ARCHIVED_RANGES_MAX
            && ranges.all(|(first, last)| 0 < *first && first <= last)
            && neighbours.all(|pair| pair[0].1.saturating_add(1) < pair[1].0)
    }

    /// The first range stays, because it is usually the bulk of the chain.
    fn shorten(&mut self) {
        if self.ranges.len() > ARCHIVED_RANGES_MAX {
            self.ranges.remove(1);
        }
    }
}

/// `from` is at least 1, so the result cannot overflow.
const fn length(from: u64, upto: u64) -> u64 {
    upto.saturating_sub(from - 1)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn seq(number: u64) -> Seq {
        Seq::new(number).unwrap()
    }

    /// `CMP-219`.
    #[test]
    fn ranges_behave_like_a_plain_set() {
        let mut archived = Archived::default();
        let mut plain = BTreeSet::new();
        let mut random = 1_u64;
        for _ in 0..2_000 {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            let from = 1 + (random >> 40) % 30;
            let upto = from + (random >> 50) % 4;
            let before = plain.len();
            let has_changed = if random >> 63 == 0 {
                plain.extend(from..=upto);
                archived.insert(seq(from)..=seq(upto))
            } else {
                plain.retain(|number| !(from..=upto).contains(number));
                archived.remove(seq(from)..=seq(upto))
            };
            assert_eq!(has_changed, plain.len() != before);
            assert!(archived.is_well_formed(), "{archived:?}");
            let listed = (1..=40).filter(|number| archived.contains(seq(*number)));
            assert_eq!(listed.collect::<BTreeSet<_>>(), plain);
            assert_eq!(archived.pending(Some(seq(40))), 40 - plain.len() as u64);
        }
    }

    #[test]
    fn a_full_set_keeps_its_first_and_its_newest_ranges() {
        let mut archived = Archived::default();
        for number in (1..1_000).step_by(2) {
            archived.insert(seq(number)..=seq(number));
        }
        assert!(archived.is_well_formed());
        assert!(archived.contains(seq(1)) && archived.contains(seq(999)));
        assert!(!archived.contains(seq(3)));
    }

    #[test]
    fn an_archive_has_nothing_pending() {
        assert_eq!(Archived::everything().pending(Seq::new(u64::MAX)), 0);
    }
}

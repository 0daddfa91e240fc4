//! Entry authentication, "rule V" (`ENT-10`). An entry is authentic if its signature verifies
//! strictly, or if an authentic entry by the same author links to it through `prev`.
//!
//! The link covers the signature bytes too, so a batch costs only one signature check per author.
//!
//! The link is part of the rule, and not just a shortcut. An author can sign an entry badly and
//! then link to it from a well signed one. A node that gets both together never looks at the bad
//! signature, so a node that gets them one by one must accept the entry too.

use std::collections::BTreeMap;

use crate::{
    entry::{Entry, SignedEntry},
    envelope::{KeyCache, Verified},
    id::{EntryHash, NodeId},
};

#[derive(Debug, Default)]
pub struct Authenticity {
    /// In batch order.
    pub verified: Vec<Verified<Entry>>,
    /// Neither validly signed nor linked yet. These may await a successor but are never served.
    pub waiting: Vec<SignedEntry>,
}

/// Splits a batch into authentic and unproven entries.
///
/// `linked_by` tells whether a stored entry by the given author has the hash as its `prev`. It
/// takes the author so that a stranger's link to the same hash cannot hide the honest one.
pub fn authenticate(
    batch: Vec<SignedEntry>,
    keys: &mut KeyCache,
    linked_by: &dyn Fn(&EntryHash, &NodeId) -> bool,
) -> Authenticity {
    let results = check_batch(&batch, keys, linked_by);
    let mut result = Authenticity::default();
    for (entry, is_authentic) in batch.into_iter().zip(results) {
        if is_authentic {
            result.verified.push(entry.accept());
        } else {
            result.waiting.push(entry);
        }
    }
    result
}

/// Returns whether each entry is authentic, in O(n log n) for any shape of batch: an entry is
/// checked at most once, and upgraded through another branch at most once.
fn check_batch(
    batch: &[SignedEntry],
    keys: &mut KeyCache,
    linked_by: &dyn Fn(&EntryHash, &NodeId) -> bool,
) -> Vec<bool> {
    let chains = Chains::of(batch);
    let mut results = vec![None; batch.len()];
    for tip in chains.tips() {
        // Whether the entry that we came from is authentic, and so authenticates this one.
        let mut linked = false;
        let mut next = Some(tip);
        // Walk back until this branch cannot improve a result. Hash links cannot form a cycle.
        while let Some(at) = next {
            let entry = &batch[at];
            linked = match results[at] {
                None => {
                    // Cheapest first. In an honest batch only the tip reaches the signature check.
                    linked
                        || linked_by(&entry.hash(), &entry.claimed_author())
                        || entry.check_signature(keys).is_ok()
                }
                // The chain forks, and a branch with a bad tip got here first. This branch is
                // authentic, so the result must not depend on which came first.
                Some(false) if linked => true,
                Some(_) => break,
            };
            results[at] = Some(linked);
            next = chains.prev_index[at];
        }
    }
    let is_authentic = |&at: &usize| results[at] == Some(true);
    chains.first_index.iter().map(is_authentic).collect()
}

/// The `prev` links within a batch, by index.
struct Chains {
    /// The index of the entry's first occurrence: duplicates share a result.
    first_index: Vec<usize>,
    /// The predecessor's index, if it is in the batch and claims the same author.
    prev_index: Vec<Option<usize>>,
}

impl Chains {
    fn of(batch: &[SignedEntry]) -> Self {
        let mut index: BTreeMap<EntryHash, usize> = BTreeMap::new();
        let first_index = batch
            .iter()
            .enumerate()
            .map(|(at, entry)| *index.entry(entry.hash()).or_insert(at))
            .collect();
        let prev_index = batch.iter().map(|entry| {
            let prev = *index.get(&entry.claimed_prev()?)?;
            // Without the author check, anybody could authenticate a forged entry in another's name
            // by linking to it.
            (batch[prev].claimed_author() == entry.claimed_author()).then_some(prev)
        });
        Self {
            first_index,
            prev_index: prev_index.collect(),
        }
    }

    /// The distinct entries without a successor.
    fn tips(&self) -> impl Iterator<Item = usize> {
        let mut is_tip: Vec<bool> = (0..self.prev_index.len())
            .map(|at| self.first_index[at] == at)
            .collect();
        for &at in self.prev_index.iter().flatten() {
            is_tip[at] = false;
        }
        (0..is_tip.len()).filter(move |&at| is_tip[at])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Chain, with_bad_signature};

    fn results(batch: Vec<SignedEntry>) -> (usize, usize) {
        let result = authenticate(batch, &mut KeyCache::new(), &|_, _| false);
        (result.verified.len(), result.waiting.len())
    }

    #[test]
    fn a_valid_tip_authenticates_its_chain() {
        let mut chain = Chain::new(1);
        let batch: Vec<_> = (0..10).map(|_| chain.signed(b"x")).collect();
        assert_eq!(results(batch), (10, 0));
    }

    #[test]
    fn a_badly_signed_tip_waits_and_its_predecessors_are_authentic() {
        let mut chain = Chain::new(1);
        let mut batch: Vec<_> = (0..4).map(|_| chain.signed(b"x")).collect();
        batch.push(with_bad_signature(chain.signed(b"x")));
        assert_eq!(results(batch), (4, 1));
    }

    /// An author may sign badly and link to it well: all nodes must agree whatever came first.
    #[test]
    fn a_badly_signed_entry_is_authentic_by_its_successor() {
        let mut chain = Chain::new(1);
        let bad = with_bad_signature(chain.signed(b"x"));
        chain.follow(&bad);
        let good = chain.signed(b"y");
        assert_eq!(results(vec![bad.clone()]), (0, 1));
        assert_eq!(results(vec![good.clone(), bad.clone()]), (2, 0));
        let author = bad.claimed_author();
        let by_author = |_: &EntryHash, by: &NodeId| *by == author;
        let later = authenticate(vec![bad], &mut KeyCache::new(), &by_author);
        assert_eq!(later.verified.len(), 1);
    }

    #[test]
    fn another_author_cannot_vouch() {
        let mut chain = Chain::new(1);
        let bad = with_bad_signature(chain.signed(b"x"));
        let mut other = Chain::new(2);
        other.follow(&bad);
        let claim = other.signed(b"y");
        assert_eq!(results(vec![bad, claim]), (1, 1));
    }
}

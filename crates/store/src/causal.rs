//! The order in which the entries of one transaction go into the log: what an entry names comes
//! before it (`STO-2`). Otherwise they stay as they came.

use osier_core::{Entry, Verified};

use crate::commit::Positions;

/// Places of `entries` named by `fresh`, which ascends, in causal order. `places` has them by hash.
/// Hash links cannot form a circle.
pub(crate) fn order(
    entries: &[Verified<Entry>],
    new: Vec<usize>,
    positions: &Positions,
) -> Vec<usize> {
    // What takes no part counts as placed.
    let mut emitted = vec![true; entries.len()];
    for &at in &new {
        emitted[at] = false;
    }
    // What an entry names and is in the batch, the first named last.
    let links = |at: usize| {
        let links = entries[at].header().links();
        links.filter_map(|hash| positions.get(&hash).copied())
    };
    // Nearly every batch is in order: a sender goes by its own log, or by chains.
    if new
        .iter()
        .all(|&at| links(at).all(|links| links < at || emitted[links]))
    {
        return new;
    }
    let mut order = Vec::with_capacity(new.len());
    for &at in &new {
        // Depth first without recursion: an entry is placed when all that it names has been.
        let mut path = vec![at];
        while let Some(&top) = path.last() {
            if emitted[top] {
                path.pop();
                continue;
            }
            let before = path.len();
            path.extend(links(top).filter(|&links| !emitted[links]));
            if path.len() == before {
                emitted[top] = true;
                order.push(top);
                path.pop();
            }
        }
    }
    assert_eq!(order.len(), new.len(), "every entry is placed once");
    order
}

#[cfg(test)]
mod tests {
    use osier_core::testing::Chain;
    use proptest::prelude::*;

    use super::*;

    fn order(entries: &[Verified<Entry>], new: Vec<usize>) -> Vec<usize> {
        let positions = new.iter().map(|&at| (entries[at].hash(), at)).collect();
        super::order(entries, new, &positions)
    }

    #[test]
    fn an_ordered_batch_is_unchanged() {
        let mut chain = Chain::new(1);
        let entries: Vec<_> = (0..5).map(|_| chain.next(b"x")).collect();
        assert_eq!(order(&entries, vec![0, 2, 3, 4]), [0, 2, 3, 4]);
    }

    /// A long chain in reverse: no recursion on its depth, and linear work.
    #[test]
    fn a_chain_in_reverse_is_turned() {
        let mut chain = Chain::new(1);
        let mut entries: Vec<_> = (0..20_000).map(|_| chain.next(b"x")).collect();
        entries.reverse();
        let expected: Vec<usize> = (0..20_000).rev().collect();
        assert_eq!(order(&entries, (0..20_000).collect()), expected);
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 64,
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        /// Authors who depend on each other, in any order.
        #[test]
        fn every_entry_follows_its_links(keys in prop::collection::vec(any::<u32>(), 40)) {
            let mut chains: Vec<_> = (1..=4).map(Chain::new).collect();
            let mut entries: Vec<Verified<Entry>> = Vec::new();
            for (at, key) in keys.iter().enumerate() {
                let mut deps: Vec<_> = entries.iter().rev().take(3).map(|e| e.hash()).collect();
                deps.sort_unstable();
                let author = (*key as usize + at) % chains.len();
                entries.push(chains[author].next_with(b"x", deps));
            }
            let mut shuffled: Vec<_> = keys.iter().zip(entries).collect();
            shuffled.sort_by_key(|(key, _)| **key);
            let shuffled: Vec<_> = shuffled.into_iter().map(|(_, entry)| entry).collect();
            let order = order(&shuffled, (0..shuffled.len()).collect());
            let mut seen = Vec::new();
            for at in order {
                prop_assert!(shuffled[at].header().links().all(|hash| seen.contains(&hash)));
                seen.push(shuffled[at].hash());
            }
            prop_assert_eq!(seen.len(), shuffled.len());
        }
    }
}

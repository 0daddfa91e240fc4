//! Topological order within a transaction: an entry follows the entries that it links to
//! (`STO-201`). Otherwise batch order is kept.

use osier_core::{Entry, Verified};

use super::pending::Positions;

/// Sorts `new`, ascending indexes into `entries`, causally. Hash links cannot form a cycle.
pub(crate) fn order(
    entries: &[Verified<Entry>],
    new: Vec<usize>,
    positions: &Positions,
) -> Vec<usize> {
    // Entries outside `new` impose no order.
    let mut emitted = vec![true; entries.len()];
    for &at in &new {
        emitted[at] = false;
    }
    let links = |at: usize| {
        let hashes = entries[at].header().links();
        hashes.filter_map(|hash| positions.get(&hash).copied())
    };
    // Nearly every batch is already ordered, because senders follow their log or a chain.
    if new
        .iter()
        .all(|&at| links(at).all(|link| link < at || emitted[link]))
    {
        return new;
    }
    let mut order = Vec::with_capacity(new.len());
    for &at in &new {
        // Iterative depth-first search: a long chain would overflow the stack.
        let mut path = vec![at];
        while let Some(&top) = path.last() {
            if emitted[top] {
                path.pop();
                continue;
            }
            let before = path.len();
            path.extend(links(top).filter(|&link| !emitted[link]));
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
    fn a_reversed_chain_is_sorted() {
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

        /// Authors who depend on each other, in any order (`STO-201`).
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

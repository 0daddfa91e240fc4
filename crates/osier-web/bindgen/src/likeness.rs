//! Orders byte strings so that gzip finds much of each one in those just before it.
//!
//! A string's *features* are its short runs of bytes. The next string is always the one that shares the
//! most with the last ones, for its length.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap, VecDeque},
};

/// These four were tuned on the module.
const RUN_BYTES: usize = 8;
const WINDOW_BYTES: usize = 27_000;
/// A feature that more strings have is in the window anyway, and would cost the most time.
const OWNERS_MAX: usize = 600;
/// Is added to a string's number of features, so that a tiny one does not win by a single match.
const FEATURES_BIAS: usize = 40;

/// Returns the places of `strings` in their new order. Where nothing is shared, their given order decides.
pub(crate) fn order(strings: &[&[u8]]) -> Vec<usize> {
    let mut search = Search::new(strings);
    let mut order = Vec::new();
    let mut window = VecDeque::new();
    let mut window_bytes = 0;
    while let Some(next) = search.take_best() {
        order.push(next);
        window.push_back(next);
        window_bytes += strings[next].len();
        let mut changes = BTreeMap::new();
        search.count(next, 1, &mut changes);
        while window_bytes > WINDOW_BYTES
            && let Some(oldest) = window.pop_front_if(|oldest| *oldest != next)
        {
            window_bytes -= strings[oldest].len();
            search.count(oldest, -1, &mut changes);
        }
        for (string, change) in changes {
            search.rescore(string, change);
        }
    }
    order
}

struct Search {
    /// Those of each string.
    features: Vec<Vec<usize>>,
    /// The strings that have each feature.
    owners: Vec<Vec<usize>>,
    /// How many strings in the window have each feature.
    in_window: Vec<isize>,
    /// What each string shares with the window. `None` once it is taken.
    shared: Vec<Option<isize>>,
    /// The strings that are left, the best last.
    ranking: BTreeSet<(usize, Reverse<usize>)>,
}

impl Search {
    fn new(strings: &[&[u8]]) -> Self {
        let mut numbers: HashMap<&[u8], usize> = HashMap::new();
        let mut features = Vec::new();
        let mut owners = Vec::new();
        for (place, string) in strings.iter().enumerate() {
            let mut own = Vec::new();
            for run in string.windows(RUN_BYTES) {
                let next = numbers.len();
                own.push(*numbers.entry(run).or_insert(next));
            }
            own.sort_unstable();
            own.dedup();
            owners.resize(numbers.len(), Vec::new());
            for feature in &own {
                owners[*feature].push(place);
            }
            features.push(own);
        }
        Self {
            features,
            in_window: vec![0; owners.len()],
            owners,
            shared: vec![Some(0); strings.len()],
            ranking: (0..strings.len())
                .map(|place| (0, Reverse(place)))
                .collect(),
        }
    }

    fn take_best(&mut self) -> Option<usize> {
        let (_, Reverse(best)) = self.ranking.pop_last()?;
        self.shared[best] = None;
        Some(best)
    }

    /// A string enters the window with `step` 1, and leaves it with -1. Adds what that means for others to `changes`.
    fn count(&mut self, string: usize, step: isize, changes: &mut BTreeMap<usize, isize>) {
        for &feature in &self.features[string] {
            let was_absent = self.in_window[feature] == 0;
            self.in_window[feature] += step;
            let has_changed = was_absent || self.in_window[feature] == 0;
            let owners = &self.owners[feature];
            if !has_changed || owners.len() > OWNERS_MAX {
                continue;
            }
            // A rare feature is less likely to come by again.
            let weight = (10 + 1_000 / owners.len()).cast_signed();
            for &owner in owners.iter().filter(|owner| self.shared[**owner].is_some()) {
                *changes.entry(owner).or_default() += step * weight;
            }
        }
    }

    fn rescore(&mut self, string: usize, change: isize) {
        let Some(shared) = &mut self.shared[string] else {
            return;
        };
        let length = self.features[string].len() + FEATURES_BIAS;
        let rank = |shared: isize| (shared.unsigned_abs() * 10_000 / length, Reverse(string));
        self.ranking.remove(&rank(*shared));
        *shared += change;
        self.ranking.insert(rank(*shared));
    }
}

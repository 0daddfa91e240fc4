//! Model checking of rules for cutting a removed device's chain, after any number of losses.
//!
//! Which entries count depends only on a cut and on the set that a node holds. Losses and stale peers can leave a node
//! with any set, so each cut that a rule can reach is checked against all of them.

use std::collections::BTreeSet;

use osier_core::{Entry, RevocationPoint, Verified, testing::Chain};

/// Indexes into the [`Model`]'s entries.
type Set = BTreeSet<usize>;

type Cut = BTreeSet<Span>;

/// A tip, and how far down its chain is said to be available. Until a node has all of that, it counts any entry there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Span {
    tip: usize,
    above_seq: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    /// The end of the longest gapless chain, as in release 0.3.0.
    BeforeGap,
    /// Each tip.
    Tips,
    /// Each tip, down to the gap below it.
    Spans,
    /// The same, and a server that gives up entries shortens the spans to what it still links.
    ShortenedSpans,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Breach {
    /// A node has all that the server had at the removal, and does not count all of it.
    HidesThePast,
    /// A node counts an entry, and not the predecessor that has returned.
    LeavesGapOpen,
    /// The server, or a node that has drained it, counts what was signed after the removal.
    CountsLateEntry { losses_since: usize },
}

struct Model {
    entries: Vec<Verified<Entry>>,
    /// Those before this index were signed before the removal.
    first_late: usize,
    /// All sets of them.
    sets: Vec<Set>,
}

impl Model {
    /// A chain of four and a branch from a copy of the device. After the removal, it signs below, beside and above them.
    fn new() -> Self {
        let mut device = Chain::new(1);
        let mut copies = Vec::new();
        let mut entries = Vec::new();
        for _ in 0..4 {
            copies.push(device.clone());
            entries.push(device.next(b"text"));
        }
        entries.push(copies[2].clone().next(b"branch"));
        let first_late = entries.len();
        entries.extend([
            copies[0].next(b"late"),
            copies[2].next(b"late"),
            device.next(b"late"),
        ]);
        let sets = subsets(entries.len()).collect();
        Self {
            entries,
            first_late,
            sets,
        }
    }

    fn breaches(&self, rule: Rule) -> Vec<Breach> {
        let mut breaches = BTreeSet::new();
        for past in subsets(self.first_late) {
            let cut = self.cut(rule, &past);
            let served = self.counted(&cut, &past);
            let mut states = BTreeSet::from([(cut, served)]);
            let mut seen = BTreeSet::new();
            let mut losses_since = 0;
            while !states.is_empty() {
                for (cut, served) in &states {
                    breaches.extend(self.check(cut, &past, served, losses_since));
                }
                let cuts = states.into_iter().map(|(cut, _)| cut);
                let new = cuts.filter(|cut| seen.insert(cut.clone()));
                states = new.flat_map(|cut| self.after_loss(rule, &cut)).collect();
                losses_since += 1;
            }
        }
        breaches.into_iter().collect()
    }

    /// For each set that a new server may collect: the cut once it gives up the rest, and what it then serves.
    fn after_loss(&self, rule: Rule, cut: &Cut) -> Vec<(Cut, Set)> {
        let mut states = Vec::new();
        for server in &self.sets {
            let shortened = |span: &Span| match rule {
                Rule::ShortenedSpans => self.span(span.tip, server),
                _ => *span,
            };
            let cut = cut.iter().map(shortened).collect();
            let served = self.counted(&cut, server);
            states.push((cut, served));
        }
        states
    }

    /// Tries each node that has drained the server.
    fn check(&self, cut: &Cut, past: &Set, served: &Set, losses_since: usize) -> BTreeSet<Breach> {
        let mut breaches = BTreeSet::new();

        for held in self.sets.iter().filter(|held| held.is_superset(served)) {
            let counted = self.counted(cut, held);
            if counted.last() >= Some(&self.first_late) {
                breaches.insert(Breach::CountsLateEntry { losses_since });
            }
            if held.is_superset(past) && !counted.is_superset(past) {
                breaches.insert(Breach::HidesThePast);
            }
            let early = counted.range(..self.first_late).copied().collect();
            if held
                .difference(&counted)
                .any(|entry| self.has_successor(*entry, &early))
            {
                breaches.insert(Breach::LeavesGapOpen);
            }
        }
        breaches
    }

    fn cut(&self, rule: Rule, held: &Set) -> Cut {
        let tips = held
            .iter()
            .filter(|entry| !self.has_successor(**entry, held));
        let spans = tips.map(|tip| self.span(*tip, held));
        match rule {
            Rule::BeforeGap => {
                let gapless = spans.filter(|span| span.above_seq == 0);
                Cut::from_iter(gapless.max_by_key(|span| self.entries[span.tip].header().seq()))
            }
            Rule::Tips => spans
                .map(|span| Span {
                    above_seq: 0,
                    ..span
                })
                .collect(),
            Rule::Spans | Rule::ShortenedSpans => spans.collect(),
        }
    }

    fn span(&self, tip: usize, held: &Set) -> Span {
        let (above_seq, _) = self.follow(tip, held, &mut Set::new()).next();
        Span { tip, above_seq }
    }

    fn counted(&self, cut: &Cut, held: &Set) -> Set {
        let mut counted = Set::new();
        for span in cut {
            let point = self.follow(span.tip, held, &mut counted);
            counted.extend(held.iter().filter(|at| {
                let entry = &self.entries[**at];
                point.leaves(entry.header().seq(), entry.hash(), span.above_seq)
            }));
        }
        counted
    }

    /// Walks down from a tip as a store does, and adds what it passes to `linked`.
    fn follow(&self, tip: usize, held: &Set, linked: &mut Set) -> RevocationPoint {
        let tip = &self.entries[tip];
        let mut point = RevocationPoint::new(Some((tip.header().seq(), tip.hash())));
        // An entry comes after its predecessor.
        for at in held.iter().rev() {
            let entry = &self.entries[*at];
            if point.follow(tip.signer(), entry.hash(), entry.header()) {
                linked.insert(*at);
            }
        }
        point
    }

    fn has_successor(&self, entry: usize, among: &Set) -> bool {
        let hash = self.entries[entry].hash();
        among
            .iter()
            .any(|other| self.entries[*other].header().prev() == Some(hash))
    }
}

fn subsets(count: usize) -> impl Iterator<Item = Set> {
    (0..1_u32 << count).map(move |bits| (0..count).filter(|at| bits & (1 << at) != 0).collect())
}

#[test]
fn spans_that_are_shortened_after_a_loss_keep_the_past_and_nothing_later() {
    assert_eq!(Model::new().breaches(Rule::ShortenedSpans), []);
}

#[test]
fn each_simpler_rule_breaks_a_promise() {
    let late = |losses_since| Breach::CountsLateEntry { losses_since };
    let model = Model::new();
    assert_eq!(
        model.breaches(Rule::BeforeGap),
        [Breach::HidesThePast, late(1)]
    );
    assert_eq!(model.breaches(Rule::Tips), [late(0), late(1)]);
    assert_eq!(
        model.breaches(Rule::Spans),
        [Breach::LeavesGapOpen, late(1)]
    );
}

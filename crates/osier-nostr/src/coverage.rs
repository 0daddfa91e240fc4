//! The time spans of a remote relay that have been read completely (`NOS-243`).

use crate::time::Seconds;

/// An inclusive time span.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Span {
    pub since: Seconds,
    pub until: Seconds,
}

impl Span {
    pub const ALL: Self = Self {
        since: Seconds::ZERO,
        until: Seconds::MAX,
    };

    /// Returns `None` if `since` is after `until`.
    pub fn between(since: Seconds, until: Seconds) -> Option<Self> {
        (since <= until).then_some(Self { since, until })
    }
}

/// Sorted spans that neither overlap nor touch.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Coverage(Vec<Span>);

impl Coverage {
    pub fn none() -> Self {
        Self::default()
    }

    pub fn spans(&self) -> &[Span] {
        &self.0
    }

    /// Adds a span, merging it with those it touches.
    pub fn add(&mut self, span: Span) {
        let mut merged = span;
        self.0.retain(|covered| {
            let apart = is_before(covered, &span) || is_before(&span, covered);
            if !apart {
                merged.since = merged.since.min(covered.since);
                merged.until = merged.until.max(covered.until);
            }
            apart
        });
        let at = self.0.partition_point(|covered| *covered < merged);
        self.0.insert(at, merged);
    }

    /// The uncovered parts of `within`, in reading order: latest first.
    pub fn gaps(&self, within: Span) -> Vec<Span> {
        let mut gaps = Vec::new();
        let mut since = Some(within.since);
        for covered in &self.0 {
            let Some(from) = since else { break };
            if covered.until < from {
                continue;
            }
            if covered.since > within.until {
                break;
            }
            if covered.since > from {
                gaps.extend(Span::between(from, covered.since.before(1)));
            }
            since = after(covered.until);
        }
        gaps.extend(since.and_then(|since| Span::between(since, within.until)));
        gaps.reverse();
        gaps
    }

    /// The intersection.
    #[must_use]
    pub fn both(&self, other: &Self) -> Self {
        let mut both = Self::none();
        for ours in &self.0 {
            for theirs in &other.0 {
                let since = ours.since.max(theirs.since);
                let until = ours.until.min(theirs.until);
                if let Some(span) = Span::between(since, until) {
                    both.add(span);
                }
            }
        }
        both
    }

    /// The union.
    #[must_use]
    pub fn either(&self, other: &Self) -> Self {
        let mut either = self.clone();
        other.0.iter().for_each(|span| either.add(*span));
        either
    }

    /// Keeps the `spans_max` longest spans. The rest will be read again.
    pub fn keep(&mut self, spans_max: usize) {
        while self.0.len() > spans_max {
            let spans = self.0.iter().enumerate();
            let shortest = spans.min_by_key(|(_, span)| span.until.distance(span.since));
            let Some((at, _)) = shortest else { return };
            self.0.remove(at);
        }
    }
}

/// Whether `one` precedes `other` with a gap between them.
fn is_before(one: &Span, other: &Span) -> bool {
    after(one.until).is_some_and(|next| next < other.since)
}

fn after(second: Seconds) -> Option<Seconds> {
    (second < Seconds::MAX).then(|| second.after(1))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn second(s: u64) -> Seconds {
        Seconds::new(s).unwrap()
    }

    fn span(since: u64, until: u64) -> Span {
        Span::between(second(since), second(until)).unwrap()
    }

    /// NOS-243.
    #[test]
    fn adjacent_spans_are_merged() {
        let mut covered = Coverage::none();
        assert_eq!(covered.gaps(Span::ALL), [Span::ALL]);
        covered.add(span(10, 19));
        covered.add(span(30, 39));
        covered.add(span(20, 25));
        assert_eq!(covered.spans(), [span(10, 25), span(30, 39)]);
        assert_eq!(covered.gaps(span(12, 35)), [span(26, 29)]);
        assert_eq!(covered.gaps(span(5, 31)), [span(26, 29), span(5, 9)]);
        covered.add(Span::ALL);
        assert_eq!(covered.spans(), [Span::ALL]);
        assert_eq!(covered.gaps(Span::ALL), []);
        assert_eq!(covered.both(&Coverage::none()), Coverage::none());
    }

    #[test]
    fn the_shortest_spans_are_forgotten_first() {
        let mut covered = Coverage::none();
        (0..10).for_each(|n| covered.add(span(n * 100, n * 100 + n)));
        covered.keep(3);
        assert_eq!(
            covered.spans(),
            [span(700, 707), span(800, 808), span(900, 909)]
        );
    }

    const TOP: u64 = 40;

    fn index(second: u64) -> usize {
        usize::try_from(second).expect("less than TOP")
    }

    fn seconds(covered: &Coverage) -> Vec<bool> {
        let holds = |s| {
            covered
                .spans()
                .iter()
                .any(|span| (span.since..=span.until).contains(&second(s)))
        };
        (0..TOP).map(holds).collect()
    }

    fn any_coverage() -> impl Strategy<Value = (Coverage, Vec<bool>)> {
        prop::collection::vec((0..TOP, 0..TOP), 0..12).prop_map(|pairs| {
            let mut covered = Coverage::none();
            let mut model = vec![false; 40];
            for (a, b) in pairs {
                covered.add(span(a.min(b), a.max(b)));
                for at in a.min(b)..=a.max(b) {
                    model[index(at)] = true;
                }
            }
            (covered, model)
        })
    }

    proptest! {
        /// The oracle is a list of seconds.
        #[test]
        fn coverage_behaves_like_a_set_of_seconds(
            (one, of_one) in any_coverage(),
            (two, of_two) in any_coverage(),
            (a, b) in (0..TOP, 0..TOP),
        ) {
            prop_assert_eq!(seconds(&one), of_one.clone());
            for pair in one.spans().windows(2) {
                prop_assert!(pair[0].until.after(1) < pair[1].since, "they do not touch");
            }
            let both: Vec<bool> = of_one.iter().zip(&of_two).map(|(x, y)| *x && *y).collect();
            let either: Vec<bool> = of_one.iter().zip(&of_two).map(|(x, y)| *x || *y).collect();
            prop_assert_eq!(seconds(&one.both(&two)), both);
            prop_assert_eq!(seconds(&one.either(&two)), either);
            let from = a.min(b);
            let to = a.max(b);
            let gaps = one.gaps(span(from, to));
            let in_gaps = |s: u64| {
                gaps.iter().any(|gap| (gap.since..=gap.until).contains(&second(s)))
            };
            for s in 0..TOP {
                let expected = (from..=to).contains(&s) && !of_one[index(s)];
                prop_assert_eq!(in_gaps(s), expected, "second {}", s);
            }
            prop_assert!(gaps.windows(2).all(|pair| pair[0].since > pair[1].until));
        }
    }
}

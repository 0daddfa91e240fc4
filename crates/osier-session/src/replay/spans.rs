//! A map of a provider's history, and the choice of the part to fetch (`SES-31`).
//!
//! A provider divides every range that differs into equal parts. Its frames therefore show how
//! many entries lie between which times, although they state no counts.

use osier_core::{Timestamp, limit::FUTURE_SLACK_MS};
use osier_reconcile::Bound;

use super::Keep;
use crate::limit::{SURVEY_MARGIN, SURVEY_PRECISION};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) lower: Bound,
    pub(super) upper: Bound,
    pub(super) entries: u64,
}

/// The spans of a history, ascending and without gaps.
#[derive(Debug)]
pub(super) struct Spans(Vec<Span>);

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Choice {
    /// The lowest span to fetch.
    pub(super) lowest: Span,
    /// The provider's entries below it.
    pub(super) skipped: u64,
    /// The spans whose size makes the choice imprecise, ascending. They include `lowest`, if there
    /// are any, because a range exchange cannot return to a range that it has passed (`REC-206`).
    pub(super) coarse: Vec<Span>,
}

impl Spans {
    pub(super) fn new(entries: u64) -> Self {
        Self(vec![Span {
            lower: Bound::ZERO,
            upper: Bound::INFINITY,
            entries,
        }])
    }

    /// Divides each span evenly at those of the ascending `bounds` that lie inside it.
    pub(super) fn divide(&mut self, bounds: &[Bound]) {
        for span in std::mem::take(&mut self.0) {
            let from = bounds.partition_point(|bound| *bound <= span.lower);
            let rest = bounds[from..].iter().copied();
            let mut uppers: Vec<Bound> = rest.take_while(|bound| *bound < span.upper).collect();
            uppers.push(span.upper);
            let parts = uppers.len() as u64;
            let mut lower = span.lower;
            for (part, upper) in (0..).zip(uppers) {
                // The provider gives the remainder to the first parts.
                let entries = span.entries / parts + u64::from(part < span.entries % parts);
                self.0.push(Span {
                    lower,
                    upper,
                    entries,
                });
                lower = upper;
            }
        }
    }

    /// Chooses the spans that hold what a node keeps, and a few older entries. A store takes a
    /// floor only when it has something to prune. Returns `None` if that is the whole history.
    pub(super) fn choose(&self, keep: Keep, now: Timestamp) -> Option<Choice> {
        let future_ms = now.as_millis().saturating_add(FUTURE_SLACK_MS);
        let (kept_from_ms, kept, lowest) = match keep {
            Keep::Newest { entries } => {
                // Entries in the future take no place of a real one (`STO-221`).
                let is_real = |span: &Span| span.upper.time() <= future_ms;
                let from_ms = self.0[self.reach(entries, is_real)?].lower.time();
                // A store that exceeds twice its size prunes even within a crowded millisecond.
                let overfull = entries.saturating_mul(2).saturating_add(SURVEY_MARGIN);
                let lowest = self.margin(from_ms).max(self.reach(overfull, is_real));
                (from_ms, entries, lowest?)
            }
            Keep::Within { ms } => {
                let from_ms = now.as_millis().saturating_sub(ms);
                let recent = self.0.iter().filter(|span| span.lower.time() >= from_ms);
                let kept = recent.map(|span| span.entries).sum();
                (from_ms, kept, self.margin(from_ms)?)
            }
        };
        let (skipped, fetched) = self.0.split_at(lowest);
        let lowest = *fetched.first()?;
        let entries_max = (kept / SURVEY_PRECISION).max(2 * SURVEY_MARGIN);
        let is_coarse = |span: &Span| {
            let times = span.lower.time()..=span.upper.time();
            let is_edge = times.contains(&kept_from_ms) || times.contains(&future_ms);
            let is_one_millisecond = span.lower.time() == span.upper.time();
            span.entries > entries_max && (*span == lowest || is_edge && !is_one_millisecond)
        };
        let mut coarse: Vec<Span> = fetched.iter().copied().filter(is_coarse).collect();
        if coarse.first().is_some_and(|first| *first != lowest) {
            coarse.insert(0, lowest);
        }
        Some(Choice {
            lowest,
            skipped: skipped.iter().map(|span| span.entries).sum(),
            coarse,
        })
    }

    /// The span down to which enough entries are older than `from_ms`.
    fn margin(&self, from_ms: u64) -> Option<usize> {
        self.reach(SURVEY_MARGIN, |span| span.upper <= Bound::at_time(from_ms))
    }

    /// The highest span from which the spans that `count` hold `entries`.
    fn reach(&self, entries: u64, counts: impl Fn(&Span) -> bool) -> Option<usize> {
        let mut sum = 0;
        for (index, span) in self.0.iter().enumerate().rev() {
            if counts(span) {
                sum += span.entries;
                if sum >= entries {
                    return Some(index);
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use osier_reconcile::Item;

    use super::*;

    const NOW_MS: u64 = 10_000_000;

    /// Surveys a history with these ascending times, and returns how many entries it would fetch.
    fn fetched(times: impl Iterator<Item = u64>, keep: Keep) -> u64 {
        let item = |(index, time): (u64, u64)| {
            let mut id = [0; 32];
            id[..8].copy_from_slice(&index.to_be_bytes());
            Item::new(time, id)
        };
        let items: Vec<Item> = (0..).zip(times).map(item).collect();
        let rank = |bound: &Bound| items.partition_point(|item| item.is_below(bound));
        let divide = |from: usize, to: usize, parts: usize| -> Vec<Bound> {
            let size = to - from;
            let ends = (1..parts).map(|part| from + size / parts * part + part.min(size % parts));
            ends.map(|end| Bound::between(&items[end - 1], &items[end]))
                .collect()
        };
        let mut spans = Spans::new(items.len() as u64);
        spans.divide(&divide(0, items.len(), 144));
        for _ in 0..crate::limit::SURVEY_ROUNDS_MAX {
            let choice = spans.choose(keep, Timestamp::from_millis(NOW_MS)).unwrap();
            assert_eq!(choice.skipped, rank(&choice.lowest.lower) as u64);
            if choice.coarse.is_empty() {
                return items.len() as u64 - choice.skipped;
            }
            for span in choice.coarse {
                spans.divide(&divide(rank(&span.lower), rank(&span.upper), 8));
            }
        }
        panic!("the survey does not end");
    }

    /// `SES-31`.
    #[test]
    fn little_more_than_the_newest_entries_is_chosen() {
        let count = fetched(0..300_000, Keep::Newest { entries: 1_000 });
        assert!((1_016..1_200).contains(&count), "{count}");
    }

    #[test]
    fn entries_in_the_future_take_no_place() {
        let times = (0..50_000).chain(2 * NOW_MS..2 * NOW_MS + 3_000);
        let count = fetched(times, Keep::Newest { entries: 1_000 });
        assert!((4_016..4_250).contains(&count), "{count}");
    }

    #[test]
    fn a_crowded_millisecond_is_not_fetched_whole() {
        let times = (0..50_000).map(|index| index / 10_000);
        let count = fetched(times, Keep::Newest { entries: 100 });
        assert!((216..300).contains(&count), "{count}");
    }

    #[test]
    fn a_size_by_age_is_chosen_by_time() {
        let recent = fetched(NOW_MS - 50_000..NOW_MS, Keep::Within { ms: 2_000 });
        assert!((2_016..2_300).contains(&recent), "{recent}");
        let idle = fetched(0..50_000, Keep::Within { ms: 2_000 });
        assert!((16..100).contains(&idle), "{idle}");
    }
}

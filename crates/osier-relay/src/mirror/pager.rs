//! The paging state machine: what to request next, and which time ranges are complete (`NOS-244`).
//!
//! Relays truncate pages at an unknown size without saying so. A second is therefore complete only
//! if its page also has an older event, or is smaller than another page of the same relay.

use std::{cmp::Ordering, collections::BTreeSet};

use osier_nostr::{EventId, Filter, Seconds, Span, UnverifiedEvent};

use super::request::PageEnd;
use crate::limit;

/// Reasons for an incomplete result. "It" is the relay.
const DENSE: &str = "more events may share one timestamp than it returns in one page";
const UNSORTED: &str = "it does not send the newest events first";
const IGNORES_UNTIL: &str = "it ignores `until`, so it cannot be read by pages";
const WITHHELD: &str = "it reports more events but does not send them";
const UNREADABLE: &str = "it sent a page in which no event could be parsed";

#[derive(Debug)]
pub(super) struct Pager {
    filter: Filter,
    /// What remains of the filter's `limit`.
    wanted: Option<u64>,
    /// Newer events may have arrived live during the page, so their order is not checked.
    settled: Seconds,
    /// The largest page seen.
    largest_page: u64,
    /// The largest page that was not sorted newest first. If truncated, it may have gaps anywhere.
    unsorted: u64,
    incomplete: Option<&'static str>,
    within: Span,
    until: Seconds,
    /// The relay treats `until: 0` as no bound, so `until: 1` is the last page.
    ignores_zero: bool,
    edge: Option<Edge>,
    /// The latest second not yet reported as drained.
    top: Option<Seconds>,
}

/// The oldest second of the previous page, which may have been truncated.
#[derive(Debug)]
struct Edge {
    second: Seconds,
    /// Its events so far. The next page repeats them.
    ids: BTreeSet<EventId>,
    /// The size of that page, or `u64::MAX` if the relay hinted `more`.
    page: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Page,
    /// Test whether the relay serves pages larger than this, then call [`Pager::probed`].
    Probe(u64),
    End,
}

/// The next action, and the range that the page completed.
pub(super) type Step = (Next, Option<Span>);

impl Pager {
    pub(super) fn new(filter: &Filter, settled: Seconds) -> Self {
        Self {
            filter: filter.clone(),
            wanted: filter.limit(),
            settled,
            largest_page: 0,
            unsorted: 0,
            incomplete: None,
            within: Span::ALL,
            until: Seconds::MAX,
            ignores_zero: false,
            edge: None,
            top: None,
        }
    }

    /// Starts the next time range. Returns false if paging is over.
    pub(super) fn begin(&mut self, within: Span) -> bool {
        self.within = within;
        self.until = within.until;
        self.edge = None;
        self.top = Some(within.until);
        self.wanted != Some(0) && self.incomplete != Some(IGNORES_UNTIL)
    }

    /// Why events may be missing from any range so far.
    pub(super) fn incomplete(&self) -> Option<&'static str> {
        self.incomplete
    }

    pub(super) fn filter(&self) -> Filter {
        // Omit bounds that exclude nothing.
        let since = Some(self.within.since).filter(|since| *since > Seconds::ZERO);
        let until = Some(self.until).filter(|until| *until < Seconds::MAX);
        let filter = self.filter.clone().with_since(since).with_until(until);
        filter.with_limit(Some(self.page_limit()))
    }

    /// Repeated events do not count against the filter's limit.
    fn page_limit(&self) -> u64 {
        let known = self.edge.as_ref().map_or(0, |edge| edge.ids.len() as u64);
        let wanted = self.wanted.map(|wanted| wanted.saturating_add(known));
        wanted.map_or(limit::MIRROR_PAGE, |wanted| wanted.min(limit::MIRROR_PAGE))
    }

    /// Whether the event is a repeat from the previous page.
    pub(super) fn is_repeat(&self, event: &UnverifiedEvent) -> bool {
        let edge = self.edge.as_ref();
        edge.is_some_and(|edge| edge.ids.contains(&event.claimed_id()))
    }

    /// Handles a page, which must include the repeated events.
    pub(super) fn read(&mut self, page: &[UnverifiedEvent], end: PageEnd) -> Step {
        let fresh = page.iter().filter(|event| !self.is_repeat(event)).count();
        self.wanted = self
            .wanted
            .map(|wanted| wanted.saturating_sub(fresh as u64));
        self.largest_page = self.largest_page.max(page.len() as u64);
        if end != PageEnd::Drained && !self.is_sorted(page) {
            self.unsorted = self.unsorted.max(page.len() as u64);
        }
        self.check_edge(page);
        let oldest = page.iter().map(UnverifiedEvent::claimed_time).min();
        match (oldest, end) {
            // Reaching the limit proves nothing about coverage.
            _ if self.wanted == Some(0) => (Next::End, None),
            (Some(oldest), PageEnd::Truncated { more }) => self.advance(page, oldest, more),
            (None, PageEnd::Truncated { more: true }) => {
                self.incomplete = Some(WITHHELD);
                (Next::End, None)
            }
            (None, PageEnd::Truncated { more: false }) | (_, PageEnd::Drained) => self.end(),
        }
    }

    /// Replaces [`Pager::read`] for a page with events newer than the requested `until`.
    pub(super) fn until_ignored(&mut self) -> Next {
        if self.until == Seconds::ZERO && !self.ignores_zero {
            self.ignores_zero = true;
            self.until = Seconds::ZERO.after(1);
            return Next::Page;
        }
        self.incomplete = Some(IGNORES_UNTIL);
        Next::End
    }

    pub(super) fn stop_at_unreadable(&mut self) {
        self.incomplete = Some(UNREADABLE);
    }

    /// Checks whether the previous page's oldest second is now complete.
    fn check_edge(&mut self, page: &[UnverifiedEvent]) {
        let Some(edge) = self.edge.take() else { return };
        let has = |order| {
            let mut times = page.iter().map(UnverifiedEvent::claimed_time);
            times.any(|time| time.cmp(&edge.second) == order)
        };
        match (has(Ordering::Equal), has(Ordering::Less)) {
            // It is complete, or this page ends in it too.
            (true, _) => {}
            // Older events exist, so the previous page was truncated in that second.
            (false, true) => self.skip_second(edge.second),
            (false, false) => self.edge = Some(edge),
        }
    }

    fn advance(&mut self, page: &[UnverifiedEvent], oldest: Seconds, more: bool) -> Step {
        let mut edge = Edge {
            second: oldest,
            ids: BTreeSet::new(),
            page: if more { u64::MAX } else { page.len() as u64 },
        };
        if self.ignores_zero {
            self.edge = Some(edge);
            return self.end();
        }
        let drained = self.drained_from(oldest.after(1));
        if oldest < self.until {
            let of_edge = page.iter().filter(|event| event.claimed_time() == oldest);
            edge.ids = of_edge.map(UnverifiedEvent::claimed_id).collect();
            self.edge = Some(edge);
            self.until = oldest;
            return (Next::Page, drained);
        }
        // The page holds a single second, and asking again would repeat it. Step past it: older
        // events will show that it was truncated.
        self.edge = Some(edge);
        match self.below(oldest) {
            Some(second) => {
                self.until = second;
                (Next::Page, drained)
            }
            None => self.end(),
        }
    }

    /// There are no older events.
    fn end(&mut self) -> Step {
        let edge = self.edge.as_ref().map_or(0, |edge| edge.page);
        let largest = edge.max(self.unsorted);
        if self.may_be_truncated(largest) && largest < limit::MIRROR_PAGE {
            return (Next::Probe(largest), None);
        }
        self.probed(0)
    }

    /// Ends the range, given the size of the probe's answer.
    pub(super) fn probed(&mut self, largest_page: u64) -> Step {
        self.largest_page = self.largest_page.max(largest_page);
        let edge = self.edge.take();
        if let Some(edge) = edge.filter(|edge| self.may_be_truncated(edge.page)) {
            self.skip_second(edge.second);
        }
        if self.may_be_truncated(self.unsorted) {
            self.incomplete = Some(UNSORTED);
        }
        (Next::End, self.drained_from(self.within.since))
    }

    /// Whether a final page of this size may have hit our limit or the relay's.
    fn may_be_truncated(&self, events: u64) -> bool {
        events >= limit::MIRROR_PAGE || events >= self.largest_page.max(limit::MIRROR_PAGE_MIN)
    }

    /// NIP-01 requires newest first.
    fn is_sorted(&self, page: &[UnverifiedEvent]) -> bool {
        let times = page.iter().map(UnverifiedEvent::claimed_time);
        times
            .filter(|time| *time <= self.settled)
            .is_sorted_by(|one, next| one >= next)
    }

    /// Leaves a possibly truncated second uncovered.
    fn skip_second(&mut self, second: Seconds) {
        self.incomplete = Some(DENSE);
        // Second 0 cannot be read past a truncated second 1 without `until: 0`.
        self.top = if self.ignores_zero {
            None
        } else {
            self.below(second)
        };
    }

    fn below(&self, second: Seconds) -> Option<Seconds> {
        (second > self.within.since).then(|| second.before(1))
    }

    /// Returns the newly completed range, down to `since`.
    fn drained_from(&mut self, since: Seconds) -> Option<Span> {
        if self.unsorted > 0 {
            return None;
        }
        let span = Span::between(since.max(self.within.since), self.top?)?;
        self.top = self.below(span.since);
        Some(span)
    }
}

#[cfg(test)]
mod tests;

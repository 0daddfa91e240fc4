//! `COUNT` with search filters.

use osier_nostr::{CountAnswer, Event, Filter, Page, Seconds, nip::nip17::Viewer};

use crate::{
    Count, EventView,
    fulltext::{
        error::{Result, SearchError},
        index::SearchIndex,
        limit::COUNT_EVENTS_MAX,
        search::Search,
    },
};

/// Counts the union of some filters: the matches of the plain ones, plus those that only a search
/// finds.
#[derive(Debug)]
pub struct SearchCount {
    search: Search,
    plain: Vec<Filter>,
    plain_count: Count,
    loaded: u64,
    answer: CountAnswer,
}

impl SearchCount {
    pub fn new(
        index: &SearchIndex,
        view: &EventView,
        filters: Vec<Filter>,
        viewer: &Viewer,
        now: Seconds,
    ) -> Self {
        let (searches, plain): (Vec<_>, Vec<_>) = filters
            .into_iter()
            .partition(|filter| filter.search().is_some());
        let pages = searches.into_iter().map(|filter| Page {
            events_max: filter.limit().unwrap_or(u64::MAX).min(COUNT_EVENTS_MAX + 1),
            whole_second: false,
            filter,
        });
        Self {
            search: Search::new(index, view, pages.collect(), viewer, now),
            plain_count: view.start_count(plain.clone(), viewer, now),
            plain,
            loaded: 0,
            answer: CountAnswer::exact(0),
        }
    }

    /// Like [`Count::next`].
    pub fn next(&mut self, rows: usize) -> Result<Option<CountAnswer>> {
        if let Some(events) = self.search.step()? {
            events.iter().try_for_each(|event| self.add(event))?;
            return Ok(None);
        }
        Ok(self.plain_count.next(rows)?.map(|plain| CountAnswer {
            count: plain.count + self.answer.count,
            approximate: plain.approximate || self.answer.approximate || self.search.is_partial(),
            sketch: None,
        }))
    }

    fn add(&mut self, event: &Event) -> Result<()> {
        self.loaded += 1;
        if self.loaded > COUNT_EVENTS_MAX {
            return Err(SearchError::TooManyMatches);
        }
        match self.plain.iter().find(|filter| filter.matches(event)) {
            // The limit may leave the event out of the plain count.
            Some(filter) => self.answer.approximate |= filter.limit().is_some(),
            None => self.answer.count += 1,
        }
        Ok(())
    }
}

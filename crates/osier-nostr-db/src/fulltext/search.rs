//! The stored matches of a request's search filters (`NOS-236`).

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt,
};

use osier_nostr::{Event, EventId, Filter, Page, Seconds, nip::nip17::Viewer};

use crate::{
    EventView,
    fulltext::{error::Result, index::SearchIndex, limit, ranking::Ranking},
};

/// Returns the matches filter by filter, best first, each event once.
pub struct Search {
    index: SearchIndex,
    loader: Loader,
    pages: VecDeque<Page>,
    /// The ranking of the first page, and the matches that count towards its limit.
    current: Option<(Ranking, BTreeSet<EventId>)>,
    returned: BTreeSet<EventId>,
    is_partial: bool,
    is_limited: bool,
}

/// Applies the visibility rule of all other queries.
pub(super) struct Loader {
    view: EventView,
    viewer: Viewer,
    now: Seconds,
    /// Whether the viewer belongs to each audience seen so far. `None` while groups are off.
    audiences: Option<BTreeMap<u64, bool>>,
}

/// Bytes loaded in one step.
#[derive(Default)]
pub(super) struct StepBudget(usize);

impl Search {
    /// Every page's filter must have a search.
    pub fn new(
        index: &SearchIndex,
        view: &EventView,
        mut pages: Vec<Page>,
        viewer: &Viewer,
        now: Seconds,
    ) -> Self {
        pages.retain(|page| !page.filter.matches_nothing());
        Self {
            index: index.clone(),
            loader: Loader {
                view: view.clone(),
                viewer: viewer.clone(),
                now,
                audiences: index.has_groups().then(BTreeMap::new),
            },
            pages: pages.into(),
            current: None,
            returned: BTreeSet::new(),
            is_partial: !view.is_caught_up() || view.has_offloaded_events(),
            is_limited: false,
        }
    }

    /// Does a bounded amount of work, which may yield no event. `None` at the end.
    pub fn step(&mut self) -> Result<Option<Vec<Event>>> {
        let Some(page) = self.pages.front() else {
            return Ok(None);
        };
        let events_max = usize::try_from(page.events_max).unwrap_or(usize::MAX);
        let (ranking, matches) = match &mut self.current {
            Some(current) => current,
            none => {
                let capacity = events_max.saturating_add(limit::SPARE_CANDIDATES);
                let ranking = Ranking::new(&self.index, &page.filter, capacity)?;
                none.insert((ranking, BTreeSet::new()))
            }
        };
        let mut events = Vec::new();
        let mut budget = StepBudget::default();
        if !ranking.step(&page.filter, &mut self.loader)? {
            return Ok(Some(events));
        }
        loop {
            if !budget.has_room() {
                return Ok(Some(events));
            }
            let Some(id) = ranking.pop() else {
                self.is_partial |= !ranking.is_exhaustive();
                break;
            };
            let Some(event) = self.loader.load(&id, &page.filter, &mut budget)? else {
                continue;
            };
            matches.insert(id);
            if matches.len() > events_max {
                self.is_limited = true;
                break;
            }
            if self.returned.insert(id) {
                events.push(event);
            }
        }
        self.current = None;
        self.pages.pop_front();
        Ok(Some(events))
    }

    pub fn has_returned(&self, id: &EventId) -> bool {
        self.returned.contains(id)
    }

    /// At the end: whether every visible match was returned.
    pub fn is_drained(&self) -> bool {
        !self.is_partial && !self.is_limited
    }

    /// At the end: whether matches may be missing from a page that had room for them.
    pub(super) fn is_partial(&self) -> bool {
        self.is_partial
    }
}

impl fmt::Debug for Search {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Search")
            .field("pages", &self.pages)
            .finish_non_exhaustive()
    }
}

impl Loader {
    /// Checks one event per group. Ranking the messages of other people's groups would let them
    /// displace visible matches, and the missing `finish` would betray their words.
    pub(super) fn is_in_audience(
        &mut self,
        audience: u64,
        sample: impl FnOnce() -> EventId,
    ) -> Result<bool> {
        if audience == 0 {
            return Ok(true);
        }
        let Some(known) = &mut self.audiences else {
            return Ok(true);
        };
        if !known.contains_key(&audience)
            && let Some(event) = self.view.get_ungated(&sample())?
        {
            known.insert(audience, self.viewer.sees(&event));
        }
        Ok(known.get(&audience) == Some(&true))
    }

    /// The event, if it is visible and matches.
    pub(super) fn load(
        &self,
        id: &EventId,
        filter: &Filter,
        budget: &mut StepBudget,
    ) -> Result<Option<Event>> {
        let event = self.view.get(id, &self.viewer, self.now)?;
        budget.0 += event
            .as_ref()
            .map_or(limit::HIDDEN_BYTES, |event| event.json().len());
        Ok(event.filter(|event| filter.matches(event)))
    }
}

impl StepBudget {
    pub(super) fn has_room(&self) -> bool {
        self.0 < limit::STEP_BYTES
    }
}

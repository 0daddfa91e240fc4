//! Stored events for a request, in chunks.

use std::task::{Poll, ready};

use osier_nostr::{
    Event, EventId, Filter, Page, Seconds, limit as nostr_limit,
    nip::{nip01::Version, nip17::Viewer},
};

use crate::{
    error::{Context, EventDbError},
    query_context::QueryContext,
    search::Search,
    view::EventView,
    work_budget::WorkBudget,
};

/// How much one call of [`Scan::next`] gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    pub events: usize,
    /// Bytes of event text; the event that reaches it is the last.
    pub bytes: usize,
    /// Index rows looked at, whether they match or not: what a call costs.
    pub rows: usize,
}

impl Default for Budget {
    /// 500 events, 1 MiB, 20,000 rows: a few milliseconds.
    fn default() -> Self {
        Self {
            events: 500,
            bytes: 1024 * 1024,
            rows: 20_000,
        }
    }
}

/// One event of an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hit {
    event: Event,
}

impl Hit {
    pub fn id(&self) -> EventId {
        self.event.id()
    }

    pub fn event(&self) -> &Event {
        &self.event
    }
}

/// Some events of an answer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ScanChunk {
    /// In order, following those of the chunk before; possibly none though there are more.
    pub events: Vec<Hit>,
    /// Set in the last chunk.
    pub end: Option<ScanOutcome>,
}

/// How a scan ended: what `osier_nostr::ScanEnd` asks of the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScanOutcome {
    /// Everything that matches was given, and the index holds all that the log holds.
    pub drained: bool,
    /// There is more that matches than was given. Neither is set where a short look behind full
    /// pages did not tell.
    pub more: bool,
}

/// A scan under way. It can be kept for as long as its reader takes, and be sent between threads.
#[derive(Debug)]
pub struct Scan {
    asker: QueryContext,
    pages: Vec<PageScan>,
    /// Whether a turn has ended while it was looked for what is behind full pages.
    has_looked: bool,
    is_over: bool,
}

/// One page of a request.
#[derive(Debug)]
struct PageScan {
    page: Page,
    search: Search,
    given: u64,
    /// The last event that it gave out: of all that match it gave those up to here.
    given_to: Option<Version>,
    head: Head,
    /// What is left of the page's last second, where that is given out whole.
    rest: Option<(Filter, Search)>,
}

/// What comes next of a page.
#[derive(Debug)]
enum Head {
    /// It is not known yet.
    Unknown,
    Event(Event),
    /// Nothing: the page is full.
    Full,
    /// Nothing: no more events match.
    End,
}

impl Scan {
    pub(crate) fn new(view: EventView, pages: Vec<Page>, viewer: &Viewer, now: Seconds) -> Self {
        let page = |page| PageScan {
            page,
            search: Search::default(),
            given: 0,
            given_to: None,
            head: Head::Unknown,
            rest: None,
        };
        Self {
            asker: QueryContext::new(view, viewer, now),
            pages: pages.into_iter().map(page).collect(),
            has_looked: false,
            is_over: false,
        }
    }

    /// The snapshot that is read.
    pub fn view(&self) -> &EventView {
        &self.asker.view
    }

    /// The next events. After the chunk with an end there are none.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn next(&mut self, budget: Budget) -> Result<ScanChunk, EventDbError> {
        self.read(budget).context("scan")
    }

    fn read(&mut self, budget: Budget) -> Result<ScanChunk, redb::Error> {
        let mut chunk = ScanChunk::default();
        let (mut bytes, mut turn) = (0, WorkBudget::of(budget.rows));
        while !self.is_over && chunk.events.len() < budget.events.max(1) {
            for page in &mut self.pages {
                if page.look(&self.asker, &mut turn)?.is_pending() {
                    return Ok(chunk);
                }
            }
            let Some(first) = self.pages.iter().filter_map(PageScan::version).min() else {
                chunk.end = self.outcome(&mut turn)?;
                self.is_over = chunk.end.is_some();
                break;
            };
            // Every page with this event advances, but it is returned only once.
            let mut taken = None;
            for page in &mut self.pages {
                taken = page.take(&first).or(taken);
            }
            if let Some(event) = taken {
                bytes += event.json().len();
                chunk.events.push(Hit { event });
            }
            if bytes >= budget.bytes {
                break;
            }
        }
        Ok(chunk)
    }

    /// How it ended. Who waits for the end waits for one whole turn of looking ahead at most: a few
    /// matches may be hidden among any number of events that have to be read.
    fn outcome(&mut self, turn: &mut WorkBudget) -> Result<Option<ScanOutcome>, redb::Error> {
        let more = match self.look_ahead(turn)? {
            Poll::Ready(more) => Some(more),
            Poll::Pending if self.has_looked => None,
            Poll::Pending => {
                self.has_looked = true;
                return Ok(None);
            }
        };
        Ok(Some(ScanOutcome {
            drained: more == Some(false) && self.view().is_whole(),
            more: more == Some(true),
        }))
    }

    /// Whether there is something behind the full pages that no other page gave out.
    fn look_ahead(&mut self, turn: &mut WorkBudget) -> Poll<Result<bool, redb::Error>> {
        for at in 0..self.pages.len() {
            while let Some(event) = ready!(self.pages[at].next_behind(&self.asker, turn))? {
                if !self.pages.iter().any(|page| page.gave(&event)) {
                    return Poll::Ready(Ok(true));
                }
            }
        }
        Poll::Ready(Ok(false))
    }
}

impl PageScan {
    /// Finds out what comes next; not yet if the turn is over before.
    fn look(
        &mut self,
        asker: &QueryContext,
        turn: &mut WorkBudget,
    ) -> Poll<Result<(), redb::Error>> {
        if !matches!(self.head, Head::Unknown) {
            return Poll::Ready(Ok(()));
        }
        // What other pages give does not wait for what is behind this one.
        if self.given >= self.page.events_max {
            return self.look_at_rest(asker, turn);
        }
        while let Some(candidate) = ready!(self.search.next(asker, &self.page.filter, turn))? {
            if let Some(event) = asker.event(&self.page.filter, &candidate, turn)? {
                self.head = Head::Event(event);
                return Poll::Ready(Ok(()));
            }
        }
        self.head = Head::End;
        Poll::Ready(Ok(()))
    }

    /// The same for a full page: only its last second may still have something. It is searched by
    /// itself, since the next match of another second may be far.
    fn look_at_rest(
        &mut self,
        asker: &QueryContext,
        turn: &mut WorkBudget,
    ) -> Poll<Result<(), redb::Error>> {
        let last = self.given_to.filter(|_| self.has_room_in_second());
        if let Some(last) = last {
            let (filter, search) = self.rest.get_or_insert_with(|| {
                let second = Some(last.created_at);
                let filter = self.page.filter.clone().with_since(second);
                (filter.with_until(second), Search::default())
            });
            while let Some(candidate) = ready!(search.next(asker, filter, turn))? {
                if candidate.version <= last {
                    continue;
                }
                if let Some(event) = asker.event(filter, &candidate, turn)? {
                    self.head = Head::Event(event);
                    return Poll::Ready(Ok(()));
                }
            }
        }
        self.head = Head::Full;
        Poll::Ready(Ok(()))
    }

    /// The next event that matches and has no room in the page.
    fn next_behind(
        &mut self,
        asker: &QueryContext,
        turn: &mut WorkBudget,
    ) -> Poll<Result<Option<Event>, redb::Error>> {
        while matches!(self.head, Head::Full) {
            let found = ready!(self.search.next(asker, &self.page.filter, turn))?;
            let Some(candidate) = found else {
                self.head = Head::End;
                break;
            };
            let event = asker.event(&self.page.filter, &candidate, turn)?;
            if event.is_some() {
                return Poll::Ready(Ok(event));
            }
        }
        Poll::Ready(Ok(None))
    }

    /// Whether the page gave out an event that another one has found.
    fn gave(&self, event: &Event) -> bool {
        let is_within = self.given_to.is_some_and(|last| Version::of(event) <= last);
        is_within && self.page.filter.matches(event)
    }

    /// Whether a full page holds another event of its last second.
    fn has_room_in_second(&self) -> bool {
        let asked = self.page.filter.limit().unwrap_or(u64::MAX);
        self.page.whole_second && self.given < asked.min(nostr_limit::PAGE_EVENTS_HARD_MAX)
    }

    fn version(&self) -> Option<Version> {
        match &self.head {
            Head::Event(event) => Some(Version::of(event)),
            Head::Unknown | Head::Full | Head::End => None,
        }
    }

    /// Gives out what comes next, if it is this one.
    fn take(&mut self, version: &Version) -> Option<Event> {
        match std::mem::replace(&mut self.head, Head::Unknown) {
            Head::Event(event) if Version::of(&event) == *version => {
                self.given += 1;
                self.given_to = Some(*version);
                Some(event)
            }
            head => {
                self.head = head;
                None
            }
        }
    }
}

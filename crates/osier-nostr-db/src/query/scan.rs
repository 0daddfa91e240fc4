//! Stored events for a request, in chunks.

use std::task::{Poll, ready};

use osier_nostr::{
    Commit, Event, EventId, Filter, Page, Seconds, limit as nostr_limit,
    nip::{nip01::Version, nip17::Viewer},
};
use osier_store::OffloadFault;

use crate::{
    EventIndex,
    error::{Context, EventDbError},
    query::{
        candidates::Candidates, context::QueryContext, view::EventView, work_budget::WorkBudget,
    },
};

/// Limits for one call of [`Scan::next`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    pub events: usize,
    /// Bytes of JSON, which the last event may overshoot.
    pub bytes: usize,
    /// Index rows read, whether or not they match.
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

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ScanChunk {
    /// Continues the previous chunk. May be empty before the end.
    pub events: Vec<Hit>,
    /// Set in the last chunk.
    pub end: Option<ScanOutcome>,
}

/// The index's part of [`osier_nostr::ScanEnd`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScanOutcome {
    /// Every match was returned, and the index is up to date with the log.
    pub drained: bool,
    /// An unreturned match exists. Both flags are false if the look-ahead was inconclusive.
    pub more: bool,
}

/// A resumable scan of one snapshot.
#[derive(Debug)]
pub struct Scan {
    context: QueryContext,
    commit: Commit,
    pages: Vec<PageScan>,
    /// Whether the look-ahead has already exhausted one budget.
    look_ahead_yielded: bool,
    is_done: bool,
    /// Held back until the events before it have been returned.
    failure: Option<redb::Error>,
}

#[derive(Debug)]
struct PageScan {
    page: Page,
    candidates: Candidates,
    returned: u64,
    /// The last event returned. All matches up to it have been returned.
    last_returned: Option<Version>,
    head: Head,
    /// The candidates for the rest of the page's last second.
    rest: Option<(Filter, Candidates)>,
}

/// The next event of a page.
#[derive(Debug)]
enum Head {
    /// Not read yet.
    Unknown,
    Event(Event),
    /// The page is full.
    Full,
    /// No more events match.
    End,
}

impl EventIndex {
    /// Scans a snapshot at the last durable commit. A request that only names ids finds deferred events in memory
    /// (`STO-24`), which spares it the transaction that indexes them.
    pub fn scan(
        &self,
        pages: Vec<Page>,
        viewer: &Viewer,
        now: Seconds,
    ) -> Result<Scan, EventDbError> {
        let gate = &self.db.settings().gate;
        // Groups and withholding judge an event by what indexing it has recorded.
        let needs_tables = gate.groups().is_some() || gate.lacks_records();
        let is_by_id = !pages.is_empty() && pages.iter().all(|page| page.filter.ids().is_some());
        if needs_tables || !is_by_id {
            return Ok(self.view()?.scan(pages, viewer, now));
        }
        let view = self.admission_view()?;
        let ids = pages.iter().filter_map(|page| page.filter.ids()).flatten();
        let deferred = view.snapshot().deferred.lock().look_up(ids, view.commit());
        let mut scan = Scan::new(view, pages, viewer, now);
        if let Some((events, commit)) = deferred {
            scan.context.deferred = events;
            scan.commit = commit;
        }
        Ok(scan)
    }
}

impl Scan {
    pub(crate) fn new(view: EventView, pages: Vec<Page>, viewer: &Viewer, now: Seconds) -> Self {
        let page = |page| PageScan {
            page,
            candidates: Candidates::default(),
            returned: 0,
            last_returned: None,
            head: Head::Unknown,
            rest: None,
        };
        Self {
            commit: view.commit(),
            context: QueryContext::new(view, viewer, now),
            pages: pages.into_iter().map(page).collect(),
            look_ahead_yielded: false,
            is_done: false,
            failure: None,
        }
    }

    /// The last commit whose events the scan returns.
    pub fn commit(&self) -> Commit {
        self.commit
    }

    pub fn view(&self) -> &EventView {
        &self.context.view
    }

    /// Reads the next chunk. Returns no events after the one with `end` set.
    pub fn next(&mut self, limits: Budget) -> Result<ScanChunk, EventDbError> {
        let mut chunk = ScanChunk::default();
        if let Some(error) = self.failure.take() {
            return Err(error).context("scan");
        }
        match self.read(limits, &mut chunk) {
            Err(error) if !chunk.events.is_empty() => self.failure = Some(error),
            read => read.context("scan")?,
        }
        Ok(chunk)
    }

    fn read(&mut self, limits: Budget, chunk: &mut ScanChunk) -> Result<(), redb::Error> {
        let mut bytes = 0;
        let mut budget = WorkBudget::new(limits.rows);
        while !self.is_done && chunk.events.len() < limits.events.max(1) {
            for page in &mut self.pages {
                if page.fill_head(&self.context, &mut budget)?.is_pending() {
                    return Ok(());
                }
            }
            let Some(first) = self.pages.iter().filter_map(PageScan::version).min() else {
                chunk.end = self.outcome(&mut budget)?;
                self.is_done = chunk.end.is_some();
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
            if bytes >= limits.bytes {
                break;
            }
        }
        Ok(())
    }

    /// Decides the outcome. The look-ahead gets at most one full budget, because the next match may
    /// lie behind any number of events.
    fn outcome(&mut self, budget: &mut WorkBudget) -> Result<Option<ScanOutcome>, redb::Error> {
        let more = match self.look_ahead(budget) {
            // The pages are whole without the bucket.
            Poll::Ready(Err(error)) if OffloadFault::of(&error).is_some() => None,
            Poll::Ready(more) => Some(more?),
            Poll::Pending if self.look_ahead_yielded => None,
            Poll::Pending => {
                self.look_ahead_yielded = true;
                return Ok(None);
            }
        };
        Ok(Some(ScanOutcome {
            drained: more == Some(false) && self.view().is_caught_up(),
            more: more == Some(true),
        }))
    }

    /// Whether a full page has a further match that no other page returned.
    fn look_ahead(&mut self, budget: &mut WorkBudget) -> Poll<Result<bool, redb::Error>> {
        for at in 0..self.pages.len() {
            while let Some(event) = ready!(self.pages[at].next_beyond(&self.context, budget))? {
                if !self.pages.iter().any(|page| page.has_returned(&event)) {
                    return Poll::Ready(Ok(true));
                }
            }
        }
        Poll::Ready(Ok(false))
    }
}

impl PageScan {
    /// Fills `head`.
    fn fill_head(
        &mut self,
        context: &QueryContext,
        budget: &mut WorkBudget,
    ) -> Poll<Result<(), redb::Error>> {
        if !matches!(self.head, Head::Unknown) {
            return Poll::Ready(Ok(()));
        }
        // Postpone the look-ahead, so that it does not delay other pages.
        if self.returned >= self.page.events_max {
            return self.fill_from_last_second(context, budget);
        }
        while let Some(candidate) =
            ready!(self.candidates.next(context, &self.page.filter, budget))?
        {
            if let Some(event) = context.load(&self.page.filter, &candidate, budget)? {
                self.head = Head::Event(event);
                return Poll::Ready(Ok(()));
            }
        }
        self.head = Head::End;
        Poll::Ready(Ok(()))
    }

    /// Fills `head` from the last second of a full page. That second gets a plan of its own,
    /// because the next match in an earlier second may be far away.
    fn fill_from_last_second(
        &mut self,
        context: &QueryContext,
        budget: &mut WorkBudget,
    ) -> Poll<Result<(), redb::Error>> {
        if let Some(last) = self.last_returned
            && self.has_room_in_second()
        {
            let (filter, candidates) = self.rest.get_or_insert_with(|| {
                let second = Some(last.created_at);
                let filter = self.page.filter.clone().with_since(second);
                (filter.with_until(second), Candidates::default())
            });
            while let Some(candidate) = ready!(candidates.next(context, filter, budget))? {
                if candidate.version <= last {
                    continue;
                }
                if let Some(event) = context.load(filter, &candidate, budget)? {
                    self.head = Head::Event(event);
                    return Poll::Ready(Ok(()));
                }
            }
        }
        self.head = Head::Full;
        Poll::Ready(Ok(()))
    }

    /// The next match beyond a full page.
    fn next_beyond(
        &mut self,
        context: &QueryContext,
        budget: &mut WorkBudget,
    ) -> Poll<Result<Option<Event>, redb::Error>> {
        while matches!(self.head, Head::Full) {
            let found = ready!(self.candidates.next(context, &self.page.filter, budget))?;
            let Some(candidate) = found else {
                self.head = Head::End;
                break;
            };
            let event = context.load(&self.page.filter, &candidate, budget)?;
            if event.is_some() {
                return Poll::Ready(Ok(event));
            }
        }
        Poll::Ready(Ok(None))
    }

    /// Whether this page has returned the event.
    fn has_returned(&self, event: &Event) -> bool {
        let is_within = self
            .last_returned
            .is_some_and(|last| Version::of(event) <= last);
        is_within && self.page.filter.matches(event)
    }

    /// Whether a full page may grow by another event of its last second.
    fn has_room_in_second(&self) -> bool {
        let asked = self.page.filter.limit().unwrap_or(u64::MAX);
        self.page.whole_second && self.returned < asked.min(nostr_limit::PAGE_EVENTS_HARD_MAX)
    }

    fn version(&self) -> Option<Version> {
        match &self.head {
            Head::Event(event) => Some(Version::of(event)),
            Head::Unknown | Head::Full | Head::End => None,
        }
    }

    /// Takes the head if it has this version.
    fn take(&mut self, version: &Version) -> Option<Event> {
        match std::mem::replace(&mut self.head, Head::Unknown) {
            Head::Event(event) if Version::of(&event) == *version => {
                self.returned += 1;
                self.last_returned = Some(*version);
                Some(event)
            }
            head => {
                self.head = head;
                None
            }
        }
    }
}

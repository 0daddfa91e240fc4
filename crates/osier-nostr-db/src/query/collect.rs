//! Incrementally collects the records for a NIP-77 session (`NOS-80`).

use std::{
    collections::BTreeSet,
    task::{Poll, ready},
};

use osier_nostr::{Filter, Seconds, nip::nip17::Viewer};
use osier_store::{Item, ViewError};

use crate::{
    error::{Cause, Context, EventDbError},
    layout::{
        key,
        row::{damaged, unreadable},
        sets,
    },
    query::{
        context::QueryContext,
        cursor::Candidate,
        expired::Expired,
        merge::Merge,
        overlay::Overlay,
        plan::{self, Plan},
        records::Records,
        view::EventView,
        walk::Walk,
        work_budget::WorkBudget,
    },
};

/// A resumable collection of records from one snapshot.
#[derive(Debug)]
pub struct RecordCollector {
    request: Request,
    /// Planned on the first call.
    source: Option<RecordSource>,
}

#[derive(Debug)]
struct Request {
    context: QueryContext,
    filter: Filter,
    /// The maximum number of records in memory.
    cap: u64,
}

#[derive(Debug)]
enum RecordSource {
    Rows(Box<Rows>),
    Set(Box<Set>),
}

/// The newest matches, read from index rows.
#[derive(Debug)]
struct Rows {
    /// Rows that are known to match.
    walk: Walk,
    /// Candidates to check one by one, newest first.
    merge: Merge,
    /// The filter's limit, or one more than the cap.
    items_max: u64,
    items: Vec<Item>,
}

/// An indexed set, minus expired events, plus visible gated ones.
#[derive(Debug)]
struct Set {
    gated: Merge,
    expired: Expired,
    /// Changes not yet applied to the overlay, which needs them in order.
    added: BTreeSet<Item>,
    removed: BTreeSet<Item>,
    overlay: Overlay,
}

impl RecordCollector {
    pub(crate) fn new(
        view: EventView,
        filter: Filter,
        viewer: &Viewer,
        now: Seconds,
        cap: u64,
    ) -> Self {
        let request = Request {
            context: QueryContext::new(view, viewer, now),
            filter,
            cap,
        };
        Self {
            request,
            source: None,
        }
    }

    /// Reads about `rows` more index rows, and returns the records once they are complete. Fails if
    /// it has to load more than [`crate::Settings::read_events_max`] events.
    pub fn next(&mut self, rows: usize) -> Result<Option<Records>, EventDbError> {
        self.collect(&mut WorkBudget::new(rows))
            .context("gather records of")
    }

    /// The number of records in memory so far, at 40 bytes each.
    pub fn held(&self) -> u64 {
        match &self.source {
            None => 0,
            Some(RecordSource::Rows(rows)) => rows.items.len() as u64,
            Some(RecordSource::Set(set)) => {
                (set.added.len() + set.removed.len()) as u64 + set.overlay.held()
            }
        }
    }

    fn collect(&mut self, budget: &mut WorkBudget) -> Result<Option<Records>, Cause> {
        let mut source = match self.source.take() {
            Some(source) => source,
            None => RecordSource::new(&self.request, budget)?,
        };
        let progress = match &mut source {
            RecordSource::Rows(rows) => rows.collect(&mut self.request, budget)?,
            RecordSource::Set(set) => set.collect(&mut self.request, budget)?,
        };
        if progress.is_pending() {
            self.source = Some(source);
            return Ok(None);
        }
        Ok(Some(match source {
            RecordSource::Rows(rows) => rows.records(self.request.cap),
            RecordSource::Set(set) => set.records(),
        }))
    }
}

impl RecordSource {
    fn new(request: &Request, budget: &mut WorkBudget) -> Result<Self, Cause> {
        let snapshot = request.context.snapshot();
        let filter = &request.filter;
        let mut plan = Plan::new(snapshot, filter, &request.context.viewer, budget)?;
        let set = sets::for_filter(snapshot.db.settings(), filter);
        // Order only matters when the client asks for the newest few.
        let takes_all_rows =
            filter.limit().is_none() && !request.context.viewer.checks_every_event();
        if let Some(set) = set
            && takes_all_rows
            && !filter.matches_nothing()
        {
            plan.open.clear();
            let overlay = Overlay::new(snapshot.set(set)?, plan::window(filter));
            return Ok(Self::Set(Box::new(Set {
                gated: Merge::new(plan.cursors(snapshot)?),
                expired: Expired::by(request.context.now),
                added: BTreeSet::new(),
                removed: BTreeSet::new(),
                overlay: overlay.map_err(|error| unreadable(&error))?,
            })));
        }
        let enough = request.cap.saturating_add(1);
        Ok(Self::Rows(Box::new(Rows {
            walk: plan.take_walk(|_| takes_all_rows),
            merge: Merge::new(plan.cursors(snapshot)?),
            items_max: filter.limit().unwrap_or(u64::MAX).min(enough),
            items: Vec::new(),
        })))
    }
}

impl Rows {
    fn collect(
        &mut self,
        request: &mut Request,
        budget: &mut WorkBudget,
    ) -> Poll<Result<(), Cause>> {
        ready!(self.walk.each(&request.context, budget, |key, _| {
            let (time, id) = key::decode_facet(key).ok_or_else(|| damaged("a facet row"))?;
            self.items.push(key::item(time, &id));
            Ok((self.items.len() as u64) < self.items_max)
        }))?;
        while (self.items.len() as u64) < self.items_max {
            let Some(candidate) = ready!(self.merge.next(request.context.snapshot(), budget))?
            else {
                break;
            };
            if request
                .context
                .matches(&request.filter, &candidate, budget)?
            {
                self.items.push(item(&candidate));
            }
        }
        Poll::Ready(Ok(()))
    }

    fn records(mut self, cap: u64) -> Records {
        let count = self.items.len() as u64;
        if count > cap {
            return Records::too_many(count);
        }
        // Rows come newest first, so this leaves little to sort.
        self.items.reverse();
        Records::of_items(self.items)
    }
}

impl Set {
    fn collect(
        &mut self,
        request: &mut Request,
        budget: &mut WorkBudget,
    ) -> Poll<Result<(), Cause>> {
        while let Some(candidate) = ready!(self.gated.next(request.context.snapshot(), budget))? {
            if request
                .context
                .matches(&request.filter, &candidate, budget)?
            {
                self.added.insert(item(&candidate));
            }
            if self.added.len() as u64 > request.cap {
                return Poll::Ready(Ok(()));
            }
        }
        let window = plan::window(&request.filter);
        while let Some((id, row)) = ready!(self.expired.next(request.context.snapshot(), budget))? {
            let item = key::item(row.time, &id);
            budget.charge_rows(1);
            if window.contains(row.time) && self.overlay.base_contains(&item)? {
                self.removed.insert(item);
            }
        }
        self.fill_overlay(budget)
            .map_err(|error| unreadable(&error).into())
    }

    /// Applies the changes to the overlay. Each costs a rank lookup.
    fn fill_overlay(&mut self, budget: &mut WorkBudget) -> Poll<Result<(), ViewError>> {
        while !budget.is_exhausted() {
            budget.charge_rows(2);
            if let Some(item) = self.removed.pop_first() {
                self.overlay.remove(item)?;
            } else if let Some(item) = self.added.pop_first() {
                self.overlay.insert(item)?;
            } else {
                return Poll::Ready(Ok(()));
            }
        }
        Poll::Pending
    }

    fn records(self) -> Records {
        match self.added.len() {
            0 => Records::indexed(self.overlay),
            // Leftovers mean that collection stopped at the cap.
            count => Records::too_many(count as u64),
        }
    }
}

fn item(candidate: &Candidate) -> Item {
    key::item(candidate.version.created_at, &candidate.version.id)
}

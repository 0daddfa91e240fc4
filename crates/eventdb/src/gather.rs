//! Incrementally collects the records for a NIP-77 session (`NOS-80`).

use std::{
    collections::BTreeSet,
    task::{Poll, ready},
};

use osier_nostr::{Filter, Seconds, nip::nip17::Viewer};
use osier_store::{Item, ViewError};

use crate::{
    cursor::Candidate,
    error::{Cause, Context, EventDbError},
    expired::Expired,
    key,
    merge::Merge,
    overlay::Overlay,
    plan::{self, Plan},
    query_context::QueryContext,
    records::Records,
    row::{damaged, unreadable},
    sets,
    view::EventView,
    walk::Walk,
    work_budget::WorkBudget,
};

/// A resumable collection of records from one snapshot.
#[derive(Debug)]
pub struct Gathering {
    asked: Asked,
    /// Planned on the first call.
    source: Option<Source>,
}

#[derive(Debug)]
struct Asked {
    asker: QueryContext,
    filter: Filter,
    /// The maximum number of records in memory.
    cap: u64,
}

#[derive(Debug)]
enum Source {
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
    most: u64,
    items: Vec<Item>,
}

/// An indexed set, minus expired events, plus visible gated ones.
#[derive(Debug)]
struct Set {
    gated: Merge,
    expired: Expired,
    /// Changes not yet applied to the overlay, which needs them in order.
    plus: BTreeSet<Item>,
    minus: BTreeSet<Item>,
    overlay: Overlay,
}

impl Gathering {
    pub(crate) fn new(
        view: EventView,
        filter: Filter,
        viewer: &Viewer,
        now: Seconds,
        cap: u64,
    ) -> Self {
        let asked = Asked {
            asker: QueryContext::new(view, viewer, now),
            filter,
            cap,
        };
        Self {
            asked,
            source: None,
        }
    }

    /// Reads about `rows` more index rows, and returns the records once they are complete. Fails if
    /// it has to load more than [`crate::Settings::read_events_max`] events.
    pub fn next(&mut self, rows: usize) -> Result<Option<Records>, EventDbError> {
        self.gather(&mut WorkBudget::of(rows))
            .context("gather records of")
    }

    /// The number of records in memory so far, at 40 bytes each.
    pub fn held(&self) -> u64 {
        match &self.source {
            None => 0,
            Some(Source::Rows(rows)) => rows.items.len() as u64,
            Some(Source::Set(set)) => {
                (set.plus.len() + set.minus.len()) as u64 + set.overlay.held()
            }
        }
    }

    fn gather(&mut self, turn: &mut WorkBudget) -> Result<Option<Records>, Cause> {
        let mut source = match self.source.take() {
            Some(source) => source,
            None => Source::of(&self.asked, turn)?,
        };
        let progress = match &mut source {
            Source::Rows(rows) => rows.gather(&mut self.asked, turn)?,
            Source::Set(set) => set.gather(&mut self.asked, turn)?,
        };
        if progress.is_pending() {
            self.source = Some(source);
            return Ok(None);
        }
        Ok(Some(match source {
            Source::Rows(rows) => rows.records(self.asked.cap),
            Source::Set(set) => set.records(),
        }))
    }
}

impl Source {
    fn of(asked: &Asked, turn: &mut WorkBudget) -> Result<Self, Cause> {
        let (inner, filter) = (asked.asker.inner(), &asked.filter);
        let mut plan = Plan::of(inner, filter, &asked.asker.viewer, turn)?;
        let set = sets::asked(inner.db.settings(), filter);
        let set = set.filter(|_| filter.limit().is_none() && !filter.matches_nothing());
        if let Some(set) = set {
            plan.open.clear();
            let overlay = Overlay::of(inner.set(set)?, plan::window(filter));
            return Ok(Self::Set(Box::new(Set {
                gated: Merge::new(plan.cursors(inner)?),
                expired: Expired::by(asked.asker.now),
                plus: BTreeSet::new(),
                minus: BTreeSet::new(),
                overlay: overlay.map_err(|error| unreadable(&error))?,
            })));
        }
        let enough = asked.cap.saturating_add(1);
        Ok(Self::Rows(Box::new(Rows {
            // Order only matters when the client asks for the newest few.
            walk: plan.take_walk(|_| filter.limit().is_none()),
            merge: Merge::new(plan.cursors(inner)?),
            most: filter.limit().unwrap_or(u64::MAX).min(enough),
            items: Vec::new(),
        })))
    }
}

impl Rows {
    fn gather(&mut self, asked: &mut Asked, turn: &mut WorkBudget) -> Poll<Result<(), Cause>> {
        ready!(self.walk.each(&asked.asker, turn, |key, _| {
            let (time, id) = key::of_facet(key).ok_or_else(|| damaged("a facet row"))?;
            self.items.push(key::item(time, &id));
            Ok((self.items.len() as u64) < self.most)
        }))?;
        while (self.items.len() as u64) < self.most {
            let Some(candidate) = ready!(self.merge.next(asked.asker.inner(), turn))? else {
                break;
            };
            if asked.asker.gets(&asked.filter, &candidate, turn)? {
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
    fn gather(&mut self, asked: &mut Asked, turn: &mut WorkBudget) -> Poll<Result<(), Cause>> {
        while let Some(candidate) = ready!(self.gated.next(asked.asker.inner(), turn))? {
            if asked.asker.gets(&asked.filter, &candidate, turn)? {
                self.plus.insert(item(&candidate));
            }
            if self.plus.len() as u64 > asked.cap {
                return Poll::Ready(Ok(()));
            }
        }
        let window = plan::window(&asked.filter);
        while let Some((id, row)) = ready!(self.expired.next(asked.asker.inner(), turn))? {
            let item = key::item(row.time, &id);
            turn.rows(1);
            if window.holds(row.time) && self.overlay.is_over(&item)? {
                self.minus.insert(item);
            }
        }
        self.lay(turn).map_err(|error| unreadable(&error).into())
    }

    /// Applies the changes to the overlay. Each costs a rank lookup.
    fn lay(&mut self, turn: &mut WorkBudget) -> Poll<Result<(), ViewError>> {
        while !turn.is_over() {
            turn.rows(2);
            if let Some(item) = self.minus.pop_first() {
                self.overlay.leave_out(item)?;
            } else if let Some(item) = self.plus.pop_first() {
                self.overlay.put_in(item)?;
            } else {
                return Poll::Ready(Ok(()));
            }
        }
        Poll::Pending
    }

    fn records(self) -> Records {
        match self.plus.len() {
            0 => Records::indexed(self.overlay),
            // Leftovers mean that collection stopped at the cap.
            count => Records::too_many(count as u64),
        }
    }
}

fn item(candidate: &Candidate) -> Item {
    key::item(candidate.version.created_at, &candidate.version.id)
}

//! Gathering what a NIP-77 session compares, a turn at a time (`NOS-80`).

use std::{
    collections::BTreeSet,
    task::{Poll, ready},
};

use osier_nostr::{Filter, Seconds, nip::nip17::Viewer};
use osier_store::{Item, ViewError};

use crate::{
    cursor::Candidate,
    error::{Cause, EventDbError},
    expired::Expired,
    key::{self, FacetKey},
    merge::Merge,
    overlay::Overlay,
    plan::{self, AccessPath, Plan},
    query_context::QueryContext,
    records::Records,
    row::{FacetRow, damaged, unreadable},
    sets,
    view::EventView,
    walk::Walk,
    work_budget::WorkBudget,
};

/// Records that are being gathered, as of one snapshot. It can be kept for as long as others take
/// their turns, and be sent between threads.
#[derive(Debug)]
pub struct Gathering {
    asked: Asked,
    /// None until its turn has come.
    source: Option<Source>,
}

/// What is asked for, by whom.
#[derive(Debug)]
struct Asked {
    asker: QueryContext,
    filter: Filter,
    /// Records that may be gathered.
    cap: u64,
}

/// Where the records come from.
#[derive(Debug)]
enum Source {
    Rows(Rows),
    Set(Box<Set>),
}

/// Index rows: the newest so many of what matches.
#[derive(Debug)]
struct Rows {
    /// Rows that are records as they are.
    walks: Vec<Walk>,
    /// Rows to be looked at one by one, from the newest.
    merge: Merge,
    /// Records that are enough.
    most: u64,
    items: Vec<Item>,
}

/// A set with an order index, without what has expired, and with what is gated and shown.
#[derive(Debug)]
struct Set {
    gated: Merge,
    expired: Expired,
    /// What is found, until it is in the overlay.
    plus: BTreeSet<Item>,
    minus: BTreeSet<Item>,
    overlay: Overlay,
}

/// What came of a turn.
enum Step {
    Done(Records),
    More(Source),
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

    /// Looks at about so many more index rows. The records, once they are complete; the gathering
    /// is over then.
    ///
    /// # Errors
    /// Our disk is at fault, or too many events would have to be read.
    pub fn next(&mut self, rows: usize) -> Result<Option<Records>, EventDbError> {
        let gathered = self.gather(&mut WorkBudget::of(rows));
        gathered.map_err(|cause| EventDbError::new("gather records of", cause))
    }

    /// Records that it holds in memory by now, 40 bytes each.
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
        let source = match self.source.take() {
            Some(source) => source,
            None => Source::of(&self.asked, turn)?,
        };
        match source.gather(&mut self.asked, turn)? {
            Step::Done(records) => Ok(Some(records)),
            Step::More(source) => {
                self.source = Some(source);
                Ok(None)
            }
        }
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
        let (mut walks, mut slow) = (Vec::new(), Vec::new());
        for way in plan.open {
            match way {
                // Without a limit of the client's the order does not matter.
                AccessPath::Facets(facets) if facets.is_whole() && filter.limit().is_none() => {
                    walks.push(Walk::new(facets));
                }
                way => slow.push(way),
            }
        }
        plan.open = slow;
        let enough = asked.cap.saturating_add(1);
        Ok(Self::Rows(Rows {
            walks,
            merge: Merge::new(plan.cursors(inner)?),
            most: filter.limit().unwrap_or(u64::MAX).min(enough),
            items: Vec::new(),
        }))
    }

    fn gather(self, asked: &mut Asked, turn: &mut WorkBudget) -> Result<Step, Cause> {
        Ok(match self {
            Self::Rows(mut rows) => match rows.gather(asked, turn)? {
                Poll::Pending => Step::More(Self::Rows(rows)),
                Poll::Ready(()) => Step::Done(rows.records(asked.cap)),
            },
            Self::Set(mut set) => match set.gather(asked, turn)? {
                Poll::Pending => Step::More(Self::Set(set)),
                Poll::Ready(()) => Step::Done(set.records()),
            },
        })
    }
}

impl Rows {
    fn gather(&mut self, asked: &mut Asked, turn: &mut WorkBudget) -> Poll<Result<(), Cause>> {
        ready!(self.walk(&asked.asker, turn))?;
        while (self.items.len() as u64) < self.most {
            let Some(candidate) = ready!(self.merge.next(asked.asker.inner(), turn))? else {
                break;
            };
            if asked.gets(&candidate, turn)? {
                self.items.push(item(&candidate));
            }
        }
        Poll::Ready(Ok(()))
    }

    fn walk(&mut self, asker: &QueryContext, turn: &mut WorkBudget) -> Poll<Result<(), Cause>> {
        let (items, most) = (&mut self.items, self.most);
        let mut each = |key: &FacetKey, row: &FacetRow| -> Result<bool, Cause> {
            if !row.expires.is_over(asker.now) {
                let (time, id) = key::of_facet(key).ok_or_else(|| damaged("a facet row"))?;
                items.push(key::item(time, &id));
            }
            Ok((items.len() as u64) < most)
        };
        while let Some(walk) = self.walks.last_mut() {
            ready!(walk.each(asker.inner(), turn, &mut each))?;
            self.walks.pop();
        }
        Poll::Ready(Ok(()))
    }

    fn records(mut self, cap: u64) -> Records {
        let count = self.items.len() as u64;
        if count > cap {
            return Records::too_many(count);
        }
        // Nearly sorted, the other way round.
        self.items.reverse();
        Records::of_items(self.items)
    }
}

impl Set {
    fn gather(&mut self, asked: &mut Asked, turn: &mut WorkBudget) -> Poll<Result<(), Cause>> {
        while let Some(candidate) = ready!(self.gated.next(asked.asker.inner(), turn))? {
            if asked.gets(&candidate, turn)? {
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

    /// Puts what was found into the overlay: each place costs a look into the set.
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
            // It was given up when there were too many.
            count => Records::too_many(count as u64),
        }
    }
}

impl Asked {
    /// Whether a candidate is compared: whether who asks could fetch it.
    fn gets(&mut self, candidate: &Candidate, turn: &mut WorkBudget) -> Result<bool, Cause> {
        self.asker.gets(&self.filter, candidate, turn)
    }
}

fn item(candidate: &Candidate) -> Item {
    key::item(candidate.version.created_at, &candidate.version.id)
}

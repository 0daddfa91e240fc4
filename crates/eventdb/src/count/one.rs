//! Counts one filter without a limit, and sketches the signers if it has a tag.

use std::task::{Poll, ready};

use osier_nostr::{
    CanonicalQuestion, CountAnswer, EventId, Filter, Sketch,
    nip::nip45::{HllRule, Offset},
};
use osier_store::{Bound, RangeSet, Storage};

use crate::{
    cursor::{Candidate, Window},
    error::Cause,
    expired::Expired,
    key::{self, Facet},
    merge::Merge,
    plan::{self, AccessPath, Plan},
    query_context::QueryContext,
    row::{EventRow, FacetRow, unreadable},
    sets, sketch,
    view::Inner,
    walk::Walk,
    work_budget::WorkBudget,
};

#[derive(Debug)]
pub(super) struct One {
    filter: Filter,
    tally: Tally,
    /// Planned on the first call.
    left: Option<Left>,
}

#[derive(Debug, Default)]
struct Tally {
    count: u64,
    sketch: Option<(HllRule, Offset, Sketch)>,
    /// Events loaded only for the sketch.
    signers: u64,
}

/// The remaining work, in order.
#[derive(Debug)]
struct Left {
    /// Expired events to subtract from a cached count.
    kept: Option<(Kept, Expired)>,
    /// Rows that are known to match.
    walk: Walk,
    /// Candidates to check one by one.
    merge: Merge,
    /// Whether their rows carry the sketch contributions.
    has_sketch: bool,
}

/// The source of a cached count, which includes expired events until they are purged.
#[derive(Debug)]
enum Kept {
    Facet(Facet),
    Set(Box<RangeSet>, Window),
}

impl One {
    pub(super) fn of(filter: Filter) -> Self {
        Self {
            filter,
            tally: Tally::default(),
            left: None,
        }
    }

    pub(super) fn count(
        &mut self,
        asker: &mut QueryContext,
        turn: &mut WorkBudget,
    ) -> Poll<Result<CountAnswer, Cause>> {
        let (filter, tally) = (&self.filter, &mut self.tally);
        let left = match &mut self.left {
            Some(left) => left,
            none => none.insert(Left::of(asker, filter, tally, turn)?),
        };
        ready!(left.take_expired(asker, filter, tally, turn))?;
        ready!(left.walk.each(asker, turn, |_, row| {
            tally.add(row);
            Ok(true)
        }))?;
        while let Some(candidate) = ready!(left.merge.next(asker.inner(), turn))? {
            tally.look(asker, filter, &candidate, left.has_sketch, turn)?;
        }
        let sketch = tally.sketch.as_ref().map(|(_, _, sketch)| sketch.clone());
        Poll::Ready(Ok(CountAnswer {
            sketch,
            ..CountAnswer::exact(tally.count)
        }))
    }
}

impl Left {
    /// Plans the count, and starts `tally` from a cached count if there is one.
    fn of(
        asker: &QueryContext,
        filter: &Filter,
        tally: &mut Tally,
        turn: &mut WorkBudget,
    ) -> Result<Self, Cause> {
        let inner = asker.inner();
        let rule = inner.db.settings().hll_rule;
        let offset = rule.offset(filter).filter(|_| !filter.tags().is_empty());
        tally.sketch = offset.map(|offset| (rule, offset, Sketch::empty()));
        let kept = Kept::of(inner, filter, tally)?;
        let mut plan = Plan::of(inner, filter, &asker.viewer, turn)?;
        if kept.is_some() {
            // Only gated events remain: cached counts never include them.
            plan.open.clear();
        }
        // The paths left in the plan cover other kinds, so nothing is counted twice.
        let walk = plan.take_walk(|facets| tally.sketch.is_none() || facets.has_sketch);
        let has_sketch = plan.open.iter().all(|way| match way {
            AccessPath::Facets(facets) => facets.has_sketch && facets.is_disjoint,
            AccessPath::List(_) | AccessPath::Set(..) => false,
        });
        Ok(Self {
            kept: kept.map(|kept| (kept, Expired::by(asker.now))),
            walk,
            merge: Merge::new(plan.cursors(inner)?),
            has_sketch,
        })
    }

    /// Subtracts events that have expired but are not purged yet.
    fn take_expired(
        &mut self,
        asker: &QueryContext,
        filter: &Filter,
        tally: &mut Tally,
        turn: &mut WorkBudget,
    ) -> Poll<Result<(), Cause>> {
        let Some((kept, expired)) = &mut self.kept else {
            return Poll::Ready(Ok(()));
        };
        while let Some((id, row)) = ready!(expired.next(asker.inner(), turn))? {
            turn.rows(1);
            if kept.holds(asker.inner(), filter, &id, &row)? {
                tally.count = tally.count.saturating_sub(1);
            }
        }
        self.kept = None;
        Poll::Ready(Ok(()))
    }
}

impl Tally {
    fn add(&mut self, row: &FacetRow) {
        self.count += 1;
        if let Some((_, _, sketch)) = &mut self.sketch {
            sketch.raise(row.register, row.rank);
        }
    }

    fn look(
        &mut self,
        asker: &mut QueryContext,
        filter: &Filter,
        candidate: &Candidate,
        has_sketch: bool,
        turn: &mut WorkBudget,
    ) -> Result<(), Cause> {
        let row = candidate.row.filter(|row| has_sketch && row.rank > 0);
        if row.is_none() && candidate.is_certain {
            self.want_signer(asker.read_max());
        }
        if let (Some((rule, offset, sketch)), None) = (&mut self.sketch, row) {
            if let Some(event) = asker.read(filter, candidate, turn)? {
                self.count += 1;
                rule.add(sketch, *offset, &event.pubkey());
            }
        } else if asker.gets(filter, candidate, turn)? {
            match row {
                Some(row) => self.add(&row),
                None => self.count += 1,
            }
        }
        Ok(())
    }

    /// Charges for loading an event only for its signer (`NOS-60`). Over the limit, the count
    /// continues without a sketch.
    fn want_signer(&mut self, read_max: u64) {
        self.signers += u64::from(self.sketch.is_some());
        if self.signers > read_max {
            self.sketch = None;
        }
    }
}

impl Kept {
    /// Loads the filter's cached count into `tally`, if there is one.
    fn of(inner: &Inner, filter: &Filter, tally: &mut Tally) -> Result<Option<Self>, Cause> {
        if filter.matches_nothing() {
            return Ok(None);
        }
        if let Some((question, facet)) = kept_for(filter)
            && let Some(row) = sketch::kept(&inner.tables.sketch, question, &facet)?
        {
            tally.count = row.count;
            if let Some((_, _, sketch)) = &mut tally.sketch {
                *sketch = row.sketch;
            }
            return Ok(Some(Self::Facet(facet)));
        }
        let set = sets::asked(inner.db.settings(), filter).filter(|_| tally.sketch.is_none());
        let Some(set) = set else { return Ok(None) };
        let (items, window) = (inner.set(set)?, plan::window(filter));
        let rank = |second: u64| {
            let rank = items.rank(&Bound::at_time(second));
            rank.map_err(|error| unreadable(&error))
        };
        tally.count = rank(window.until.get() + 1)? - rank(window.since.get())?;
        Ok(Some(Self::Set(Box::new(items), window)))
    }

    fn holds(
        &self,
        inner: &Inner,
        filter: &Filter,
        id: &EventId,
        row: &EventRow,
    ) -> Result<bool, redb::Error> {
        match self {
            Self::Facet(facet) => {
                let key = key::facet(facet, row.time, id.as_bytes());
                Ok(filter.reaches(row.kind) && inner.tables.facet.get(&key)?.is_some())
            }
            Self::Set(items, window) => {
                let item = key::item(row.time, id);
                Ok(window.holds(row.time) && items.from(&item, 1)?.first() == Some(&item))
            }
        }
    }
}

/// The query and facet under which the filter's count may be cached.
fn kept_for(filter: &Filter) -> Option<(Option<CanonicalQuestion>, Facet)> {
    if let Some((question, value)) = CanonicalQuestion::of_filter(filter) {
        return sketch::facet_of(question, value).map(|facet| (Some(question), facet));
    }
    sketch::only_facet(filter).map(|facet| (None, facet))
}

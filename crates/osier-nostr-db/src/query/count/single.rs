//! Counts one filter without a limit, and sketches the signers if it has a tag.

use std::task::{Poll, ready};

use osier_nostr::{
    CommonQuery, CountAnswer, EventId, Filter, Sketch,
    nip::nip45::{HllRule, Offset},
};
use osier_store::{Bound, RangeSet, Storage};
use redb::ReadableTable;

use crate::{
    error::Cause,
    layout::{
        key::{self, Facet},
        row::{EventRow, FacetRow, unreadable},
        sets, sketch,
    },
    query::{
        context::QueryContext,
        cursor::{Candidate, Window},
        expired::Expired,
        merge::Merge,
        plan::{self, AccessPath, Plan},
        view::Snapshot,
        walk::Walk,
        work_budget::WorkBudget,
    },
};

#[derive(Debug)]
pub(super) struct Single {
    filter: Filter,
    tally: Tally,
    /// Planned on the first call.
    remaining: Option<Remaining>,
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
struct Remaining {
    /// Expired events to subtract from a cached count.
    cached: Option<(Cached, Expired)>,
    /// Rows that are known to match.
    walk: Walk,
    /// Candidates to check one by one.
    merge: Merge,
    /// Whether their rows carry the sketch contributions.
    has_sketch: bool,
}

/// The source of a cached count, which includes expired events until they are purged.
#[derive(Debug)]
enum Cached {
    Facet(Facet),
    Set(Box<RangeSet>, Window),
}

impl Single {
    pub(super) fn new(filter: Filter) -> Self {
        Self {
            filter,
            tally: Tally::default(),
            remaining: None,
        }
    }

    pub(super) fn count(
        &mut self,
        context: &mut QueryContext,
        budget: &mut WorkBudget,
    ) -> Poll<Result<CountAnswer, Cause>> {
        let filter = &self.filter;
        let tally = &mut self.tally;
        let remaining = match &mut self.remaining {
            Some(remaining) => remaining,
            none => none.insert(Remaining::new(context, filter, tally, budget)?),
        };
        ready!(remaining.subtract_expired(context, filter, tally, budget))?;
        ready!(remaining.walk.each(context, budget, |_, row| {
            tally.add(row);
            Ok(true)
        }))?;
        while let Some(candidate) = ready!(remaining.merge.next(context.snapshot(), budget))? {
            tally.add_candidate(context, filter, &candidate, remaining.has_sketch, budget)?;
        }
        let sketch = tally.sketch.as_ref().map(|(_, _, sketch)| sketch.clone());
        Poll::Ready(Ok(CountAnswer {
            sketch,
            ..CountAnswer::exact(tally.count)
        }))
    }
}

impl Remaining {
    /// Plans the count, and starts `tally` from a cached count if there is one.
    fn new(
        context: &QueryContext,
        filter: &Filter,
        tally: &mut Tally,
        budget: &mut WorkBudget,
    ) -> Result<Self, Cause> {
        let snapshot = context.snapshot();
        let rule = snapshot.db.settings().hll_rule;
        tally.sketch = match rule.offset(filter) {
            Some(offset) if !filter.tags().is_empty() => Some((rule, offset, Sketch::empty())),
            _ => None,
        };
        let cached = Cached::load(snapshot, filter, tally)?;
        let mut plan = Plan::new(snapshot, filter, &context.viewer, budget)?;
        if cached.is_some() {
            // Only gated events remain: cached counts never include them.
            plan.open.clear();
        }
        // The paths left in the plan cover other kinds, so nothing is counted twice.
        let walk = plan.take_walk(|facets| tally.sketch.is_none() || facets.has_sketch);
        let has_sketch = plan.open.iter().all(|path| match path {
            AccessPath::Facets(facets) => facets.has_sketch && facets.is_disjoint,
            AccessPath::List(_) | AccessPath::Set(..) => false,
        });
        Ok(Self {
            cached: cached.map(|cached| (cached, Expired::by(context.now))),
            walk,
            merge: Merge::new(plan.cursors(snapshot)?),
            has_sketch,
        })
    }

    /// Subtracts events that have expired but are not purged yet.
    fn subtract_expired(
        &mut self,
        context: &QueryContext,
        filter: &Filter,
        tally: &mut Tally,
        budget: &mut WorkBudget,
    ) -> Poll<Result<(), Cause>> {
        let Some((cached, expired)) = &mut self.cached else {
            return Poll::Ready(Ok(()));
        };
        while let Some((id, row)) = ready!(expired.next(context.snapshot(), budget))? {
            budget.charge_rows(1);
            if cached.contains(context.snapshot(), filter, &id, &row)? {
                tally.count = tally.count.saturating_sub(1);
            }
        }
        self.cached = None;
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

    fn add_candidate(
        &mut self,
        context: &mut QueryContext,
        filter: &Filter,
        candidate: &Candidate,
        has_sketch: bool,
        budget: &mut WorkBudget,
    ) -> Result<(), Cause> {
        let row = candidate.row.filter(|row| has_sketch && row.rank > 0);
        if row.is_none() && candidate.is_certain {
            self.charge_signer(context.read_max());
        }
        if let (Some((rule, offset, sketch)), None) = (&mut self.sketch, row) {
            if let Some(event) = context.load_limited(filter, candidate, budget)? {
                self.count += 1;
                rule.add(sketch, *offset, &event.pubkey());
            }
        } else if context.matches(filter, candidate, budget)? {
            match row {
                Some(row) => self.add(&row),
                None => self.count += 1,
            }
        }
        Ok(())
    }

    /// Charges for loading an event only for its signer (`NOS-231`). Over the limit, the count
    /// continues without a sketch.
    fn charge_signer(&mut self, read_max: u64) {
        self.signers += u64::from(self.sketch.is_some());
        if self.signers > read_max {
            self.sketch = None;
        }
    }
}

impl Cached {
    /// Loads the filter's cached count into `tally`, if there is one.
    fn load(
        snapshot: &Snapshot,
        filter: &Filter,
        tally: &mut Tally,
    ) -> Result<Option<Self>, Cause> {
        if filter.matches_nothing() {
            return Ok(None);
        }
        if let Some((query, facet)) = cache_key(filter)
            && let Some(row) = sketch::cached(&snapshot.tables.sketch, query, &facet)?
        {
            tally.count = row.count;
            if let Some((_, _, sketch)) = &mut tally.sketch {
                *sketch = row.sketch;
            }
            return Ok(Some(Self::Facet(facet)));
        }
        // A set can be counted, but it does not know who signed its events.
        if tally.sketch.is_some() {
            return Ok(None);
        }
        let Some(set) = sets::for_filter(snapshot.db.settings(), filter) else {
            return Ok(None);
        };
        let items = snapshot.set(set)?;
        let window = plan::window(filter);
        let rank = |second: u64| {
            let rank = items.rank(&Bound::at_time(second));
            rank.map_err(|error| unreadable(&error))
        };
        tally.count = rank(window.until.get() + 1)? - rank(window.since.get())?;
        Ok(Some(Self::Set(Box::new(items), window)))
    }

    fn contains(
        &self,
        snapshot: &Snapshot,
        filter: &Filter,
        id: &EventId,
        row: &EventRow,
    ) -> Result<bool, redb::Error> {
        match self {
            Self::Facet(facet) => {
                let key = key::facet(facet, row.time, id.as_bytes());
                Ok(filter.reaches(row.kind) && snapshot.tables.facet.get(&key)?.is_some())
            }
            Self::Set(items, window) => {
                let item = key::item(row.time, id);
                Ok(window.contains(row.time) && items.from(&item, 1)?.first() == Some(&item))
            }
        }
    }
}

/// The query and facet under which the filter's count may be cached.
fn cache_key(filter: &Filter) -> Option<(Option<CommonQuery>, Facet)> {
    if let Some((query, value)) = CommonQuery::of_filter(filter) {
        return sketch::facet_of(query, value).map(|facet| (Some(query), facet));
    }
    sketch::only_facet(filter).map(|facet| (None, facet))
}

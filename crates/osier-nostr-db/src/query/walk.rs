//! Reads facets range by range. Faster than a merge when order does not matter.

use std::task::Poll;

use crate::{
    error::Cause,
    layout::{key::FacetKey, row::FacetRow},
    query::{context::QueryContext, plan::Facets, work_budget::WorkBudget},
};

#[derive(Debug, Default)]
pub(crate) struct Walk {
    /// `None` if there is nothing to read.
    facets: Option<Facets>,
    /// Index of the current facet.
    at: usize,
    /// Where to resume within it.
    from: Option<FacetKey>,
}

impl Walk {
    pub(crate) fn new(facets: Facets) -> Self {
        Self {
            facets: Some(facets),
            ..Self::default()
        }
    }

    /// Visits the unexpired rows of the requested kinds until `visit` returns false.
    pub(crate) fn each(
        &mut self,
        context: &QueryContext,
        budget: &mut WorkBudget,
        mut visit: impl FnMut(&FacetKey, &FacetRow) -> Result<bool, Cause>,
    ) -> Poll<Result<(), Cause>> {
        while let Some(facets) = &self.facets
            && let Some(facet) = facets.any.get(self.at)
        {
            if budget.is_exhausted() {
                return Poll::Pending;
            }
            let (first, last) = facets.window.keys(facet);
            let from = self.from.take().unwrap_or(first);
            for row in context.snapshot().tables.facet_rows((from, last))? {
                let (key, row) = row?;
                if budget.is_exhausted() {
                    self.from = Some(key);
                    return Poll::Pending;
                }
                budget.charge_rows(1);
                let matches = facets.accepts(row.kind) && !row.expires.is_expired(context.now);
                if matches && !visit(&key, &row)? {
                    self.facets = None;
                    return Poll::Ready(Ok(()));
                }
            }
            // Charge for the seek, so that empty ranges are not free.
            budget.charge_rows(1);
            self.at += 1;
        }
        Poll::Ready(Ok(()))
    }
}

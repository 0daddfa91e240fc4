//! All rows of some facets, range by range: the fastest way where the order does not matter.

use std::task::{Poll, ready};

use crate::{
    error::Cause, key::FacetKey, plan::Facets, row::FacetRow, view::Inner, work_budget::WorkBudget,
};

/// How far the ranges have been read.
#[derive(Debug)]
pub(crate) struct Walk {
    facets: Facets,
    /// Which facet is read now.
    at: usize,
    /// Where its range goes on; none from its beginning.
    from: Option<FacetKey>,
}

/// Takes a row; false if no more are wanted.
pub(crate) type Each<'a> = &'a mut dyn FnMut(&FacetKey, &FacetRow) -> Result<bool, Cause>;

impl Walk {
    pub(crate) fn new(facets: Facets) -> Self {
        Self {
            facets,
            at: 0,
            from: None,
        }
    }

    /// Hands out the rows of the kinds that are asked for, until `each` has enough or the turn is
    /// over.
    pub(crate) fn each(
        &mut self,
        inner: &Inner,
        turn: &mut WorkBudget,
        each: Each<'_>,
    ) -> Poll<Result<(), Cause>> {
        while let Some(facet) = self.facets.any.get(self.at) {
            let (first, last) = self.facets.window.keys(facet);
            let range = (self.from.unwrap_or(first), last);
            let wants_more = ready!(self.range(inner, turn, range, each))?;
            self.from = None;
            self.at = if wants_more {
                self.at + 1
            } else {
                self.facets.any.len()
            };
        }
        Poll::Ready(Ok(()))
    }

    fn range(
        &mut self,
        inner: &Inner,
        turn: &mut WorkBudget,
        (from, last): (FacetKey, FacetKey),
        each: Each<'_>,
    ) -> Poll<Result<bool, Cause>> {
        if turn.is_over() {
            return Poll::Pending;
        }
        if from > last {
            return Poll::Ready(Ok(true));
        }
        for row in inner.tables.facet.range::<&FacetKey>(&from..=&last)? {
            let (key, row) = row?;
            if turn.is_over() {
                self.from = Some(*key.value());
                return Poll::Pending;
            }
            turn.rows(1);
            let row = FacetRow::decode(row.value());
            if self.facets.lets(row.kind) && !each(key.value(), &row)? {
                return Poll::Ready(Ok(false));
            }
        }
        // Finding the range has cost something, too.
        turn.rows(1);
        Poll::Ready(Ok(true))
    }
}

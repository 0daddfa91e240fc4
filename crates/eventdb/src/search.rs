//! A filter's candidates, in result order.

use std::task::Poll;

use osier_nostr::Filter;

use crate::{
    cursor::Candidate, merge::Merge, plan::Plan, query_context::QueryContext,
    work_budget::WorkBudget,
};

/// Planned on the first call. Every call must pass the same filter and context.
#[derive(Debug, Default)]
pub(crate) struct Search {
    merge: Option<Merge>,
}

impl Search {
    pub(crate) fn next(
        &mut self,
        asker: &QueryContext,
        filter: &Filter,
        turn: &mut WorkBudget,
    ) -> Poll<Result<Option<Candidate>, redb::Error>> {
        if turn.is_over() {
            return Poll::Pending;
        }
        let inner = asker.inner();
        let merge = match &mut self.merge {
            Some(merge) => merge,
            none => {
                let plan = Plan::of(inner, filter, &asker.viewer, turn)?;
                none.insert(Merge::new(plan.cursors(inner)?))
            }
        };
        merge.next(inner, turn)
    }
}

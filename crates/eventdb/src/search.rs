//! What may match a filter, in order.

use std::task::Poll;

use osier_nostr::Filter;

use crate::{
    cursor::Candidate, merge::Merge, plan::Plan, query_context::QueryContext,
    work_budget::WorkBudget,
};

/// A search, always for the same filter and asker. How it is done is worked out when its turn has
/// come.
#[derive(Debug, Default)]
pub(crate) struct Search {
    merge: Option<Merge>,
}

impl Search {
    /// The next candidate; not yet if the turn is over before it is found.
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

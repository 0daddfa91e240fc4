//! A filter's candidates, in result order.

use std::task::Poll;

use osier_nostr::{Event, Filter, nip::nip01::Version};

use crate::query::{
    context::QueryContext,
    cursor::{Candidate, Cursor},
    merge::Merge,
    plan::Plan,
    work_budget::WorkBudget,
};

/// Planned on the first call. Every call must pass the same filter and context.
#[derive(Debug, Default)]
pub(crate) struct Candidates {
    merge: Option<Merge>,
}

impl Candidates {
    pub(crate) fn next(
        &mut self,
        context: &QueryContext,
        filter: &Filter,
        budget: &mut WorkBudget,
    ) -> Poll<Result<Option<Candidate>, redb::Error>> {
        if budget.is_exhausted() {
            return Poll::Pending;
        }
        let snapshot = context.snapshot();
        let merge = match &mut self.merge {
            Some(merge) => merge,
            none => {
                let plan = Plan::new(snapshot, filter, &context.viewer, budget)?;
                let mut cursors = plan.cursors(snapshot)?;
                if !context.deferred.is_empty() {
                    cursors.push(Cursor::list(
                        context.deferred.values().map(unindexed).collect(),
                    ));
                }
                none.insert(Merge::new(cursors))
            }
        };
        merge.next(snapshot, budget)
    }
}

fn unindexed(event: &Event) -> Candidate {
    Candidate {
        version: Version::of(event),
        row: None,
        is_certain: false,
    }
}

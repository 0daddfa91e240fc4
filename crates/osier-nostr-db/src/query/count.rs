//! Incremental counting from index rows and cached counts (`NOS-230`).

mod single;
mod union;

use std::task::Poll;

use osier_nostr::{CountAnswer, Filter, Seconds, nip::nip17::Viewer};

use self::{single::Single, union::Union};
use crate::{
    error::{Context, EventDbError},
    query::{context::QueryContext, view::EventView, work_budget::WorkBudget},
};

/// A resumable count over one snapshot.
#[derive(Debug)]
pub struct Count {
    context: QueryContext,
    strategy: Strategy,
}

#[derive(Debug)]
enum Strategy {
    /// One filter without a limit.
    Single(Box<Single>),
    Union(Union),
}

impl Count {
    pub(crate) fn new(
        view: EventView,
        filters: Vec<Filter>,
        viewer: &Viewer,
        now: Seconds,
    ) -> Self {
        let strategy = match &filters[..] {
            [filter] if filter.limit().is_none() && !viewer.checks_every_event() => {
                Strategy::Single(Box::new(Single::new(filter.clone())))
            }
            _ => Strategy::Union(Union::new(filters)),
        };
        Self {
            context: QueryContext::new(view, viewer, now),
            strategy,
        }
    }

    /// Reads about `rows` more index rows, and returns the answer once it is complete. Fails if it
    /// has to load more than [`crate::Settings::read_events_max`] events.
    pub fn next(&mut self, rows: usize) -> Result<Option<CountAnswer>, EventDbError> {
        let budget = &mut WorkBudget::new(rows);
        let counted = match &mut self.strategy {
            Strategy::Single(single) => single.count(&mut self.context, budget),
            Strategy::Union(union) => union.count(&mut self.context, budget),
        };
        let Poll::Ready(result) = counted else {
            return Ok(None);
        };
        let mut answer = result.context("count in")?;
        answer.approximate |= !self.context.view.is_caught_up();
        Ok(Some(answer))
    }
}

//! Incremental counting from index rows and cached counts (`NOS-60`).

mod one;
mod union;

use std::task::Poll;

use osier_nostr::{CountAnswer, Filter, Seconds, nip::nip17::Viewer};

use self::{one::One, union::Union};
use crate::{
    error::{Context, EventDbError},
    query_context::QueryContext,
    view::EventView,
    work_budget::WorkBudget,
};

/// A resumable count over one snapshot.
#[derive(Debug)]
pub struct Count {
    asker: QueryContext,
    of: Of,
}

#[derive(Debug)]
enum Of {
    /// One filter without a limit.
    One(Box<One>),
    Union(Union),
}

impl Count {
    pub(crate) fn new(
        view: EventView,
        filters: Vec<Filter>,
        viewer: &Viewer,
        now: Seconds,
    ) -> Self {
        let of = match &filters[..] {
            [filter] if filter.limit().is_none() => Of::One(Box::new(One::of(filter.clone()))),
            _ => Of::Union(Union::of(filters)),
        };
        Self {
            asker: QueryContext::new(view, viewer, now),
            of,
        }
    }

    /// Reads about `rows` more index rows, and returns the answer once it is complete. Fails if it
    /// has to load more than [`crate::Settings::read_events_max`] events.
    pub fn next(&mut self, rows: usize) -> Result<Option<CountAnswer>, EventDbError> {
        let turn = &mut WorkBudget::of(rows);
        let counted = match &mut self.of {
            Of::One(one) => one.count(&mut self.asker, turn),
            Of::Union(union) => union.count(&mut self.asker, turn),
        };
        let Poll::Ready(result) = counted else {
            return Ok(None);
        };
        let mut answer = result.context("count in")?;
        answer.approximate |= !self.asker.view.is_whole();
        Ok(Some(answer))
    }
}

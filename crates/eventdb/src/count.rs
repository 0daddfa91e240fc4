//! Counts (`NOS-60`): from index rows, and from kept rows where there are any, a turn at
//! a time.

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

/// A count under way, as of one snapshot. It can be kept for as long as others take their turns,
/// and be sent between threads.
#[derive(Debug)]
pub struct Count {
    asker: QueryContext,
    of: Of,
}

#[derive(Debug)]
enum Of {
    /// One filter without a limit.
    One(Box<One>),
    /// Others.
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

    /// Looks at about so many more index rows. The answer, once it is known; the count is over
    /// then.
    ///
    /// # Errors
    /// Our disk is at fault, or too many events would have to be read.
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

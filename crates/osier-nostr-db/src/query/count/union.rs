//! The union of several filters, each within its own limit.

use std::task::{Poll, ready};

use osier_nostr::{CountAnswer, Filter, nip::nip01::Version};

use crate::{
    error::Cause,
    query::{candidates::Candidates, context::QueryContext, work_budget::WorkBudget},
};

/// Merges the filters in order, so that an event matching several counts once.
#[derive(Debug)]
pub(super) struct Union {
    streams: Vec<Stream>,
    count: u64,
}

/// The events of one filter, in order.
#[derive(Debug)]
struct Stream {
    filter: Filter,
    candidates: Candidates,
    left: u64,
    /// The next match, once it has been read.
    head: Option<Version>,
}

impl Union {
    pub(super) fn new(filters: Vec<Filter>) -> Self {
        let stream = |filter: Filter| Stream {
            candidates: Candidates::default(),
            left: filter.limit().unwrap_or(u64::MAX),
            head: None,
            filter,
        };
        Self {
            streams: filters.into_iter().map(stream).collect(),
            count: 0,
        }
    }

    pub(super) fn count(
        &mut self,
        context: &mut QueryContext,
        budget: &mut WorkBudget,
    ) -> Poll<Result<CountAnswer, Cause>> {
        loop {
            for stream in &mut self.streams {
                ready!(stream.fill_head(context, budget))?;
            }
            let heads = self.streams.iter().filter_map(|stream| stream.head);
            let Some(first) = heads.min() else {
                return Poll::Ready(Ok(CountAnswer::exact(self.count)));
            };
            self.count += 1;
            for stream in &mut self.streams {
                stream.head.take_if(|head| *head == first);
            }
        }
    }
}

impl Stream {
    /// Fills `head` unless the stream is exhausted.
    fn fill_head(
        &mut self,
        context: &mut QueryContext,
        budget: &mut WorkBudget,
    ) -> Poll<Result<(), Cause>> {
        while self.head.is_none() && self.left > 0 {
            match ready!(self.candidates.next(context, &self.filter, budget))? {
                Some(candidate) if context.matches(&self.filter, &candidate, budget)? => {
                    self.left -= 1;
                    self.head = Some(candidate.version);
                }
                Some(_) => {}
                None => self.left = 0,
            }
        }
        Poll::Ready(Ok(()))
    }
}

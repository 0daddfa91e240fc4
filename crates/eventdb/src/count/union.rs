//! The union of several filters, each within its own limit.

use std::task::{Poll, ready};

use osier_nostr::{CountAnswer, Filter, nip::nip01::Version};

use crate::{error::Cause, query_context::QueryContext, search::Search, work_budget::WorkBudget};

/// The filters in step: what several match comes from all of them at once.
#[derive(Debug)]
pub(super) struct Union {
    streams: Vec<Stream>,
    count: u64,
}

/// The events of one filter, in order.
#[derive(Debug)]
struct Stream {
    filter: Filter,
    search: Search,
    left: u64,
    head: Head,
}

/// What comes next of a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Head {
    /// It is not known yet.
    Unknown,
    Version(Version),
    /// Nothing.
    End,
}

impl Union {
    pub(super) fn of(filters: Vec<Filter>) -> Self {
        let stream = |filter: Filter| Stream {
            search: Search::default(),
            left: filter.limit().unwrap_or(u64::MAX),
            head: Head::Unknown,
            filter,
        };
        Self {
            streams: filters.into_iter().map(stream).collect(),
            count: 0,
        }
    }

    pub(super) fn count(
        &mut self,
        asker: &mut QueryContext,
        turn: &mut WorkBudget,
    ) -> Poll<Result<CountAnswer, Cause>> {
        loop {
            for stream in &mut self.streams {
                ready!(stream.look(asker, turn))?;
            }
            let heads = self.streams.iter().filter_map(|stream| match stream.head {
                Head::Version(version) => Some(version),
                Head::Unknown | Head::End => None,
            });
            let Some(first) = heads.min() else {
                return Poll::Ready(Ok(CountAnswer::exact(self.count)));
            };
            self.count += 1;
            for stream in &mut self.streams {
                if stream.head == Head::Version(first) {
                    stream.head = Head::Unknown;
                }
            }
        }
    }
}

impl Stream {
    /// Finds out what comes next.
    fn look(&mut self, asker: &mut QueryContext, turn: &mut WorkBudget) -> Poll<Result<(), Cause>> {
        if self.head != Head::Unknown {
            return Poll::Ready(Ok(()));
        }
        if self.left == 0 {
            self.head = Head::End;
            return Poll::Ready(Ok(()));
        }
        while let Some(candidate) = ready!(self.search.next(asker, &self.filter, turn))? {
            if asker.gets(&self.filter, &candidate, turn)? {
                self.left -= 1;
                self.head = Head::Version(candidate.version);
                return Poll::Ready(Ok(()));
            }
        }
        self.head = Head::End;
        Poll::Ready(Ok(()))
    }
}

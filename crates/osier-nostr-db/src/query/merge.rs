//! An ordered, deduplicating merge of cursors.

use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    task::{Poll, ready},
};

use osier_nostr::nip::nip01::Version;

use crate::query::{
    cursor::{Candidate, Cursor},
    view::Snapshot,
    work_budget::WorkBudget,
};

#[derive(Debug)]
pub(crate) struct Merge {
    cursors: Vec<Cursor>,
    heads: Vec<Option<Candidate>>,
    order: BinaryHeap<Reverse<(Version, usize)>>,
    /// Cursors whose head must be read before the next candidate can be chosen.
    unknown: Vec<usize>,
    last: Option<Version>,
}

impl Merge {
    pub(crate) fn new(cursors: Vec<Cursor>) -> Self {
        Self {
            heads: vec![None; cursors.len()],
            order: BinaryHeap::with_capacity(cursors.len()),
            unknown: (0..cursors.len()).collect(),
            cursors,
            last: None,
        }
    }

    pub(crate) fn next(
        &mut self,
        snapshot: &Snapshot,
        budget: &mut WorkBudget,
    ) -> Poll<Result<Option<Candidate>, redb::Error>> {
        loop {
            if budget.is_exhausted() {
                return Poll::Pending;
            }
            while let Some(at) = self.unknown.last().copied() {
                // The cursor stays in `unknown` until it has answered, so a call that runs out of
                // budget resumes here.
                let head = ready!(self.cursors[at].next(snapshot, budget))?;
                self.unknown.pop();
                if let Some(candidate) = &head {
                    self.order.push(Reverse((candidate.version, at)));
                }
                self.heads[at] = head;
            }
            let Some(Reverse((version, at))) = self.order.pop() else {
                return Poll::Ready(Ok(None));
            };
            let head = self.heads[at].take();
            self.unknown.push(at);
            // All cursors have the same order, so the copies of one event are adjacent.
            if self.last != Some(version) {
                self.last = Some(version);
                return Poll::Ready(Ok(head));
            }
        }
    }
}

//! A queue that serves its owners round-robin, and each owner's jobs in order.

use std::collections::{BTreeMap, VecDeque};

#[derive(Debug)]
pub(crate) struct FairQueue<J> {
    by_owner: BTreeMap<u64, VecDeque<J>>,
    /// Owners with queued jobs, next first.
    order: VecDeque<u64>,
}

impl<J> FairQueue<J> {
    pub(crate) const fn new() -> Self {
        Self {
            by_owner: BTreeMap::new(),
            order: VecDeque::new(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    pub(crate) fn push(&mut self, owner: u64, job: J) {
        let jobs = self.by_owner.entry(owner).or_default();
        if jobs.is_empty() {
            self.order.push_back(owner);
        }
        jobs.push_back(job);
    }

    pub(crate) fn pop(&mut self) -> Option<J> {
        let owner = self.order.pop_front()?;
        let jobs = self.by_owner.get_mut(&owner)?;
        let job = jobs.pop_front();
        if jobs.is_empty() {
            self.by_owner.remove(&owner);
        } else {
            self.order.push_back(owner);
        }
        job
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_owner_does_not_delay_others() {
        let mut queue = FairQueue::new();
        (0..1_000).for_each(|n| queue.push(1, (1, n)));
        queue.push(2, (2, 0));
        queue.push(3, (3, 0));
        queue.push(2, (2, 1));
        let first: Vec<_> = (0..6).filter_map(|_| queue.pop()).collect();
        assert_eq!(first, [(1, 0), (2, 0), (3, 0), (1, 1), (2, 1), (1, 2)]);
        let rest: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(rest.len(), 997);
        assert!(rest.is_sorted() && queue.is_empty() && queue.by_owner.is_empty());
    }
}

//! Limits the records that negentropy sessions hold, in total and per client (`NOS-80`).

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use crate::server::connection_handle::ConnectionHandle;

#[derive(Debug)]
pub(crate) struct MemoryBudget {
    max: u64,
    per_client_max: u64,
    used: AtomicU64,
}

/// One session's share, released on drop.
#[derive(Debug)]
pub(crate) struct Reservation {
    budget: Arc<MemoryBudget>,
    /// The client's total. Holding the whole handle would form a reference cycle while the session
    /// is in its inbox.
    client_used: Arc<AtomicU64>,
    count: u64,
}

impl MemoryBudget {
    pub(crate) fn new(max: u64, per_client_max: u64) -> Arc<Self> {
        Arc::new(Self {
            max,
            per_client_max,
            used: AtomicU64::new(0),
        })
    }

    pub(crate) fn reserve(self: &Arc<Self>, handle: &ConnectionHandle) -> Reservation {
        Reservation {
            budget: Arc::clone(self),
            client_used: Arc::clone(&handle.neg_records),
            count: 0,
        }
    }
}

impl Reservation {
    /// Resizes the reservation. Returns false and changes nothing if that would exceed a limit.
    pub(crate) fn set(&mut self, count: u64) -> bool {
        let client_used = &self.client_used;
        let all = &self.budget.used;
        if !change(client_used, self.count, count, self.budget.per_client_max) {
            return false;
        }
        if !change(all, self.count, count, self.budget.max) {
            change(client_used, count, self.count, u64::MAX);
            return false;
        }
        self.count = count;
        true
    }
}

/// Replaces the term `from` of a sum with `to`, unless that grows the sum beyond `max`.
fn change(sum: &AtomicU64, from: u64, to: u64, max: u64) -> bool {
    let changed = |sum: u64| {
        let after = sum - from + to;
        (after <= max || to <= from).then_some(after)
    };
    let outcome = sum.try_update(Ordering::SeqCst, Ordering::SeqCst, changed);
    outcome.is_ok()
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use osier_nostr::{ConnectionId, nip::nip17::Viewer};

    use super::*;

    fn handle(id: u64) -> ConnectionHandle {
        ConnectionHandle::new(ConnectionId(id), Viewer::default(), 0)
    }

    /// NOS-80.
    #[test]
    fn sessions_share_one_budget_and_release_it_on_drop() {
        let budget = MemoryBudget::new(100, 100);
        let mut all = [1, 2, 3].map(|id| budget.reserve(&handle(id)));
        let [first, second, third] = &mut all;
        assert!(first.set(30) && first.set(60) && !second.set(41));
        assert!(second.set(40) && !second.set(41) && !first.set(61));
        assert!(third.set(0), "an empty reservation always fits");
        assert!(first.set(50) && third.set(10) && !third.set(11));
        drop(all);
        assert!(budget.reserve(&handle(1)).set(100));
        assert_eq!(budget.used.load(Ordering::SeqCst), 0);
    }

    /// NOS-80: the per-client limit spans all its sessions.
    #[test]
    fn one_client_cannot_use_the_whole_budget() {
        let budget = MemoryBudget::new(100, 60);
        let one = handle(1);
        let two = handle(2);
        let [mut first, mut second] = [(); 2].map(|()| budget.reserve(&one));
        let mut other = budget.reserve(&two);
        assert!(first.set(40) && second.set(20) && !second.set(21) && !first.set(41));
        assert!(other.set(40) && !other.set(41));
        assert_eq!(two.neg_records.load(Ordering::SeqCst), 40, "as before");
        drop(first);
        assert!(second.set(60) && !second.set(61));
    }
}

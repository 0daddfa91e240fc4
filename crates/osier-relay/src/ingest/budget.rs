//! Limits the bytes of pending events, in total and per client (`NOS-47`).

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use osier_nostr::ConnectionId;
use parking_lot::Mutex;

use crate::server::connection_handle::ConnectionHandle;

/// A soft limit: it is checked before reading, so each client may overshoot by one frame.
#[derive(Debug)]
pub(super) struct IngestBudget {
    bytes_max: usize,
    per_client_max: usize,
    bytes: AtomicUsize,
    /// Clients paused by the total limit.
    paused: Mutex<BTreeMap<ConnectionId, Arc<ConnectionHandle>>>,
}

/// Releases its bytes on drop.
#[derive(Debug)]
pub(super) struct IngestPermit {
    budget: Arc<IngestBudget>,
    handle: Arc<ConnectionHandle>,
    bytes: usize,
}

impl IngestBudget {
    pub(super) fn new(bytes_max: usize, per_client_max: usize) -> Self {
        Self {
            bytes_max,
            per_client_max,
            bytes: AtomicUsize::new(0),
            paused: Mutex::default(),
        }
    }

    /// Always succeeds, because the event is already in memory.
    pub(super) fn reserve(
        self: &Arc<Self>,
        handle: &Arc<ConnectionHandle>,
        bytes: usize,
    ) -> IngestPermit {
        handle.ingest_bytes.fetch_add(bytes, Ordering::SeqCst);
        self.bytes.fetch_add(bytes, Ordering::SeqCst);
        IngestPermit {
            budget: Arc::clone(self),
            handle: Arc::clone(handle),
            bytes,
        }
    }

    /// Whether to read from this client. If not, it is woken later. A client without pending events
    /// is never paused, so queries keep working and every publisher makes progress.
    pub(super) fn has_room(&self, handle: &Arc<ConnectionHandle>) -> bool {
        let own = handle.ingest_bytes.load(Ordering::SeqCst);
        if own == 0 || own < self.per_client_max && !self.is_full() {
            return true;
        }
        if own >= self.per_client_max {
            return false;
        }
        self.paused.lock().insert(handle.id, Arc::clone(handle));
        // Check again: bytes may have been released before we registered.
        !self.is_full()
    }

    /// At twice the limit even a client's first event is refused.
    pub(super) fn is_overfull(&self) -> bool {
        self.bytes.load(Ordering::SeqCst) / 2 >= self.bytes_max
    }

    fn is_full(&self) -> bool {
        self.bytes.load(Ordering::SeqCst) >= self.bytes_max
    }

    fn release(&self, handle: &ConnectionHandle, bytes: usize) {
        let own = handle.ingest_bytes.fetch_sub(bytes, Ordering::SeqCst);
        let before = self.bytes.fetch_sub(bytes, Ordering::SeqCst);
        let own_left = own - bytes;
        let has_share_again = own >= self.per_client_max && own_left < self.per_client_max;
        // A paused client may go on when it falls below its share, or when it has nothing pending:
        // then even a full budget does not pause it.
        if has_share_again || own_left == 0 && before - bytes >= self.bytes_max {
            handle.wake();
        }
        // Only the release that crosses the total limit wakes the clients that it paused.
        if before >= self.bytes_max && before - bytes < self.bytes_max {
            let woken = std::mem::take(&mut *self.paused.lock());
            for handle in woken.values() {
                handle.wake();
            }
        }
    }
}

impl Drop for IngestPermit {
    fn drop(&mut self) {
        self.budget.release(&self.handle, self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::atomic::AtomicBool,
        task::{Wake, Waker},
    };

    use osier_nostr::nip::nip17::Viewer;

    use super::*;

    #[derive(Default)]
    struct Woken(AtomicBool);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::SeqCst);
        }
    }

    struct Client {
        handle: Arc<ConnectionHandle>,
        woken: Arc<Woken>,
    }

    impl Client {
        fn new(id: u64) -> Self {
            let handle = ConnectionHandle::new(ConnectionId(id), Viewer::default(), 0);
            Self {
                handle: Arc::new(handle),
                woken: Arc::default(),
            }
        }

        /// Whether it may be read from; if not, it sleeps.
        fn may(&self, budget: &IngestBudget) -> bool {
            self.handle
                .register_waker(&Waker::from(Arc::clone(&self.woken)));
            self.woken.0.store(false, Ordering::SeqCst);
            budget.has_room(&self.handle)
        }

        fn woke(&self) -> bool {
            self.woken.0.load(Ordering::SeqCst)
        }
    }

    /// NOS-47.
    #[test]
    fn a_full_budget_pauses_only_publishers() {
        let budget = Arc::new(IngestBudget::new(100, 80));
        let [one, two, asks] = [1, 2, 3].map(Client::new);
        let first = budget.reserve(&one.handle, 60);
        let small = budget.reserve(&one.handle, 1);
        assert!(one.may(&budget) && two.may(&budget));
        let second = budget.reserve(&two.handle, 60);
        assert!(!one.may(&budget) && !two.may(&budget) && !one.may(&budget));
        assert!(asks.may(&budget), "a client that only queries is served");
        assert_eq!(budget.paused.lock().len(), 2);
        drop(small);
        assert!(!one.woke(), "the room is still full");
        drop(first);
        assert!(one.woke() && two.woke() && budget.paused.lock().is_empty());
        assert!(one.may(&budget) && two.may(&budget));
        drop(second);
        assert_eq!(budget.bytes.load(Ordering::SeqCst), 0);
    }

    /// NOS-47: a client without pending events is never paused.
    #[test]
    fn a_client_without_pending_events_is_never_paused() {
        let budget = Arc::new(IngestBudget::new(100, 80));
        let [one, two] = [1, 2].map(Client::new);
        let _others: Vec<IngestPermit> = (3..6)
            .map(|id| budget.reserve(&Client::new(id).handle, 50))
            .collect();
        let first = budget.reserve(&one.handle, 10);
        assert!(!one.may(&budget) && two.may(&budget) && !budget.is_overfull());
        drop(first);
        assert!(one.woke() && one.may(&budget));
        let _more = budget.reserve(&two.handle, 50);
        assert!(budget.is_overfull());
    }

    /// NOS-47: one client cannot use the whole budget.
    #[test]
    fn one_client_cannot_use_the_whole_budget() {
        let budget = Arc::new(IngestBudget::new(100, 20));
        let [one, two] = [1, 2].map(Client::new);
        let permit = [10, 10].map(|bytes| budget.reserve(&one.handle, bytes));
        let _other = budget.reserve(&two.handle, 10);
        assert!(!one.may(&budget) && two.may(&budget));
        drop(permit);
        assert!(one.woke() && one.may(&budget));
    }
}

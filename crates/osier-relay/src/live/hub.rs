//! Live fan-out: the registry of connections and their subscriptions.
//!
//! It is sharded by connection, so a client that keeps resubscribing contends with one shard only.

use std::{collections::BTreeMap, sync::Arc};

use osier_nostr::{Commit, ConnectionId, Event, Fanout, FanoutUpdate, Filter, RequestKey};
use parking_lot::{Mutex, MutexGuard};

use crate::{
    limit,
    live::{observers::Observers, postponed::Postponed},
    server::{
        connection_handle::{ConnectionEvent, ConnectionHandle, Live},
        socket::CloseReason,
    },
};

#[derive(Debug)]
pub(crate) struct Hub {
    shards: Box<[Mutex<Shard>]>,
    observers: Observers,
    pub(crate) postponed: Postponed,
}

#[derive(Debug, Default)]
struct Shard {
    index: Fanout<RequestKey>,
    handles: BTreeMap<ConnectionId, Arc<ConnectionHandle>>,
    is_closed: bool,
}

impl Hub {
    pub(crate) fn new(shards: usize) -> Self {
        Self {
            shards: (0..shards.max(1)).map(|_| Mutex::default()).collect(),
            observers: Observers::default(),
            postponed: Postponed::default(),
        }
    }

    pub(crate) fn register(&self, handle: &Arc<ConnectionHandle>) {
        let mut shard = self.shard(handle.id);
        shard.handles.insert(handle.id, Arc::clone(handle));
        if shard.is_closed {
            handle.post(ConnectionEvent::Close(CloseReason::Shutdown));
        }
    }

    /// Closes all connections, including those that register later.
    pub(crate) fn close(&self) {
        for mut shard in self.all() {
            shard.is_closed = true;
            for handle in shard.handles.values() {
                handle.post(ConnectionEvent::Close(CloseReason::Shutdown));
            }
        }
    }

    /// The caller must unsubscribe first.
    pub(crate) fn unregister(&self, id: ConnectionId) {
        self.shard(id).handles.remove(&id);
    }

    pub(crate) fn connections(&self) -> usize {
        self.all().map(|shard| shard.handles.len()).sum()
    }

    pub(crate) fn subscriptions(&self) -> usize {
        self.all().map(|shard| shard.index.len()).sum()
    }

    /// Calls `observer` with every new event, before any client gets it. It must not block.
    pub(crate) fn observe(&self, observer: impl Fn(&Event) + Send + Sync + 'static) {
        self.observers.add(observer);
    }

    /// Makes every connection apply the current settings and lists of keys.
    pub(crate) fn refresh_clients(&self) {
        for handle in self.handles() {
            handle.refresh();
        }
    }

    pub(crate) fn handles(&self) -> Vec<Arc<ConnectionHandle>> {
        let mut handles = Vec::new();
        for shard in self.all() {
            handles.extend(shard.handles.values().cloned());
        }
        handles
    }

    /// A snapshot taken after this call leaves no gap before the live events. An event published
    /// during the call may appear in both.
    pub(crate) fn subscribe(&self, key: RequestKey, filters: &[Filter]) {
        let mut shard = self.shard(key.connection);
        for filter in filters {
            if let Some(filter) = shard.index.begin_insert(key, filter.clone()) {
                apply_in_steps(&mut shard, filter);
            }
        }
    }

    pub(crate) fn unsubscribe(&self, key: RequestKey) {
        let mut shard = self.shard(key.connection);
        for filter in shard.index.begin_remove(&key).into_iter().flatten() {
            apply_in_steps(&mut shard, filter);
        }
    }

    /// Delivers to all matching subscriptions that may see the event, and returns their number.
    pub(crate) fn publish(&self, event: Event, commit: Option<Commit>) -> usize {
        self.observers.notify(&event);
        // All inboxes share one copy. Delivery only queues it and never waits for a socket, so a
        // slow client delays no other.
        let live = Arc::new(Live { event, commit });
        let mut listeners = 0;
        for shard in self.all() {
            for key in shard.index.matching(&live.event) {
                // Visibility is checked here as well as before sending. Otherwise hidden events
                // would fill an outsider's inbox, and it would count as a listener.
                let handle = shard.handles.get(&key.connection);
                if let Some(handle) = handle.filter(|handle| handle.sees(&live.event)) {
                    handle.deliver(key.generation, &live);
                    listeners += 1;
                }
            }
        }
        listeners
    }

    /// Whether there are no subscriptions or observers.
    pub(crate) fn is_idle(&self) -> bool {
        self.observers.is_empty() && self.all().all(|shard| shard.index.is_empty())
    }

    /// Closes all subscriptions after live events were lost (`NOS-40`).
    pub(crate) fn close_subscriptions(&self) {
        for handle in self.handles() {
            handle.post(ConnectionEvent::Lost);
        }
    }

    fn all(&self) -> impl Iterator<Item = MutexGuard<'_, Shard>> {
        self.shards.iter().map(Mutex::lock)
    }

    fn shard(&self, id: ConnectionId) -> MutexGuard<'_, Shard> {
        let count = u64::try_from(self.shards.len()).unwrap_or(1);
        let at = usize::try_from(id.0 % count).unwrap_or(0);
        self.shards[at].lock()
    }
}

/// Adds or removes a filter in steps. `bump` hands the lock to a waiting thread after each, so that
/// a long filter does not delay live events.
fn apply_in_steps(shard: &mut MutexGuard<'_, Shard>, mut filter: FanoutUpdate) {
    while shard
        .index
        .advance(&mut filter, limit::FILTER_VALUES_AT_ONCE)
    {
        MutexGuard::bump(shard);
    }
    MutexGuard::bump(shard);
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use osier_nostr::{
        Generation,
        nip::nip17::{Gate, Viewer},
        testing,
    };

    use super::*;

    #[test]
    fn events_reach_only_open_matching_subscriptions() {
        let hub = Hub::new(3);
        let handles: Vec<Arc<ConnectionHandle>> = (0..7)
            .map(|n| Arc::new(ConnectionHandle::new(ConnectionId(n), Viewer::default(), 0)))
            .collect();
        for handle in &handles {
            hub.register(handle);
            let own = testing::pubkey(u8::try_from(handle.id.0 % 2 + 1).unwrap());
            let filter = format!("{{\"authors\":[\"{own}\"]}}");
            let key = RequestKey {
                connection: handle.id,
                generation: Generation(1),
            };
            hub.subscribe(key, &[Filter::parse(&filter).unwrap()]);
        }
        assert_eq!((hub.connections(), hub.subscriptions()), (7, 7));
        let event = testing::note(1, 1, "x");
        assert_eq!(hub.publish(event.clone(), Some(Commit(1))), 4);
        for handle in &handles {
            let got = handle.take_live(usize::MAX).len();
            assert_eq!(got, usize::from(handle.id.0 % 2 == 0), "{:?}", handle.id);
        }
        hub.unsubscribe(RequestKey {
            connection: ConnectionId(2),
            generation: Generation(1),
        });
        assert_eq!(hub.subscriptions(), 6);
        hub.unregister(ConnectionId(4));
        assert_eq!(hub.publish(event, None), 2);
    }

    /// Otherwise a handshake that finishes during shutdown would block it.
    #[test]
    fn shutdown_closes_late_connections_too() {
        let hub = Hub::new(2);
        let handles = [1, 2, 3]
            .map(|n| Arc::new(ConnectionHandle::new(ConnectionId(n), Viewer::default(), 0)));
        hub.register(&handles[0]);
        hub.register(&handles[1]);
        hub.close();
        hub.register(&handles[2]);
        for handle in &handles {
            let events = handle.take_events();
            assert_matches!(
                events[0],
                ConnectionEvent::Close(CloseReason::Shutdown),
                "{events:?}"
            );
        }
    }

    /// NOS-32.
    #[test]
    fn unauthorized_clients_do_not_count_as_listeners() {
        let hub = Hub::new(1);
        let handle = ConnectionHandle::new(ConnectionId(1), Viewer::new(Gate::default()), 0);
        let handle = Arc::new(handle);
        hub.register(&handle);
        let key = RequestKey {
            connection: handle.id,
            generation: Generation(1),
        };
        hub.subscribe(key, &[Filter::parse("{}").unwrap()]);
        let to = testing::pubkey(2).to_string();
        let wrap = testing::event(1, 1, 21_059, &[&["p", &to]], "sealed");
        assert_eq!(hub.publish(wrap.clone(), None), 0);
        let mut viewer = Viewer::new(Gate::default());
        viewer.authenticate(testing::pubkey(2));
        handle.set_viewer(&viewer);
        assert_eq!(hub.publish(wrap, None), 1);
        assert_eq!(handle.take_live(usize::MAX).len(), 1);
    }
}

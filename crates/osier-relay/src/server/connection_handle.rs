//! The state that a connection shares with other threads: its inbox and liveness timestamps.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    task::Waker,
};

use futures_util::task::AtomicWaker;
use osier_nostr::{
    Commit, ConnectionId, Event, EventForged, EventId, Generation, Published, Purpose,
    nip::nip17::Viewer,
};
use parking_lot::Mutex;

use crate::{limit, query::scan::Reply, server::socket::CloseReason};

#[derive(Debug)]
pub(crate) enum ConnectionEvent {
    /// The id is the one that the event claims.
    Verified(Purpose, EventId, Result<Event, EventForged>),
    Published {
        id: EventId,
        outcome: Published,
    },
    Read(Generation, Box<Reply>),
    /// Live events were lost.
    Lost,
    /// Settings or lists of keys have changed.
    Refresh,
    Tick,
    Ping,
    Close(CloseReason),
}

#[derive(Debug)]
pub(crate) struct Live {
    pub(crate) event: Event,
    /// `None` for ephemeral events.
    pub(crate) commit: Option<Commit>,
}

/// How other threads reach a connection. They post to its inbox and wake its task, which alone
/// touches the socket.
#[derive(Debug)]
pub(crate) struct ConnectionHandle {
    pub(crate) id: ConnectionId,
    inbox: Mutex<Inbox>,
    viewer: Mutex<Viewer>,
    waker: AtomicWaker,
    /// Timestamps are milliseconds on the relay's clock.
    last_input_ms: AtomicU64,
    last_ping_ms: AtomicU64,
    /// When writing last made progress, or 0 if no output is queued.
    waiting_since_ms: AtomicU64,
    /// Whether a request has a deadline.
    wants_ticks: AtomicBool,
    /// False while input is paused.
    reading: AtomicBool,
    /// Queued and running index reads.
    reads: AtomicUsize,
    /// This client's share of the ingest budget.
    pub(crate) ingest_bytes: AtomicUsize,
    /// Bytes of its events that wait for the plugin.
    pub(crate) plugin_bytes: AtomicUsize,
    /// This client's share of the negentropy memory budget.
    pub(crate) neg_records: Arc<AtomicU64>,
}

#[derive(Debug, Default)]
struct Inbox {
    events: VecDeque<ConnectionEvent>,
    live: VecDeque<(Generation, Arc<Live>)>,
    live_bytes: usize,
    overflowed: bool,
}

impl ConnectionHandle {
    pub(crate) fn new(id: ConnectionId, viewer: Viewer, now_ms: u64) -> Self {
        Self {
            id,
            inbox: Mutex::default(),
            viewer: Mutex::new(viewer),
            waker: AtomicWaker::new(),
            last_input_ms: AtomicU64::new(now_ms),
            last_ping_ms: AtomicU64::new(now_ms),
            waiting_since_ms: AtomicU64::new(0),
            wants_ticks: AtomicBool::new(false),
            reading: AtomicBool::new(true),
            reads: AtomicUsize::new(0),
            ingest_bytes: AtomicUsize::new(0),
            plugin_bytes: AtomicUsize::new(0),
            neg_records: Arc::default(),
        }
    }

    /// Needs no limit of its own: the connection limits the requests that these events answer.
    pub(crate) fn post(&self, event: ConnectionEvent) {
        self.inbox.lock().events.push_back(event);
        self.waker.wake();
    }

    /// Coalesces, because a sync can bring any number of changes.
    pub(crate) fn refresh(&self) {
        let is_queued = matches!(
            self.inbox.lock().events.back(),
            Some(ConnectionEvent::Refresh)
        );
        if !is_queued {
            self.post(ConnectionEvent::Refresh);
        }
    }

    /// Queues a live event, or closes the connection if too many are queued.
    pub(crate) fn deliver(&self, generation: Generation, live: &Arc<Live>) {
        let mut inbox = self.inbox.lock();
        if inbox.overflowed {
            return;
        }
        inbox.live_bytes += size(live);
        // Dropping some events would leave a gap that the client cannot see. So it gets no further
        // live events and is disconnected, which tells it to ask again.
        if inbox.live_bytes > limit::LIVE_BYTES_WAITING_MAX {
            inbox.overflowed = true;
            inbox.live = VecDeque::new();
            inbox.live_bytes = 0;
            inbox
                .events
                .push_front(ConnectionEvent::Close(CloseReason::Overflow));
        } else {
            inbox.live.push_back((generation, Arc::clone(live)));
        }
        drop(inbox);
        self.waker.wake();
    }

    pub(crate) fn set_viewer(&self, viewer: &Viewer) {
        self.viewer.lock().clone_from(viewer);
    }

    /// The connection asks again before it sends, in case a key was banned meanwhile.
    pub(crate) fn sees(&self, event: &Event) -> bool {
        self.viewer.lock().sees(event)
    }

    /// Live events count only if the output buffer has `room`.
    pub(crate) fn has_events(&self, room: bool) -> bool {
        let inbox = self.inbox.lock();
        !inbox.events.is_empty() || room && !inbox.live.is_empty()
    }

    /// Takes the allocation too, since most inboxes stay empty.
    pub(crate) fn take_events(&self) -> VecDeque<ConnectionEvent> {
        std::mem::take(&mut self.inbox.lock().events)
    }

    /// Takes live events up to `bytes`, but at least one.
    pub(crate) fn take_live(&self, bytes: usize) -> Vec<(Generation, Arc<Live>)> {
        let mut inbox = self.inbox.lock();
        let mut taken = Vec::new();
        let mut room = bytes;
        while let Some((_, live)) = inbox.live.front() {
            let size = size(live);
            if size > room && !taken.is_empty() {
                break;
            }
            room = room.saturating_sub(size);
            inbox.live_bytes -= size;
            taken.extend(inbox.live.pop_front());
        }
        if inbox.live.is_empty() {
            inbox.live = VecDeque::new();
        }
        taken
    }

    /// Call before checking the inbox, or a wakeup may be lost.
    pub(crate) fn register_waker(&self, waker: &Waker) {
        self.waker.register(waker);
    }

    /// Call once the connection runs. Otherwise it would wake itself with the result of a quick job,
    /// which makes tokio rouse another thread.
    pub(crate) fn unregister_waker(&self) {
        self.waker.take();
    }

    pub(crate) fn wake(&self) {
        self.waker.wake();
    }

    pub(crate) fn record_input(&self, now_ms: u64) {
        self.last_input_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(crate) fn read_started(&self) {
        self.reads.fetch_add(1, Ordering::SeqCst);
    }

    pub(crate) fn read_ended(&self) {
        if self.reads.fetch_sub(1, Ordering::SeqCst) >= limit::READS_MAX {
            self.waker.wake();
        }
    }

    /// Whether another index read may be queued. If not, the connection is woken later.
    pub(crate) fn can_queue_read(&self) -> bool {
        self.reads.load(Ordering::SeqCst) < limit::READS_MAX
    }

    /// Resuming input restarts the idle timer.
    pub(crate) fn set_reading(&self, reading: bool, now_ms: impl FnOnce() -> u64) {
        let was_reading = self.reading.swap(reading, Ordering::Relaxed);
        if reading && !was_reading {
            self.record_input(now_ms());
        }
    }

    /// Starts, restarts or clears the stall timer.
    pub(crate) fn track_writes(&self, waiting: bool, progress: bool, now_ms: impl FnOnce() -> u64) {
        let since = self.waiting_since_ms.load(Ordering::Relaxed);
        if !waiting {
            if since != 0 {
                self.waiting_since_ms.store(0, Ordering::Relaxed);
            }
        } else if since == 0 || progress {
            self.waiting_since_ms
                .store(now_ms().max(1), Ordering::Relaxed);
        }
    }

    pub(crate) fn want_ticks(&self, wants: bool) {
        self.wants_ticks.store(wants, Ordering::Relaxed);
    }

    /// Returns whether the client gets a ping.
    pub(crate) fn check_timeouts(
        &self,
        now_ms: u64,
        ping_after_ms: u64,
        idle_timeout_ms: u64,
    ) -> bool {
        if self.wants_ticks.load(Ordering::Relaxed) {
            self.post(ConnectionEvent::Tick);
        }
        let idle_ms = now_ms.saturating_sub(self.last_input_ms.load(Ordering::Relaxed));
        let since_ping_ms = now_ms.saturating_sub(self.last_ping_ms.load(Ordering::Relaxed));
        let waiting_since = self.waiting_since_ms.load(Ordering::Relaxed);
        let stalled_after = u64::try_from(limit::STALL_TIMEOUT.as_millis()).unwrap_or(u64::MAX);
        if waiting_since != 0 && now_ms.saturating_sub(waiting_since) >= stalled_after {
            self.post(ConnectionEvent::Close(CloseReason::Stalled));
        } else if !self.reading.load(Ordering::Relaxed) {
            // We have paused reading, so the client's silence means nothing.
        } else if idle_ms >= idle_timeout_ms && since_ping_ms < idle_ms {
            // Only after a ping: a reload may just have turned them on.
            self.post(ConnectionEvent::Close(CloseReason::Idle));
        } else if idle_ms >= ping_after_ms && since_ping_ms >= ping_after_ms {
            self.last_ping_ms.store(now_ms, Ordering::Relaxed);
            self.post(ConnectionEvent::Ping);
            return true;
        }
        false
    }
}

/// The event is shared, but charged in full to each inbox.
fn size(live: &Live) -> usize {
    live.event.json().len() + 64
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use osier_nostr::testing;

    use super::*;

    fn live(content: usize) -> Arc<Live> {
        let draft = testing::draft(1, 1, &[], &"x".repeat(content));
        Arc::new(Live {
            event: draft.unsigned(&testing::pubkey(1)),
            commit: Some(Commit(1)),
        })
    }

    /// NR-30.
    #[test]
    fn a_client_that_does_not_read_is_closed_and_never_has_a_gap() {
        let handle = ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0);
        let event = live(200_000);
        let fits = limit::LIVE_BYTES_WAITING_MAX / size(&event);
        for _ in 0..fits {
            handle.deliver(Generation(1), &event);
        }
        assert!(handle.take_events().is_empty());
        assert_eq!(handle.take_live(usize::MAX).len(), fits);
        for _ in 0..fits + 9 {
            handle.deliver(Generation(1), &event);
        }
        let event = handle.take_events();
        assert_matches!(
            event.front(),
            Some(ConnectionEvent::Close(CloseReason::Overflow)),
            "{event:?}"
        );
        assert_eq!(event.len(), 1);
        assert!(handle.take_live(usize::MAX).is_empty());
    }

    #[test]
    fn only_live_events_wait_for_room() {
        let handle = ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0);
        (0..3).for_each(|_| handle.deliver(Generation(1), &live(1_000)));
        assert!(!handle.has_events(false) && handle.has_events(true));
        assert_eq!(handle.take_live(2_500).len(), 1);
        assert_eq!(handle.take_live(1).len(), 1, "at least one");
        handle.post(ConnectionEvent::Tick);
        assert!(handle.has_events(false));
    }

    /// NR-28.
    #[test]
    fn idle_clients_are_pinged_then_closed() {
        let handle = ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0);
        let check_timeouts = |now| {
            handle.check_timeouts(now, 30, 90);
            handle.take_events().pop_front()
        };
        assert!(check_timeouts(29).is_none());
        assert_matches!(check_timeouts(31), Some(ConnectionEvent::Ping));
        assert!(check_timeouts(40).is_none(), "once in a while");
        handle.record_input(41);
        assert!(check_timeouts(70).is_none());
        assert_matches!(check_timeouts(75), Some(ConnectionEvent::Ping));
        assert_matches!(check_timeouts(106), Some(ConnectionEvent::Ping));
        assert_matches!(
            check_timeouts(131),
            Some(ConnectionEvent::Close(CloseReason::Idle))
        );
    }

    /// Input from a slow reader is paused, so its pongs go unseen.
    #[test]
    fn paused_clients_do_not_time_out() {
        let handle = ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0);
        let check_timeouts = |now| {
            handle.check_timeouts(now, 30, 90);
            handle.take_events().pop_front()
        };
        handle.set_reading(false, || 10);
        assert!(check_timeouts(31).is_none() && check_timeouts(500).is_none());
        handle.set_reading(true, || 600);
        assert!(check_timeouts(629).is_none());
        assert_matches!(check_timeouts(631), Some(ConnectionEvent::Ping));
        handle.set_reading(true, || 650);
        assert_matches!(
            check_timeouts(691),
            Some(ConnectionEvent::Close(CloseReason::Idle))
        );
    }

    /// NOS-47.
    #[test]
    fn queued_reads_are_limited() {
        let handle = ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0);
        for _ in 0..limit::READS_MAX {
            assert!(handle.can_queue_read());
            handle.read_started();
        }
        assert!(!handle.can_queue_read());
        handle.read_ended();
        assert!(handle.can_queue_read());
    }

    #[test]
    fn a_stalled_client_is_closed() {
        let handle = ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0);
        let after = u64::try_from(limit::STALL_TIMEOUT.as_millis()).unwrap();
        let closes = |now| {
            handle.record_input(now);
            handle.check_timeouts(now, after * 9, after * 9);
            !handle.take_events().is_empty()
        };
        handle.track_writes(true, true, || 5);
        handle.track_writes(true, false, || 500);
        assert!(!closes(after + 4) && closes(after + 5));
        handle.track_writes(true, true, || 700);
        assert!(!closes(after + 5));
        handle.track_writes(false, false, || 800);
        assert!(!closes(after * 3));
    }
}

//! Delivers topic events to watchers through bounded queues.

use std::{
    collections::BTreeMap,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
};

use futures_util::Stream;
use osier_core::TopicId;
use osier_session::Lsn;
use osier_status::{CompletionDetail, SyncEvent, TopicState};
use tokio::sync::{Notify, mpsc};

use crate::{
    error::NodeError,
    limit::{WATCHER_EVENTS_MAX, WATCHERS_PER_TOPIC_MAX},
    metric::SharedCounters,
};

#[derive(Debug)]
pub(crate) struct Watchers {
    topics: BTreeMap<TopicId, Vec<Watcher>>,
    counters: SharedCounters,
    ready: Arc<Notify>,
}

/// A topic's [`SyncEvent`]s in order, each with the log position that it follows. Starts with the
/// current state and ends when the topic is closed.
///
/// A slow reader gets `Lagged` with the number of skipped events, then the current state. Entries
/// are never skipped, because they are read from the log.
#[derive(Debug)]
pub struct EventStream {
    events: mpsc::Receiver<Box<Queued>>,
    behind: Arc<AtomicBool>,
    ready: Arc<Notify>,
    completion: Arc<CompletionDetail>,
}

#[derive(Debug)]
struct Queued {
    upto: Lsn,
    event: SyncEvent,
    /// Set if the event reports a phase.
    completion: Option<Arc<CompletionDetail>>,
}

impl EventStream {
    /// The evidence behind the last event that reported a phase.
    pub fn completion(&self) -> &Arc<CompletionDetail> {
        &self.completion
    }

    /// The next event, or `None` once the topic is closed or the node has stopped. Cancel-safe.
    pub async fn next(&mut self) -> Option<(Lsn, SyncEvent)> {
        std::future::poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }
}

impl Stream for EventStream {
    type Item = (Lsn, SyncEvent);

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let next = this.events.poll_recv(cx);
        if this.behind.load(Ordering::SeqCst) && this.events.len() <= CAUGHT_UP {
            this.ready.notify_one();
        }
        let Some(queued) = std::task::ready!(next) else {
            return Poll::Ready(None);
        };
        if let Some(completion) = queued.completion {
            this.completion = completion;
        }
        Poll::Ready(Some((queued.upto, queued.event)))
    }
}

/// Queue length at which a lagging watcher resumes.
const CAUGHT_UP: usize = WATCHER_EVENTS_MAX / 2;

#[derive(Debug)]
struct Watcher {
    /// Boxed, because even an empty channel allocates 32 slots.
    queue: mpsc::Sender<Box<Queued>>,
    /// Events skipped since the queue overflowed.
    missed: u64,
    /// Mirrors `missed > 0` for the reader.
    behind: Arc<AtomicBool>,
}

impl Watcher {
    fn send(&self, upto: Lsn, event: SyncEvent, completion: Option<Arc<CompletionDetail>>) -> bool {
        let queued = Queued {
            upto,
            event,
            completion,
        };
        self.queue.try_send(Box::new(queued)).is_ok()
    }

    fn send_state(&self, state: TopicState, completion: Arc<CompletionDetail>) -> bool {
        self.send(
            state.upto,
            SyncEvent::State(Box::new(state)),
            Some(completion),
        )
    }

    fn has_caught_up(&self) -> bool {
        self.queue.max_capacity() - self.queue.capacity() <= CAUGHT_UP
    }
}

impl Watchers {
    pub(crate) fn new(counters: SharedCounters) -> Self {
        Self {
            topics: BTreeMap::new(),
            counters,
            ready: Arc::default(),
        }
    }

    /// Notified when a lagging watcher has room again.
    pub(crate) fn ready(&self) -> Arc<Notify> {
        Arc::clone(&self.ready)
    }

    pub(crate) fn add(
        &mut self,
        topic: TopicId,
        state: TopicState,
        completion: CompletionDetail,
    ) -> Result<EventStream, NodeError> {
        let watchers = self.topics.entry(topic).or_default();
        watchers.retain(|watcher| !watcher.queue.is_closed());
        if watchers.len() >= WATCHERS_PER_TOPIC_MAX {
            return Err(NodeError::TooManyWatchers(topic));
        }
        let (queue, events) = mpsc::channel(WATCHER_EVENTS_MAX);
        let behind = Arc::<AtomicBool>::default();
        let completion = Arc::new(completion);
        let watcher = Watcher {
            queue,
            missed: 0,
            behind: Arc::clone(&behind),
        };
        let is_sent = watcher.send_state(state, Arc::clone(&completion));
        assert!(is_sent, "a new queue has room");
        watchers.push(watcher);
        Ok(EventStream {
            events,
            behind,
            ready: Arc::clone(&self.ready),
            completion,
        })
    }

    /// `completion` is called only if somebody needs it.
    pub(crate) fn deliver(
        &mut self,
        topic: TopicId,
        upto: Lsn,
        event: &SyncEvent,
        completion: impl FnOnce() -> Option<CompletionDetail>,
    ) {
        let Some(watchers) = self.topics.get_mut(&topic) else {
            return;
        };
        let completion = reports_phase(event)
            .then(completion)
            .flatten()
            .map(Arc::new);
        for watcher in watchers.iter_mut() {
            // After one skipped event, skip all until `catch_up` sends a fresh state.
            if watcher.missed > 0 || !watcher.send(upto, event.clone(), completion.clone()) {
                watcher.missed += 1;
                watcher.behind.store(true, Ordering::SeqCst);
                if watcher.has_caught_up() {
                    // The reader may have drained its queue before it could see the flag.
                    self.ready.notify_one();
                }
                self.counters.watcher_events_missed.one();
            }
        }
        watchers.retain(|watcher| !watcher.queue.is_closed());
    }

    /// Sends `Lagged` and the current state to lagging watchers that have room again.
    pub(crate) fn catch_up(
        &mut self,
        state: impl Fn(TopicId) -> Option<(TopicState, CompletionDetail)>,
    ) {
        for (topic, watchers) in &mut self.topics {
            for watcher in watchers.iter_mut().filter(|watcher| watcher.missed > 0) {
                if !watcher.has_caught_up() {
                    continue;
                }
                let Some((state, completion)) = state(*topic) else {
                    continue;
                };
                let lagged = SyncEvent::Lagged {
                    missed: watcher.missed,
                };
                let sent = watcher.send(state.upto, lagged, None)
                    && watcher.send_state(state, Arc::new(completion));
                if sent {
                    watcher.missed = 0;
                    watcher.behind.store(false, Ordering::SeqCst);
                }
            }
        }
    }

    /// Ends the topic's streams.
    pub(crate) fn remove(&mut self, topic: TopicId) {
        self.topics.remove(&topic);
    }
}

const fn reports_phase(event: &SyncEvent) -> bool {
    matches!(
        event,
        SyncEvent::State(_)
            | SyncEvent::HistorySynced(_)
            | SyncEvent::HistorySyncFailed { .. }
            | SyncEvent::Behind { .. }
            | SyncEvent::CaughtUp { .. }
            | SyncEvent::Diverged { .. }
    )
}

#[cfg(test)]
mod tests {
    use osier_core::{Coverage, Forks, Role, StateHash, testing::topic};
    use osier_status::TopicPhase;
    use osier_sync::Rule;

    use super::*;

    fn state(entries: u64) -> TopicState {
        TopicState {
            buckets: Vec::new(),
            phase: TopicPhase::Syncing,
            role: Role::Peer,
            rule: Rule::default(),
            entries,
            authors: 0,
            holes: 0,
            state_hash: StateHash::empty(),
            coverage: Coverage::Complete,
            synced: None,
            providers: Vec::new(),
            waiting: Vec::new(),
            search_ms: None,
            behind: None,
            camps: Vec::new(),
            upto: Lsn::new(entries),
            has_everything: false,
            declared: None,
            forks: Forks::default(),
        }
    }

    /// `CMP-215`.
    #[test]
    fn a_slow_watcher_is_told_how_many_it_missed_and_then_the_state() {
        let mut watchers = Watchers::new(SharedCounters::default());
        let mut events = watchers
            .add(topic(), state(0), CompletionDetail::default())
            .unwrap();
        let caught_up = SyncEvent::CaughtUp {
            state_hash: StateHash::empty(),
        };
        for _ in 0..WATCHER_EVENTS_MAX + 9 {
            watchers.deliver(topic(), Lsn::START, &caught_up, || None);
        }
        watchers.catch_up(|_| Some((state(7), CompletionDetail::default())));
        for _ in 0..WATCHER_EVENTS_MAX {
            assert!(!matches!(
                events.events.try_recv().unwrap().event,
                SyncEvent::Lagged { .. }
            ));
        }
        assert!(
            events.events.try_recv().is_err(),
            "nothing before it has caught up"
        );
        watchers.catch_up(|_| Some((state(7), CompletionDetail::default())));
        assert_eq!(
            events.events.try_recv().unwrap().event,
            SyncEvent::Lagged { missed: 10 }
        );
        let Queued {
            upto, event: last, ..
        } = *events.events.try_recv().unwrap();
        let summed_up = SyncEvent::State(Box::new(state(7)));
        assert_eq!((upto, last), (Lsn::new(7), summed_up));
        watchers.deliver(topic(), Lsn::START, &caught_up, || None);
        assert_eq!(events.events.try_recv().unwrap().event, caught_up);
    }
}

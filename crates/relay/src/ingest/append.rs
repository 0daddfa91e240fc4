//! Packs admitted events into as few entries as possible and publishes them under the node's key.
//! `OK` is sent only once they are durable (`NOS-32`).

use std::{
    collections::{BTreeMap, VecDeque},
    panic::AssertUnwindSafe,
    sync::Arc,
};

use futures_util::FutureExt;
use osier::{Fault, Kind, TopicId};
use osier_eventdb::{Admission, EventIndex};
use osier_nostr::{Event, EventId, Prefix, Published, Reason, bodies};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::budget::IngestPermit;
use crate::{
    admission::BatchAdmission,
    clock::Clock,
    limit,
    peer::{ConnectionEvent, Peer},
    propagate,
    scan::index_failure,
    target::Target,
};

#[derive(Debug, Default)]
pub(crate) struct PendingQueue {
    queue: Mutex<VecDeque<Pending>>,
    notify: Notify,
}

/// A verified event awaiting its `OK`. Dropping it answers with an error.
#[derive(Debug)]
pub(super) struct Pending {
    peer: Arc<Peer>,
    event: Event,
    answered: bool,
    _permit: IngestPermit,
}

/// Group commit: events that arrive during one write form the next batch.
#[derive(Debug)]
pub(crate) struct Appender {
    pub(crate) waiting: Arc<PendingQueue>,
    pub(crate) index: EventIndex,
    pub(crate) target: watch::Receiver<Target>,
    pub(crate) clock: Clock,
}

/// New events by topic, each with its duplicates from the same batch.
type NewEvents = BTreeMap<TopicId, Vec<(Pending, Vec<Pending>)>>;

impl PendingQueue {
    pub(super) fn push(&self, peer: &Arc<Peer>, event: Event, permit: IngestPermit) {
        self.enqueue(Pending {
            peer: Arc::clone(peer),
            event,
            answered: false,
            _permit: permit,
        });
    }

    pub(super) fn enqueue(&self, pending: Pending) {
        self.queue.lock().push_back(pending);
        self.notify.notify_one();
    }

    /// Waits for the next batch. `last` is the size of the one before.
    pub(super) async fn take(&self, last: usize) -> Vec<Pending> {
        loop {
            let batch = self.take_now(last);
            if !batch.is_empty() {
                return batch;
            }
            self.notify.notified().await;
        }
    }

    fn take_now(&self, last: usize) -> Vec<Pending> {
        let mut queue = self.queue.lock();
        // Clients send more once they have their `OK`s. With two even batches in turn, one is
        // verified while the other is written. One large batch would leave the verifiers idle.
        let even = usize::midpoint(last, queue.len());
        let mut bytes = 0;
        let fits = queue
            .iter()
            .take(even.clamp(limit::APPEND_EVENTS_UNSPLIT, limit::APPEND_EVENTS_MAX))
            .take_while(|pending| {
                bytes += pending.event.json().len();
                bytes <= limit::APPEND_BYTES_MAX
            });
        let count = fits.count().max(1).min(queue.len());
        let batch = queue.drain(..count).collect();
        if queue.is_empty() {
            *queue = VecDeque::new();
        }
        batch
    }
}

impl Appender {
    pub(crate) async fn run(self) {
        let mut last = 0;
        loop {
            let batch = self.waiting.take(last).await;
            last = batch.len();
            // A panic must not stop later batches.
            let _ = AssertUnwindSafe(self.append(batch)).catch_unwind().await;
        }
    }

    async fn append(&self, batch: Vec<Pending>) {
        // Moving the other tasks to another thread costs more than looking up one event.
        let fresh = match batch.len() {
            1 => self.admit_batch(batch),
            _ => tokio::task::block_in_place(|| self.admit_batch(batch)),
        };
        for (topic, events) in fresh {
            self.write(topic, events).await;
        }
    }

    /// Answers duplicates and hidden events, and returns the rest.
    fn admit_batch(&self, batch: Vec<Pending>) -> NewEvents {
        let mut admission = match BatchAdmission::new(&self.index, self.clock.now().wall) {
            Ok(admission) => admission,
            Err(error) => {
                let reason = index_failure(&error);
                for pending in batch {
                    pending.answer(Published::Refused(reason.clone()));
                }
                return NewEvents::new();
            }
        };
        let mut fresh = NewEvents::new();
        let mut positions: BTreeMap<EventId, (TopicId, usize)> = BTreeMap::new();
        for pending in batch {
            let id = pending.event.id();
            if let Some((topic, at)) = positions.get(&id) {
                fresh.entry(*topic).or_default()[*at].1.push(pending);
                continue;
            }
            match admission.admit(&pending.event).map(Admission::answer) {
                Ok(None) => {
                    let Some(topic) = self.target.borrow().of(&pending.event) else {
                        pending.answer(Published::Refused(no_topic()));
                        continue;
                    };
                    let events = fresh.entry(topic).or_default();
                    positions.insert(id, (topic, events.len()));
                    events.push((pending, Vec::new()));
                }
                Ok(Some(answer)) => pending.answer(answer),
                Err(error) => pending.answer(Published::Refused(index_failure(&error))),
            }
        }
        fresh
    }

    async fn copy_removals(&self, events: &[(Pending, Vec<Pending>)]) {
        let events = events.iter().map(|(first, _)| &first.event);
        let removals: Vec<Event> = events
            .filter(|it| it.kind().is_removal())
            .cloned()
            .collect();
        if removals.is_empty() {
            return;
        }
        let target = self.target.borrow().clone();
        propagate::to_routes(&self.index, &target, &removals).await;
    }

    async fn write(&self, topic: TopicId, events: Vec<(Pending, Vec<Pending>)>) {
        for (first, _) in &events {
            self.index.db().mark_verified(&first.event);
        }
        let entries = bodies(events.iter().map(|(first, _)| &first.event));
        let known = self.target.borrow().topic(topic).cloned();
        let written = match known {
            Some(topic) => topic.publish_entries(Kind::NOSTR, entries).await,
            None => Err(osier::Error::UnknownTopic(topic)),
        };
        if written.is_ok() {
            self.copy_removals(&events).await;
        }
        let outcome = match &written {
            Ok(_) => Published::Stored,
            Err(error) => Published::Refused(refusal(error)),
        };
        for (first, duplicates) in events {
            first.answer(outcome.clone());
            for duplicate in duplicates {
                duplicate.answer(match &outcome {
                    Published::Stored => Published::Duplicate,
                    other => other.clone(),
                });
            }
        }
    }
}

impl Pending {
    pub(super) fn event(&self) -> &Event {
        &self.event
    }

    pub(super) fn answer(mut self, outcome: Published) {
        self.post(outcome);
    }

    fn post(&mut self, outcome: Published) {
        self.answered = true;
        let id = self.event.id();
        self.peer.post(ConnectionEvent::Published { id, outcome });
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        if !self.answered {
            let message = "the relay failed at this event, or stops; try again";
            self.post(Published::Refused(Reason::new(Prefix::Error, message)));
        }
    }
}

pub(crate) fn no_topic() -> Reason {
    let message = "no topic takes this event: the relay's operator has to choose one";
    Reason::new(Prefix::Blocked, message)
}

/// Logs a storage error and returns the reason to give the client.
pub(super) fn refusal(error: &osier::Error) -> Reason {
    if error.fault() == Fault::Busy {
        let message = "too much waits to be stored; try again";
        return Reason::new(Prefix::RateLimited, message);
    }
    tracing::error!(%error, "events cannot be stored");
    Reason::new(
        Prefix::Error,
        "the relay cannot store events now; try again",
    )
}

#[cfg(test)]
mod tests {
    use osier_nostr::{ConnectionId, nip::nip17::Viewer, testing};

    use super::*;
    use crate::ingest::budget::IngestBudget;

    /// NOS-40: without an `OK` the client would wait forever, and its input would end up paused.
    #[test]
    fn an_event_that_is_lost_is_answered() {
        let peer = Arc::new(Peer::new(ConnectionId(1), Viewer::default(), 0));
        let budget = Arc::new(IngestBudget::new(9, 9));
        let waiting = PendingQueue::default();
        for n in 1..3 {
            let permit = budget.reserve(&peer, 1);
            waiting.push(&peer, testing::note(1, n, ""), permit);
        }
        let mut batch = waiting.take_now(0).into_iter();
        batch.next().unwrap().answer(Published::Stored);
        drop(batch);
        let said: Vec<_> = peer.take_events().into_iter().collect();
        match &said[..] {
            [
                ConnectionEvent::Published {
                    outcome: Published::Stored,
                    ..
                },
                ConnectionEvent::Published {
                    outcome: Published::Refused(reason),
                    ..
                },
            ] => assert_eq!(reason.prefix(), Some(Prefix::Error)),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_closed_loop_of_clients_settles_into_two_even_batches() {
        let peer = Arc::new(Peer::new(ConnectionId(1), Viewer::default(), 0));
        let (budget, waiting) = (Arc::new(IngestBudget::new(9, 9)), PendingQueue::default());
        let event = testing::note(1, 1, "");
        let send = |count| {
            (0..count).for_each(|_| waiting.push(&peer, event.clone(), budget.reserve(&peer, 1)));
        };
        send(3_900);
        let mut last = 100;
        for _ in 0..3 {
            let size = waiting.take_now(last).len();
            assert_eq!(size, 2_000);
            send(std::mem::replace(&mut last, size));
        }
    }
}

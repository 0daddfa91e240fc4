//! Packs admitted events into as few entries as possible and publishes them under the node's key.
//! `OK` is sent only once they are durable (`NOS-32`).

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    panic::AssertUnwindSafe,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use futures_util::FutureExt;
use osier::TopicId;
use osier_nostr::{ConnectionId, Event, Prefix, Published, Reason, nip::nip09};
use osier_nostr_db::{Admission, EventIndex};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::{budget::IngestPermit, refusal::removal_too_large};
use crate::{
    clock::Clock,
    ingest::{
        admission::BatchAdmission,
        refusal::{Cause, Refused, refusal},
        target::Target,
    },
    limit,
    query::scan::index_failure,
    server::connection_handle::{ConnectionEvent, ConnectionHandle},
};

#[derive(Debug, Default)]
pub(crate) struct PendingQueue {
    queue: Mutex<VecDeque<Pending>>,
    /// The size of the last batch.
    last: AtomicUsize,
    notify: Notify,
}

/// A verified event awaiting its `OK`. Dropping it answers with an error.
#[derive(Debug)]
pub(super) struct Pending {
    handle: Arc<ConnectionHandle>,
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
    pub(crate) refused: watch::Sender<Option<Refused>>,
}

/// New events by topic. One that came twice is listed twice: neither copy is stored yet.
type NewEvents = BTreeMap<TopicId, Vec<Pending>>;

impl PendingQueue {
    pub(super) fn push(&self, handle: &Arc<ConnectionHandle>, event: Event, permit: IngestPermit) {
        self.enqueue(Pending {
            handle: Arc::clone(handle),
            event,
            answered: false,
            _permit: permit,
        });
    }

    pub(super) fn enqueue(&self, pending: Pending) {
        self.queue.lock().push_back(pending);
        self.notify.notify_one();
    }

    /// Waits for the next batch.
    pub(super) async fn take(&self) -> Vec<Pending> {
        loop {
            let batch = self.take_now();
            if !batch.is_empty() {
                return batch;
            }
            // No wakeup is lost: if an event arrived after the check, `notify_one` left a permit.
            self.notify.notified().await;
        }
    }

    fn take_now(&self) -> Vec<Pending> {
        let mut queue = self.queue.lock();
        // Clients send more once they have their `OK`s. With two even batches in turn, one is
        // verified while the other is written. One large batch would leave the verifiers idle.
        let even = usize::midpoint(self.last.load(Ordering::Relaxed), queue.len());
        let mut bytes = 0;
        let fits = queue
            .iter()
            .take(even.clamp(limit::APPEND_EVENTS_UNSPLIT, limit::APPEND_EVENTS_MAX))
            .take_while(|pending| {
                bytes += pending.event.json().len();
                bytes <= limit::APPEND_BYTES_MAX
            });
        // At least one event, so that the queue always advances.
        let count = fits.count().max(1).min(queue.len());
        self.last.store(count, Ordering::Relaxed);
        let batch = queue.drain(..count).collect();
        // Give back the memory of a burst.
        if queue.is_empty() {
            *queue = VecDeque::new();
        }
        batch
    }
}

impl Appender {
    pub(crate) async fn run(self) {
        loop {
            // There is no timer, so a lone event is written at once. Batches run one at a time, so
            // the admission of each sees what the earlier ones stored.
            let batch = self.waiting.take().await;
            // A panic must not stop later batches.
            let _ = AssertUnwindSafe(self.append(batch)).catch_unwind().await;
        }
    }

    async fn append(&self, batch: Vec<Pending>) {
        let target = self.target.borrow().clone();
        // Moving the other tasks to another thread costs more than looking up one event.
        let fresh = match batch.len() {
            1 => self.admit_batch(&target, batch),
            _ => tokio::task::block_in_place(|| self.admit_batch(&target, batch)),
        };
        for (topic, events) in fresh {
            self.write(&target, topic, events).await;
        }
    }

    /// Answers duplicates and hidden events, and returns the rest.
    fn admit_batch(&self, target: &Target, batch: Vec<Pending>) -> NewEvents {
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
        for pending in batch {
            let event = &pending.event;
            // First, or a deletion that is refused would still count against its target.
            let Some(topic) = target.of(event) else {
                pending.answer(Published::Refused(no_topic()));
                continue;
            };
            // A second copy in this batch must not get `duplicate:` yet. The client would take the
            // event for stored, and the write can still fail. So it waits with the first.
            let answer = if admission.has_admitted(&event.id()) {
                Ok(None)
            } else if let Some(refusal) = admission.refusal(topic, event).transpose() {
                refusal.map(|reason| Some(Published::Refused(reason)))
            } else {
                admission.admit(event).map(Admission::answer)
            };
            match answer {
                Ok(None) => fresh.entry(topic).or_default().push(pending),
                Ok(Some(answer)) => pending.answer(answer),
                Err(error) => pending.answer(Published::Refused(index_failure(&error))),
            }
        }
        fresh
    }

    async fn write(&self, target: &Target, topic: TopicId, mut batch: Vec<Pending>) {
        let written = self.store(target, topic, &batch).await;
        if let Err(error) = &written {
            if let Some(refused) = Refused::new(topic, error) {
                self.refused.send_replace(Some(refused));
            }
            // There is room left for removals, in entries of their own.
            let may_fit = |pending: &mut Pending| {
                Cause::of(error).is_lack_of_room() && nip09::is_exempt_removal(&pending.event)
            };
            let removals: Vec<Pending> = batch.extract_if(.., may_fit).collect();
            let is_too_large = |pending: &mut Pending| {
                Cause::of(error).is_lack_of_room() && pending.event.kind().is_removal()
            };
            for pending in batch.extract_if(.., is_too_large) {
                pending.answer(Published::Refused(removal_too_large()));
            }
            if !removals.is_empty() {
                let written = self.store(target, topic, &removals).await;
                answer_all(removals, &written);
            }
        }
        answer_all(batch, &written);
    }

    /// Returns once the events are durable. No `OK true` for them may precede that.
    async fn store(&self, target: &Target, topic: TopicId, batch: &[Pending]) -> osier::Result<()> {
        let mut seen = BTreeSet::new();
        let events = batch.iter().map(Pending::event);
        let events: Vec<_> = events.filter(|event| seen.insert(event.id())).collect();
        target.store(&self.index, topic, &events).await
    }
}

impl Pending {
    pub(super) fn event(&self) -> &Event {
        &self.event
    }

    pub(super) fn connection(&self) -> ConnectionId {
        self.handle.id
    }

    pub(super) fn answer(mut self, outcome: Published) {
        self.post(outcome);
    }

    fn post(&mut self, outcome: Published) {
        self.answered = true;
        let id = self.event.id();
        self.handle.post(ConnectionEvent::Published { id, outcome });
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        // The batch panicked, or the relay is stopping. The event may or may not be stored, and a
        // retry is safe either way.
        if !self.answered {
            let message = "could not store the event; try again";
            self.post(Published::Refused(Reason::new(Prefix::Error, message)));
        }
    }
}

fn answer_all(batch: Vec<Pending>, written: &osier::Result<()>) {
    let refusal = written.as_ref().err().map(refusal);
    let mut seen = BTreeSet::new();
    for pending in batch {
        let is_first = seen.insert(pending.event.id());
        pending.answer(match &refusal {
            Some(reason) => Published::Refused(reason.clone()),
            None if is_first => Published::Stored,
            None => Published::Duplicate,
        });
    }
}

pub(crate) fn no_topic() -> Reason {
    let message = "no topic is configured for this event; ask the relay's operator";
    Reason::new(Prefix::Blocked, message)
}

#[cfg(test)]
mod tests {
    use osier_nostr::{nip::nip17::Viewer, testing};

    use super::*;
    use crate::{ingest::budget::IngestBudget, testing::Fixture};

    /// NOS-32: without an `OK` the client would wait forever, and its input would end up paused.
    #[test]
    fn a_dropped_event_gets_an_error() {
        let handle = Arc::new(ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0));
        let budget = Arc::new(IngestBudget::new(9, 9));
        let waiting = PendingQueue::default();
        for n in 1..3 {
            let permit = budget.reserve(&handle, 1);
            waiting.push(&handle, testing::note(1, n, ""), permit);
        }
        let mut batch = waiting.take_now().into_iter();
        batch.next().unwrap().answer(Published::Stored);
        drop(batch);
        let said: Vec<_> = handle.take_events().into_iter().collect();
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

    /// NOS-32: `OK true` must not be given for a duplicate of an event that was refused.
    #[tokio::test(flavor = "multi_thread")]
    async fn copies_in_one_batch_succeed_or_fail_together() {
        let fixture = Fixture::with_notes(0).await;
        let handle = Arc::new(ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0));
        let budget = Arc::new(IngestBudget::new(9, 9));
        let refused = || Published::Refused(no_topic());
        for (target, expected) in [
            (Target::default(), [refused(), refused()]),
            (fixture.target(), [Published::Stored, Published::Duplicate]),
        ] {
            let appender = Appender {
                refused: watch::Sender::default(),
                waiting: Arc::default(),
                index: fixture.index.clone(),
                target: watch::channel(target).1,
                clock: fixture.clock,
            };
            for _ in 0..2 {
                let permit = budget.reserve(&handle, 1);
                appender
                    .waiting
                    .push(&handle, testing::note(1, 1, ""), permit);
            }
            appender.append(appender.waiting.take_now()).await;
            let answers = handle.take_events().into_iter().map(|event| match event {
                ConnectionEvent::Published { outcome, .. } => outcome,
                other => panic!("{other:?}"),
            });
            assert_eq!(answers.collect::<Vec<_>>(), expected);
        }
        fixture.stop().await;
    }

    #[test]
    fn a_closed_loop_of_clients_settles_into_two_even_batches() {
        let handle = Arc::new(ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0));
        let budget = Arc::new(IngestBudget::new(9, 9));
        let waiting = PendingQueue::default();
        let event = testing::note(1, 1, "");
        let send = |count| {
            (0..count)
                .for_each(|_| waiting.push(&handle, event.clone(), budget.reserve(&handle, 1)));
        };
        send(100);
        let mut last = waiting.take_now().len();
        send(3_900);
        for _ in 0..3 {
            let size = waiting.take_now().len();
            assert_eq!(size, 2_000);
            send(std::mem::replace(&mut last, size));
        }
    }
}

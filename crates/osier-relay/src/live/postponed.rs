//! Live events that wait while they are held back (`GRP-8`).

use osier_nostr::{Event, groups::HeldBack};
use parking_lot::Mutex;

use crate::{limit, live::hub::Hub};

#[derive(Debug, Default)]
pub(crate) struct Postponed(Mutex<Waiting>);

#[derive(Debug, Default)]
struct Waiting {
    events: Vec<Event>,
    bytes: usize,
}

impl Postponed {
    pub(crate) fn push(&self, event: Event, hub: &Hub) {
        let mut waiting = self.0.lock();
        waiting.bytes += event.json().len();
        waiting.events.push(event);
        // The dropped events may have matched any subscription, so all are ended (`NOS-40`).
        if waiting.bytes > limit::POSTPONED_BYTES_MAX {
            *waiting = Waiting::default();
            hub.close_subscriptions();
        }
    }

    /// They go out without their commit: a query that began meanwhile has not shown them.
    pub(crate) fn release(&self, held_back: &HeldBack, hub: &Hub) {
        let waiting = &mut *self.0.lock();
        if waiting
            .events
            .first()
            .is_some_and(|oldest| held_back.contains(oldest))
        {
            return;
        }
        for event in waiting
            .events
            .extract_if(.., |event| !held_back.contains(event))
        {
            waiting.bytes -= event.json().len();
            hub.publish(event, None);
        }
    }
}

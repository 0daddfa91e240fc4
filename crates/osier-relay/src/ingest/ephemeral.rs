//! Delivers ephemeral events and keeps them in memory for a while (`NOS-215`).
//!
//! Events from other nodes get the same checks as a client's: signature, rate and visibility.

mod kept;

use std::{collections::BTreeSet, sync::Arc};

use osier::Kind;
use osier_nostr::{
    Event, EventId, Filter, Prefix, PublicKey, Published, Reason, RequestKey, read_ephemeral_item,
};
use osier_nostr_db::{Admission, EventIndex};
use parking_lot::Mutex;

use self::kept::Kept;
use crate::{
    access::rate_limiter::RateLimiter, clock::Clock, limit, live::hub::Hub,
    query::scan::index_failure,
};

#[derive(Debug)]
pub(crate) struct Ephemeral {
    index: EventIndex,
    hub: Arc<Hub>,
    clock: Clock,
    state: Mutex<AdmissionState>,
    /// Locked during delivery, so that a subscription gets an event either kept or live.
    kept: Mutex<Kept>,
}

#[derive(Debug)]
struct AdmissionState {
    seen: Seen,
    signers: RateLimiter<PublicKey>,
}

impl Ephemeral {
    pub(crate) fn new(index: EventIndex, hub: Arc<Hub>, clock: Clock) -> Self {
        let signers = RateLimiter::new(limit::EPHEMERAL_PER_SIGNER, limit::EPHEMERAL_SIGNERS_MAX);
        Self {
            index,
            hub,
            clock,
            kept: Mutex::default(),
            state: Mutex::new(AdmissionState {
                seen: Seen::default(),
                signers,
            }),
        }
    }

    pub(crate) fn keep_for(&self, seconds: u64) {
        self.kept.lock().lifetime_s = seconds;
    }

    /// Subscribes, and returns the kept events that came before the subscription.
    pub(crate) fn subscribe(&self, key: RequestKey, filters: &[Filter]) -> Vec<Arc<Event>> {
        let mut kept = self.kept.lock();
        self.hub.subscribe(key, filters);
        kept.events(self.clock.now().wall)
    }

    /// Whether an event of a kind that the filter names was dropped early (`NOS-61`).
    pub(crate) fn has_lost(&self, filter: &Filter) -> bool {
        let now = self.clock.now().wall;
        let kept = self.kept.lock();
        let kinds = filter.kinds().unwrap_or_default();
        kinds.iter().any(|kind| kept.has_lost(*kind, now))
    }

    /// Handles an item from another node. Invalid items are dropped, as there is no client to
    /// answer. Blocks on the index.
    pub(crate) fn receive_remote(&self, kind: Kind, item: &[u8]) {
        if kind != Kind::NOSTR || (self.hub.is_idle() && self.kept.lock().lifetime_s == 0) {
            return;
        }
        let Ok(event) = read_ephemeral_item(item) else {
            return;
        };
        // Trusting the claimed id is safe here: only verified events enter `seen`, so a forgery
        // cannot suppress a real event.
        if self.state.lock().seen.contains(&event.claimed_id()) {
            return;
        }
        let Ok(event) = event.verify() else {
            return;
        };
        match self.admit(&event) {
            None => {
                self.deliver(event);
            }
            // The other node has accepted it, so its author will not send it again.
            Some(Published::Refused(reason))
                if matches!(reason.prefix(), Some(Prefix::RateLimited | Prefix::Error)) =>
            {
                self.kept.lock().miss(&event, self.clock.now().wall);
            }
            Some(_) => {}
        }
    }

    /// Returns the answer for an event that must not be delivered.
    pub(crate) fn admit(&self, event: &Event) -> Option<Published> {
        if let Some(refusal) = self.index.lists().refusal(event) {
            return Some(Published::Refused(refusal));
        }
        let now = self.clock.now();
        {
            let mut state = self.state.lock();
            if state.seen.contains(&event.id()) {
                return Some(Published::Duplicate);
            }
            if !state.signers.take(event.pubkey(), now.instant) {
                let message = "too many ephemeral events from this key; slow down";
                let reason = Reason::new(Prefix::RateLimited, message);
                return Some(Published::Refused(reason));
            }
        }
        let admission = self
            .index
            .admission_view()
            .and_then(|view| view.admit(event, now.wall));
        match admission {
            Ok(Admission::Hidden(hidden)) => Some(Published::Refused(hidden.reason())),
            Ok(Admission::New | Admission::Duplicate) => None,
            Err(error) => Some(Published::Refused(index_failure(&error))),
        }
    }

    /// Returns the number of subscriptions reached, or `None` if another copy got there first.
    /// Keeping the event counts as one, since it may still reach somebody.
    pub(crate) fn deliver(&self, event: Event) -> Option<usize> {
        let is_new = self.state.lock().seen.insert(event.id());
        is_new.then(|| {
            let mut kept = self.kept.lock();
            let is_kept = kept.insert(&event, self.clock.now().wall);
            self.hub.publish(event, None) + usize::from(is_kept)
        })
    }

    /// Allows a retry of an event that reached nobody.
    pub(crate) fn forget(&self, id: &EventId) {
        self.state.lock().seen.forget(id);
    }
}

/// Recently seen ids, in two generations to bound memory.
#[derive(Debug, Default)]
struct Seen {
    young: BTreeSet<EventId>,
    old: BTreeSet<EventId>,
}

impl Seen {
    fn contains(&self, id: &EventId) -> bool {
        self.young.contains(id) || self.old.contains(id)
    }

    /// Returns whether the id is new.
    fn insert(&mut self, id: EventId) -> bool {
        if self.contains(&id) {
            return false;
        }
        if self.young.len() >= limit::EPHEMERAL_SEEN_MAX / 2 {
            self.old = std::mem::take(&mut self.young);
        }
        self.young.insert(id)
    }

    fn forget(&mut self, id: &EventId) {
        self.young.remove(id);
        self.old.remove(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Fixture;

    /// NOS-215: of two copies admitted concurrently, one is delivered.
    #[tokio::test(flavor = "multi_thread")]
    async fn an_ephemeral_event_is_delivered_once() {
        let fixture = Fixture::with_notes(0).await;
        let hub = Arc::new(Hub::new(1));
        let ephemeral = Ephemeral::new(fixture.index.clone(), hub, fixture.clock);
        let event = osier_nostr::testing::event(1, 1, 20_001, &[], "");
        assert!(ephemeral.admit(&event).is_none() && ephemeral.admit(&event).is_none());
        assert_eq!(ephemeral.deliver(event.clone()), Some(0));
        assert_eq!(ephemeral.deliver(event.clone()), None);
        assert_eq!(ephemeral.admit(&event), Some(Published::Duplicate));
        drop(ephemeral);
        fixture.stop().await;
    }

    #[test]
    fn only_recent_ids_are_remembered() {
        let mut seen = Seen::default();
        let id = |n: u32| {
            let mut bytes = [0; 32];
            bytes[..4].copy_from_slice(&n.to_be_bytes());
            EventId::from_bytes(bytes)
        };
        let most = u32::try_from(limit::EPHEMERAL_SEEN_MAX).unwrap();
        for n in 0..most * 2 {
            assert!(seen.insert(id(n)) && !seen.insert(id(n)));
            assert!(seen.contains(&id(n)) && seen.contains(&id(n.saturating_sub(most / 2))));
            assert!(seen.young.len() + seen.old.len() <= limit::EPHEMERAL_SEEN_MAX);
        }
        assert!(!seen.contains(&id(0)));
        seen.forget(&id(most));
        assert!(!seen.contains(&id(most)));
    }
}

//! The latest ephemeral events, bounded in age, number and size (`ACC-5`).

use std::{
    collections::{BTreeMap, VecDeque, btree_map::Entry},
    sync::Arc,
};

use osier_nostr::{Event, EventKind, PublicKey, Seconds, nip::nip43};

use crate::limit;

#[derive(Debug, Default)]
pub(super) struct Kept {
    pub(super) lifetime_s: u64,
    /// In order of arrival, with its time.
    events: VecDeque<(Seconds, Arc<Event>)>,
    bytes: usize,
    bytes_by_signer: BTreeMap<PublicKey, usize>,
    /// For each kind, the latest arrival of an event that was dropped early. There are 10,000
    /// ephemeral kinds.
    lost: BTreeMap<EventKind, Seconds>,
}

impl Kept {
    /// Returns whether the event is kept.
    pub(super) fn insert(&mut self, event: &Event, now: Seconds) -> bool {
        if !self.should_keep(event, now) {
            return false;
        }
        self.evict(now);
        let own = self.bytes_by_signer.entry(event.pubkey()).or_default();
        if *own >= limit::EPHEMERAL_KEPT_BYTES_PER_SIGNER_MAX {
            self.miss(event, now);
            return false;
        }
        *own += event.json().len();
        self.bytes += event.json().len();
        self.events.push_back((now, Arc::new(event.clone())));
        self.evict(now);
        true
    }

    pub(super) fn events(&mut self, now: Seconds) -> Vec<Arc<Event>> {
        self.evict(now);
        self.events
            .iter()
            .map(|(_, event)| Arc::clone(event))
            .collect()
    }

    /// Notes an event that arrived and cannot be kept.
    pub(super) fn miss(&mut self, event: &Event, now: Seconds) {
        if self.should_keep(event, now) {
            self.lost.insert(event.kind(), now);
        }
    }

    /// Whether an event of this kind would still be kept, if there had been room.
    pub(super) fn has_lost(&self, kind: EventKind, now: Seconds) -> bool {
        let arrived = self.lost.get(&kind);
        arrived.is_some_and(|arrived| arrived.after(self.lifetime_s) > now)
    }

    fn should_keep(&self, event: &Event, now: Seconds) -> bool {
        let is_fresh = event.created_at().min(now).after(self.lifetime_s) > now;
        // A request to join carries an invite code, which another node may honour.
        is_fresh && event.kind() != nip43::JOIN
    }

    fn evict(&mut self, now: Seconds) {
        while let Some((arrived, event)) = self.events.front()
            && (arrived.after(self.lifetime_s) <= now
                || self.events.len() > limit::EPHEMERAL_KEPT_MAX
                || self.bytes > limit::EPHEMERAL_KEPT_BYTES_MAX)
        {
            if arrived.after(self.lifetime_s) > now {
                let latest = self.lost.entry(event.kind()).or_insert(*arrived);
                *latest = (*latest).max(*arrived);
            }
            self.bytes -= event.json().len();
            if let Entry::Occupied(mut own) = self.bytes_by_signer.entry(event.pubkey()) {
                *own.get_mut() -= event.json().len();
                if *own.get() == 0 {
                    own.remove();
                }
            }
            self.events.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use osier_nostr::testing;

    use super::*;

    /// NOS-61.
    #[test]
    fn an_event_that_is_dropped_early_counts_as_lost_for_its_lifetime() {
        let mut kept = Kept {
            lifetime_s: 300,
            ..Kept::default()
        };
        let at = |seconds| Seconds::ZERO.after(seconds);
        let request = testing::event(1, 0, 24_133, &[], "");
        let typing = testing::event(2, 10, 20_001, &[], "");
        let large = testing::event(3, 320, 20_002, &[], &"x".repeat(100_000));
        assert!(kept.insert(&request, at(0)));
        assert!(kept.insert(&typing, at(10)));
        assert!(!kept.has_lost(request.kind(), at(10)));

        // The oldest is pushed out.
        for signer in 4..8 {
            let event = testing::event(signer, 10, 20_003, &[], "");
            while kept.events.len() < limit::EPHEMERAL_KEPT_MAX && kept.insert(&event, at(10)) {}
        }
        assert!(kept.insert(&typing, at(10)));
        assert!(kept.has_lost(request.kind(), at(299)));
        assert!(!kept.has_lost(request.kind(), at(300)));
        assert!(!kept.has_lost(typing.kind(), at(10)));

        // Expiry is no loss, but a signer's full share is.
        assert!(kept.events(at(310)).is_empty());
        assert!(!kept.has_lost(typing.kind(), at(310)));
        assert!((0..20).any(|_| !kept.insert(&large, at(320))));
        assert!(kept.has_lost(large.kind(), at(619)));
    }

    /// ACC-5.
    #[test]
    fn events_are_bounded_in_age_number_and_size() {
        let mut kept = Kept {
            lifetime_s: 300,
            ..Kept::default()
        };
        let at = |seconds| Seconds::ZERO.after(seconds);
        let signed = |content: &str| -> Vec<_> {
            (1..=20)
                .map(|n| testing::event(n, 0, 24_133, &[], content))
                .collect()
        };
        let small = signed("");
        assert!(!kept.insert(&small[0], at(300)));
        assert!(
            small
                .iter()
                .cycle()
                .take(9_000)
                .all(|event| kept.insert(event, at(0)))
        );
        assert_eq!(kept.events(at(299)).len(), limit::EPHEMERAL_KEPT_MAX);
        assert!(kept.events(at(300)).is_empty() && kept.bytes_by_signer.is_empty());
        let large = signed(&"x".repeat(100_000));
        for event in &large {
            assert_eq!((0..20).filter(|_| kept.insert(event, at(0))).count(), 11);
        }
        assert_eq!(
            kept.events.len(),
            limit::EPHEMERAL_KEPT_BYTES_MAX / large[0].json().len()
        );
    }
}

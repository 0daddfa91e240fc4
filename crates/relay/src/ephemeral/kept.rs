//! The latest ephemeral events, bounded in age, number and size (`ACC-5`).

use std::{collections::VecDeque, sync::Arc};

use osier_nostr::{Event, Seconds, nip::nip43};

use crate::limit;

#[derive(Debug, Default)]
pub(super) struct Kept {
    pub(super) lifetime_s: u64,
    /// In order of arrival, with its time.
    events: VecDeque<(Seconds, Arc<Event>)>,
    bytes: usize,
}

impl Kept {
    /// Returns whether the event is kept.
    pub(super) fn insert(&mut self, event: &Event, now: Seconds) -> bool {
        let is_fresh = event.created_at().min(now).after(self.lifetime_s) > now;
        // A request to join carries an invite code, which another node may honour.
        if !is_fresh || event.kind() == nip43::JOIN {
            return false;
        }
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

    fn evict(&mut self, now: Seconds) {
        while let Some((arrived, event)) = self.events.front()
            && (arrived.after(self.lifetime_s) <= now
                || self.events.len() > limit::EPHEMERAL_KEPT_MAX
                || self.bytes > limit::EPHEMERAL_KEPT_BYTES_MAX)
        {
            self.bytes -= event.json().len();
            self.events.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use osier_nostr::testing;

    use super::*;

    /// ACC-5.
    #[test]
    fn events_are_bounded_in_age_number_and_size() {
        let mut kept = Kept {
            lifetime_s: 300,
            ..Kept::default()
        };
        let at = |seconds| Seconds::ZERO.after(seconds);
        let small = testing::event(1, 0, 24_133, &[], "");
        assert!(!kept.insert(&small, at(300)));
        assert!((0..=limit::EPHEMERAL_KEPT_MAX).all(|_| kept.insert(&small, at(0))));
        assert_eq!(kept.events(at(299)).len(), limit::EPHEMERAL_KEPT_MAX);
        assert_eq!((kept.events(at(300)).len(), kept.bytes), (0, 0));
        let large = testing::event(1, 300, 24_133, &[], &"x".repeat(100_000));
        assert!((0..200).all(|_| kept.insert(&large, at(300))));
        assert_eq!(
            kept.events.len(),
            limit::EPHEMERAL_KEPT_BYTES_MAX / large.json().len()
        );
    }
}

//! Parses and verifies entry items (`NOS-1`). Every node does this for itself.

use bytes::Bytes;
use osier_nostr::{Event, EventId, UnverifiedEvent, read_item};
use osier_store::ItemLocation;

use crate::{cache::EventCache, limit};

/// A verified event and its log position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LoggedEvent {
    pub(crate) event: Event,
    pub(crate) position: ItemLocation,
}

#[derive(Debug)]
pub(crate) struct Verifier {
    /// Events that this node has verified and that have not reached the log yet.
    pub(crate) vouched: EventCache,
}

impl Verifier {
    pub(crate) fn new() -> Self {
        Self {
            vouched: EventCache::new(limit::VOUCHED_BYTES_MAX),
        }
    }

    /// The valid events among `items`, in order. Skips verification for bytes that are already
    /// verified, and spreads large batches over all cores.
    pub(crate) fn events(
        &self,
        known: Option<&EventCache>,
        items: Vec<(ItemLocation, Bytes)>,
    ) -> Vec<LoggedEvent> {
        let mut found: Vec<Option<Event>> = items
            .iter()
            .map(|(_, item)| self.known(known, item))
            .collect();
        let unverified: Vec<Unverified<'_>> = found
            .iter_mut()
            .zip(&items)
            .filter(|(event, _)| event.is_none())
            .map(|(event, (_, item))| (event, item))
            .collect();
        verify_in_parallel(unverified);
        for event in found.iter().flatten() {
            self.vouched.take(&event.id());
        }
        let positions = items.into_iter().map(|(position, _)| position);
        let batch = positions
            .zip(found)
            .filter_map(|(position, event)| event.map(|event| LoggedEvent { event, position }));
        batch.collect()
    }

    fn known(&self, known: Option<&EventCache>, item: &Bytes) -> Option<Event> {
        let id = claimed_id(item)?;
        let same =
            |event: &Event| event.json().as_bytes() == &**item && !event.kind().is_ephemeral();
        let vouched = self.vouched.get(&id).filter(same);
        vouched.or_else(|| known?.get(&id).filter(same))
    }
}

/// An item, and the place for its event if it is valid.
type Unverified<'a> = (&'a mut Option<Event>, &'a Bytes);

fn verify_in_parallel(mut items: Vec<Unverified<'_>>) {
    if items.len() < limit::PARALLEL_ITEMS_MIN {
        return verify(&mut items);
    }
    // This reads system files, so small batches avoid it.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let share = items.len().div_ceil(cores);
    std::thread::scope(|scope| {
        for part in items.chunks_mut(share) {
            scope.spawn(|| verify(part));
        }
    });
}

fn verify(items: &mut [Unverified<'_>]) {
    let (places, events): (Vec<_>, Vec<_>) = items
        .iter_mut()
        .filter_map(|(place, item)| Some((place, read_item(item).ok()?)))
        .unzip();
    for (place, outcome) in places.into_iter().zip(UnverifiedEvent::verify_all(&events)) {
        **place = outcome.ok();
    }
}

/// Reads the id without parsing: it comes first in canonical JSON.
fn claimed_id(item: &[u8]) -> Option<EventId> {
    let hex = item.strip_prefix(b"{\"id\":\"")?.get(..64)?;
    EventId::from_hex(std::str::from_utf8(hex).ok()?)
}

#[cfg(test)]
mod tests {
    use osier_nostr::testing;
    use osier_store::{Lsn, TopicNo};

    use super::*;

    fn positions(items: Vec<Bytes>) -> Vec<(ItemLocation, Bytes)> {
        let position = |(n, item)| {
            let item_no = u16::try_from(n).unwrap();
            let (topic, lsn) = (TopicNo::new(1), Lsn::new(1));
            (
                ItemLocation {
                    topic,
                    lsn,
                    item: item_no,
                },
                item,
            )
        };
        items.into_iter().enumerate().map(position).collect()
    }

    /// NOS-1: a vouched event is taken as it is; its id with other bytes is not.
    #[test]
    fn only_what_is_verified_is_an_event() {
        let (verifier, known) = (Verifier::new(), EventCache::new(1 << 16));
        let signed = testing::note(1, 1, "signed");
        let unsigned = testing::draft(1, 1, &[], "unsigned").unsigned(&testing::pubkey(1));
        let vouched = testing::draft(1, 1, &[], "vouched").unsigned(&testing::pubkey(1));
        verifier.vouched.insert(&vouched);
        // The same id, another signature.
        let mut changed = vouched.json().to_owned().into_bytes();
        let last = changed.len() - 3;
        changed[last] = b'1';
        let items = vec![
            signed.to_bytes(),
            unsigned.to_bytes(),
            vouched.to_bytes(),
            Bytes::from_static(b"{}"),
            Bytes::from(changed),
        ];
        let found = verifier.events(Some(&known), positions(items));
        let found: Vec<(u16, Event)> = found
            .into_iter()
            .map(|it| (it.position.item, it.event))
            .collect();
        assert_eq!(found, [(0, signed), (2, vouched.clone())]);
        let again = verifier.events(Some(&known), positions(vec![vouched.to_bytes()]));
        assert_eq!(again, [], "it was vouched for once");
    }

    #[test]
    fn many_are_verified_like_one() {
        let (verifier, known) = (Verifier::new(), EventCache::new(1 << 16));
        let events: Vec<Event> = (0..200).map(|n| testing::note(1, n, "")).collect();
        let found = verifier.events(
            Some(&known),
            positions(events.iter().map(Event::to_bytes).collect()),
        );
        assert!(found.into_iter().map(|it| it.event).eq(events));
    }
}

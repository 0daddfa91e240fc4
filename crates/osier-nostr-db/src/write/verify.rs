//! Parses and verifies entry items (`NOS-1`). Every node does this for itself.

use bytes::Bytes;
use osier_nostr::{Event, EventForged, EventId, UnverifiedEvent, read_item};
use osier_store::ItemLocation;
use rayon::prelude::*;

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
        items: &[(ItemLocation, Bytes)],
    ) -> Vec<LoggedEvent> {
        let found: Vec<_> = items
            .iter()
            .map(|(_, item)| self.known(known, item))
            .collect();
        let unknown = items
            .iter()
            .zip(&found)
            .filter(|(_, event)| event.is_none());
        let unknown: Vec<&Bytes> = unknown.map(|((_, item), _)| item).collect();
        let mut verified = verify_in_parallel(&unknown, |item| read_item(item)).into_iter();
        let logged = items
            .iter()
            .zip(found)
            .filter_map(|(&(position, _), found)| {
                let event = found.or_else(|| verified.next()?.ok()?.ok())?;
                self.vouched.take(&event.id());
                Some(LoggedEvent { event, position })
            });
        logged.collect()
    }

    fn known(&self, known: Option<&EventCache>, item: &Bytes) -> Option<Event> {
        let id = claimed_id(item)?;
        let same =
            |event: &Event| event.json().as_bytes() == &**item && !event.kind().is_ephemeral();
        let vouched = self.vouched.get(&id).filter(same);
        vouched.or_else(|| known?.get(&id).filter(same))
    }
}

/// Parses and verifies items on all cores, and returns the outcomes in order.
pub fn verify_in_parallel<T: Sync, E: Send>(
    items: &[T],
    parse: impl Fn(&T) -> Result<UnverifiedEvent, E> + Sync,
) -> Vec<Result<Result<Event, EventForged>, E>> {
    let verify = |part: &[T]| -> Vec<_> {
        let parsed: Vec<_> = part.iter().map(&parse).collect();
        let events: Vec<_> = parsed.iter().flatten().cloned().collect();
        let mut outcomes = UnverifiedEvent::verify_all(&events).into_iter();
        let mut next = |_| outcomes.next().expect("every event has an outcome");
        parsed
            .into_iter()
            .map(|result| result.map(&mut next))
            .collect()
    };
    if items.len() < limit::PARALLEL_ITEMS_MIN {
        return verify(items);
    }
    // One part per core, because large batches are cheaper.
    let share = items.len().div_ceil(rayon::current_num_threads());
    items.par_chunks(share).flat_map_iter(verify).collect()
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
            let topic = TopicNo::new(1);
            let lsn = Lsn::new(1);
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
    fn only_verified_items_become_events() {
        let verifier = Verifier::new();
        let known = EventCache::new(1 << 16);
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
        let found = verifier.events(Some(&known), &positions(items));
        let found: Vec<(u16, Event)> = found
            .into_iter()
            .map(|logged| (logged.position.item, logged.event))
            .collect();
        assert_eq!(found, [(0, signed), (2, vouched.clone())]);
        let again = verifier.events(Some(&known), &positions(vec![vouched.to_bytes()]));
        assert_eq!(again, [], "it was vouched for once");
    }

    #[test]
    fn bulk_verification_agrees_with_single_verification() {
        let verifier = Verifier::new();
        let known = EventCache::new(1 << 16);
        let events: Vec<Event> = (0..200).map(|n| testing::note(1, n, "")).collect();
        let found = verifier.events(
            Some(&known),
            &positions(events.iter().map(Event::to_bytes).collect()),
        );
        assert!(found.into_iter().map(|logged| logged.event).eq(events));
    }
}

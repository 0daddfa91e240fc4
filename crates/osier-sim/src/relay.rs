//! The Nostr workload and its oracle.
//!
//! Users react to, replace and delete events, and request to vanish. Some events reach several
//! nodes, and some items are invalid. The real index shares the log's transactions and faults.
//!
//! The simulator runs relays because tests of a single store cannot show that the index survives
//! real sync batches, crashes and pruning, or that nodes with the same entries show the same
//! events. So in some seeds every node keeps the real event index on its simulated disk. The index
//! is checked at every start, and against the oracle after convergence. A replay node may lack old
//! deletions, so its index is compared only with its own log. Client connections and live delivery
//! are not simulated; `osier-relay` tests them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use osier_core::{Entry, EntryHash, TopicId, Verified};
use osier_nostr::{
    ENTRY_KIND, Event, EventId, Filter, Page, Seconds,
    groups::Groups,
    nip::nip17::{Gate, Viewer},
    testing::{self, Oracle},
};
use osier_nostr_db::{Budget, EventDb, EventIndex, Settings};
use osier_session::Lsn;

use crate::{
    disk::{Storage, read_log},
    groups,
    rng::{Rng, RngStream},
};

const USERS: u8 = 4;

/// Distinct timestamps: few, so that versions of an event collide.
const TIMES: u64 = 12;

/// The expiration time of events, in the past on every node's clock.
const EXPIRES: u64 = 500;

/// The time at which relays are queried.
const COMPARED: u64 = 1_000;

/// More than a run needs.
const CACHE_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub(crate) struct NostrWorkload {
    rng: Rng,
    /// Every valid event generated, by its JSON.
    known: BTreeMap<Bytes, Event>,
    order: Vec<Event>,
    /// The valid events of each entry that a node has stored.
    of_entry: BTreeMap<EntryHash, Vec<Event>>,
}

impl NostrWorkload {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            rng: Rng::new(seed, RngStream::NostrWorkload),
            known: BTreeMap::new(),
            order: Vec::new(),
            of_entry: BTreeMap::new(),
        }
    }

    pub(crate) fn note_stored(&mut self, entry: &Verified<Entry>) {
        if entry.header().kind() == ENTRY_KIND && !self.of_entry.contains_key(&entry.hash()) {
            let events = self.events_in(entry).cloned().collect();
            self.of_entry.insert(entry.hash(), events);
        }
    }

    fn events_in(&self, entry: &Entry) -> impl Iterator<Item = &Event> {
        let items = entry.items().iter().filter_map(|item| item.bytes());
        items.filter_map(|item| self.known.get(item))
    }

    /// Generates the items of one entry.
    pub(crate) fn items(&mut self) -> Vec<Bytes> {
        (0..self.rng.range(1, 3)).map(|_| self.item()).collect()
    }

    fn item(&mut self) -> Bytes {
        if self.rng.chance(8) {
            return self.invalid_item();
        }
        // The same event is accepted at more than one node.
        let event = match self.known() {
            Some(event) if self.rng.chance(20) => event,
            _ => self.event(),
        };
        self.order.push(event.clone());
        self.known.insert(event.to_bytes(), event.clone());
        event.to_bytes()
    }

    fn known(&mut self) -> Option<Event> {
        let at = self.rng.index(self.order.len().max(1));
        self.order.get(at).cloned()
    }

    fn event(&mut self) -> Event {
        let at = self.rng.below(TIMES);
        let user = u8::try_from(self.rng.below(u64::from(USERS))).expect("few users");
        let content = self.rng.below(4).to_string();
        let kind = *self.rng.pick(&[0, 1, 1, 5, 5, 7, 62, 1059, 30_000, 30_000]);
        match (kind, self.known()) {
            (5, Some(target)) => deletion(user, at, &target, self.rng.chance(80)),
            (7, Some(target)) => {
                let e = target.id().to_string();
                testing::event(user, at, 7, &[&["e", &e]], "+")
            }
            (62, _) if self.rng.chance(25) => {
                testing::event(user, at, 62, &[&["relay", "ALL_RELAYS"]], "")
            }
            (1059, _) => {
                let p = testing::pubkey(user).to_string();
                testing::event(USERS, at, 1059, &[&["p", &p]], &content)
            }
            (30_000, _) => testing::event(user, at, 30_000, &[&["d", &content]], &content),
            (0, _) => testing::event(user, at, 0, &[], &content),
            _ if self.rng.chance(15) => {
                let expires = EXPIRES.to_string();
                testing::event(user, at, 1, &[&["expiration", &expires]], &content)
            }
            _ => testing::note(user, at, &content),
        }
    }

    /// An invalid item, which every node must skip.
    fn invalid_item(&mut self) -> Bytes {
        let event = self.event();
        match self.rng.below(3) {
            // The signature does not match.
            0 => Bytes::from(
                event
                    .json()
                    .replacen("\"content\":\"", "\"content\":\"x", 1),
            ),
            // Not in the canonical form.
            1 => Bytes::from(format!("{} ", event.json())),
            _ => testing::event(1, 1, 20_001, &[], "ephemeral").to_bytes(),
        }
    }
}

/// Deletes an event or its address, as its author or another user.
fn deletion(user: u8, at: u64, target: &Event, is_own: bool) -> Event {
    let own = (0..=USERS).find(|user| testing::pubkey(*user) == target.pubkey());
    let user = if is_own { own.unwrap_or(user) } else { user };
    match target.address() {
        Some(address) => {
            let address = format!("{}:{}:{}", address.kind.get(), address.pubkey, address.d);
            testing::event(user, at, 5, &[&["a", &address]], "")
        }
        None => testing::event(user, at, 5, &[&["e", &target.id().to_string()]], ""),
    }
}

/// What a node indexes besides its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Indexing {
    Nothing,
    Events,
    /// Events, under the rules of groups.
    Groups,
}

pub(crate) fn index(indexing: Indexing) -> Option<Arc<EventDb>> {
    let gate = match indexing {
        Indexing::Nothing => return None,
        Indexing::Events => Gate::default(),
        Indexing::Groups => {
            Gate::default().with_groups(Groups::new(testing::pubkey(groups::RELAY)))
        }
    };
    let kinds = |text| Filter::parse(text).expect("a filter of ours");
    Some(EventDb::new(Settings {
        gate,
        compared: vec![kinds(r#"{"kinds":[1]}"#)],
        cache_bytes: CACHE_BYTES,
        ..Settings::default()
    }))
}

/// Describes how the index differs from its log.
pub(crate) fn inconsistency(index: &EventIndex) -> Option<String> {
    let report = index.check(&mut |_, _| {}).expect("memory can be read");
    let first = report.findings.first()?;
    let count = report.findings.len() as u64 + report.more;
    Some(format!(
        "the event index disagrees with the log in {count} places: {}: {}",
        first.table, first.what
    ))
}

/// Purges expired events, which must not change query results.
pub(crate) fn purge(index: &EventIndex) {
    index.purge(seconds(COMPARED)).expect("memory is written");
}

/// The events served to a fully authenticated client, newest first.
pub(crate) fn served(index: &EventIndex) -> Vec<EventId> {
    let view = index.view().expect("memory can be read");
    let page = Page {
        filter: Filter::default(),
        events_max: u64::MAX,
        whole_second: false,
    };
    let mut scan = view.scan(vec![page], &everyone(), seconds(COMPARED));
    let mut served = Vec::new();
    loop {
        let chunk = scan.next(Budget::default()).expect("memory can be read");
        served.extend(chunk.events.iter().map(|hit| hit.event().id()));
        if chunk.end.is_some() {
            return served;
        }
    }
}

/// The same, computed from the logs by the oracle. The events of `evicted` entries are gone, but what they have
/// deleted or replaced stays hidden (`NOS-247`).
pub(crate) fn expected(
    events: &NostrWorkload,
    storage: &Storage,
    topics: &[TopicId],
    evicted: &[EntryHash],
) -> Vec<EventId> {
    let mut oracle = Oracle::default();
    let gone = evicted.iter().filter_map(|hash| events.of_entry.get(hash));
    gone.flatten().for_each(|event| oracle.receive(event));
    let mut held = BTreeSet::new();
    for topic in topics {
        for entry in read_log(&*storage.view(*topic), Lsn::START).values() {
            if entry.header().kind() != ENTRY_KIND {
                continue;
            }
            for event in events.events_in(entry) {
                oracle.receive(event);
                held.insert(event.id());
            }
        }
    }
    let found = oracle.matching(&Filter::default(), &everyone(), seconds(COMPARED));
    let ids = found.into_iter().map(Event::id);
    ids.filter(|id| held.contains(id)).collect()
}

fn everyone() -> Viewer {
    let mut viewer = Viewer::new(Gate::default());
    (0..=USERS).for_each(|user| viewer.authenticate(testing::pubkey(user)));
    viewer
}

fn seconds(at: u64) -> Seconds {
    Seconds::new(at).expect("in range")
}

#[cfg(test)]
mod tests {
    use osier_nostr::EventKind;

    use super::*;

    #[test]
    fn events_of_a_seed_refer_to_each_other() {
        let mut events = NostrWorkload::new(3);
        let items: Vec<Bytes> = (0..200).flat_map(|_| events.items()).collect();
        let known = items.iter().filter(|item| events.known.contains_key(*item));
        let known = known.count();
        assert!(known < items.len() && known > items.len() * 3 / 4);
        assert!(events.known.len() < known);
        let mut oracle = Oracle::default();
        events.order.iter().for_each(|event| oracle.receive(event));
        let served = oracle.matching(&Filter::default(), &everyone(), seconds(COMPARED));
        assert!(!served.is_empty() && served.len() * 2 < events.known.len());
        let kinds = |kind| {
            served
                .iter()
                .any(|event| event.kind() == EventKind::new(kind))
        };
        assert!(kinds(1) && kinds(5) && kinds(30_000));
    }
}

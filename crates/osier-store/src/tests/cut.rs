//! Cuts with several spans (`ROS-12`).

use osier_core::{
    Cut, CutSpan, Entry, Note, RecordHash, Role, Seq, StoreId, Ticket, TopicSecret, Verified,
    WriteAccess,
    testing::{Chain, topic},
};
use osier_view::View;
use proptest::prelude::*;

use super::retraction::assert_clean;
use crate::{Batch, Retention, Store, TopicRecord};

fn closed() -> Store {
    let store = Store::in_memory(StoreId::from_bytes([8; 16])).unwrap();
    let space = Ticket::closed(
        RecordHash::from_bytes([2; 32]),
        TopicSecret::from_bytes([3; 32]),
        "club",
    )
    .unwrap();
    let ticket = space
        .sibling(topic(), "general")
        .unwrap()
        .to_string()
        .into_bytes();
    store
        .set_topic(
            topic(),
            &TopicRecord {
                ticket,
                role: Role::Peer,
                retention: Retention::All,
                policy: Vec::new(),
            },
        )
        .unwrap();
    store
}

/// A cut with a fork at seq 3 and a gap at 4, the six entries that it keeps, and then five that it does not.
fn history() -> (Cut, Vec<Verified<Entry>>) {
    let mut device = Chain::new(1);
    let mut copies = Vec::new();
    let mut entries = Vec::new();
    for _ in 0..6 {
        copies.push(device.clone());
        entries.push(device.next(b"text"));
    }
    let in_gap = std::mem::replace(&mut entries[3], copies[2].next(b"branch"));
    let spans = [(5, 4), (2, 0), (3, 2)].map(|(at, above_seq): (usize, u64)| CutSpan {
        tip: (entries[at].header().seq(), entries[at].hash()),
        above_seq,
        is_isolated: false,
    });
    entries.extend([in_gap, device.next(b"late")]);
    entries.extend([1, 3, 4].map(|at| copies[at].next(b"late")));
    (Cut::new(spans.to_vec(), usize::MAX), entries)
}

proptest! {
    #[test]
    fn what_counts_does_not_depend_on_the_order_of_arrival(order in Just((0..12_usize).collect::<Vec<_>>()).prop_shuffle()) {
        let (cut, entries) = history();
        let author = entries[0].signer();
        let store = closed();
        let mut batch = Batch::new();
        batch.keep_note(topic(), Note::Access(author, WriteAccess::All));
        for at in order {
            match entries.get(at) {
                Some(entry) => batch.extend([entry.clone()]),
                None => batch.keep_note(topic(), Note::Access(author, WriteAccess::UpTo(cut.clone()))),
            }
            store.commit(&std::mem::take(&mut batch)).unwrap();
        }
        assert_clean(&store);
        let view = store.snapshot(topic()).unwrap();
        for (at, entry) in entries.iter().enumerate() {
            prop_assert_eq!(view.holds(&entry.hash()).unwrap(), at < 6, "entry {}", at);
        }
        prop_assert_eq!(view.quarantined_chain(&author, Seq::FIRST).unwrap().len(), 5);
        prop_assert!(store.notes(topic()).unwrap().partial_chains.is_empty());
    }
}

//! Commits to an in-memory store.

use std::collections::BTreeMap;

use osier_core::EntryHash;
use osier_session::{View, testing::MemorySource};
use osier_sync::{Commit, TopicReport};

pub(super) fn write(source: &MemorySource, commit: &Commit) -> TopicReport {
    let before = source.snapshot(commit.topic);
    for entry in &commit.entries {
        source.insert(entry);
    }
    let view = source.snapshot(commit.topic);
    let held = |view: &dyn View, hash: &EntryHash| view.holds(hash).expect("memory can be read");
    let new: Vec<_> = (commit.entries.iter())
        .filter(|entry| !held(&before, &entry.hash()))
        .collect();
    let place = |hash: EntryHash| {
        let place = view.place(&hash).expect("memory can be read");
        (place.expect("it was just written"), hash)
    };
    let mut appended: Vec<_> = new.iter().map(|entry| place(entry.hash())).collect();
    appended.sort_unstable();
    appended.dedup();
    let open = new.iter().filter(|entry| {
        let mut links = entry.header().links();
        links.any(|link| !held(&view, &link))
    });
    TopicReport {
        topic: commit.topic,
        appended,
        unreported: Vec::new(),
        holes_opened: open.count() as u64,
        forked: Vec::new(),
        summary: view.summary(),
        last: view.point().last,
        holes: view.hole_count(),
        // In-memory nodes use only open topics.
        withheld: Vec::new(),
        removed: Vec::new(),
        heads: Vec::new(),
        missed: false,
        is_chain_partial: BTreeMap::new(),
        missing_text: None,
        is_pruning: false,
    }
}

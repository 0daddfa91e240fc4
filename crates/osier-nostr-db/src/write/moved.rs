//! Keeps live delivery exact when an entry gains missing text (`CMP-43`, `NOS-228`).
//!
//! The store then reports the entry as dropped, and as stored at a new position, in one
//! transaction. The events that it already had must not be delivered again. But the fan-out may not
//! have reached the old position yet, so what that position brought stays readable for a while.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, TopicId};
use osier_nostr::{Commit, EventId};
use osier_store::Lsn;

use crate::limit;

#[derive(Debug, Default)]
pub(crate) struct Moves {
    /// The incomplete entry that the open transaction dropped last.
    leaving: Option<Leaving>,
    /// What old positions brought, until the fan-out has passed them.
    vacated: BTreeMap<(TopicId, Lsn), Brought>,
}

/// An entry that lacks text and is leaving its position.
#[derive(Debug)]
pub(crate) struct Leaving {
    pub(crate) hash: EntryHash,
    pub(crate) lsn: Lsn,
    /// All events that it holds.
    pub(crate) held: BTreeSet<EventId>,
    pub(crate) brought: Brought,
}

/// The events that an entry added to the index.
#[derive(Debug, Clone)]
pub(crate) struct Brought {
    pub(crate) commit: Commit,
    pub(crate) ids: Vec<EventId>,
}

impl Moves {
    pub(crate) fn leave(&mut self, entry: Leaving) {
        self.leaving = Some(entry);
    }

    /// If the stored entry is the one that just left, returns the events that are not new.
    pub(crate) fn arrive(&mut self, topic: TopicId, hash: EntryHash) -> BTreeSet<EventId> {
        let Some(entry) = self.leaving.take_if(|entry| entry.hash == hash) else {
            return BTreeSet::new();
        };
        // Without room, all count as new: a repeated event does less harm than a lost one.
        if self.vacated.len() >= limit::MOVED_ENTRIES_MAX {
            return BTreeSet::new();
        }
        self.vacated.insert((topic, entry.lsn), entry.brought);
        entry.held
    }

    /// What a position brought, if its entry has moved. The fan-out reads a log in order, so this
    /// forgets the earlier positions.
    pub(crate) fn pass(&mut self, topic: TopicId, lsn: Lsn) -> Option<Brought> {
        let passed = (topic, Lsn::START)..(topic, lsn);
        self.vacated.extract_if(passed, |_, _| true).for_each(drop);
        self.vacated.get(&(topic, lsn)).cloned()
    }

    pub(crate) fn end_transaction(&mut self) {
        self.leaving = None;
    }
}

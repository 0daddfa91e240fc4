//! The served topics in which any node has an unfinished import (`NOS-262`).
//!
//! A topic is read again by the first query after it has grown by anything but Nostr events, so publishing costs nothing.

use std::{collections::BTreeSet, mem::take};

use osier::{Fault, Osier, TopicId};
use parking_lot::Mutex;

use super::doubts;
use crate::ingest::import_records::ImportRecords;

#[derive(Debug)]
pub(crate) struct UnfinishedImports {
    osier: Osier,
    changed: Mutex<BTreeSet<TopicId>>,
    /// Locked while topics are read, so that no other query takes them for unchanged.
    affected: Mutex<BTreeSet<TopicId>>,
}

impl UnfinishedImports {
    pub(crate) fn new(osier: Osier) -> Self {
        Self {
            osier,
            changed: Mutex::default(),
            affected: Mutex::default(),
        }
    }

    pub(crate) fn note_change(&self, topic: TopicId) {
        self.changed.lock().insert(topic);
    }

    pub(crate) fn has_changes(&self) -> bool {
        !self.changed.lock().is_empty()
    }

    /// Also true if a topic cannot be read.
    pub(crate) fn is_any(&self) -> bool {
        self.update();
        !self.affected.lock().is_empty()
    }

    /// Reads the changed topics, and brings the node's problems in line with them.
    pub(crate) fn update(&self) {
        let mut affected = self.affected.lock();
        let changed = take(&mut *self.changed.lock());
        for id in changed {
            let is_affected = self.read(id).unwrap_or_else(|error| {
                let is_left = error.fault() == Fault::Unknown;
                if !is_left {
                    self.note_change(id);
                }
                !is_left
            });
            if is_affected {
                affected.insert(id);
            } else {
                affected.remove(&id);
            }
        }
    }

    fn read(&self, id: TopicId) -> osier::Result<bool> {
        let topic = self.osier.topic(id)?;
        let records = ImportRecords::read(&self.osier, &topic)?;
        let unfinished: Vec<_> = records.unfinished().collect();
        doubts::report_imports(&topic, &unfinished);
        Ok(!unfinished.is_empty())
    }
}

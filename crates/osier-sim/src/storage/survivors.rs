//! Finds the entries in a bucket's objects, without regard to any head.

use std::collections::{BTreeMap, BTreeSet};

use osier_bucket::{TopicCopy, testing::MemoryService};
use osier_core::{EntryHash, SignedEntry};

pub(super) struct Survivors {
    archive: TopicCopy,
    /// By the hash of the object's bytes, so that each is decrypted once.
    known: BTreeMap<[u8; 32], Vec<EntryHash>>,
}

impl Survivors {
    pub(super) const fn new(archive: TopicCopy) -> Self {
        Self {
            archive,
            known: BTreeMap::new(),
        }
    }

    pub(super) fn in_bucket(&mut self, service: &MemoryService) -> BTreeSet<EntryHash> {
        let mut found = BTreeSet::new();
        for object in service.objects().values() {
            let read = || {
                let entries = self.archive.entries_in(object).into_iter();
                entries
                    .flat_map(SignedEntry::parse)
                    .map(|entry| entry.hash())
                    .collect()
            };
            let hashes = self.known.entry(blake3::hash(object).into());
            found.extend(&*hashes.or_insert_with(read));
        }
        found
    }
}

//! Moves the events of offloaded entries to the offload tables.

use std::ops::Bound;

use osier_core::{Entry, Verified};
use osier_nostr::{ENTRY_KIND, Event, moderation, read_item};
use osier_store::{Lsn, TopicNo};
use redb::WriteTransaction;

use super::{OffloadTables, OffloadedCopy, fingerprints};
use crate::{db, layout::key, settings::Settings, write::apply::EventWriter};

/// NIP-43's membership records, which the relay reads when it starts.
const MEMBERSHIP_KINDS: [u16; 3] = [8_000, 8_001, 13_534];

/// Whether an entry has moderation records, or an event that must stay on disk (`TIE-208`).
pub(crate) fn pins(settings: &Settings, entry: &Entry) -> bool {
    let mut events = entry
        .items()
        .iter()
        .filter_map(|item| read_item(item.bytes()?).ok());
    entry.header().kind() == moderation::ENTRY_KIND
        || entry.header().kind() == ENTRY_KIND
            && events.any(|event| is_pinned(settings, &event.trust_stored()))
}

fn is_pinned(settings: &Settings, event: &Event) -> bool {
    let is_in_group = settings.gate.files_under_group(event);
    let fits_key = u32::try_from(event.created_at().get()).is_ok();
    is_in_group || !fits_key || MEMBERSHIP_KINDS.contains(&event.kind().get())
}

impl EventWriter<'_> {
    /// Skips the entries that are on disk, and the events that are not indexed.
    pub(crate) fn demote(
        &mut self,
        topic: TopicNo,
        entries: &[(Lsn, Verified<Entry>)],
    ) -> Result<(), redb::Error> {
        let settings = self.db.settings();
        let mut offloaded = Vec::new();
        for (lsn, entry) in entries {
            if self.items.is_offloaded(topic, *lsn)? {
                self.tables.entry.remove(&key::entry(topic, *lsn))?;
                offloaded.push((*lsn, entry));
            }
        }
        let mut copies = Vec::new();
        let mut postings = Vec::new();
        let mut removed = Vec::new();
        for (position, item) in db::items(topic, &offloaded) {
            // No need to verify: no row points at the position of a forged event.
            let Ok(event) = read_item(&item) else {
                continue;
            };
            let event = event.trust_stored();
            let positions = self.tables.positions(&event.id())?;
            if !positions.contains(&position) || is_pinned(settings, &event) {
                continue;
            }
            let copy = OffloadedCopy::new(settings, &event, &position);
            postings.extend(
                fingerprints(settings, &event).map(|fingerprint| copy.posting(fingerprint)),
            );
            copies.push(copy);
            if positions.len() == 1 {
                removed.push(event);
            } else {
                self.dropped(&event, &position)?;
            }
        }
        if copies.is_empty() {
            return Ok(());
        }
        self.change(&[], &removed)?;
        self.edit_offloaded_topics(|topics| topics.insert(topic))?;
        OffloadTables::create(self.txn)?.insert(copies, postings)
    }
}

impl OffloadTables<&WriteTransaction> {
    fn insert(
        &mut self,
        mut copies: Vec<OffloadedCopy>,
        mut postings: Vec<[u8; 10]>,
    ) -> Result<(), redb::Error> {
        postings.sort_unstable();
        for posting in &postings {
            self.postings.insert(posting, ())?;
        }
        for copy in &copies {
            if let Some(due) = copy.row.expires.get() {
                self.reviews.insert(&copy.review(due), ())?;
            }
        }
        copies.sort_unstable_by_key(|copy| copy.key);
        // Most are newer than every stored copy. A cursor fills pages instead of splitting them.
        let newest = self.first(Bound::Unbounded)?;
        let newer =
            copies.partition_point(|copy| newest.is_none_or(|newest| copy.key < newest.key));
        let mut cursor = self.copies.lower_bound_mut(Bound::Included(&[0; 49]))?;
        for copy in &copies[..newer] {
            cursor.insert_before(&copy.key, &copy.value())?;
        }
        cursor.close()?;
        for copy in &copies[newer..] {
            self.copies.insert(&copy.key, &copy.value())?;
        }
        Ok(())
    }
}

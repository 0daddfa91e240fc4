//! Builds the index from the log, or catches up with it (`NOS-245`).
//!
//! Writes may continue meanwhile, because indexing is idempotent and order-independent.

use osier_core::{Entry, SignedEntry, TopicId, Verified, WireEntry};
use osier_nostr::Seconds;
use osier_store::{ItemReader, LogItems, Lsn, Store, TopicNo};
use redb::{ReadTransaction, TableHandle, WriteTransaction};

use crate::{
    db::indexed_through,
    error::Cause,
    index::EventIndex,
    layout::{meta, row::damaged},
    limit::{CATCH_UP_BYTES, CATCH_UP_ENTRIES},
    schema::{self, Tables},
    write::{apply::EventWriter, postdated},
};

/// The tables that cannot be recomputed from a pruned log.
const EFFECT_TABLES: [&str; 4] = [
    "nostr_newest",
    "nostr_deleted",
    "nostr_deleted_address",
    "nostr_vanished",
];

type Topics = Vec<(TopicId, TopicNo)>;

impl EventIndex {
    /// Rebuilds the index from the log, keeping the effects of pruned events (`NOS-247`).
    /// Meanwhile, queries get partial results and never claim to be complete.
    #[cfg(test)]
    pub(crate) fn rebuild(&self, progress: &mut dyn FnMut(u64, u64)) -> Result<(), Cause> {
        self.catch_up(true, progress).map(drop)
    }

    /// Rebuilds the index as if events had been purged only through `purged`. One transaction
    /// changes that time and clears the index, so that a crash leaves neither without the other.
    pub(crate) fn start_again(&self, purged: Seconds) -> Result<(), Cause> {
        let topics = self.topics(&self.store.begin_read()?)?;
        self.prepare(&topics, true, Some(purged))?;
        self.catch_up(false, &mut |_, _| {}).map(drop)
    }

    /// Indexes the entries that the index lacks, and returns their number.
    pub(crate) fn catch_up(
        &self,
        from_scratch: bool,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<u64, Cause> {
        let topics = self.topics(&self.store.begin_read()?)?;
        self.prepare(&topics, from_scratch, None)?;
        let total = self.entries_of(&topics)?;
        let mut done = 0;
        progress(done, total);
        for topic in topics {
            while let step @ 1.. = self.catch_up_step(topic)? {
                done += step;
                progress(done, total.max(done));
            }
        }
        self.store.project("finish the event index of", |txn, _| {
            meta::set_behind(&mut txn.open_table(schema::meta)?, false)
        })?;
        Ok(done)
    }

    /// The served topics.
    pub(crate) fn topics(&self, txn: &ReadTransaction) -> Result<Topics, Cause> {
        let all = self.store.topic_numbers(txn)?.into_iter();
        Ok(all.filter(|(topic, _)| self.db.serves(topic)).collect())
    }

    /// Clears an outdated index, and records whether it is behind the log.
    fn prepare(
        &self,
        topics: &Topics,
        from_scratch: bool,
        purged: Option<Seconds>,
    ) -> Result<(), Cause> {
        let run = |txn: &WriteTransaction, items: &LogItems<'_>| {
            if from_scratch || !meta::is_current(txn, &self.db.state)? {
                // A pruned log may have lost a deletion whose target can arrive again. The stored
                // effects are then the only record of it, and must survive the rebuild.
                let mut pruned = meta::is_pruned(&txn.open_table(schema::meta)?)?;
                for (_, number) in topics {
                    pruned |= items.log_end(*number)?.pruned > 0;
                }
                clear(self, txn, pruned)?;
                if pruned {
                    let numbers = topics.iter().map(|(_, number)| *number);
                    postdated::undo_effects(&self.db, &mut Tables::open(txn)?, items, numbers)?;
                }
            }
            let mut tables = Tables::open(txn)?;
            if let Some(purged) = purged {
                meta::set_purged(&mut tables.meta, purged)?;
            }
            let mut behind = false;
            for (_, number) in topics {
                behind |= indexed_through(&tables.topic, *number)? < items.log_end(*number)?.last;
            }
            meta::set_behind(&mut tables.meta, behind)
        };
        Ok(self.store.project("prepare the event index of", run)?)
    }

    fn entries_of(&self, topics: &Topics) -> Result<u64, Cause> {
        let items = ItemReader::open(&self.store.begin_read()?)?;
        topics
            .iter()
            .map(|(_, number)| Ok(items.log_end(*number)?.entries))
            .sum()
    }

    /// Verifies the next page outside the write transaction, so that writers don't wait for it.
    /// Returns a handle whose write can read that page, even if it is offloaded.
    fn verify_ahead(&self, number: TopicNo) -> Result<Store, Cause> {
        let txn = self.store.begin_read()?;
        let after = indexed_through(&txn.open_table(schema::topic)?, number)?;
        let items = ItemReader::open(&txn)?.with_buckets(&self.store);
        let page = items.entries(number, after, CATCH_UP_ENTRIES, CATCH_UP_BYTES)?;
        drop((items, txn));
        for logged in self.db.verified_events(number, &read_entries(&page)?) {
            self.db.mark_verified(&logged.event);
        }
        let positions = page.iter().map(|(lsn, _)| (number, *lsn));
        Ok(self.store.with_entries(positions)?)
    }

    /// Indexes the next page of a topic's log, and returns its length.
    fn catch_up_step(&self, (topic, number): (TopicId, TopicNo)) -> Result<u64, Cause> {
        let run = |txn: &WriteTransaction, items: &LogItems<'_>| {
            // The page is read again, since the log may have changed after `verify_ahead`. The
            // progress commits with the rows, so a crash neither skips nor loses a page.
            let after = indexed_through(&txn.open_table(schema::topic)?, number)?;
            let page = items.entries(number, after, CATCH_UP_ENTRIES, CATCH_UP_BYTES)?;
            let entries = read_entries(&page)?;
            self.db.index_batch(txn, items, (topic, number), &entries)?;
            EventWriter::new(&self.db, txn, items, None)?.demote(number, &entries)?;
            let last = match page.last() {
                Some((last, _)) => *last,
                None => items.log_end(number)?.last,
            };
            let mut table = txn.open_table(schema::topic)?;
            table.insert(&number.get().to_be_bytes(), &last.get().to_be_bytes())?;
            Ok(page.len() as u64)
        };
        let attempt = || -> Result<_, Cause> {
            Ok(self
                .verify_ahead(number)?
                .project("build the event index of", run))
        };
        match attempt()? {
            // Entries of the page were offloaded after it was fetched.
            Err(error) if error.awaits_bucket() => Ok(attempt()??),
            indexed => Ok(indexed?),
        }
    }
}

pub(crate) type Entries = Vec<(Lsn, Verified<Entry>)>;

/// Parses stored entries without verifying them again.
pub(crate) fn read_entries(page: &[(Lsn, WireEntry)]) -> Result<Entries, redb::Error> {
    let read = |(lsn, wire): &(Lsn, WireEntry)| {
        let entry = SignedEntry::parse(wire.clone()).map_err(|_| damaged("an entry of the log"))?;
        Ok((*lsn, entry.trust_stored()))
    };
    page.iter().map(read).collect()
}

/// Deletes all tables except the counters and, optionally, the effects.
fn clear(
    index: &EventIndex,
    txn: &WriteTransaction,
    keep_effects: bool,
) -> Result<(), redb::Error> {
    for table in txn.list_tables()?.collect::<Vec<_>>() {
        let name = table.name();
        let has_counters = name == schema::meta.name() || name == schema::set.name();
        let keep = has_counters || keep_effects && EFFECT_TABLES.contains(&name);
        if name.starts_with(schema::PREFIX) && !keep {
            txn.delete_table(table)?;
        }
    }
    index.db.journal.record_gap();
    // New versions invalidate the sets cached in memory.
    let mut tables = Tables::open(txn)?;
    let mut versions = Vec::new();
    for row in redb::ReadableTable::iter(&tables.set)? {
        let (set, version) = row?;
        versions.push((*set.value(), u64::from_be_bytes(*version.value())));
    }
    for (set, version) in versions {
        tables.set.insert(&set, &(version + 1).to_be_bytes())?;
    }
    meta::set_state(&mut tables.meta, &index.db.state)
}

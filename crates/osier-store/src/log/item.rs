//! Log access for projections, including single items.

use bytes::Bytes;
use osier_core::{Timestamp, WireEntry};
use osier_view::{Lsn, RowPage};
use redb::{ReadOnlyTable, ReadTransaction, Table};

use crate::{
    error::Result,
    log,
    offload::storage::OffloadReader,
    schema,
    schema::{Blob, Fixed, StatsValue, Tables, key, key::TopicNo, row::TopicStats, table::Scan},
    store::Store,
};

/// The extent of a topic's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogEnd {
    /// The last LSN assigned. That entry may have been removed.
    pub last: Lsn,
    /// Entries stored.
    pub entries: u64,
    /// Entries removed by retention.
    pub pruned: u64,
}

/// The location of an item in this store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ItemLocation {
    /// The topic's number.
    pub topic: TopicNo,
    /// The entry's position in the log.
    pub lsn: Lsn,
    /// The item's index in the entry.
    pub item: u16,
}

/// Reads single items.
pub trait ItemSource {
    /// Returns an item's bytes if they are stored. Costs one lookup, or two for a large entry, and
    /// one copy. For an offloaded item, a snapshot waits for the bucket, and a write needs
    /// [`Store::with_entries`].
    fn item(&self, location: ItemLocation) -> Result<Option<Bytes>, redb::Error>;
}

/// Items within a write transaction.
pub struct LogItems<'a> {
    log: &'a Table<'a, Fixed<12>, Blob>,
    body: &'a Table<'a, Fixed<14>, Blob>,
    point: &'a Table<'a, Fixed<4>, StatsValue>,
    offloaded: &'a OffloadReader,
}

impl<'a> LogItems<'a> {
    pub(crate) fn of(tables: &'a Tables<'_>) -> Self {
        Self {
            log: &tables.log,
            body: &tables.body,
            point: &tables.point,
            offloaded: &tables.offloaded,
        }
    }

    /// As [`ItemReader::entries`].
    pub fn entries(
        &self,
        topic: TopicNo,
        after: Lsn,
        entries_max: usize,
        bytes_max: usize,
    ) -> Result<Vec<(Lsn, WireEntry)>, redb::Error> {
        entries(
            self.log,
            self.body,
            self.offloaded,
            topic,
            after,
            entries_max,
            bytes_max,
        )
    }

    /// Like [`Self::entries`], but needs no bucket.
    pub fn rows(
        &self,
        topic: TopicNo,
        after: Lsn,
        rows_max: usize,
        bytes_max: usize,
    ) -> Result<RowPage, redb::Error> {
        let tables = (self.log, self.body);
        Ok(log::rows(tables, (topic, after), rows_max, bytes_max)?)
    }

    /// The signed time of an entry, if it is held. Needs no bucket.
    pub fn time(&self, topic: TopicNo, lsn: Lsn) -> Result<Option<Timestamp>, redb::Error> {
        time(self.log, topic, lsn)
    }

    /// Whether reading this entry needs the bucket.
    pub fn is_offloaded(&self, topic: TopicNo, lsn: Lsn) -> Result<bool, redb::Error> {
        Ok(log::stub_at(self.log, topic, lsn)?.is_some())
    }

    /// The extent of a topic's log. Stale while that topic is being changed.
    pub fn log_end(&self, topic: TopicNo) -> Result<LogEnd, redb::Error> {
        Ok(log_end(self.point, topic)?)
    }
}

impl ItemSource for LogItems<'_> {
    fn item(&self, location: ItemLocation) -> Result<Option<Bytes>, redb::Error> {
        Ok(log::item(self.log, self.body, self.offloaded, location)?)
    }
}

impl std::fmt::Debug for LogItems<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("LogItems")
    }
}

/// Items and entries as of one snapshot.
pub struct ItemReader {
    log: ReadOnlyTable<Fixed<12>, Blob>,
    body: ReadOnlyTable<Fixed<14>, Blob>,
    point: ReadOnlyTable<Fixed<4>, StatsValue>,
    offloaded: OffloadReader,
}

impl ItemReader {
    pub fn open(txn: &ReadTransaction) -> Result<Self, redb::Error> {
        Ok(Self {
            log: txn.open_table(schema::log)?,
            body: txn.open_table(schema::body)?,
            point: txn.open_table(schema::point)?,
            offloaded: OffloadReader::default(),
        })
    }

    /// Lets the reader fetch offloaded entries, which otherwise are errors.
    #[must_use]
    pub fn with_buckets(mut self, store: &Store) -> Self {
        self.offloaded = store.offload_reader();
        self
    }

    /// As [`LogItems::time`].
    pub fn time(&self, topic: TopicNo, lsn: Lsn) -> Result<Option<Timestamp>, redb::Error> {
        time(&self.log, topic, lsn)
    }

    /// Whether an item that was once stored still is, on disk or offloaded. Never reads the bucket.
    pub fn still_holds(&self, location: ItemLocation) -> Result<bool, redb::Error> {
        Ok(
            match log::stub_at(&self.log, location.topic, location.lsn)? {
                Some(stub) => !stub.gone.contains_key(&location.item),
                None => self.item(location)?.is_some(),
            },
        )
    }

    /// Up to `entries_max` entries after `after`, ending with the one that reaches `bytes_max`.
    /// Empty only at the end of the log.
    pub fn entries(
        &self,
        topic: TopicNo,
        after: Lsn,
        entries_max: usize,
        bytes_max: usize,
    ) -> Result<Vec<(Lsn, WireEntry)>, redb::Error> {
        entries(
            &self.log,
            &self.body,
            &self.offloaded,
            topic,
            after,
            entries_max,
            bytes_max,
        )
    }

    pub fn log_end(&self, topic: TopicNo) -> Result<LogEnd, redb::Error> {
        Ok(log_end(&self.point, topic)?)
    }
}

impl ItemSource for ItemReader {
    fn item(&self, location: ItemLocation) -> Result<Option<Bytes>, redb::Error> {
        Ok(log::item(&self.log, &self.body, &self.offloaded, location)?)
    }
}

impl std::fmt::Debug for ItemReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ItemReader")
    }
}

fn entries(
    log_table: &impl Scan<12, Blob>,
    body: &impl Scan<14, Blob>,
    offloaded: &OffloadReader,
    topic: TopicNo,
    after: Lsn,
    entries_max: usize,
    bytes_max: usize,
) -> Result<Vec<(Lsn, WireEntry)>, redb::Error> {
    let mut entries = Vec::new();
    let mut bytes = 0;
    for row in log_table.scan(log::after(topic, after))?.take(entries_max) {
        let (key, row) = row?;
        let lsn = key::fields(key.value())?;
        let entry = log::read(body, offloaded, topic, lsn, row.value())?;
        bytes += entry.size();
        entries.push((lsn, entry));
        if bytes >= bytes_max {
            break;
        }
    }
    Ok(entries)
}

fn time(
    log_table: &impl Scan<12, Blob>,
    topic: TopicNo,
    lsn: Lsn,
) -> Result<Option<Timestamp>, redb::Error> {
    if let Some(stub) = log::stub_at(log_table, topic, lsn)? {
        return Ok(Some(stub.key.time));
    }
    let Some(row) = log_table.get(&key::log(topic, lsn))? else {
        return Ok(None);
    };
    let (header, _) = log::decode_header(row.value())?;
    Ok(Some(header.time()))
}

fn log_end(table: &impl Scan<4, StatsValue>, topic: TopicNo) -> Result<LogEnd> {
    let row = table.row(&key::topic(topic))?;
    let stats = row.unwrap_or_else(TopicStats::empty);
    Ok(LogEnd {
        last: stats.last,
        entries: stats.set.count(),
        pruned: stats.pruned,
    })
}

//! Projections: other crates' indexes over the log, kept in the same file and transaction.

use osier_core::{Entry, TopicId, Verified, WireEntry};
use osier_view::Lsn;
use redb::{ReadTransaction, WriteTransaction};

use crate::{
    error::{Cause, Result, StoreError},
    log::item::LogItems,
    maintenance::remove_topic,
    schema,
    schema::{ReadTables, key::TopicNo},
    store::Store,
    topic,
};

/// An index over the log, such as the Nostr event index. It is updated in the log's own
/// transaction, and can be rebuilt from the log. An error rolls back the whole transaction.
///
/// Its table names must differ from the store's.
pub trait Projection: Send + Sync {
    /// Called with new entries, in log order.
    fn stored(
        &self,
        change: &LogChange<'_>,
        entries: &[(Lsn, &Verified<Entry>)],
    ) -> Result<(), redb::Error>;

    /// Called after [`Projection::stored`], in the same transaction, with the number of entries
    /// that the topic refers to and lacks.
    fn linked(&self, topic: TopicId, holes: u64) {
        let _ = (topic, holes);
    }

    /// Called with removed entries: in range order when pruning, and in log order over several
    /// calls when a topic is removed.
    fn dropped(
        &self,
        change: &LogChange<'_>,
        entries: &[(Lsn, WireEntry)],
    ) -> Result<(), redb::Error>;

    /// Called when a retraction has removed the items of a stored entry, with the entry as it was.
    /// The entry keeps its position, and may be offloaded.
    fn retracted(
        &self,
        change: &LogChange<'_>,
        lsn: Lsn,
        entry: &Entry,
    ) -> Result<(), redb::Error> {
        let _ = (change, lsn, entry);
        Ok(())
    }

    /// Whether an entry is taken when there is no room for messages, as a request to delete is (`STO-204`).
    fn cleans_up(&self, entry: &Entry) -> bool {
        let _ = entry;
        false
    }

    /// Whether an entry must stay on disk when its topic has a bucket.
    fn pins(&self, entry: &Entry) -> bool {
        let _ = entry;
        false
    }

    /// Called with entries that have moved to the topic's bucket, in log order. They stay readable
    /// while the bucket is. [`Projection::dropped`] does not report their later removal.
    fn offloaded(
        &self,
        change: &LogChange<'_>,
        entries: &[(Lsn, Verified<Entry>)],
    ) -> Result<(), redb::Error> {
        let _ = (change, entries);
        Ok(())
    }

    /// Called after every write transaction and before the next, even if the log did not change.
    /// `kept` says whether it committed.
    fn ended(&self, kept: bool) {
        let _ = kept;
    }

    /// Whether it indexes, by itself, entries that were stored while it was absent. Small commits
    /// use the faster write-ahead log only if all projections do, because a program without them
    /// may be the one that replays it. Replay calls [`Projection::stored`] while the store opens.
    fn catches_up(&self) -> bool {
        false
    }

    /// Called before every write transaction, and when the store closes. A read transaction that
    /// began after [`Projection::ended`] stays current until then, except for deferred entries.
    fn invalidate(&self) {}

    /// Agrees that these entries are acknowledged before [`Projection::stored`] gets them, which it
    /// will before the next read. If that call fails, the store closes. Only a projection that
    /// [catches up](Projection::catches_up) is asked.
    ///
    /// Returns what to do once they are durable, which must not use the store. That is dropped if
    /// the commit fails or is not deferred after all.
    fn defer(
        &self,
        store: &Store,
        topic: (TopicId, TopicNo),
        entries: &[(Lsn, &Verified<Entry>)],
    ) -> Option<Box<dyn FnOnce() + '_>> {
        let _ = (store, topic, entries);
        None
    }

    /// Copies any rows that cannot be rebuilt from the log into a backup, and returns their number.
    /// An error aborts the backup.
    fn back_up(&self, from: &ReadTransaction, to: &WriteTransaction) -> Result<u64, redb::Error> {
        let _ = (from, to);
        Ok(0)
    }
}

/// The transaction that a projection is called in.
pub struct LogChange<'a> {
    pub(crate) txn: &'a WriteTransaction,
    pub(crate) items: LogItems<'a>,
    pub(crate) topic: TopicId,
    pub(crate) number: TopicNo,
    pub(crate) is_revocation: bool,
}

impl<'a> LogChange<'a> {
    /// The transaction, for opening the projection's tables. The store's are already open.
    pub fn txn(&self) -> &'a WriteTransaction {
        self.txn
    }

    /// The log with this change applied.
    pub fn items(&self) -> &LogItems<'a> {
        &self.items
    }

    /// The topic that changed.
    pub fn topic(&self) -> TopicId {
        self.topic
    }

    /// Whether entries leave because their author was revoked, which removes them on every node.
    pub fn is_revocation(&self) -> bool {
        self.is_revocation
    }

    /// The topic's number in this store.
    pub fn number(&self) -> TopicNo {
        self.number
    }
}

impl std::fmt::Debug for LogChange<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "LogChange(of {:?}, {:?})", self.topic, self.number)
    }
}

impl Store {
    /// Runs a projection's own write in one durable transaction. On error nothing changes.
    pub fn project<T>(
        &self,
        doing: &'static str,
        run: impl FnOnce(&WriteTransaction, &LogItems<'_>) -> Result<T, redb::Error>,
    ) -> Result<T, StoreError> {
        self.write(doing, |txn| Ok(run(txn.inner, &LogItems::of(&txn.tables))?))
    }

    /// All topics that have rows, with their numbers. A topic being removed is listed until its
    /// last row is deleted, so a rejoined topic can appear twice.
    pub fn topic_numbers(
        &self,
        txn: &ReadTransaction,
    ) -> Result<Vec<(TopicId, TopicNo)>, StoreError> {
        let read = || {
            let tables = ReadTables::open(txn)?;
            let mut numbers = tables.numbers()?;
            numbers.extend(remove_topic::unfinished(&tables)?);
            Ok(numbers)
        };
        read().map_err(|cause: Cause| self.error("list the topics of", cause))
    }

    /// A topic's number as of `txn`, or `None` if it is unknown.
    pub fn topic_number(
        &self,
        txn: &ReadTransaction,
        topic: &TopicId,
    ) -> Result<Option<TopicNo>, StoreError> {
        // Called for every live event, so it opens only the table that it needs.
        let read = || topic::number(&txn.open_table(schema::topic_number)?, topic);
        read().map_err(|cause: Cause| self.error("look up a topic of", cause))
    }
}

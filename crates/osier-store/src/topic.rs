//! Topic numbers and settings.
//!
//! | module | purpose |
//! | --- | --- |
//! | `settings` | local settings beside the record |
//! | `read_mark` | how far the user has read |
//! | `token` | resume tokens |
//! | `trust` | the trust list |
//! | `control` | the records of control entries |
//! | `roster` | the roster of a closed space |
//! | `note` | completeness, ledgers and known peers |
//! | `replaced` | what a restore remembers of the store that it replaces |

pub(crate) mod control;
pub(crate) mod hosting;
pub(crate) mod leftover;
pub(crate) mod note;
mod read_mark;
pub(crate) mod replaced;
pub(crate) mod roster;
pub(crate) mod settings;
pub(crate) mod token;
pub(crate) mod trust;
pub(crate) mod write_key;

use std::sync::atomic::Ordering;

use osier_core::{
    CompletenessRecord, Note, Role, Ticket, Timestamp, TopicId, decode_canonical, encode_canonical,
};
use redb::{ReadableDatabase, ReadableTable};
use serde::{Deserialize, Serialize};

use crate::{
    error::{Cause, Result, StoreError, ensure},
    file::format,
    retention::Retention,
    schema::{
        Fixed, ReadTables, TableSet, Tables, Transaction, codec, codec::fixed, key, key::TopicNo,
    },
    store::{Store, WriteTxn},
};

/// The largest encoded record accepted: ample for a 4 KiB ticket and settings.
pub const TOPIC_RECORD_BYTES_MAX: usize = 64 * 1024;

/// The `meta` key of the next topic number.
const NEXT: &str = "next topic";

/// The version of the record's encoding.
const VERSION: u8 = 1;

/// This node's settings for a topic.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicRecord {
    /// The ticket as text, including the topic's secret. It determines the owner and whether
    /// writing needs a grant (`ENT-40`).
    pub ticket: Vec<u8>,
    /// This node's role.
    pub role: Role,
    /// How much history it keeps.
    pub retention: Retention,
    /// The completion policy and other settings, opaque to the store.
    pub policy: Vec<u8>,
}

impl TopicRecord {
    fn parsed_ticket(&self) -> Option<Ticket> {
        std::str::from_utf8(&self.ticket).ok()?.parse().ok()
    }
}

/// Omits the ticket, which is a secret.
impl std::fmt::Debug for TopicRecord {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "TopicRecord({}, {:?})", self.role, self.retention)
    }
}

impl Store {
    /// Stores or replaces a topic's record, of at most [`TOPIC_RECORD_BYTES_MAX`]. A new topic
    /// counts as joined, so its history is incomplete. Retention applies at the next
    /// [`Store::prune`].
    pub fn set_topic(&self, topic: TopicId, record: &TopicRecord) -> Result<(), StoreError> {
        self.put_topic(topic, record, None, note::INCOMPLETE)
    }

    /// Like [`Store::set_topic`], with the topic's settings.
    pub fn set_topic_with(
        &self,
        topic: TopicId,
        record: &TopicRecord,
        settings: settings::TopicSettings,
    ) -> Result<(), StoreError> {
        self.put_topic(topic, record, Some(settings), note::INCOMPLETE)
    }

    /// Like [`Store::set_topic`], for a topic created on this node, whose history is therefore
    /// complete.
    pub fn create_topic(
        &self,
        topic: TopicId,
        record: &TopicRecord,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        self.put_topic(topic, record, None, CompletenessRecord::new(true, now))
    }

    fn put_topic(
        &self,
        topic: TopicId,
        record: &TopicRecord,
        settings: Option<settings::TopicSettings>,
        initial: CompletenessRecord,
    ) -> Result<(), StoreError> {
        let bytes = encode_canonical(&(VERSION, record));
        self.write_records("keep a topic in", |WriteTxn { tables, .. }| {
            check_size("the topic's record", bytes.len(), TOPIC_RECORD_BYTES_MAX)?;
            let no = number_or_create(tables, &topic)?;
            if let Some(settings) = settings {
                settings::put(tables, no, settings)?;
            }
            let is_closed = record
                .parsed_ticket()
                .is_some_and(|ticket| ticket.closed_space().is_some());
            if is_closed {
                format::raise(tables, format::WITH_CLOSED_SPACES)?;
            }
            // A sequencer notes that a topic is complete together with the record that creates it.
            let is_noted = is_closed && tables.completeness.get(&key::topic(no))?.is_some();
            if tables.topic.insert(&key::topic(no), &*bytes)?.is_none() && !is_noted {
                note::put(tables, no, &Note::Completeness(initial))?;
            }
            Ok(())
        })
    }

    /// A topic's record.
    pub fn topic(&self, topic: TopicId) -> Result<Option<TopicRecord>, StoreError> {
        self.read_records("read a topic of", |tables| {
            tables.record(tables.number_or_unknown(&topic)?)
        })
    }

    /// All topics that have a record, sorted by id.
    pub fn topics(&self) -> Result<Vec<(TopicId, TopicRecord)>, StoreError> {
        self.read_records("list the topics of", |tables| {
            let mut topics = Vec::new();
            for (topic, no) in tables.numbers()? {
                topics.extend(tables.record(no)?.map(|record| (topic, record)));
            }
            Ok(topics)
        })
    }

    /// The number of topics, without reading them.
    pub fn topic_count(&self) -> Result<u64, StoreError> {
        self.read_records("count the topics of", |tables| {
            Ok(redb::ReadableTableMetadata::len(&tables.topic)?)
        })
    }

    /// Changes whenever [`Store::topics`] may have. To cache that list, read this first.
    pub fn topics_version(&self) -> u64 {
        self.inner.topics_version.load(Ordering::SeqCst)
    }

    /// A write that adds, changes or removes a topic's record.
    pub(crate) fn write_records<T>(
        &self,
        doing: &'static str,
        write: impl FnOnce(&mut WriteTxn<'_>) -> Result<T>,
    ) -> Result<T, StoreError> {
        let written = self.write(doing, write);
        self.inner.topics_version.fetch_add(1, Ordering::SeqCst);
        written
    }

    /// Leaves the backlog alone: it changes no record, and every API call looks up its topic.
    fn read_records<T>(
        &self,
        doing: &'static str,
        read: impl FnOnce(&ReadTables) -> Result<T>,
    ) -> Result<T, StoreError> {
        let run = || read(&ReadTables::lazy(&self.inner.db.begin_read()?.into()));
        run().map_err(|cause| self.error(doing, cause))
    }
}

pub(crate) fn check_size(what: &str, bytes: usize, limit: usize) -> Result<()> {
    if bytes <= limit {
        return Ok(());
    }
    let text = format!("{what} has {bytes} bytes, the limit is {limit}");
    Err(Cause::misuse(text))
}

pub(crate) fn number(
    table: &impl ReadableTable<Fixed<32>, Fixed<4>>,
    topic: &TopicId,
) -> Result<Option<TopicNo>> {
    let row = table.get(topic.as_bytes())?;
    Ok(row.map(|row| TopicNo(u32::from_be_bytes(*row.value()))))
}

impl<T: Transaction> TableSet<T> {
    pub(crate) fn number(&self, topic: &TopicId) -> Result<Option<TopicNo>> {
        number(&self.topic_number, topic)
    }

    /// For reading and deleting only: nothing may be written under [`TopicNo::UNKNOWN`].
    pub(crate) fn number_or_unknown(&self, topic: &TopicId) -> Result<TopicNo> {
        Ok(self.number(topic)?.unwrap_or(TopicNo::UNKNOWN))
    }

    pub(crate) fn numbers(&self) -> Result<Vec<(TopicId, TopicNo)>> {
        let mut numbers = Vec::new();
        for row in self.topic_number.iter()? {
            let (topic, no) = row?;
            let no = TopicNo(u32::from_be_bytes(*no.value()));
            numbers.push((TopicId::from_bytes(*topic.value()), no));
        }
        Ok(numbers)
    }

    /// `None` if the topic has no record, or one without a ticket.
    pub(crate) fn ticket(&self, no: TopicNo) -> Result<Option<Ticket>> {
        Ok(self.record(no)?.and_then(|record| record.parsed_ticket()))
    }

    /// `None` if the topic was only created implicitly by a commit.
    pub(crate) fn record(&self, no: TopicNo) -> Result<Option<TopicRecord>> {
        let Some(row) = self.topic.get(&key::topic(no))? else {
            return Ok(None);
        };
        let read = decode_canonical("topic record", row.value(), TOPIC_RECORD_BYTES_MAX);
        let (version, record): (u8, TopicRecord) = read.map_err(Cause::invalid)?;
        ensure(version == VERSION, "topic record")?;
        Ok(Some(record))
    }
}

/// Numbers are never reused, so leftovers of a removed topic cannot mix with a new one.
pub(crate) fn number_or_create(tables: &mut Tables<'_>, topic: &TopicId) -> Result<TopicNo> {
    const WHAT: &str = "the next topic number";
    if let Some(no) = tables.number(topic)? {
        return Ok(no);
    }
    let no: u32 = match tables.meta.get(NEXT)? {
        Some(row) => codec::decode(WHAT, row.value())?,
        None => 1,
    };
    let next = no.checked_add(1).ok_or(Cause::Damaged(WHAT))?;
    tables.meta.insert(NEXT, next.to_be_bytes().as_slice())?;
    tables.topic_number.insert(topic.as_bytes(), &fixed(&no))?;
    Ok(TopicNo(no))
}

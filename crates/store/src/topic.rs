//! Topics: their short numbers, and what the node was told of each.

use osier_core::{
    CompletenessRecord, Note, Role, Timestamp, TopicId, decode_canonical, encode_canonical,
};
use redb::ReadableTable;
use serde::{Deserialize, Serialize};

use crate::{
    error::{Cause, StoreError},
    key::{self, TopicNo},
    note,
    retention::Retention,
    schema::{ReadTables, Tables},
    store::Store,
};

/// Bytes of a topic record: a ticket of 4 KiB and settings. Over it: refused as misuse.
pub const TOPIC_RECORD_BYTES_MAX: usize = 64 * 1024;

/// The name of the next topic number in `meta`.
const NEXT: &str = "next topic";

/// The only version of the record so far.
const VERSION: u8 = 1;

/// What the node was told of a topic it takes part in.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicRecord {
    /// The ticket in its text form; holds the topic's secret. It says whether the topic is granted,
    /// and whose words count there (`ENT-40`).
    pub ticket: Vec<u8>,
    /// In which capacity this node takes part.
    pub role: Role,
    /// How much history it keeps.
    pub retention: Retention,
    /// The completion policy and other settings, encoded and versioned by their owner.
    pub policy: Vec<u8>,
}

/// Without the ticket, which is a secret.
impl std::fmt::Debug for TopicRecord {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "TopicRecord({}, {:?})", self.role, self.retention)
    }
}

impl Store {
    /// Keeps what the node was told of a topic; replaces an earlier record. Retention takes effect
    /// at the next [`Store::prune`]. A topic that comes new was joined: the node does not have its
    /// history yet.
    ///
    /// # Errors
    /// Our disk is at fault, or the record is larger than [`TOPIC_RECORD_BYTES_MAX`].
    pub fn set_topic(&self, topic: TopicId, record: &TopicRecord) -> Result<(), StoreError> {
        self.put_topic(topic, record, note::INCOMPLETE)
    }

    /// Keeps the record of a topic that is made here and now: there is nothing of it elsewhere, so
    /// the node has all of its history.
    ///
    /// # Errors
    /// As [`Store::set_topic`].
    pub fn create_topic(
        &self,
        topic: TopicId,
        record: &TopicRecord,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        self.put_topic(topic, record, CompletenessRecord::new(true, now))
    }

    fn put_topic(
        &self,
        topic: TopicId,
        record: &TopicRecord,
        of_new: CompletenessRecord,
    ) -> Result<(), StoreError> {
        let bytes = encode_canonical(&(VERSION, record));
        self.write("keep a topic in", |writing| {
            check_size("the topic's record", bytes.len(), TOPIC_RECORD_BYTES_MAX)?;
            let mut tables = Tables::open(writing.txn)?;
            let no = number_or_create(&mut tables, &topic)?;
            let before = tables.topic.insert(&key::topic(no), bytes.as_slice())?;
            let is_new = before.is_none();
            drop(before);
            if is_new {
                note::put(&mut tables, no, &Note::Completeness(of_new))?;
            }
            Ok(())
        })
    }

    /// What the node was told of a topic.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn topic(&self, topic: TopicId) -> Result<Option<TopicRecord>, StoreError> {
        self.read("read a topic of", |txn| {
            let tables = ReadTables::open(txn)?;
            match number(&tables.topic_number, &topic)? {
                Some(no) => record(&tables.topic, no),
                None => Ok(None),
            }
        })
    }

    /// All topics that the node was told of, by id.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn topics(&self) -> Result<Vec<(TopicId, TopicRecord)>, StoreError> {
        self.read("list the topics of", |txn| {
            let tables = ReadTables::open(txn)?;
            let mut topics = Vec::new();
            for (topic, no) in numbers(&tables.topic_number)? {
                topics.extend(record(&tables.topic, no)?.map(|record| (topic, record)));
            }
            Ok(topics)
        })
    }
}

pub(crate) fn check_size(what: &str, bytes: usize, limit: usize) -> Result<(), Cause> {
    if bytes <= limit {
        return Ok(());
    }
    let text = format!("{what} has {bytes} bytes, the limit is {limit}");
    Err(crate::error::StoreFault::Misuse(text).into())
}

/// The number of a topic; none if the store has never heard of it.
pub(crate) fn number(
    table: &impl ReadableTable<&'static [u8; 32], &'static [u8; 4]>,
    topic: &TopicId,
) -> Result<Option<TopicNo>, Cause> {
    let row = table.get(topic.as_bytes())?;
    Ok(row.map(|row| TopicNo(u32::from_be_bytes(*row.value()))))
}

/// All topics with their numbers, by id.
pub(crate) fn numbers(
    table: &impl ReadableTable<&'static [u8; 32], &'static [u8; 4]>,
) -> Result<Vec<(TopicId, TopicNo)>, Cause> {
    let mut numbers = Vec::new();
    for row in table.iter()? {
        let (topic, no) = row?;
        let no = TopicNo(u32::from_be_bytes(*no.value()));
        numbers.push((TopicId::from_bytes(*topic.value()), no));
    }
    Ok(numbers)
}

/// The number of a topic; gives out the next one to a new topic. Numbers are never used again, so
/// that an old snapshot and a new topic cannot meet.
pub(crate) fn number_or_create(tables: &mut Tables<'_>, topic: &TopicId) -> Result<TopicNo, Cause> {
    if let Some(no) = number(&tables.topic_number, topic)? {
        return Ok(no);
    }
    let next = match tables.meta.get(NEXT)? {
        Some(row) => u32::from_be_bytes(
            row.value()
                .try_into()
                .map_err(|_| Cause::damaged("the next topic number"))?,
        ),
        None => 1,
    };
    let after = next
        .checked_add(1)
        .ok_or(Cause::damaged("the next topic number"))?;
    tables.meta.insert(NEXT, after.to_be_bytes().as_slice())?;
    tables
        .topic_number
        .insert(topic.as_bytes(), &next.to_be_bytes())?;
    Ok(TopicNo(next))
}

/// The record of a topic; none for a topic of which only entries came.
pub(crate) fn record(
    table: &impl ReadableTable<&'static [u8; 4], &'static [u8]>,
    no: TopicNo,
) -> Result<Option<TopicRecord>, Cause> {
    let Some(row) = table.get(&key::topic(no))? else {
        return Ok(None);
    };
    let read = decode_canonical("topic record", row.value(), TOPIC_RECORD_BYTES_MAX);
    let (version, record): (u8, TopicRecord) = read.map_err(Cause::damaged)?;
    if version == VERSION {
        Ok(Some(record))
    } else {
        Err(Cause::damaged("topic record"))
    }
}

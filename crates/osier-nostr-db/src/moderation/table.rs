//! The tables of moderation (`MOD-5`). Each key is a permutation of subject, time and node.

use std::{fmt, str::FromStr};

use data_encoding::BASE64URL_NOPAD;
use osier_core::NodeId;
use osier_nostr::moderation::{Category, Record, Subject, Verb};
use redb::{ReadTransaction, ReadableTable, StorageError, TableDefinition};

use crate::{
    layout::{
        key::{concat, part},
        row::damaged,
    },
    schema::{TableSet, Transaction, open_if_exists},
};

pub(crate) type Key = [u8; 73];
type Records = TableDefinition<'static, &'static Key, &'static [u8]>;

/// Time, node and subject to an adopted record.
pub(crate) const LOG: Records = TableDefinition::new("moderation_log");

/// Node, time and subject to the record of a node that is not followed.
pub(super) const OFFERED: Records = TableDefinition::new("nostr_offered");

/// Positions of removed events whose text is still in the log.
pub(crate) const ERASE_QUEUE: TableDefinition<'static, &[u8; 13], ()> =
    TableDefinition::new("nostr_removed");

/// A record, and the node that made it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    pub node: NodeId,
    pub record: Record,
}

impl Decision {
    pub(super) fn decode(node: [u8; 32], record: &[u8]) -> Result<Self, redb::Error> {
        Ok(Self {
            node: NodeId::from_bytes(node),
            record: Record::parse(record).ok_or_else(|| damaged("a moderation record"))?,
        })
    }

    pub fn cursor(&self) -> LogCursor {
        LogCursor(self.log_key())
    }

    pub(super) fn history_key(&self) -> Key {
        concat(&[&self.subject(), &self.time(), self.node.as_bytes()])
    }

    pub(super) fn log_key(&self) -> Key {
        concat(&[&self.time(), self.node.as_bytes(), &self.subject()])
    }

    pub(super) fn offered_key(&self) -> Key {
        concat(&[self.node.as_bytes(), &self.time(), &self.subject()])
    }

    fn subject(&self) -> [u8; 33] {
        encode_subject(self.record.action.subject())
    }

    fn time(&self) -> [u8; 8] {
        self.record.time_ms.to_be_bytes()
    }
}

fn encode_subject(subject: Subject) -> [u8; 33] {
    let value = match subject {
        Subject::Event(id) => *id.as_bytes(),
        Subject::Key(key) => *key.as_bytes(),
        Subject::Node(node) => *node.as_bytes(),
        Subject::Kind(kind) => concat(&[&kind.get().to_be_bytes(), &[0; 30]]),
        Subject::Address(_) => blake3::hash(subject.to_string().as_bytes()).into(),
    };
    concat(&[&[subject.category() as u8], &value])
}

/// The first and last key with a prefix.
pub(super) fn bounds(prefix: &[u8]) -> [Key; 2] {
    [0, 0xff].map(|fill| concat(&[prefix, &[fill; 73][prefix.len()..]]))
}

/// A row of the history table.
#[derive(Debug, Clone, Copy)]
pub(super) struct Step {
    key: Key,
    pub(super) verb: Verb,
}

impl Step {
    pub(super) fn time_ms(&self) -> u64 {
        u64::from_be_bytes(part(&self.key, 33))
    }
}

/// The step of one subject's history that is in force.
fn in_force(history: &[Step]) -> Option<&Step> {
    let mut rule: Option<&Step> = None;
    for step in history {
        if step.verb.supersedes(rule.map(|rule| rule.verb)) {
            rule = Some(step);
        }
    }
    rule.filter(|rule| rule.verb != Verb::Clear)
}

impl<T: Transaction> TableSet<T> {
    pub(crate) fn rule(&self, subject: Subject) -> Result<Option<Verb>, StorageError> {
        Ok(in_force(&self.history_of(subject)?).map(|step| step.verb))
    }

    pub(crate) fn rules(
        &self,
        log: &impl ReadableTable<&'static Key, &'static [u8]>,
        category: Category,
    ) -> Result<Vec<Decision>, redb::Error> {
        let read = |Step { key, .. }: &Step| {
            let record = log.get(&concat::<73>(&[&key[33..], &key[..33]]))?;
            let record = record.ok_or_else(|| damaged("a rule's record"))?;
            Decision::decode(part(key, 41), record.value())
        };
        self.steps(&[category as u8])?
            .chunk_by(|one, two| one.key[..33] == two.key[..33])
            .filter_map(in_force)
            .map(read)
            .collect()
    }

    /// Oldest first.
    pub(super) fn history_of(&self, subject: Subject) -> Result<Vec<Step>, StorageError> {
        self.steps(&encode_subject(subject))
    }

    fn steps(&self, prefix: &[u8]) -> Result<Vec<Step>, StorageError> {
        let [from, to] = bounds(prefix);
        let mut steps = Vec::new();
        for row in self.history.range(&from..=&to)? {
            let (key, verb) = row?;
            let key = *key.value();
            steps.extend(Verb::from_repr(verb.value()).map(|verb| Step { key, verb }));
        }
        Ok(steps)
    }
}

pub(super) fn log_page(
    txn: &ReadTransaction,
    after: Option<LogCursor>,
    limit: usize,
) -> Result<Vec<Decision>, redb::Error> {
    let mut page = Vec::new();
    if let Some(log) = open_if_exists(txn, LOG)? {
        let end = after.map_or([0xff; 73], |cursor| cursor.0);
        for row in log.range(..&end)?.rev().take(limit) {
            let (key, record) = row?;
            page.push(Decision::decode(part(key.value(), 8), record.value())?);
        }
    }
    Ok(page)
}

/// A position in the moderation log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogCursor(Key);

impl fmt::Display for LogCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&BASE64URL_NOPAD.encode(&self.0))
    }
}

impl FromStr for LogCursor {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).unwrap_or_default();
        bytes
            .try_into()
            .map(Self)
            .map_err(|_| "expected a position in the moderation log")
    }
}

//! Mirror progress: the time spans fully read from other relays (`NOS-243`).
//!
//! Without this record, every pull from a relay that lacks negentropy would start over.
//!
//! The record must never claim more than the log holds, so it is a table in the log's own file. A
//! separate file would survive the restore of an older backup, and hide the gap. Backups omit the
//! table and an index rebuild clears it; the spans are then read again.
//!
//! The mirror keeps spans per kind, so that other filters can reuse them. It always rereads the
//! last hour, and two more days for gift wraps. Events that are backdated further are found only by
//! a pull that ignores this record (`--again`).

use std::collections::BTreeSet;

use osier_core::TopicId;
use osier_nostr::{Coverage, Filter, PublicKey, Seconds, Span};
use redb::{ReadableTable, TableDefinition, TableError};

use crate::{
    error::{Context, EventDbError},
    index::EventIndex,
    layout::{
        key::{concat, part},
        row::damaged,
    },
    limit::COVERED_SPANS_MAX,
};

/// Source digest and first second to last second. Created on first write, so not in `schema`.
const COVERED: TableDefinition<'static, &[u8; 24], &[u8; 8]> =
    TableDefinition::new("nostr_covered");

/// A digest of the relay, destination logs, filter and authenticated key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CoverageKey([u8; 16]);

/// The store's numbers for some topics. A rejoined topic gets a new number, and so inherits no
/// coverage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Logs(Vec<u8>);

impl CoverageKey {
    /// Ignores the filter's times and limit.
    pub fn new(relay: &str, logs: &Logs, filter: &Filter, who: Option<PublicKey>) -> Self {
        let filter = filter.clone().with_since(None).with_until(None);
        let filter = filter.with_limit(None).to_json();
        let who = who.map_or_default(|key| key.to_string());
        let mut hasher = blake3::Hasher::new();
        for part in [relay.as_bytes(), &logs.0, filter.as_bytes(), who.as_bytes()] {
            hasher.update(&(part.len() as u64).to_be_bytes());
            hasher.update(part);
        }
        Self(part(hasher.finalize().as_bytes(), 0))
    }

    fn row(self, since: u64) -> [u8; 24] {
        concat(&[&self.0, &since.to_be_bytes()])
    }
}

impl EventIndex {
    /// Identifies the logs of these topics, skipping those that are not joined.
    pub fn logs(&self, topics: &[TopicId]) -> Result<Logs, EventDbError> {
        let doing = "look up a topic in";
        let txn = self.store.begin_read().context(doing)?;
        let mut bytes = Vec::new();
        for topic in BTreeSet::from_iter(topics) {
            let number = self.store.topic_number(&txn, topic).context(doing)?;
            bytes.extend(number.iter().flat_map(|number| number.get().to_be_bytes()));
        }
        Ok(Logs(bytes))
    }

    /// The spans that have been fully read.
    pub fn coverage(&self, key: CoverageKey) -> Result<Coverage, EventDbError> {
        let doing = "read mirror progress from";
        match self.store.begin_read().context(doing)?.open_table(COVERED) {
            Err(TableError::TableDoesNotExist(_)) => Ok(Coverage::none()),
            table => read(&table.context(doing)?, key).context(doing),
        }
    }

    /// Durably marks a span as read under each key. Its events must already be durable.
    pub fn cover(&self, keys: &[CoverageKey], span: Span) -> Result<(), EventDbError> {
        let written = self.store.project("record mirror progress in", |txn, _| {
            let mut table = txn.open_table(COVERED)?;
            for key in keys {
                let mut coverage = read(&table, *key)?;
                for span in coverage.spans() {
                    table.remove(&key.row(span.since.get()))?;
                }
                coverage.add(span);
                coverage.keep(COVERED_SPANS_MAX);
                for span in coverage.spans() {
                    let until = span.until.get().to_be_bytes();
                    table.insert(&key.row(span.since.get()), &until)?;
                }
            }
            Ok(())
        });
        written.context("record mirror progress in")
    }
}

fn read(
    table: &impl ReadableTable<&'static [u8; 24], &'static [u8; 8]>,
    key: CoverageKey,
) -> Result<Coverage, redb::Error> {
    let from = key.row(0);
    let to = key.row(u64::MAX);
    let mut coverage = Coverage::none();
    for row in table.range(&from..=&to)? {
        let (since, until) = row?;
        let since = Seconds::new(u64::from_be_bytes(part(since.value(), 16)));
        let until = Seconds::new(u64::from_be_bytes(*until.value()));
        let span = since
            .zip(until)
            .and_then(|(since, until)| Span::between(since, until));
        coverage.add(span.ok_or_else(|| damaged("a coverage row"))?);
    }
    Ok(coverage)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// NOS-246: the row, byte by byte.
    #[test]
    fn a_row_is_the_digest_and_the_first_second() {
        let row = CoverageKey([7; 16]).row(0x0102);
        assert_eq!(row[..16], [7; 16]);
        assert_eq!(row[16..], [0, 0, 0, 0, 0, 0, 1, 2]);
    }
}

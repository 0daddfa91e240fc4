//! How a store keeps a [`Log`]: as the list of all that has changed it (`CLO-12`).
//!
//! The records of its chain would not do. A log also remembers dropped branches, and the proof of a fork.

use osier_core::{EnvelopeError, Malformed, RecordHash, decode_canonical, encode_canonical};
use serde::{Deserialize, Serialize};

use crate::{
    log::{Log, Rejection},
    record::Record,
    signatures::Signatures,
};

/// The order of variants is the stored form.
#[derive(Debug, Serialize, Deserialize)]
enum Row {
    Offered(Vec<Vec<u8>>),
    HeardOf(Vec<Vec<u8>>),
    AcceptedLosses,
}

/// Changes to a log that are not durable yet.
#[derive(Debug)]
pub struct Staged<'a> {
    space: RecordHash,
    durable: Option<&'a Log>,
    /// A copy, made at the first change.
    changed: Option<Log>,
    rows: Vec<Vec<u8>>,
}

/// A journal that this release has not written, or whose bytes have changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JournalDamaged {
    #[error(transparent)]
    Malformed(#[from] Malformed),
    #[error(transparent)]
    Record(#[from] EnvelopeError),
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

impl<'a> Staged<'a> {
    /// `space` is the hash of the first record.
    pub const fn new(space: RecordHash, durable: Option<&'a Log>) -> Self {
        Self {
            space,
            durable,
            changed: None,
            rows: Vec::new(),
        }
    }

    pub fn log(&self) -> Option<&Log> {
        self.changed.as_ref().or(self.durable)
    }

    fn log_mut(&mut self) -> Option<&mut Log> {
        if self.changed.is_none() {
            self.changed = self.durable.cloned();
        }
        self.changed.as_mut()
    }

    /// As [`Log::offer`]. Only what has had an effect gets into the journal, so no peer can make it grow.
    pub fn offer(&mut self, records: &[Record]) -> Result<(), Rejection> {
        let is_known = |record: &&Record| self.log().is_some_and(|log| log.contains(record.hash()));
        let new = &records[records.iter().take_while(is_known).count()..];
        let Some(first) = new.first() else {
            return Ok(());
        };
        let was_forked = self.log().is_some_and(|log| log.fork().is_some());
        if self.log().is_none() && first.hash() == self.space {
            self.changed = Some(Log::found(first.clone())?);
        }
        let log = self.log_mut().ok_or(Rejection::Unconnected)?;
        let result = log.offer(new);
        let mut kept = new
            .iter()
            .take_while(|record| log.contains(record.hash()))
            .count();
        if !was_forked && log.fork().is_some() {
            kept = 1;
        }
        if kept > 0 {
            self.push(&Row::Offered(encode_all(&new[..kept])));
        }
        result
    }

    /// As [`Log::hear_of`].
    pub fn hear_of(&mut self, terms: &[Record]) {
        if self.log().is_some_and(|log| log.is_beaten_by(terms))
            && let Some(log) = self.log_mut()
        {
            log.hear_of(terms);
            self.push(&Row::HeardOf(encode_all(terms)));
        }
    }

    /// As [`Log::accept_losses`].
    pub fn accept_losses(&mut self) {
        if self.log().is_some_and(|log| !log.lost_records().is_empty())
            && let Some(log) = self.log_mut()
        {
            log.accept_losses();
            self.push(&Row::AcceptedLosses);
        }
    }

    fn push(&mut self, row: &Row) {
        self.rows.push(encode_canonical(row));
    }

    /// The changed log, and the rows to append to its journal. `None` if nothing has changed.
    pub fn finish(self) -> Option<(Log, Vec<Vec<u8>>)> {
        if self.rows.is_empty() {
            return None;
        }
        Some((self.changed?, self.rows))
    }
}

impl Log {
    /// Rebuilds a log from all rows of its journal. It checks no signature.
    pub fn replay(rows: &[Vec<u8>]) -> Result<Option<Self>, JournalDamaged> {
        let mut log: Option<Self> = None;
        for row in rows {
            let row = decode_canonical("stored roster", row, row.len())?;
            match (row, &mut log) {
                (Row::Offered(records), log) => replay_offer(log, &decode_all(&records)?)?,
                (Row::HeardOf(terms), Some(log)) => log.hear_of(&decode_all(&terms)?),
                (Row::AcceptedLosses, Some(log)) => log.accept_losses(),
                (_, None) => return Err(Rejection::Unconnected.into()),
            }
        }
        Ok(log)
    }
}

fn replay_offer(log: &mut Option<Log>, records: &[Record]) -> Result<(), Rejection> {
    let first = records.first().ok_or(Rejection::Unconnected)?;
    let log = match log {
        Some(log) => log,
        None => log.insert(Log::found(first.clone())?),
    };
    match log.offer(records) {
        Ok(()) | Err(Rejection::Forked) => Ok(()),
        Err(rejection) => Err(rejection),
    }
}

pub(crate) fn encode_all(records: &[Record]) -> Vec<Vec<u8>> {
    records.iter().map(Record::to_bytes).collect()
}

fn decode_all(records: &[Vec<u8>]) -> Result<Vec<Record>, EnvelopeError> {
    let decode = |bytes: &Vec<u8>| Record::decode(bytes, &mut Signatures::Stored);
    records.iter().map(decode).collect()
}

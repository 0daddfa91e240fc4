//! The stored ledger in formats 1 and 2, which have a record for each store and no vector.

use std::collections::BTreeMap;

use osier_core::{KeyCache, Point, RunId, RunRow, StoreId, Timestamp, Version, decode_canonical};
use serde::{Deserialize, Serialize};

use super::unrecorded_run;
use crate::{
    archived::Archived,
    ledger::{
        Heard, Ledger, Recovery, RunStart, StoreKey, StoredLedger, hints::Hints,
        recovery::RecoveryState, stores::Presence, text::TextAsked,
    },
};

#[derive(Serialize, Deserialize)]
struct Format1 {
    store: StoreId,
    sequence: u64,
    records: BTreeMap<StoreKey, Record>,
    hints: Hints,
    text: TextAsked,
    recovery: Option<Recovery>,
    declared: Option<Timestamp>,
}

type Format2 = (Format1, Archived, Vec<RunStart>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::ledger) struct Record {
    newest: Heard,
    earlier: Option<Heard>,
    covered: Option<(Version, Timestamp)>,
    complete_until: Option<Timestamp>,
    /// The run and the time of the last checkpoint, if the store was seen to go away.
    left: Option<(u64, Timestamp)>,
    lost: Option<Version>,
}

pub(in crate::ledger) fn decode(format: u8, bytes: &[u8]) -> Option<StoredLedger> {
    let (old, archived, runs): Format2 = match format {
        1 => {
            let old = decode_canonical("ledger", bytes, bytes.len()).ok()?;
            (old, Archived::default(), Vec::new())
        }
        2 => decode_canonical("ledger", bytes, bytes.len()).ok()?,
        _ => return None,
    };
    let declared = old.declared.map(|time| (time, old.store));
    let mut stored = StoredLedger::new(old.store);
    stored.value.sequence = old.sequence;
    stored.value.runs = runs;
    stored.value.hints = old.hints;
    stored.value.text = old.text;
    stored.value.recovery = RecoveryState::new(old.recovery, declared);
    stored.value.archived = archived;
    stored.migrated = Some(old.records.into_values().collect());
    Some(stored)
}

impl Ledger {
    /// Builds the vector of a ledger that was stored without one.
    pub(in crate::ledger) fn migrate(&mut self, records: &[Record]) {
        // Rows from before a downgrade do not belong to this ledger.
        for row in self.vector.clone().rows() {
            self.vector.set(RunRow {
                held: 0,
                given_up: 0,
                ..row
            });
        }
        let unrecorded = Point {
            run: RunId {
                node: self.own.node(),
                number: unrecorded_run(self.store()),
            },
            position: self.own.starts()[0].position,
        };
        self.merge([RunRow::holding(unrecorded)]);
        // These checkpoints are no news, so they are no reason to ask anybody again.
        let text = self.text.clone();
        let hints = self.hints.clone();
        let mut open = Vec::new();
        let mut lost = Vec::new();
        for record in records {
            let newest = as_signed(&record.newest);
            if let Some(earlier) = &record.earlier {
                self.migrate_checkpoint(record, &as_signed(earlier));
            }
            self.migrate_checkpoint(record, &newest);
            if record.lost.is_some() {
                lost.push(newest.key());
            } else if record.left.is_none() {
                open.push(newest.key());
            }
        }
        // The copies of a store had a record each. The store has ended if all of them have.
        self.stores
            .set_presence(&Presence::Left, |store| !open.contains(&store.newest.key()));
        self.stores.set_presence(&Presence::Lost, |store| {
            store.has_ended() && lost.contains(&store.newest.key())
        });
        self.text = text;
        self.hints = hints;
        self.conclude();
    }

    fn migrate_checkpoint(&mut self, record: &Record, heard: &Heard) {
        let version = Some(heard.checkpoint.version);
        if record.covered.map(|(covered, _)| covered) >= version {
            self.cover(heard);
        } else if let Some(statement) = self.add(heard)
            && record.lost >= version
        {
            self.merge([RunRow::giving_up(statement.point)]);
        }
    }
}

/// The checkpoint of a copy was stored with a made-up store id.
fn as_signed(stored: &Heard) -> Heard {
    let mut heard = stored.clone();
    if let Some(signed) = stored.signed.clone()
        && let Ok(verified) = signed.verify(&mut KeyCache::new())
    {
        heard.checkpoint = verified.into_inner();
    }
    heard
}

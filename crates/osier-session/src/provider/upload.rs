//! Receives the client's uploads, accepting only requested or announced entries (`SES-11`).

use std::collections::BTreeSet;

use osier_core::{EntryHash, Instant, SetSum, TopicId};
use osier_view::{Source, View, ViewError};

use crate::{
    fault::{Fault, Violation},
    intake::Intake,
    message::Entries,
    output::Ingest,
};

#[derive(Debug)]
enum Wanted {
    Nothing,
    /// In heads mode: entries with this sum.
    Sum(SetSum),
    /// In ranges mode: exactly these entries.
    Hashes {
        outstanding: BTreeSet<EntryHash>,
        count: u64,
    },
}

#[derive(Debug)]
pub(super) struct Uploads {
    wanted: Wanted,
    intake: Intake,
    ended: bool,
    /// Whether any upload was not stored because its author lacks write access (`ENT-211`).
    withheld: bool,
}

impl Uploads {
    pub(super) fn new(topic: TopicId) -> Self {
        Self {
            wanted: Wanted::Nothing,
            intake: Intake::new(topic, None),
            ended: false,
            withheld: false,
        }
    }

    pub(super) fn expect_sum(&mut self, surplus: SetSum) {
        self.wanted = Wanted::Sum(surplus);
    }

    pub(super) fn expect_hashes(&mut self) {
        self.wanted = Wanted::Hashes {
            outstanding: BTreeSet::new(),
            count: 0,
        };
    }

    pub(super) fn want(&mut self, hashes: &BTreeSet<EntryHash>) {
        let Wanted::Hashes { outstanding, count } = &mut self.wanted else {
            unreachable!("ranges ask by hash");
        };
        outstanding.extend(hashes);
        *count += hashes.len() as u64;
    }

    pub(super) fn note_withheld(&mut self) {
        self.withheld = true;
    }

    /// How many entries were asked for or announced.
    pub(super) fn wanted(&self) -> u64 {
        match &self.wanted {
            Wanted::Nothing => 0,
            Wanted::Sum(sum) => sum.count(),
            Wanted::Hashes { count, .. } => *count,
        }
    }

    pub(super) fn received(&self) -> u64 {
        self.intake.arrived().count()
    }

    /// How many requested hashes have not arrived.
    pub(super) fn outstanding(&self) -> usize {
        match &self.wanted {
            Wanted::Hashes { outstanding, .. } => outstanding.len(),
            Wanted::Nothing | Wanted::Sum(_) => 0,
        }
    }

    /// Whether more entries are expected.
    pub(super) fn is_open(&self) -> bool {
        self.wanted() > 0 && !self.ended
    }

    pub(super) fn has_room(&self) -> bool {
        self.intake.has_room()
    }

    /// Whether all uploads have arrived and are durable.
    pub(super) fn is_done(&self) -> bool {
        !self.is_open() && self.intake.is_settled()
    }

    pub(super) fn take(
        &mut self,
        batch: Entries,
        source: &dyn Source,
        compared: &dyn View,
        now: Instant,
    ) -> Result<Option<Ingest>, Fault> {
        if batch.token.is_some() {
            return Err(Violation::TokenForm.into());
        }
        let entries = self.intake.parse(batch.entries)?;
        match &mut self.wanted {
            Wanted::Nothing => return Err(Violation::NotAsked.into()),
            Wanted::Sum(sum) => {
                let room = sum.count().saturating_sub(self.intake.arrived().count());
                if entries.len() as u64 > room {
                    return Err(Violation::TooManyEntries.into());
                }
            }
            Wanted::Hashes { outstanding, .. } => {
                let asked = entries
                    .iter()
                    .all(|entry| outstanding.remove(&entry.hash()));
                if !asked {
                    return Err(Violation::NotAsked.into());
                }
            }
        }
        self.intake.buffer(entries, None, now)?;
        Ok(self.intake.flush(source, compared)?)
    }

    /// Handles `UploadEnd`.
    pub(super) fn end(&mut self) -> Result<(), Violation> {
        let whole = match &self.wanted {
            Wanted::Nothing => false,
            Wanted::Sum(sum) => *sum == self.intake.arrived().set(),
            Wanted::Hashes { outstanding, .. } => outstanding.is_empty(),
        };
        if !self.is_open() || !whole {
            return Err(Violation::Uploads);
        }
        self.ended = true;
        Ok(())
    }

    pub(super) fn durable(
        &mut self,
        batch: u64,
        source: &dyn Source,
        compared: &dyn View,
    ) -> Result<Option<Ingest>, ViewError> {
        self.intake.durable(batch, source, compared)
    }

    /// Blames the client for entries that remain unauthenticated at the end, unless their successor
    /// may have been pruned, withheld or evicted.
    pub(super) fn check(&self, with_replay_node: bool) -> Result<(), Fault> {
        let unsigned = self.ended && self.intake.is_settled() && self.intake.has_waiting();
        let excused = with_replay_node || self.withheld || self.intake.has_evicted();
        if unsigned && !excused {
            return Err(Violation::Unauthentic.into());
        }
        Ok(())
    }
}

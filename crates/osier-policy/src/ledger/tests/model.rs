//! Nodes with a real ledger and a true set of entries, and nothing else.
//!
//! Their checkpoints have no tips, and nobody compares states, so only runs can settle anything.

use std::collections::BTreeSet;

use super::*;

pub(super) type Entries = BTreeSet<u64>;

/// A checkpoint, and what its signer really held.
#[derive(Debug, Clone)]
pub(super) struct Signing {
    pub(super) heard: Heard,
    pub(super) entries: Entries,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Disk {
    notes: TopicNotes,
    pub(super) entries: Entries,
    /// Every entry that was announced to this disk's node.
    pub(super) announced: Entries,
}

#[derive(Debug)]
pub(super) struct Node {
    pub(super) number: u8,
    pub(super) ledger: Ledger,
    pub(super) disk: Disk,
    pub(super) backup: Disk,
    /// Its clock, and the source of its runs and entries. No rollback sets it back.
    ticks: u64,
}

impl Node {
    pub(super) fn new(number: u8) -> Self {
        let mut node = Self {
            number,
            ledger: ledger(),
            disk: Disk::default(),
            backup: Disk::default(),
            ticks: 0,
        };
        node.start();
        node.back_up();
        node
    }

    pub(super) fn tick(&mut self) -> u64 {
        self.ticks += 1;
        self.ticks * 16 + u64::from(self.number)
    }

    pub(super) fn new_store(&mut self) -> StoreId {
        StoreId::from_bytes(u128::from(self.tick()).to_le_bytes())
    }

    pub(super) fn renew(&mut self) {
        let store = self.new_store();
        self.ledger.renew(store);
    }

    pub(super) fn start(&mut self) {
        let run = RunStart {
            run: self.tick(),
            position: self.disk.entries.len() as u64,
        };
        let stored = match &self.disk.notes.ledger {
            Some(bytes) => StoredLedger::decode(bytes).unwrap(),
            None => StoredLedger::new(self.new_store()),
        };
        let rows = self.disk.notes.runs.clone();
        self.ledger = stored.open(rows, id(self.number), run, at(run.run));
    }

    fn save(&mut self) {
        let (notes, write) = self.ledger.to_notes();
        for note in notes {
            self.disk.notes.keep(&note);
        }
        self.ledger.mark_stored(&write);
    }

    pub(super) fn restart(&mut self) {
        self.save();
        self.start();
    }

    /// Copies the disk of the running node.
    pub(super) fn back_up(&mut self) {
        self.save();
        self.backup = self.disk.clone();
    }

    /// The disk becomes the backup, so the two copies can take turns.
    pub(super) fn roll_back(&mut self) {
        self.save();
        std::mem::swap(&mut self.disk, &mut self.backup);
        self.start();
    }

    pub(super) fn take(&mut self, entries: impl IntoIterator<Item = u64>) {
        self.disk.entries.extend(entries);
        self.ledger.advance(self.disk.entries.len() as u64);
    }

    pub(super) fn write(&mut self) {
        let entry = self.tick();
        self.take([entry]);
    }

    pub(super) fn write_in_runs(&mut self, runs: u32) {
        for _ in 0..runs {
            self.restart();
            self.write();
        }
    }

    pub(super) fn sign(&mut self) -> Signing {
        let position = self.disk.entries.len() as u64;
        let heard = signed_by_0_2(self.number, 0, self.tick(), |checkpoint| {
            checkpoint.store = self.ledger.store();
            checkpoint.run = self.ledger.run().run;
            checkpoint.run_start = self.ledger.run().position;
            checkpoint.version.position = position;
            checkpoint.version.sequence = self.ledger.next_sequence();
            checkpoint.set = SetSum::from_parts(position, [0; 32]);
            checkpoint.covers = self.ledger.covers(true);
        });
        let entries = self.disk.entries.clone();
        Signing { heard, entries }
    }

    pub(super) fn hear(&mut self, signing: &Signing) {
        let heard = &signing.heard;
        self.disk.announced.extend(&signing.entries);
        if heard.node != id(self.number) {
            return self.ledger.learn(heard);
        }
        if heard.checkpoint.store == self.ledger.store() {
            if self.ledger.holds(heard) {
                return;
            }
            self.renew();
        }
        self.ledger.learn(heard);
    }

    pub(super) fn drain(&mut self, signing: &Signing) {
        self.hear(signing);
        self.take(signing.entries.iter().copied());
        drain(&mut self.ledger, &signing.heard);
    }

    /// Returns the checkpoint that came with the answer.
    pub(super) fn ask(&mut self, archive: &mut Self, with_changes: bool) -> Signing {
        let signing = archive.sign();
        self.hear(&signing);
        let query = self.ledger.query(signing.heard.node, with_changes);
        let rows = archive.ledger.vector().answer(&query);
        self.ledger.answered(&query, &signing.heard, rows);
        signing
    }
}

//! What a backup shows of the store that it was made of, once that store is lost (`STO-234`).
//!
//! An archive that saw the store leave may have been off when it ran again. While the store is listed as away, that is
//! harmless. Once it is replaced, its departure passes for its end, so a later run must undo the departure.

use osier_core::Checkpoint;

use super::{Change, Ledger, statement::Statement, stores::Presence};
use crate::limit::SEQUENCES_PER_RUN;

/// In place of the signer's run, which is otherwise random.
const BACKUP_RUN: u64 = u64::from_be_bytes(*b"osierbak");

/// Turns the description of a restored store, which has just been opened, into that of its backup. `None` if the backup
/// has no ledger.
pub fn as_of_backup(mut checkpoint: Checkpoint) -> Option<Checkpoint> {
    // With the number that the backup has, it yields to every checkpoint that the store has signed since.
    checkpoint.version.sequence = checkpoint.version.sequence.checked_sub(SEQUENCES_PER_RUN)?;
    checkpoint.run = BACKUP_RUN;
    Some(checkpoint)
}

/// The same for the checkpoint that the lost store has left in its bucket. This one is passed on in its place.
pub fn as_of_upload(mut checkpoint: Checkpoint) -> Checkpoint {
    checkpoint.version.sequence = checkpoint.version.sequence.saturating_add(1);
    checkpoint.run = BACKUP_RUN;
    checkpoint
}

impl Statement {
    pub(super) fn is_of_backup(&self) -> bool {
        self.checkpoint.run == BACKUP_RUN
    }
}

impl Ledger {
    /// Whether a backup's checkpoint counts.
    pub(super) fn admit_backup(&mut self, backup: &Statement) -> bool {
        self.is_own(backup.node) || self.doubt_departure(backup)
    }

    /// Waits again for a store that was seen to leave, if its backup is from after a later start. Returns whether it does.
    fn doubt_departure(&mut self, backup: &Statement) -> bool {
        let Some(store) = self.stores.get(backup.key()) else {
            return false;
        };
        // Each start skips that many numbers, and no run uses half of them.
        let known = store.newest.checkpoint.version.sequence;
        let skipped = backup.checkpoint.version.sequence.saturating_sub(known);
        let has_run_again = store.presence == Presence::Left && skipped > SEQUENCES_PER_RUN / 2;
        if has_run_again {
            self.stores.set_presence(&Presence::Unknown, |store| {
                store.newest.key() == backup.key()
            });
            self.note(Change::Standing);
        }
        has_run_again
    }
}

//! The write-ahead log, or WAL (`STO-23`).
//!
//! A durable redb commit writes some 40 pages and syncs twice, even for one entry, and a page for
//! each random key of a larger batch. So a small batch is appended here instead, and its
//! transaction commits in memory only. Any other transaction is a *flush*: it makes everything
//! before it durable in redb, and rewinds the WAL.
//!
//! Each transaction stores the [`Position`] of the next record. Whichever of them survives a crash
//! therefore says exactly what remains to be replayed.
//!
//! | module | purpose |
//! | --- | --- |
//! | this one | the file, and [`Wal::commit`], which chooses between a record and a flush |
//! | `record` | the bytes of the file |
//! | `deferred` | commits that write a record and postpone their transaction |
//! | `flush`, `write_behind` | flushes that another thread writes while commits go on |

pub(crate) mod deferred;
pub(crate) mod flush;
pub(crate) mod record;
pub(crate) mod write_behind;

use std::{
    fs::File,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use osier_core::StoreId;
use redb::{Durability, StorageBackend, WriteTransaction, backends::FileBackend};

use self::record::Position;
use crate::{
    commit::batch::Batch,
    error::{Cause, Result, StoreFault},
    file::{format, remove_if_exists, with_suffix},
    store::commit_durably,
    wal::flush::FlushProgress,
};

/// The file's size. It bounds the pause for a flush, and the replay after a crash.
const FILE_BYTES: u64 = 8 * 1024 * 1024;

/// A new file is filled with zeros in steps of this size, ahead of its records. A sync that has to
/// allocate disk blocks also waits for the file system's journal.
const ZERO_STEP: usize = 128 * 1024;

/// The zeros are written page by page. Linux would cache a longer write as one unit, and dirty
/// all of it with every later record.
const PAGE: usize = 4096;

pub(crate) fn path_of(store: &Path) -> PathBuf {
    with_suffix(store, ".wal")
}

pub(crate) enum Location {
    /// Every transaction is a flush.
    Nowhere,
    File(PathBuf),
    /// The file is replayed, but neither written nor deleted.
    ReadOnly(PathBuf),
    #[cfg(any(test, feature = "testing"))]
    Simulated(crate::testing::SimBackend),
}

pub(crate) struct Wal {
    location: Location,
    store: StoreId,
    /// Set from the first small batch on.
    active: Option<Active>,
}

/// A WAL that the store refers to.
struct Active {
    file: Box<dyn StorageBackend>,
    /// Where the next record goes.
    next: Position,
    /// Bytes that have been written at least once.
    allocated: usize,
    progress: FlushProgress,
}

impl Wal {
    pub(crate) fn new(location: Location, store: StoreId) -> Self {
        Self {
            location,
            store,
            active: None,
        }
    }

    /// After the store's file was deleted, the path may be that of another store's WAL.
    pub(crate) fn give_up_path(&mut self) {
        self.location = Location::Nowhere;
    }

    pub(crate) fn is_active(&self) -> bool {
        self.active.is_some()
    }

    /// The position of the next record.
    pub(crate) fn position(&self) -> Option<Position> {
        self.active.as_ref().map(|active| active.next)
    }

    pub(crate) fn is_half_full(&self) -> bool {
        self.position()
            .is_some_and(|next| next.offset() * 2 >= next.file_bytes())
    }

    pub(crate) fn progress(&mut self) -> Option<&mut FlushProgress> {
        self.active.as_mut().map(|active| &mut active.progress)
    }

    /// Makes a record durable and returns the position after it. Returns `None` if the WAL is full
    /// or has no file yet.
    pub(crate) fn append(&mut self, redo: &[u8]) -> Result<Option<Position>> {
        match &mut self.active {
            Some(active) => active.append(redo),
            None => Ok(None),
        }
    }

    /// Commits a transaction so that it survives a crash. `redo` is a record that reproduces it.
    pub(crate) fn commit(&mut self, txn: WriteTransaction, redo: Option<&[u8]>) -> Result<()> {
        let Some(redo) = redo else {
            // Replay could not reproduce this transaction, so redb itself must make it durable.
            return self.flush(txn);
        };
        if !self.is_active() {
            return self.activate(txn, redo);
        }
        // Readers see the batch as soon as it commits, and may tell peers about it. So the record
        // is synced first. If that fails, the transaction is dropped, which rolls it back.
        let Some(next) = self.append(redo)? else {
            // The WAL is full. A flush makes this batch durable too, and frees the whole file.
            return self.flush(txn);
        };
        if let Some(progress) = self.progress() {
            progress.transactions += 1;
        }
        commit_logged(txn, next)
    }

    /// Commits durably in redb, and rewinds the WAL if there is one.
    fn flush(&mut self, txn: WriteTransaction) -> Result<()> {
        match &mut self.active {
            Some(active) => active.flush(txn),
            None => commit_durably(txn),
        }
    }

    /// Commits the first small batch, and creates the WAL for those that follow.
    fn activate(&mut self, txn: WriteTransaction, redo: &[u8]) -> Result<()> {
        // Failing to create the file, say for lack of descriptors, only costs speed. The next small
        // batch tries again.
        let Ok(Some(mut active)) = self.create(redo) else {
            return commit_durably(txn);
        };
        // Recovery reads the WAL only if the store on disk refers to it. So this batch cannot be a
        // record: it is the flush that stores that reference. Records may follow only once the
        // flush has succeeded.
        active.flush(txn)?;
        self.active = Some(active);
        Ok(())
    }

    /// Creates an empty WAL, or returns `None` if the store has no place for one.
    ///
    /// The file is durable on return. A store that refers to a missing WAL cannot be opened.
    fn create(&self, seed: &[u8]) -> Result<Option<Active>> {
        let file: Box<dyn StorageBackend> = match &self.location {
            Location::Nowhere | Location::ReadOnly(_) => return Ok(None),
            Location::File(path) => {
                // The store does not refer to a WAL at this point, so any file here is a leftover.
                remove_if_exists(path)?;
                let file = osier_fs::create_private_file(path)?;
                file.set_len(FILE_BYTES)?;
                // Syncing the file does not make its name durable. Syncing the directory does.
                osier_fs::sync_parent(path)?;
                Box::new(FileBackend::new(file))
            }
            #[cfg(any(test, feature = "testing"))]
            Location::Simulated(backend) => Box::new(backend.clone()),
        };
        let next = Position::new(self.store, seed, file.len()?);
        let mut active = Active {
            file,
            next,
            allocated: 0,
            progress: FlushProgress::default(),
        };
        // The header is an empty record. It lets recovery tell this WAL, while it has no records,
        // from the WAL of another store. Its sync also makes the file's length durable.
        if active.append(&[])?.is_none() {
            return Ok(None);
        }
        Ok(Some(active))
    }

    /// The batches from `at` on, in commit order.
    pub(crate) fn read(&self, at: Position) -> Result<Vec<Batch>> {
        let file: Box<dyn StorageBackend> = match &self.location {
            Location::Nowhere => return Err(unusable("is missing")),
            Location::File(path) | Location::ReadOnly(path) => match File::open(path) {
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    return Err(unusable("is missing"));
                }
                file => Box::new(FileBackend::new(file?)),
            },
            #[cfg(any(test, feature = "testing"))]
            Location::Simulated(backend) => Box::new(backend.clone()),
        };
        let mut bytes = vec![0; at.file_bytes()];
        // A truncated file could look like a log that ends early, and lose acknowledged batches.
        if file.len()? != bytes.len() as u64 {
            return Err(unusable("has the wrong size"));
        }
        file.read(0, &mut bytes)?;
        let payloads = record::scan(&bytes, at).map_err(unusable)?;
        record::decode(payloads)
    }

    /// Commits a last flush and deletes the file.
    pub(crate) fn close(&mut self, txn: WriteTransaction) -> Result<()> {
        // The reference goes first. A crash in between leaves a file that the next open deletes,
        // whereas the other order would leave a store that cannot be opened.
        detach(txn)?;
        self.active = None;
        self.discard();
        Ok(())
    }

    /// Deletes a WAL that the store does not refer to. If that fails, the file is just ignored.
    pub(crate) fn discard(&self) {
        if let Location::File(path) = &self.location {
            let _ = remove_if_exists(path);
        }
    }
}

impl Active {
    fn append(&mut self, payload: &[u8]) -> Result<Option<Position>> {
        let Some(end) = self.next.after(payload) else {
            return Ok(None);
        };
        self.allocate_up_to(end)?;
        let blocks = record::frame(self.next, payload);
        self.file.write(self.next.offset() as u64, &blocks)?;
        // Each record is synced before the next is written. Recovery relies on that: only the last
        // record can be torn, so a valid record after an invalid one means corruption.
        self.file.sync_data()?;
        self.next = end;
        self.progress.records += 1;
        Ok(Some(end))
    }

    /// Writes zeros ahead of the records, so that most syncs need not allocate disk blocks.
    fn allocate_up_to(&mut self, end: Position) -> Result<()> {
        let needed = end
            .offset()
            .next_multiple_of(ZERO_STEP)
            .min(end.file_bytes());
        // `allocated` is never rewound, so the zeros cannot overwrite a record.
        while self.allocated < needed {
            self.file.write(self.allocated as u64, &[0; PAGE])?;
            self.allocated += PAGE;
        }
        Ok(())
    }

    /// Commits durably in redb, which covers all earlier commits in memory, and rewinds the WAL.
    fn flush(&mut self, txn: WriteTransaction) -> Result<()> {
        // The old records stay in the file. The new position has another epoch, so their checksums
        // do not match it, and they are never replayed twice.
        let rewound = self.next.rewound();
        format::set_wal_position(&txn, Some(rewound))?;
        commit_durably(txn)?;
        // Until that commit is durable, recovery needs the old records. Only from here on may new
        // ones overwrite them.
        self.next = rewound;
        self.progress = FlushProgress::default();
        Ok(())
    }
}

/// Commits, in memory, a transaction that the records before `next` reproduce.
pub(crate) fn commit_logged(mut txn: WriteTransaction, next: Position) -> Result<()> {
    // The position is part of the transaction. A state that contains the batch therefore never
    // replays its record, and a state that lacks the batch always does.
    format::set_wal_position(&txn, Some(next))?;
    txn.set_durability(Durability::None)?;
    Ok(txn.commit()?)
}

/// Commits a flush after which the store needs no WAL.
pub(crate) fn detach(txn: WriteTransaction) -> Result<()> {
    format::set_wal_position(&txn, None)?;
    commit_durably(txn)
}

fn unusable(why: &str) -> Cause {
    let text = format!("it was not closed cleanly, and the .wal file with its last writes {why}");
    StoreFault::Damaged(text).into()
}

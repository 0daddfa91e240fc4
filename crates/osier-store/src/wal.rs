//! The write-ahead log (`STO-23`).
//!
//! A durable redb commit writes some 40 pages and syncs twice, even for one entry, and a page for
//! each random key of a larger batch. So a batch is appended here instead, and its transaction
//! commits in memory only. Any other transaction is a *checkpoint*: it makes everything before it
//! durable in redb, and rewinds the WAL.
//!
//! Each transaction stores the [`Position`] of the next record. Whichever of them survives a crash
//! therefore says exactly what remains to be replayed.

pub(crate) mod deferred;
pub(crate) mod flush;
pub(crate) mod record;
pub(crate) mod write_behind;

use std::{
    fs::File,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use osier_session::StoreId;
use redb::{Durability, StorageBackend, WriteTransaction, backends::FileBackend};

use self::record::Position;
use crate::{
    commit::batch::Batch,
    error::{Cause, Result, StoreFault},
    file::{format, format::VERSION, remove_if_exists, with_suffix},
    store::commit_durably,
    wal::flush::Progress,
};

/// The file's size. It bounds the pause for a checkpoint, and the replay after a crash.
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
    /// Every transaction is a checkpoint.
    Nowhere,
    File(PathBuf),
    #[cfg(any(test, feature = "testing"))]
    Simulated(crate::testing::SimBackend),
}

pub(crate) struct Wal {
    location: Location,
    store: StoreId,
    /// Set from the first small batch on.
    active: Option<Active>,
}

struct Active {
    file: Box<dyn StorageBackend>,
    next: Position,
    /// Bytes that have been written at least once.
    allocated: usize,
    progress: Progress,
}

impl Wal {
    pub(crate) fn new(location: Location, store: StoreId) -> Self {
        Self {
            location,
            store,
            active: None,
        }
    }

    pub(crate) fn is_active(&self) -> bool {
        self.active.is_some()
    }

    /// The position of the next record.
    pub(crate) fn position(&self) -> Option<Position> {
        self.active.as_ref().map(|active| active.next)
    }

    pub(crate) fn is_half_full(&self) -> bool {
        let position = self.position();
        position.is_some_and(|next| next.offset(VERSION) * 2 >= next.file_bytes(VERSION))
    }

    pub(crate) fn progress(&mut self) -> Option<&mut Progress> {
        self.active.as_mut().map(|active| &mut active.progress)
    }

    /// Makes a record durable and returns the position after it, or `None` if there is no room.
    pub(crate) fn append(&mut self, redo: &[u8]) -> Result<Option<Position>> {
        self.active
            .as_mut()
            .map_or(Ok(None), |active| active.append(redo))
    }

    /// Commits a transaction so that it survives a crash. `redo` is a record that reproduces it.
    pub(crate) fn commit(&mut self, txn: WriteTransaction, redo: Option<&[u8]>) -> Result<()> {
        // Readers see the batch as soon as it commits, so the sync comes first.
        if let Some(redo) = redo
            && let Some(next) = self.append(redo)?
        {
            return commit_logged(txn, next);
        }
        // Failing to create the file, say for lack of descriptors, only costs speed.
        let created = redo
            .filter(|_| !self.is_active())
            .and_then(|redo| self.create(redo).ok()?);
        let Some(next) = created
            .as_ref()
            .or(self.active.as_ref())
            .map(|it| it.next.rewound())
        else {
            return commit_durably(txn);
        };
        format::set_wal_position(&txn, Some(next))?;
        commit_durably(txn)?;
        self.active = self.active.take().or(created).map(|active| Active {
            next,
            progress: Progress::default(),
            ..active
        });
        Ok(())
    }

    /// Creates an empty WAL. It must be durable before the store refers to it.
    fn create(&self, seed: &[u8]) -> Result<Option<Active>> {
        let file: Box<dyn StorageBackend> = match &self.location {
            Location::Nowhere => return Ok(None),
            Location::File(path) => {
                remove_if_exists(path)?;
                let file = osier_fs::create_private_file(path)?;
                file.set_len(FILE_BYTES)?;
                osier_fs::sync_parent(path)?;
                Box::new(FileBackend::new(file)?)
            }
            #[cfg(any(test, feature = "testing"))]
            Location::Simulated(backend) => Box::new(backend.clone()),
        };
        let next = Position::new(self.store, seed, file.len()?);
        let mut active = Active {
            file,
            next,
            allocated: 0,
            progress: Progress::default(),
        };
        Ok(active.append(&[])?.map(|_| active))
    }

    /// The batches from `at` on, in commit order.
    pub(crate) fn read(&self, at: Position, version: u32) -> Result<Vec<Batch>> {
        let file: Box<dyn StorageBackend> = match &self.location {
            Location::Nowhere => return Err(unusable("is missing")),
            Location::File(path) => match File::open(path) {
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    return Err(unusable("is missing"));
                }
                file => Box::new(FileBackend::new(file?)?),
            },
            #[cfg(any(test, feature = "testing"))]
            Location::Simulated(backend) => Box::new(backend.clone()),
        };
        let mut bytes = vec![0; at.file_bytes(version)];
        if file.len()? != bytes.len() as u64 {
            return Err(unusable("has the wrong size"));
        }
        file.read(0, &mut bytes)?;
        record::decode(
            record::scan(&bytes, at, version).map_err(unusable)?,
            version,
        )
    }

    /// Commits a last checkpoint and deletes the file.
    pub(crate) fn close(&mut self, txn: WriteTransaction) -> Result<()> {
        detach(txn)?;
        self.active = None;
        self.discard();
        Ok(())
    }

    /// Deletes a WAL that the store no longer refers to. If that fails, the file is just ignored.
    pub(crate) fn discard(&self) {
        if let Location::File(path) = &self.location {
            let _ = remove_if_exists(path);
        }
    }
}

impl Active {
    fn append(&mut self, payload: &[u8]) -> Result<Option<Position>> {
        let Some(end) = self.next.after(payload, VERSION) else {
            return Ok(None);
        };
        let needed = end
            .offset(VERSION)
            .next_multiple_of(ZERO_STEP)
            .min(end.file_bytes(VERSION));
        while self.allocated < needed {
            self.file.write(self.allocated as u64, &[0; PAGE])?;
            self.allocated += PAGE;
        }
        self.file.write(
            self.next.offset(VERSION) as u64,
            &record::frame(self.next, payload),
        )?;
        self.file.sync_data()?;
        self.next = end;
        self.progress.records += 1;
        Ok(Some(end))
    }
}

/// Commits, in memory, a transaction that the records before `next` reproduce.
pub(crate) fn commit_logged(mut txn: WriteTransaction, next: Position) -> Result<()> {
    format::set_wal_position(&txn, Some(next))?;
    txn.set_durability(Durability::None)?;
    Ok(txn.commit()?)
}

/// Commits a checkpoint after which the store needs no WAL.
pub(crate) fn detach(txn: WriteTransaction) -> Result<()> {
    format::set_wal_position(&txn, None)?;
    commit_durably(txn)
}

fn unusable(why: &str) -> Cause {
    let text = format!("it was not closed cleanly, and the .wal file with its last writes {why}");
    StoreFault::Damaged(text).into()
}

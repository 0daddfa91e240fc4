//! The write-ahead log (`STO-23`).
//!
//! A durable redb commit writes some 40 pages and syncs twice, even for one entry. So a small batch
//! is appended here instead, and its transaction commits in memory only. Any other transaction is a
//! *checkpoint*: it makes everything before it durable in redb, and rewinds the WAL.
//!
//! Each transaction stores the [`Position`] of the next record. Whichever of them survives a crash
//! therefore says exactly what remains to be replayed.

pub(crate) mod record;

use std::{
    fs::File,
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
};

use osier_proto::StoreId;
use redb::{Database, Durability, StorageBackend, WriteTransaction, backends::FileBackend};

use self::record::{BLOCK, Position};
use crate::{
    batch::Batch,
    error::{Cause, Result, StoreFault},
    file::{private, remove_if_exists, sync_directory, with_suffix},
    format,
    store::{commit_durably, transact},
};

/// The file's size. It bounds the pause for a checkpoint, and the replay after a crash.
const FILE_BYTES: u64 = 256 * BLOCK as u64;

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
    active: Option<(Arc<dyn StorageBackend>, Position)>,
}

impl Wal {
    pub(crate) fn new(location: Location, store: StoreId) -> Self {
        Self {
            location,
            store,
            active: None,
        }
    }

    /// Commits a transaction so that it survives a crash. `redo` is a record that reproduces it.
    pub(crate) fn commit(&mut self, mut txn: WriteTransaction, redo: Option<&[u8]>) -> Result<()> {
        if let (Some((file, at)), Some(redo)) = (&mut self.active, redo)
            && let Some(next) = at.after(redo)
        {
            format::set_wal_position(&txn, Some(next))?;
            txn.set_durability(Durability::None)?;
            // Readers see the batch as soon as it commits, so the sync comes first.
            append(&**file, *at, redo)?;
            txn.commit()?;
            *at = next;
            return Ok(());
        }
        let active = match &self.active {
            Some((file, at)) => Some((Arc::clone(file), at.rewound())),
            // Failing to create the file, say for lack of descriptors, only costs speed.
            None => redo.and_then(|redo| self.create(redo).ok().flatten()),
        };
        if let Some((_, at)) = active {
            format::set_wal_position(&txn, Some(at))?;
        }
        commit_durably(txn)?;
        self.active = active;
        Ok(())
    }

    /// Creates an empty WAL. It must be durable before the store refers to it.
    fn create(&self, seed: &[u8]) -> Result<Option<(Arc<dyn StorageBackend>, Position)>> {
        let file: Arc<dyn StorageBackend> = match &self.location {
            Location::Nowhere => return Ok(None),
            Location::File(path) => {
                remove_if_exists(path)?;
                let file = private().create_new(true).open(path)?;
                file.set_len(FILE_BYTES)?;
                sync_directory(path)?;
                Arc::new(FileBackend::new(file)?)
            }
            #[cfg(any(test, feature = "testing"))]
            Location::Simulated(backend) => Arc::new(backend.erased()?),
        };
        let header = Position::new(self.store, seed, file.len()?);
        append(&*file, header, &[])?;
        Ok(Some((file, header.rewound())))
    }

    /// The batches from `at` on, in commit order.
    pub(crate) fn read(&self, at: Position) -> Result<Vec<Batch>> {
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
        if file.len()? != at.file_bytes() as u64 {
            return Err(unusable("has the wrong size"));
        }
        let mut bytes = vec![0; at.file_bytes()];
        file.read(0, &mut bytes)?;
        let records = record::scan(&bytes, at).map_err(unusable)?;
        records.iter().map(|redo| record::decode(redo)).collect()
    }

    /// Leaves the store as one self-contained file.
    pub(crate) fn close(&mut self, db: &Database) -> Result<()> {
        if self.active.take().is_some() {
            transact(db, |txn| format::set_wal_position(txn, None))?;
            self.discard();
        }
        Ok(())
    }

    /// Deletes a WAL that the store no longer refers to. If that fails, the file is just ignored.
    pub(crate) fn discard(&self) {
        if let Location::File(path) = &self.location {
            let _ = remove_if_exists(path);
        }
    }
}

fn append(file: &dyn StorageBackend, at: Position, payload: &[u8]) -> Result<()> {
    file.write(at.offset() as u64, &record::frame(at, payload))?;
    Ok(file.sync_data()?)
}

fn unusable(why: &str) -> Cause {
    let text = format!("it was not closed cleanly, and the .wal file with its last writes {why}");
    StoreFault::Damaged(text).into()
}

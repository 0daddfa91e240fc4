//! Online backups from a snapshot.

use std::{
    fs,
    fs::File,
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
};

use redb::{Builder, ReadTransaction, backends::FileBackend};

use crate::{
    error::{Cause, Result, StoreError},
    file::{format, publish, with_suffix},
    index::projection::Projection,
    schema,
    store::{Store, transact},
    topic::note,
};

/// The page cache of the copy.
const CACHE_BYTES: usize = 64 * 1024 * 1024;

/// Temporary file names to try.
const PARTS_MAX: u32 = 1_000;

/// The result of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BackupReport {
    /// Rows of all tables.
    pub rows: u64,
}

impl Store {
    /// Atomically writes a compact copy of the store to a new file. Projections copy only what they
    /// cannot rebuild. Fails if the file exists or another backup is writing it.
    pub fn backup(&self, to: &Path) -> Result<BackupReport, StoreError> {
        let failed = |cause| StoreError::new("write a backup to", to, cause);
        let _guard = BackupGuard::begin(self, to).map_err(failed)?;
        let txn = self.begin_read()?;
        copy(&txn, self.projections(), to).map_err(failed)
    }
}

/// Reserves a destination. A caller that disconnects and retries would otherwise start a second
/// copy.
struct BackupGuard<'a> {
    store: &'a Store,
    to: &'a Path,
}

impl<'a> BackupGuard<'a> {
    fn begin(store: &'a Store, to: &'a Path) -> Result<Self> {
        if store.backups().insert(to.to_owned()) {
            return Ok(Self { store, to });
        }
        let text = "a backup to this file is under way; wait for it, or give another name";
        Err(Cause::misuse(text))
    }
}

impl Drop for BackupGuard<'_> {
    fn drop(&mut self) {
        self.store.backups().remove(self.to);
    }
}

pub(crate) fn copy(
    txn: &ReadTransaction,
    projections: &[Arc<dyn Projection>],
    to: &Path,
) -> Result<BackupReport> {
    if to.try_exists()? {
        return Err(already_exists());
    }
    let (part, file) = create_temporary(to)?;
    let copied = write(txn, projections, file).and_then(|rows| {
        let published = publish(&part, to)?;
        published
            .then_some(BackupReport { rows })
            .ok_or_else(already_exists)
    });
    if copied.is_err() {
        // Best effort: the original error matters more.
        let _ = fs::remove_file(&part);
    }
    copied
}

fn already_exists() -> Cause {
    Cause::misuse("the file already exists; give another name")
}

fn create_temporary(to: &Path) -> Result<(PathBuf, File)> {
    let mut number = 0_u32;
    loop {
        let part = with_suffix(to, &format!(".part-{}-{number}", std::process::id()));
        match osier_fs::create_private_file(&part) {
            Ok(file) => return Ok((part, file)),
            // Another backup, or a leftover from a crash.
            Err(error) if error.kind() == ErrorKind::AlreadyExists && number < PARTS_MAX => {
                number += 1;
            }
            Err(error) => return Err(error.into()),
        }
    }
}

fn write(txn: &ReadTransaction, projections: &[Arc<dyn Projection>], file: File) -> Result<u64> {
    let db = Builder::new()
        .set_cache_size(CACHE_BYTES)
        .create_with_backend(FileBackend::new(file))?;
    transact(&db, |target| {
        let mut rows = schema::copy_all(txn, target)?;
        for projection in projections {
            rows += projection.back_up(txn, target)?;
        }
        // The backup may be put in place by hand, bypassing `restore` (`STO-22`).
        note::mark_as_copy(target)?;
        if format::wal_position(txn)?.is_some() {
            format::set_wal_position(target, None)?;
            rows -= 1;
        }
        Ok(rows)
    })
}

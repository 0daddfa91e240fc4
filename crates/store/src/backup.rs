//! Backups: a consistent copy of the store as of one snapshot, while it is in use.

use std::{
    fs::{self, File},
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
};

use redb::{Builder, ReadTransaction, WriteTransaction, backends::FileBackend};

use crate::{
    error::{Cause, StoreError, StoreFault},
    note,
    open::{private, publish, with_suffix},
    projection::Projection,
    schema,
    store::Store,
};

/// Bytes of pages kept while copying.
const CACHE_BYTES: usize = 64 * 1024 * 1024;

/// Names that are tried for the file while it is written.
const PARTS_MAX: u32 = 1_000;

/// What was copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BackupReport {
    /// Rows of all tables.
    pub rows: u64,
}

impl Store {
    /// Copies the store as of now to a new file, which appears whole or not at all. Copying row by
    /// row also leaves out free pages, so the copy is compact. Of projections only
    /// what the log cannot give again is copied: the rest is built anew.
    ///
    /// # Errors
    /// The file is there already or on its way, or a disk is at fault.
    pub fn backup(&self, to: &Path) -> Result<BackupReport, StoreError> {
        let failed = |cause| StoreError::new("write a backup to", to, cause);
        let _guard = BackupGuard::begin(self, to).map_err(failed)?;
        let txn = self.begin_read()?;
        // The copy may be put in place by hand, when this node has gone on (`STO-22`).
        copy(&txn, self.projections(), to, note::clear_all_completeness).map_err(failed)
    }
}

/// A backup that is under way: another one to the same file would only take room. Whoever asked for
/// the first one may be gone, and ask again.
struct BackupGuard<'a> {
    store: &'a Store,
    to: &'a Path,
}

impl<'a> BackupGuard<'a> {
    fn begin(store: &'a Store, to: &'a Path) -> Result<Self, Cause> {
        if store.backups().insert(to.to_owned()) {
            return Ok(Self { store, to });
        }
        let text = "a backup to this file is under way; wait for it, or give another name";
        Err(StoreFault::Misuse(text.to_owned()).into())
    }
}

impl Drop for BackupGuard<'_> {
    fn drop(&mut self) {
        self.store.backups().remove(self.to);
    }
}

/// What is changed in a copy before it is one.
type Edit = fn(&WriteTransaction) -> Result<(), Cause>;

/// Copies all tables of ours to a new file, and what projections ask for.
pub(crate) fn copy(
    txn: &ReadTransaction,
    projections: &[Arc<dyn Projection>],
    to: &Path,
    edit: Edit,
) -> Result<BackupReport, Cause> {
    if to.try_exists()? {
        return Err(already_exists());
    }
    let (part, file) = create_temporary(to)?;
    let copied = write(txn, projections, file, edit).and_then(|rows| {
        let published = publish(&part, to)?;
        published
            .then_some(BackupReport { rows })
            .ok_or_else(already_exists)
    });
    if copied.is_err() {
        // What is left of a failed copy is of no use; that it cannot be removed is not the news.
        let _ = fs::remove_file(&part);
    }
    copied
}

fn already_exists() -> Cause {
    let text = "there is a file of that name; give another name".to_owned();
    StoreFault::Misuse(text).into()
}

/// A file that nobody else writes to, beside the one that it becomes.
fn create_temporary(to: &Path) -> Result<(PathBuf, File), Cause> {
    let mut number = 0_u32;
    loop {
        let part = with_suffix(to, &format!(".part-{}-{number}", std::process::id()));
        match private().create_new(true).open(&part) {
            Ok(file) => return Ok((part, file)),
            // Another copy, or what a crash has left of one.
            Err(error) if error.kind() == ErrorKind::AlreadyExists && number < PARTS_MAX => {
                number += 1;
            }
            Err(error) => return Err(error.into()),
        }
    }
}

fn write(
    txn: &ReadTransaction,
    projections: &[Arc<dyn Projection>],
    file: File,
    edit: Edit,
) -> Result<u64, Cause> {
    let mut builder = Builder::new();
    let backend = FileBackend::new(file)?;
    let db = builder
        .set_cache_size(CACHE_BYTES)
        .create_with_backend(backend)?;
    let mut target = db.begin_write()?;
    target.set_quick_repair(true);
    let mut rows = schema::copy_all(txn, &target)?;
    for projection in projections {
        rows += projection.back_up(txn, &target)?;
    }
    edit(&target)?;
    target.commit()?;
    Ok(rows)
}

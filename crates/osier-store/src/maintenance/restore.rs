//! Offline maintenance: restore and compaction (`STO-210`, `STO-211`).

use std::{
    fs,
    fs::File,
    io,
    ops::Bound::Unbounded,
    path::{Path, PathBuf},
};

use osier_core::{NodeId, StoreId};
use redb::{Builder, CompactionMode, StorageBackend, backends::FileBackend};

use crate::{
    error::{Cause, Result, StoreError, StoreFault, catch_corruption},
    file::{check_kind, format, probe, probe::Probe, publish, remove_if_exists, with_suffix},
    schema::Tables,
    store::{Store, transact},
    topic::{note, replaced, replaced::Comparison},
    wal,
};

/// Names to try for the replaced store.
const KEPT_MAX: u32 = 1_000;

/// The result of a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restored {
    pub bytes: u64,
    /// The new path of the replaced store.
    pub before: Option<PathBuf>,
}

/// The result of a compaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Compacted {
    pub bytes_before: u64,
    /// The file size afterwards.
    pub bytes: u64,
}

/// Validates a copy of `from` and installs it at `to`. A crash leaves either the old store or the
/// new one. Neither may be in use.
///
/// An existing store is an error unless `replace` is set; then it is kept under another name, even
/// if damaged.
///
/// What the member `me` has written since the backup is kept. The comparison means nothing unless
/// a store was replaced.
pub fn restore(
    from: &Path,
    to: &Path,
    replace: bool,
    me: Option<NodeId>,
) -> Result<(Restored, Comparison), StoreError> {
    let exists = to
        .try_exists()
        .map_err(|error| StoreError::new("look for", to, error))?;
    if exists && !replace {
        return Err(StoreError::new("restore", to, already_exists()));
    }
    let part = with_suffix(to, &format!(".restore-{}", std::process::id()));
    let copied = copy(from, &part, exists.then_some(to), me)
        .map_err(|cause| StoreError::new("restore from", from, cause));
    let installed = copied.and_then(|(bytes, old)| {
        let before =
            install(&part, to, replace).map_err(|cause| StoreError::new("replace", to, cause))?;
        Ok((Restored { bytes, before }, old))
    });
    if installed.is_err() {
        // Best effort: the original error matters more.
        let _ = fs::remove_file(&part);
        let _ = fs::remove_file(wal::path_of(&part));
    }
    installed
}

/// Shrinks a closed store in place. A crash leaves a valid, partly compacted store.
pub fn compact(path: &Path) -> Result<Compacted, StoreError> {
    let run = || -> Result<Compacted> {
        Probe::validate(path)?;
        let bytes_before = fs::metadata(path)?.len();
        catch_corruption(|| {
            let mut db = Builder::new().open(path)?;
            // One pass may not move all pages.
            while db.compact(CompactionMode::Balanced)? {}
            Ok(())
        })?;
        Ok(Compacted {
            bytes_before,
            bytes: fs::metadata(path)?.len(),
        })
    };
    run().map_err(|cause| StoreError::new("compact", path, cause))
}

/// Copies a store and validates the copy, since the source may be on a read-only disk.
fn copy(
    from: &Path,
    part: &Path,
    replaced: Option<&Path>,
    me: Option<NodeId>,
) -> Result<(u64, Comparison)> {
    check_kind(from)?;
    let mut source = File::open(from)?;
    // redb locks ranges, which on Linux a lock on the file does not see. An error means that the file
    // system has no locks.
    let lock = FileBackend::new(source.try_clone()?);
    if let Ok(false) = lock.try_lock_shared_range(Unbounded, Unbounded) {
        return Err(StoreFault::Locked.into());
    }
    write_copy(&mut source, part)?;
    Probe::validate(part)?;
    if copy_wal(from, part)? {
        // Opening replays it. The id is unused, since the file exists.
        Store::open(part, StoreId::from_bytes([0; 16])).map_err(|error| error.reason)?;
    }
    let replaced = replaced.and_then(|path| probe::open_unchanged(path).ok());
    let old = catch_corruption(|| {
        transact(&Builder::new().open(part)?, |txn| {
            // A store that has lost its write-ahead log is a backup as of its last flush.
            format::set_wal_position(txn, None)?;
            // The backup lacks everything written after it (`STO-22`).
            note::mark_as_copy(txn)?;
            match &replaced {
                Some(store) => replaced::remember(&mut Tables::open(txn)?, store, me),
                None => Ok(Comparison::default()),
            }
        })
    })?;
    Ok((fs::metadata(part)?.len(), old))
}

/// Copies the write-ahead log that a crash left beside a store. Returns whether there is one.
fn copy_wal(from: &Path, to: &Path) -> Result<bool> {
    match File::open(wal::path_of(from)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        source => write_copy(&mut source?, &wal::path_of(to)).map(|()| true),
    }
}

fn write_copy(source: &mut File, to: &Path) -> Result<()> {
    remove_if_exists(to)?;
    let mut file = osier_fs::create_private_file(to)?;
    io::copy(source, &mut file)?;
    Ok(file.sync_all()?)
}

fn already_exists() -> StoreFault {
    let text = "a store already exists there, and replacing it was not requested";
    StoreFault::Misuse(text.to_owned())
}

/// Moves the copy into place. Checks for a store again, because a node may have created one during
/// the copy.
fn install(part: &Path, to: &Path, replace: bool) -> Result<Option<PathBuf>> {
    if !replace || !to.try_exists()? {
        if !publish(part, to)? {
            return Err(already_exists().into());
        }
        return Ok(None);
    }
    // The lock keeps others from opening the old file. Other errors are expected: the store being
    // replaced is often damaged.
    let lock = Probe::open(to).map_err(Cause::into_fault);
    if matches!(lock, Err(StoreFault::Locked)) {
        return Err(StoreFault::Locked.into());
    }
    let before = preserve(to)?;
    copy_wal(to, &before)?;
    fs::rename(part, to)?;
    osier_fs::sync_parent(to)?;
    Ok(Some(before))
}

/// Links a file under a second name and returns that name.
fn preserve(path: &Path) -> Result<PathBuf> {
    for number in 1..=KEPT_MAX {
        let kept = with_suffix(path, &format!(".before-restore-{number}"));
        match fs::hard_link(path, &kept) {
            Ok(()) => return Ok(kept),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            // A file system without hard links: for a moment there is no store.
            Err(_) if !kept.try_exists()? => {
                fs::rename(path, &kept)?;
                return Ok(kept);
            }
            Err(error) => return Err(error.into()),
        }
    }
    let text = "too many earlier stores are kept beside it; move some away";
    Err(Cause::misuse(text))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_store_created_during_the_copy_is_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let part = folder.path().join("part");
        let to = folder.path().join("store");
        fs::write(&part, "restored").unwrap();
        fs::write(&to, "made meanwhile").unwrap();
        let refused = install(&part, &to, false).unwrap_err();
        assert_matches!(refused, Cause::Fault(StoreFault::Misuse(_)));
        assert_eq!(fs::read_to_string(&to).unwrap(), "made meanwhile");
    }
}

//! Crash-safe file operations. Every file is private, because stores contain topic secrets.
//!
//! | module | purpose |
//! | --- | --- |
//! | `open` | opens and creates stores |
//! | `probe` | inspects a file without modifying it |
//! | `format` | the magic and the format version |
//! | `disk_space` | refuses commits on a nearly full disk |
//! | `sole`, `quota` | a store that is its node's only file, as in a browser |

pub(crate) mod disk_space;
pub(crate) mod format;
pub(crate) mod open;
pub(crate) mod probe;
pub(crate) mod quota;
pub(crate) mod sole;

use std::{
    fs,
    fs::File,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use osier_fs::{create_private_file, sync_parent};

use crate::{error::Result, file::format::foreign};

/// Refuses anything but a non-empty regular file.
pub(crate) fn check_kind(path: &Path) -> Result<()> {
    let kind = fs::metadata(path)?;
    if kind.is_dir() {
        return Err(foreign("a directory"));
    }
    if !kind.is_file() {
        return Err(foreign("not a regular file"));
    }
    if kind.len() == 0 {
        return Err(foreign("an empty file"));
    }
    Ok(())
}

pub(crate) fn remove_if_exists(path: &Path) -> Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}

pub(crate) fn open_existing(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).open(path)
}

pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}

/// Durably renames a finished file. Returns false, changing nothing, if `path` exists.
pub(crate) fn publish(temporary: &Path, path: &Path) -> Result<bool> {
    let published = match fs::hard_link(temporary, path) {
        Ok(()) => true,
        Err(error) if error.kind() == ErrorKind::AlreadyExists => false,
        // A file system without hard links.
        Err(_) => rename_new(temporary, path)?,
    };
    if published {
        remove_if_exists(temporary)?;
        sync_parent(path)?;
    }
    Ok(published)
}

/// Renames without overwriting, by first reserving the name with an empty file (`STO-208`). A crash
/// can leave that file, which is then refused as not a store.
fn rename_new(from: &Path, to: &Path) -> Result<bool> {
    match create_private_file(to) {
        Ok(_) => {}
        Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(false),
        Err(error) => return Err(error.into()),
    }
    let renamed = fs::rename(from, to);
    if renamed.is_err() {
        remove_if_exists(to)?;
    }
    Ok(renamed.map(|()| true)?)
}

/// Implements the locking methods of a redb backend through its field `file`.
macro_rules! forward_locks {
    () => {
        fn close(&self) -> Result<(), redb::BackendError> {
            self.file.close()
        }
        forward_locks!(bool: try_lock_range try_lock_shared_range query_lock_range);
        forward_locks!((): lock_range lock_shared_range unlock_range);
    };
    ($value:ty: $($method:ident)+) => {$(
        fn $method(
            &self,
            start: std::ops::Bound<u64>,
            end: std::ops::Bound<u64>,
        ) -> Result<$value, redb::BackendError> {
            self.file.$method(start, end)
        }
    )+};
}
pub(crate) use forward_locks;

#[cfg(test)]
mod tests {
    use super::*;

    /// Also without hard links (`STO-208`).
    #[test]
    fn publishing_never_overwrites() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        for rename in [publish, rename_new] {
            let text = |name: &str| fs::read_to_string(path(name)).unwrap();
            fs::write(path("old"), "old").unwrap();
            fs::write(path("new"), "new").unwrap();
            assert!(!rename(&path("new"), &path("old")).unwrap());
            assert_eq!((text("old"), text("new")), ("old".into(), "new".into()));
            fs::remove_file(path("old")).unwrap();
            assert!(rename(&path("new"), &path("old")).unwrap());
            assert_eq!(text("old"), "new");
            assert!(!path("new").exists());
        }
    }
}

//! File operations that differ between operating systems.
//!
//! Keys, tokens and stores are *private*: no other user may read them. Unix expresses that with
//! permission bits, and Windows with an access control list.

#[cfg(any(windows, test))]
mod access_list;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
#[cfg_attr(target_family = "wasm", path = "browser.rs")]
mod system;

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    time::SystemTime,
};

/// What gives other users access to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exposure {
    /// These Unix permission bits.
    Mode(u32),
    /// A Windows access control list that admits all users.
    AccessList,
}

/// Creates a private directory and its missing parents, durably. One that exists stays as it is.
pub fn create_private_dir(dir: &Path) -> io::Result<()> {
    if dir.is_dir() {
        return Ok(());
    }
    system::create_private_dir(dir)?;
    sync_parent(&dir.canonicalize()?)
}

/// Creates a private file for reading and writing. Fails if the name is taken.
pub fn create_private_file(path: &Path) -> io::Result<File> {
    system::create_private_file(path)
}

/// `None` if the file is private.
pub fn exposure(path: &Path) -> io::Result<Option<Exposure>> {
    system::exposure(path)
}

/// Takes other users' access to a file away. Only its owner can do that.
pub fn make_private(path: &Path) -> io::Result<()> {
    system::make_private(path)
}

/// Gives what root has written below `dir` since `since` to the directory's owner, as far as this
/// user may. A service could not open the files that `sudo` leaves in its directory otherwise.
pub fn hand_to_owner(dir: &Path, since: SystemTime) {
    system::hand_to_owner(dir, since);
}

/// Whether this process is root, and `dir` belongs to another user.
pub fn is_root_for_another(dir: &Path) -> bool {
    system::is_root_for_another(dir)
}

/// Whether the open file has no name any more, so that it ends with its last handle.
pub fn is_deleted(file: &File) -> bool {
    system::is_deleted(file)
}

/// Makes the name of a new or renamed file survive a power cut.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    system::sync_dir(&parent(path))
}

fn parent(path: &Path) -> PathBuf {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent.to_owned(),
        _ => PathBuf::from("."),
    }
}

/// The bytes that this user may still write to the file system of `path`, if the system tells.
pub fn free_bytes(path: &Path) -> Option<u64> {
    system::available_space(path).ok()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn new_directories_and_files_are_private() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().join("a/b");
        create_private_dir(&dir).unwrap();
        create_private_file(&dir.join("key")).unwrap();
        assert_eq!(exposure(&dir).unwrap(), None);
        assert_eq!(exposure(&dir.join("key")).unwrap(), None);
    }

    #[test]
    fn an_existing_file_is_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        fs::write(&path, "old").unwrap();
        let error = create_private_file(&path).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
    }

    #[cfg(unix)]
    #[test]
    fn an_existing_directory_keeps_its_permissions() {
        use std::os::unix::fs::PermissionsExt;
        let dir = tempfile::tempdir().unwrap();
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o750)).unwrap();
        create_private_dir(dir.path()).unwrap();
        assert_eq!(exposure(dir.path()).unwrap(), Some(Exposure::Mode(0o750)));
    }

    #[test]
    fn a_bare_name_is_in_the_current_directory() {
        assert_eq!(parent(Path::new("key")), Path::new("."));
        assert_eq!(parent(Path::new("data/key")), Path::new("data"));
    }
}

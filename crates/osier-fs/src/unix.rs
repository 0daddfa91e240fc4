//! Privacy by permission bits.

use std::{
    fs::{self, DirBuilder, File, Metadata},
    io::{self, ErrorKind},
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown},
    path::Path,
    time::SystemTime,
};

pub(crate) use fs4::available_space;
use rustix::{
    fs::{Dir, Mode, OFlags, openat},
    process::geteuid,
};

use crate::Exposure;

const ROOT: u32 = 0;

/// Deeper than anything that a node makes in its directory.
const DEPTH_MAX: usize = 4;

pub(crate) fn create_private_dir(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

pub(crate) fn create_private_file(path: &Path) -> io::Result<File> {
    File::options()
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

pub(crate) fn is_deleted(file: &File) -> bool {
    file.metadata().is_ok_and(|file| file.nlink() == 0)
}

pub(crate) fn exposure(path: &Path) -> io::Result<Option<Exposure>> {
    let mode = fs::metadata(path)?.permissions().mode() & 0o777;
    let is_exposed = mode & 0o077 != 0;
    Ok(is_exposed.then_some(Exposure::Mode(mode)))
}

pub(crate) fn make_private(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, fs::Permissions::from_mode(0o600))
}

pub(crate) fn hand_to_owner(dir: &Path, since: SystemTime) {
    let opened = File::open(dir).and_then(|dir| Ok((dir.metadata()?, dir)));
    if let Ok((owner, dir)) = opened
        && owner.uid() != ROOT
    {
        hand_over(&dir, &owner, since, DEPTH_MAX);
    }
}

pub(crate) fn is_root_for_another(dir: &Path) -> bool {
    geteuid().is_root() && dir.metadata().is_ok_and(|dir| dir.uid() != ROOT)
}

/// The owner controls the directory, so nothing is reached by a path or through a link.
fn hand_over(dir: &File, owner: &Metadata, since: SystemTime, depth: usize) {
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    for name in Dir::read_from(dir).into_iter().flatten().flatten() {
        let name = name.file_name();
        if name == c"." || name == c".." {
            continue;
        }
        let Ok(file) = openat(dir, name, flags, Mode::empty()).map(File::from) else {
            continue;
        };
        let Ok(found) = file.metadata() else { continue };
        let is_new = found.uid() == ROOT && found.modified().is_ok_and(|at| at >= since);
        if is_new && (found.is_dir() || found.is_file() && found.nlink() == 1) {
            // It fails unless this process is root, and then it has not written the file.
            let _ = fchown(&file, Some(owner.uid()), Some(owner.gid()));
        }
        if found.is_dir() && depth > 0 {
            hand_over(&file, owner, since, depth - 1);
        }
    }
}

pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
    let Err(error) = File::open(dir)?.sync_all() else {
        return Ok(());
    };
    match error.kind() {
        // Some network file systems cannot sync a directory.
        ErrorKind::InvalidInput | ErrorKind::Unsupported => Ok(()),
        _ => Err(error),
    }
}

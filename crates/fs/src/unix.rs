//! Privacy by permission bits.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, ErrorKind},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt},
    path::Path,
};

use crate::Exposure;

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

pub(crate) fn exposure(path: &Path) -> io::Result<Option<Exposure>> {
    let mode = fs::metadata(path)?.permissions().mode() & 0o777;
    let is_exposed = mode & 0o077 != 0;
    Ok(is_exposed.then_some(Exposure::Mode(mode)))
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

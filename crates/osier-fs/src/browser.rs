//! A browser has no paths. Its node keeps everything in the store, and calls none of this.

use std::{fs::File, io, path::Path, time::SystemTime};

use crate::Exposure;

pub(crate) fn create_private_dir(_: &Path) -> io::Result<()> {
    unsupported()
}

pub(crate) fn create_private_file(_: &Path) -> io::Result<File> {
    unsupported()
}

pub(crate) fn is_deleted(_: &File) -> bool {
    false
}

pub(crate) fn exposure(_: &Path) -> io::Result<Option<Exposure>> {
    unsupported()
}

pub(crate) fn make_private(_: &Path) -> io::Result<()> {
    unsupported()
}

pub(crate) fn hand_to_owner(_: &Path, _: SystemTime) {}

pub(crate) fn is_root_for_another(_: &Path) -> bool {
    false
}

pub(crate) fn sync_dir(_: &Path) -> io::Result<()> {
    unsupported()
}

pub(crate) fn available_space(_: &Path) -> io::Result<u64> {
    unsupported()
}

fn unsupported<T>() -> io::Result<T> {
    Err(io::ErrorKind::Unsupported.into())
}

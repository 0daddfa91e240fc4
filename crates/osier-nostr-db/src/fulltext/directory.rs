//! The index's directory. Every build can delete it, so that no stale words stay on the disk.

use std::{fs, io, path::Path};

use crate::fulltext::error::Result;

/// Part of the schema, so that an index of another format is rebuilt.
pub const FORMAT: u32 = 2;

/// Deletes the index in a directory, if there is one.
pub fn remove(dir: &Path) -> Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}

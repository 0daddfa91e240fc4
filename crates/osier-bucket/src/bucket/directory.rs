//! Local directories, in which other programs leave files of their own.
//!
//! `object_store` fails a whole listing for one name that it cannot represent, such as the
//! `Icon\r` of macOS.

use std::{fs, io, path::Path, time::UNIX_EPOCH};

use osier_core::Timestamp;

use crate::{
    error::{BucketError, Result},
    location::Listed,
    seal::Hash,
};

/// The files in a directory. One that does not exist is empty, as a prefix is.
pub(super) fn list(path: &Path) -> Result<Vec<Listed>> {
    let failed = |error| BucketError::Unreachable(format!("{}: {error}", path.display()));
    let files = match fs::read_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        files => files.map_err(failed)?,
    };
    let mut listed = Vec::new();
    for file in files {
        listed.extend(describe(&file.map_err(failed)?));
    }
    Ok(listed)
}

fn describe(file: &fs::DirEntry) -> Option<Listed> {
    let found = fs::metadata(file.path()).ok()?;
    let modified = found.modified().ok()?.duration_since(UNIX_EPOCH);
    let modified_ms = u64::try_from(modified.unwrap_or_default().as_millis()).ok()?;
    found.is_file().then_some(Listed {
        name: file.file_name().into_string().ok()?,
        bytes: found.len(),
        modified: Timestamp::from_millis(modified_ms),
    })
}

/// `object_store` writes to `NAME#N` first, and neither lists nor deletes such files.
pub(super) fn remove_partial_files(path: &Path) {
    for file in list(path).unwrap_or_default() {
        if let Some((name, number)) = file.name.split_once('#')
            && Hash::from_name(name).is_some()
            && number.parse::<u32>().is_ok()
        {
            // The next audit tries again.
            let _ = fs::remove_file(path.join(file.name));
        }
    }
}

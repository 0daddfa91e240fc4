//! Room on the disk (`STO-8`). A disk that is full in the middle of a write ends the store until
//! it is opened again; so entries are refused while there is some room left, and nothing ends.

use std::path::Path;

use crate::error::StoreFault;

/// Bytes that a store leaves free on its disk: more than the largest transaction of a node writes,
/// 16 MiB of entries and some 80 MiB of pages for their index rows. Below it the store takes no
/// entries.
pub const FREE_BYTES_MIN: u64 = 128 * 1024 * 1024;

/// Whether so much is free on the disk of a file. A system that does not tell has room.
pub(crate) fn check(path: &Path, least: u64) -> Result<(), StoreFault> {
    match free(path).filter(|free| least > 0 && *free < least) {
        Some(free) => Err(StoreFault::NoRoom { free, least }),
        None => Ok(()),
    }
}

#[cfg(unix)]
fn free(path: &Path) -> Option<u64> {
    let found = rustix::fs::statvfs(path).ok()?;
    Some(found.f_bavail.saturating_mul(found.f_frsize))
}

#[cfg(not(unix))]
fn free(_: &Path) -> Option<u64> {
    None
}

//! The free-space check (`STO-204`). Running out of space mid-write closes the store, so commits
//! are refused before that can happen.

use std::path::Path;

use crate::error::{Result, StoreFault};

/// Free space required for a commit. The largest transaction writes 16 MiB of entries and about 80
/// MiB of index pages.
pub const FREE_BYTES_MIN: u64 = 128 * 1024 * 1024;

/// Records need only this fraction of it, so that an owner can still remove what has filled the disk.
pub(crate) const RESERVE_SHARE: u64 = 8;

/// Passes if the system does not report free space.
pub(crate) fn check(path: &Path, least: u64) -> Result<(), StoreFault> {
    match osier_fs::free_bytes(path).filter(|free| least > 0 && *free < least) {
        Some(free) => Err(StoreFault::NoRoom { free, least }),
        None => Ok(()),
    }
}

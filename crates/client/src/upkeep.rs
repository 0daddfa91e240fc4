//! What is done to a data directory while no node runs on it.

use std::path::Path;

use osier_store::{Compacted, Restored};

use crate::{error::Result, home::Home};

impl Home {
    /// Installs a backup as this directory's store. With `replace`, an existing store is moved
    /// aside. A backup does not contain the node's key.
    ///
    /// # Errors
    /// If the backup is invalid or too new, the existing store is in use or may not be replaced, or
    /// the disk fails. Nothing changes in that case.
    pub fn restore(&self, backup: &Path, replace: bool) -> Result<Restored> {
        self.create()?;
        Ok(osier_store::restore(backup, &self.store_path(), replace)?)
    }

    /// Gives the store's free pages back to the file system.
    ///
    /// # Errors
    /// If the store is missing, in use or damaged, or the disk fails.
    pub fn compact(&self) -> Result<Compacted> {
        Ok(osier_store::compact(&self.store_path())?)
    }
}

//! Tests that need more than one module: against a naive model, and against crashes and bad files.

mod api;
mod backup;
mod crash;
mod cut;
mod deferred;
mod failure;
mod file;
mod fork;
mod granted;
mod history;
mod kept;
mod missing_text;
mod model;
mod note;
mod property;
mod remove_topic;
mod restore;
mod retention;
mod retraction;
mod screen;
mod value;
mod vector;
mod wal;

use std::path::Path;

use crate::{Restored, StoreError};

/// A restore that does not know its node.
fn restore(from: &Path, to: &Path, replace: bool) -> Result<Restored, StoreError> {
    crate::restore(from, to, replace, None).map(|(restored, _)| restored)
}

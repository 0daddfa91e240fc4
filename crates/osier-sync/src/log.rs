//! Reads a range of the local log.

use osier_core::{Entry, SignedEntry, Verified};
use osier_session::{Lsn, View, ViewError};

/// The log is read in pages of this size, so that memory stays bounded.
const PAGE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Calls `each` for the entries after one position, up to another.
pub(crate) fn read_log(
    view: &dyn View,
    mut after: Lsn,
    upto: Lsn,
    mut each: impl FnMut(Verified<Entry>) -> Result<(), ViewError>,
) -> Result<(), ViewError> {
    while after < upto {
        let count = usize::try_from(upto.get() - after.get()).unwrap_or(usize::MAX);
        let page = view.log(after, count, PAGE_BYTES_MAX)?;
        // Pruned entries leave gaps, so the page may end before `upto` or run beyond it.
        after = match page.entries.last() {
            Some((last, _)) if !page.done => *last,
            _ => upto,
        };
        for (_, wire) in page.entries.into_iter().filter(|(at, _)| *at <= upto) {
            let parsed = SignedEntry::parse(wire).map_err(|error| ViewError {
                doing: "reading the log",
                cause: error.to_string(),
            })?;
            each(parsed.trust_stored())?;
        }
    }
    Ok(())
}

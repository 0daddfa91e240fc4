//! `open-after-kill`: opening a store after a kill must take constant time.

use std::time::Instant;

use anyhow::Result;
use osier_session::{StoreId, View};
use osier_store::Store;

use super::{put, store};
use crate::{
    dataset::{EntryGenerator, ticket},
    report::{Report, Threshold},
};

pub(super) fn run(sizes: &[u64], report: &mut Report) -> Result<()> {
    for &size in sizes {
        let folder = tempfile::tempdir()?;
        let made = store(folder.path(), 1)?;
        let path = made.path().to_owned();
        let mut generator = EntryGenerator::new(1_000);
        for batch in generator.batches(size) {
            put(&made, batch)?;
        }
        // A copy of the file while it is open is what a kill leaves behind.
        let crashed = folder.path().join("crashed.redb");
        std::fs::copy(&path, &crashed)?;
        let wal = path.with_extension("redb.wal");
        if wal.exists() {
            std::fs::copy(wal, crashed.with_extension("redb.wal"))?;
        }
        // Flush the copy, or the first sync of the measured open would pay for it.
        std::fs::File::open(&crashed)?.sync_all()?;
        let begun = Instant::now();
        let store = Store::open(&crashed, StoreId::from_bytes([9; 16]))?;
        let view = store.snapshot(ticket().topic())?;
        let summary = view.summary();
        let ms = begun.elapsed().as_secs_f64() * 1e3;
        anyhow::ensure!(
            summary.set.count() == size,
            "the reopened store lacks entries"
        );
        report
            .add(size, "open after a kill, and a summary", ms, "ms")
            .require(Threshold::AtMost(50.0));
    }
    Ok(())
}

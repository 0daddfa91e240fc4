//! Erases deleted data from the store's files (`STO-25`).
//!
//! redb neither clears the pages that it frees nor lists them. To find them, a second instance
//! opens the last flush, with its writes diverted to memory, and inserts rows until the file
//! would have to grow. Every page that it wrote was free, and stays safe to clear until the real
//! instance writes it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io,
    ops::{Bound, RangeInclusive},
    path::Path,
    sync::{Arc, atomic::Ordering},
};

use osier_view::Lsn;
use parking_lot::Mutex;
use redb::{
    BackendError, Builder, ReadTransaction, ReadableTable, StorageBackend, Table, TableDefinition,
    backends::FileBackend,
};

use crate::{
    error::{Result, StoreError, catch_corruption},
    file::{forward_locks, open_existing},
    schema,
    schema::{Blob, Fixed, Tables, key, key::TopicNo, table::Scan},
    store::Store,
    wal::write_behind::{WriteBehind, WriteBehindFile},
};

const PAGE: usize = 4096;
const ZEROS: &[u8] = &[0; PAGE];

const DOING: &str = "erase deleted data from";

/// The `meta` row that is present from a deletion until the store has closed with a scrub.
pub(crate) const UNSCRUBBED: &str = "unscrubbed";

impl Store {
    /// Deletes the write-ahead log and clears all free pages, so that dropped items are in no file.
    /// Pages that an older snapshot still uses are left for a later call.
    ///
    /// Takes time in proportion to the free space. Reads and writes continue meanwhile.
    pub fn scrub(&self) -> Result<(), StoreError> {
        self.rebuild_retracted_pages()?;
        self.rebuild_quarantine_pages(DOING)?;
        self.rebuild_screen_pages(DOING)?;
        let Some(file) = &*self.inner.file.lock() else {
            return Ok(());
        };
        let done = catch_corruption(|| Ok(file.clear(self.free_pages(file)?)?));
        *file.written.lock() = None;
        done.map_err(|cause| self.error(DOING, cause))
    }

    /// Whether deleted text may have reached free pages since the last call, or in an earlier run
    /// that crashed (`STO-220`). If so, [`Store::scrub`] has work.
    pub fn take_scrub_flag(&self) -> bool {
        self.inner.scrub_flag.swap(false, Ordering::SeqCst)
    }

    /// Runs when the store closes, because only then can no snapshot keep a page from being
    /// cleared.
    pub(crate) fn final_scrub(&self) -> Result<(), StoreError> {
        if !self.read(DOING, |txn| is_unscrubbed(txn))? {
            return Ok(());
        }
        self.scrub()?;
        self.write(DOING, |txn| {
            txn.tables.meta.remove(UNSCRUBBED)?;
            Ok(())
        })
    }

    /// Moves the rows of these entries to fresh pages. When redb shrinks or removes a row in place,
    /// old bytes stay behind at the unused end of its page.
    pub(crate) fn rebuild_pages(
        &self,
        entries: impl Iterator<Item = (TopicNo, Lsn)>,
    ) -> Result<(), StoreError> {
        self.write(DOING, |txn| {
            for entry in entries {
                rebuild_page(&mut txn.tables, entry)?;
            }
            Ok(())
        })
    }

    /// The offsets of the pages that are free now. Starts tracking writes.
    fn free_pages(&self, file: &TrackedFile) -> Result<Vec<u64>> {
        let mut writer = self.writer()?;
        self.close_wal(&mut writer)?;
        *file.written.lock() = Some(BTreeSet::new());
        // The pages that a commit releases are recorded as free up to two commits later.
        for _ in 0..2 {
            self.write_with(&mut writer, |_| Ok(()))?;
        }
        let length = file.len()?;
        let shadow = Shadow(Arc::new(Mutex::new(ShadowState {
            file: Some(file.file.clone()),
            length,
            pages: BTreeMap::new(),
        })));
        // Without a cache, each page is written as soon as the next is touched.
        let db = Builder::new()
            .set_cache_size(0)
            .create_with_backend(shadow.clone())?;
        let txn = db.begin_write()?;
        let mut filler = txn.open_table(TableDefinition::<u64, &[u8]>::new("filler"))?;
        shadow.0.lock().file = None;
        drop(writer);

        let mut key = 0;
        while shadow.len()? == length {
            // No two of these share a page.
            filler.insert(key, &ZEROS[..PAGE / 2])?;
            key += 1;
        }
        filler.insert(key, ZEROS)?;
        // The first page is the header.
        let pages = &shadow.0.lock().pages;
        Ok(pages
            .range(PAGE as u64..length)
            .map(|(offset, _)| *offset)
            .collect())
    }
}

pub(crate) fn is_unscrubbed(txn: &ReadTransaction) -> Result<bool> {
    Ok(txn.open_table(schema::meta)?.get(UNSCRUBBED)?.is_some())
}

/// See [`Store::rebuild_pages`]. It has no effect on a page that this transaction has written.
pub(crate) fn rebuild_page(tables: &mut Tables<'_>, entry: (TopicNo, Lsn)) -> Result<()> {
    rewrite_around(&mut tables.log, key::prefix(entry))?;
    rewrite_around(&mut tables.body, key::prefix(entry))
}

/// Rewrites the rows in a range and their two neighbours.
pub(crate) fn rewrite_around<const N: usize>(
    table: &mut Table<'_, Fixed<N>, Blob>,
    keys: RangeInclusive<[u8; N]>,
) -> Result<()> {
    let before = table.scan(..*keys.start())?.rev().take(1);
    let after = table
        .scan((Bound::Excluded(*keys.end()), Bound::Unbounded))?
        .take(1);
    let rows = before.chain(table.scan(keys)?).chain(after);
    let rows = rows.map(|row| row.map(|(key, row)| (*key.value(), [row.value(), &[0]].concat())));
    for (key, longer) in rows.collect::<Result<Vec<_>, _>>()? {
        // For a row of the same length, redb would copy the whole page.
        table.insert(&key, &*longer)?;
        table.insert(&key, &longer[..longer.len() - 1])?;
    }
    Ok(())
}

/// The store's file. During a scrub it records the pages that redb writes.
#[derive(Debug, Clone)]
pub(crate) struct TrackedFile {
    /// The same file, for punching holes, if it is in a file system.
    handle: Option<Arc<File>>,
    file: WriteBehindFile,
    written: Arc<Mutex<Option<BTreeSet<u64>>>>,
}

impl TrackedFile {
    pub(crate) fn open(path: &Path) -> Result<Self> {
        let file = open_existing(path)?;
        Ok(Self {
            handle: Some(Arc::new(file.try_clone()?)),
            file: WriteBehindFile(WriteBehind::new(FileBackend::new(file))),
            written: Arc::default(),
        })
    }

    pub(crate) fn over(backend: impl StorageBackend) -> Self {
        Self {
            handle: None,
            file: WriteBehindFile(WriteBehind::new(backend)),
            written: Arc::default(),
        }
    }

    pub(crate) fn handle(&self) -> Option<Arc<File>> {
        self.handle.clone()
    }

    pub(crate) fn write_behind(&self) -> Arc<WriteBehind> {
        Arc::clone(&self.file.0)
    }

    /// Clears those of the pages that redb has not reused or cut off.
    fn clear(&self, pages: Vec<u64>) -> io::Result<()> {
        let mut page = [0; PAGE];
        for offset in pages {
            let written = self.written.lock();
            if written
                .as_ref()
                .is_some_and(|pages| !pages.contains(&offset))
                && offset < self.len()?
            {
                self.read(offset, &mut page)?;
                // Much free space was never written, and takes no room on the disk.
                let punch = |file: &File| punch_hole(file, offset);
                if page != ZEROS && !self.handle.as_deref().is_some_and(punch) {
                    self.file.write(offset, ZEROS)?;
                }
            }
        }
        Ok(self.sync_data()?)
    }
}

/// Clears a page by returning it to the file system, if that supports it.
#[cfg(target_os = "linux")]
fn punch_hole(file: &File, offset: u64) -> bool {
    use rustix::fs::{FallocateFlags, fallocate};
    let mode = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    fallocate(file, mode, offset, PAGE as u64).is_ok()
}

#[cfg(not(target_os = "linux"))]
fn punch_hole(_: &File, _: u64) -> bool {
    false
}

impl StorageBackend for TrackedFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let _not_while_clearing = self.written.lock();
        self.file.set_len(length)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        if let Some(written) = &mut *self.written.lock() {
            written.extend((offset..offset + data.len() as u64).step_by(PAGE));
        }
        self.file.write(offset, data)
    }

    forward_locks!();
}

/// The second instance's backend.
#[derive(Debug, Clone)]
struct Shadow(Arc<Mutex<ShadowState>>);

#[derive(Debug)]
struct ShadowState {
    /// `None` once the real instance may change it.
    file: Option<WriteBehindFile>,
    length: u64,
    /// What was written at each offset, without trailing zeros.
    pages: BTreeMap<u64, Box<[u8]>>,
}

impl StorageBackend for Shadow {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.lock().length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let state = self.0.lock();
        match (state.pages.get(&offset), &state.file) {
            (Some(page), _) => {
                out.fill(0);
                Ok(io::Read::read(&mut &**page, out).map(drop)?)
            }
            (None, Some(file)) => file.read(offset, out),
            (None, None) => Err(io::Error::from(io::ErrorKind::InvalidData).into()),
        }
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        self.0.lock().length = length;
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, mut data: &[u8]) -> Result<(), BackendError> {
        while let Some(rest) = data.strip_suffix(&ZEROS[..64]) {
            data = rest;
        }
        self.0.lock().pages.insert(offset, data.into());
        Ok(())
    }
}

#[cfg(test)]
mod tests;

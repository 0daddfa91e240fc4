//! Inspects a store file without modifying it. redb writes on open, for example to repair after a
//! crash; those writes go to memory.

use std::{collections::BTreeMap, fs::File, io, path::Path};

use osier_core::StoreId;
use parking_lot::Mutex;
use redb::{BackendError, Builder, Database, StorageBackend, backends::FileBackend};

use crate::{
    error::{Result, catch_corruption},
    file::{check_kind, format, forward_locks, open::StoreOptions, open_existing},
    store::Store,
    wal,
    wal::Location,
};

/// The granularity of the overlay, in bytes.
const PAGE: u64 = 4096;

/// Small, because few rows are read twice.
const CACHE_BYTES: usize = 4 * 1024 * 1024;

/// Holds the file's lock until dropped.
pub(crate) struct Probe(Database);

impl Probe {
    pub(crate) fn open(path: &Path) -> Result<Self> {
        let backend = CopyOnWrite::over(open_existing(path)?)?;
        let mut builder = Builder::new();
        builder.set_cache_size(CACHE_BYTES);
        catch_corruption(|| Ok(Self(builder.create_with_backend(backend)?)))
    }

    /// Checks that `path` is a store of a supported version and not in use.
    pub(crate) fn validate(path: &Path) -> Result<()> {
        check_kind(path)?;
        let probe = Self::open(path)?;
        catch_corruption(|| format::check(&probe.0)).map(drop)
    }
}

/// Opens a store as a node would find it, with its write-ahead log replayed, and changes neither file.
pub(crate) fn open_unchanged(path: &Path) -> Result<Store> {
    Probe::validate(path)?;
    let backend = CopyOnWrite::over(open_existing(path)?)?;
    let wal = Location::ReadOnly(wal::path_of(path));
    let options = StoreOptions::new().cache_bytes(CACHE_BYTES);
    // The id is unused, since the store exists.
    let open = || options.open_with_wal(backend, wal, "probe", StoreId::UNNAMED);
    catch_corruption(|| Ok(open().map_err(|error| error.reason)?))
}

#[derive(Debug)]
struct CopyOnWrite {
    file: FileBackend,
    overlay: Mutex<Overlay>,
}

#[derive(Debug)]
struct Overlay {
    length: u64,
    /// Bytes of the file that are still visible. Truncation lowers it.
    file_visible: u64,
    pages: BTreeMap<u64, Vec<u8>>,
}

impl CopyOnWrite {
    fn over(file: File) -> Result<Self> {
        let length = file.metadata()?.len();
        let overlay = Overlay {
            length,
            file_visible: length,
            pages: BTreeMap::new(),
        };
        Ok(Self {
            file: FileBackend::new(file),
            overlay: Mutex::new(overlay),
        })
    }

    fn page(&self, overlay: &Overlay, number: u64) -> io::Result<Vec<u8>> {
        if let Some(page) = overlay.pages.get(&number) {
            return Ok(page.clone());
        }
        let mut page = vec![0; to_usize(PAGE)];
        let start = number * PAGE;
        let in_file = overlay.file_visible.saturating_sub(start).min(PAGE);
        if in_file > 0 {
            self.file.read(start, &mut page[..to_usize(in_file)])?;
        }
        Ok(page)
    }
}

fn to_usize(bytes: u64) -> usize {
    usize::try_from(bytes).expect("at most a page")
}

/// The pages that a span touches: number, offset in the page, length.
fn pages(offset: u64, length: usize) -> impl Iterator<Item = (u64, usize, usize)> {
    let end = offset + length as u64;
    let mut at = offset;
    std::iter::from_fn(move || {
        (at < end).then(|| {
            let number = at / PAGE;
            let inside = at % PAGE;
            let taken = (PAGE - inside).min(end - at);
            at += taken;
            (number, to_usize(inside), to_usize(taken))
        })
    })
}

impl StorageBackend for CopyOnWrite {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.overlay.lock().length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let overlay = &self.overlay.lock();
        if offset + out.len() as u64 > overlay.length {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        let mut done = 0;
        for (number, inside, taken) in pages(offset, out.len()) {
            let page = self.page(overlay, number)?;
            out[done..done + taken].copy_from_slice(&page[inside..inside + taken]);
            done += taken;
        }
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let mut overlay = self.overlay.lock();
        overlay.file_visible = overlay.file_visible.min(length);
        overlay.length = length;
        let last = length.div_ceil(PAGE);
        overlay.pages.retain(|number, _| *number < last);
        if let Some(page) = overlay.pages.get_mut(&(length / PAGE)) {
            page[to_usize(length % PAGE)..].fill(0);
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let overlay = &mut self.overlay.lock();
        let mut done = 0;
        for (number, inside, taken) in pages(offset, data.len()) {
            let mut page = self.page(overlay, number)?;
            page[inside..inside + taken].copy_from_slice(&data[done..done + taken]);
            overlay.pages.insert(number, page);
            done += taken;
        }
        Ok(())
    }

    forward_locks!();
}

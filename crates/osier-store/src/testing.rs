//! A disk in memory that crashes and fails on demand (feature `testing`).
//!
//! A crash keeps everything up to the last sync, and an arbitrary subset of the sectors written
//! since. Writes may therefore be torn or reordered.
//!
//! The write-ahead log takes the start of the disk, and the redb file the rest.

use std::{io, sync::Arc};

use osier_core::StoreId;
use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, StorageBackend};

use crate::{
    Store, StoreError, StoreOptions,
    wal::{Location, record::BLOCK},
};

/// Small, so that short tests fill the write-ahead log.
const WAL_BYTES: usize = 64 * BLOCK;

/// The unit of atomic writes, in bytes.
const SECTOR: usize = 512;

/// Clones share the same disk.
#[derive(Clone)]
pub struct SimDisk {
    state: Arc<Mutex<DiskState>>,
}

#[derive(Default)]
struct DiskState {
    /// What a reader sees.
    now: Vec<u8>,
    /// The content as of the last sync.
    durable: Vec<u8>,
    /// Changes since the last sync.
    pending: Vec<Change>,
    /// All changes, when they are recorded.
    record: Option<Vec<Change>>,
    syncs: usize,
    writes: u64,
    fault: Option<(u64, DiskFault)>,
    unreadable: bool,
}

#[derive(Debug, Clone)]
enum Change {
    Write(u64, Vec<u8>),
    Length(u64),
    Sync,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFault {
    Full,
    Broken,
}

impl DiskFault {
    fn error(self) -> io::Error {
        match self {
            Self::Full => io::ErrorKind::StorageFull.into(),
            Self::Broken => io::Error::other("injected fault"),
        }
    }
}

impl Default for SimDisk {
    fn default() -> Self {
        Self::from_image(vec![0; WAL_BYTES])
    }
}

impl SimDisk {
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty disk that remembers every change, for [`SimDisk::image_at`].
    pub fn recording() -> Self {
        let disk = Self::new();
        disk.lock().record = Some(Vec::new());
        disk
    }

    /// A disk with this content, all of it durable.
    pub fn from_image(image: Vec<u8>) -> Self {
        let disk = Self {
            state: Arc::default(),
        };
        disk.lock().now.clone_from(&image);
        disk.lock().durable = image;
        disk
    }

    /// Opens or creates the store on this disk.
    pub fn open(&self, options: StoreOptions, fresh: StoreId) -> Result<Store, StoreError> {
        let wal = Location::Simulated(self.file_at(0));
        options.open_with_wal(self.store_file(), wal, "simulated disk", fresh)
    }

    pub(crate) fn store_file(&self) -> SimBackend {
        self.file_at(WAL_BYTES as u64)
    }

    fn file_at(&self, start: u64) -> SimBackend {
        SimBackend {
            disk: self.clone(),
            start,
        }
    }

    pub fn syncs(&self) -> usize {
        self.lock().syncs
    }

    /// The disk after losing power now: everything synced, and a seeded choice of the sectors
    /// written since.
    #[must_use]
    pub fn crash(&self, seed: u64) -> Self {
        let state = self.lock();
        let mut image = state.durable.clone();
        tear(&mut image, &state.pending, seed);
        Self::from_image(image)
    }

    /// The content after the `sync`th sync; 0 is the empty disk. Panics unless the disk has
    /// recorded that many.
    pub fn image_at(&self, sync: usize) -> Vec<u8> {
        let (image, _) = self.replay(sync);
        image
    }

    /// Like [`SimDisk::image_at`], after a crash before the next sync.
    pub fn torn_image_at(&self, sync: usize, seed: u64) -> Vec<u8> {
        let (mut image, after) = self.replay(sync);
        tear(&mut image, &after, seed);
        image
    }

    /// The content at a sync, and the changes up to the next one.
    fn replay(&self, sync: usize) -> (Vec<u8>, Vec<Change>) {
        let state = self.lock();
        let record = state.record.as_ref().expect("a recording disk");
        assert!(sync <= state.syncs, "only {} syncs so far", state.syncs);
        let mut image = vec![0; WAL_BYTES];
        let mut after = Vec::new();
        let mut seen = 0;
        for change in record {
            if seen == sync {
                match change {
                    Change::Sync => break,
                    change => after.push(change.clone()),
                }
            } else {
                seen += usize::from(matches!(change, Change::Sync));
                apply(&mut image, change);
            }
        }
        (image, after)
    }

    /// Lets this many more writes through, then fails every write and sync until
    /// [`SimDisk::heal`].
    pub fn fail_after(&self, writes: u64, fault: DiskFault) {
        let mut state = self.lock();
        state.fault = Some((state.writes + writes, fault));
    }

    /// Fails every read until [`SimDisk::heal`].
    pub fn fail_reads(&self) {
        self.lock().unreadable = true;
    }

    pub fn heal(&self) {
        let mut state = self.lock();
        state.fault = None;
        state.unreadable = false;
    }

    pub fn writes(&self) -> u64 {
        self.lock().writes
    }

    fn lock(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock()
    }
}

impl DiskState {
    fn change(&mut self, change: Change) -> io::Result<()> {
        if let Some((at, fault)) = self.fault
            && self.writes >= at
        {
            return Err(fault.error());
        }
        self.writes += u64::from(matches!(change, Change::Write(..)));
        apply(&mut self.now, &change);
        if matches!(change, Change::Sync) {
            self.syncs += 1;
            for change in self.pending.drain(..) {
                apply(&mut self.durable, &change);
            }
        } else {
            self.pending.push(change.clone());
        }
        if let Some(record) = &mut self.record {
            record.push(change);
        }
        Ok(())
    }
}

fn apply(image: &mut Vec<u8>, change: &Change) {
    match change {
        Change::Sync => {}
        Change::Length(length) => image.resize(to_index(*length), 0),
        Change::Write(offset, data) => {
            let start = to_index(*offset);
            image[start..start + data.len()].copy_from_slice(data);
        }
    }
}

/// Applies a seeded subset of the changed sectors.
fn tear(image: &mut Vec<u8>, changes: &[Change], seed: u64) {
    let mut rng = seed;
    for change in changes {
        match change {
            // Growth always lands, but truncation may be lost.
            Change::Length(length) if to_index(*length) >= image.len() || coin_flip(&mut rng) => {
                image.resize(to_index(*length), 0);
            }
            Change::Length(_) | Change::Sync => {}
            Change::Write(offset, data) => {
                let mut at = to_index(*offset);
                let end = at + data.len();
                while at < end {
                    let until = ((at / SECTOR + 1) * SECTOR).min(end);
                    if coin_flip(&mut rng) && until <= image.len() {
                        let from = at - to_index(*offset);
                        image[at..until].copy_from_slice(&data[from..from + until - at]);
                    }
                    at = until;
                }
            }
        }
    }
}

fn coin_flip(rng: &mut u64) -> bool {
    *rng = rng.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut mixed = *rng;
    mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    (mixed ^ mixed >> 31) & 1 == 1
}

fn to_index(offset: u64) -> usize {
    usize::try_from(offset).expect("a disk in memory fits it")
}

/// One of the two files on a [`SimDisk`].
#[derive(Debug, Clone)]
pub(crate) struct SimBackend {
    disk: SimDisk,
    start: u64,
}

impl StorageBackend for SimBackend {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(match self.start {
            0 => WAL_BYTES as u64,
            start => self.disk.lock().now.len() as u64 - start,
        })
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let state = self.disk.lock();
        if state.unreadable {
            return Err(DiskFault::Broken.error().into());
        }
        let start = to_index(self.start + offset);
        let data = state.now.get(start..start + out.len());
        out.copy_from_slice(data.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.disk.lock().change(Change::Length(self.start + len))?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.disk.lock().change(Change::Sync)?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let offset = self.start + offset;
        let end = to_index(offset) + data.len();
        let mut state = self.disk.lock();
        if end > state.now.len() {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        Ok(state.change(Change::Write(offset, data.to_vec()))?)
    }
}

impl std::fmt::Debug for SimDisk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let state = self.lock();
        write!(
            f,
            "SimDisk({} bytes, {} syncs)",
            state.now.len(),
            state.syncs
        )
    }
}

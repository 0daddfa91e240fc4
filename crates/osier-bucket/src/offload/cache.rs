//! Recently read parts of segments: decoded in memory, and still encrypted on disk (`TIE-205`).

use std::{
    fmt, fs, io,
    num::NonZero,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use lru::LruCache;
use osier_core::{Entry, Verified, WireEntry};
use parking_lot::Mutex;

use crate::{seal::Hash, segment::Block};

/// Decoded blocks, and as many indexes: about 1 MiB a pair. Each reader that pages needs one.
const DECODED_MAX: NonZero<usize> = NonZero::new(32).expect("it is positive");

/// File systems allocate in such units.
const PAGE_BYTES: u64 = 4096;

/// A block's entries. Each is parsed on first use, which hashes its body.
pub(crate) type Entries = [(WireEntry, OnceLock<Option<Arc<Verified<Entry>>>>)];

pub(crate) type Decoded<T> = Mutex<LruCache<[u8; 32], Arc<T>>>;

/// One node's cache, for all topics. It starts empty, and evicts what was least recently used.
pub struct Cache {
    pub(crate) indexes: Decoded<[Block]>,
    pub(crate) blocks: Decoded<Entries>,
    directory: PathBuf,
    bytes_max: u64,
    files: Mutex<Files>,
}

struct Files {
    sizes: LruCache<PathBuf, u64>,
    bytes: u64,
}

impl Cache {
    /// Takes over `directory` and deletes what it holds.
    pub fn new(directory: PathBuf, bytes_max: u64) -> Self {
        // It is usually absent. Any other problem is reported by the first write.
        let _ = fs::remove_dir_all(&directory);
        Self {
            directory,
            bytes_max,
            ..Self::in_memory()
        }
    }

    /// A cache that writes no files.
    pub fn in_memory() -> Self {
        Self {
            indexes: Mutex::new(LruCache::new(DECODED_MAX)),
            blocks: Mutex::new(LruCache::new(DECODED_MAX)),
            directory: PathBuf::new(),
            bytes_max: 0,
            files: Mutex::new(Files {
                sizes: LruCache::unbounded(),
                bytes: 0,
            }),
        }
    }

    /// A missing or damaged file is a miss.
    pub(crate) fn read(&self, hash: Hash) -> Option<Vec<u8>> {
        let path = self.directory.join(hash.to_string());
        self.files.lock().sizes.get(&path)?;
        fs::read(path)
            .ok()
            .filter(|sealed| hash.verify(sealed).is_ok())
    }

    pub(crate) fn write(&self, hash: Hash, sealed: &[u8]) -> io::Result<()> {
        let size = (sealed.len() as u64).next_multiple_of(PAGE_BYTES);
        if size > self.bytes_max {
            return Ok(());
        }
        let path = self.directory.join(hash.to_string());
        let files = &mut *self.files.lock();
        files.bytes += size - files.sizes.put(path.clone(), size).unwrap_or(0);
        while files.bytes > self.bytes_max
            && let Some((oldest, size)) = files.sizes.pop_lru()
        {
            files.bytes -= size;
            // The operator may have deleted it.
            let _ = fs::remove_file(oldest);
        }
        fs::create_dir_all(&self.directory)?;
        fs::write(path, sealed)
    }
}

impl fmt::Debug for Cache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cache({})", self.directory.display())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// TIE-205
    #[test]
    fn the_disk_cache_keeps_recently_used_objects_and_treats_damage_as_a_miss() {
        let directory = tempfile::tempdir().unwrap();
        let cache = Cache::new(directory.path().to_owned(), 2 * PAGE_BYTES);
        let [a, b, c] = [b"a", b"b", b"c"].map(|bytes| Hash::of(bytes));
        cache.write(a, b"a").unwrap();
        cache.write(b, b"b").unwrap();
        assert!(cache.read(a).is_some());
        cache.write(c, b"c").unwrap();
        assert_eq!(
            [a, b, c].map(|hash| cache.read(hash).is_some()),
            [true, false, true]
        );
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 2);
        fs::write(directory.path().join(a.to_string()), "x").unwrap();
        assert_eq!(cache.read(a), None);
    }
}

//! Opens and creates stores. A foreign, newer or damaged file is refused unmodified (`STO-7`).

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use osier_core::StoreId;
use redb::{
    Builder, Database, StorageBackend,
    backends::{FileBackend, InMemoryBackend},
};

use crate::{
    error::{Cause, Result, StoreError, catch_corruption},
    file::{
        disk_space::FREE_BYTES_MIN, format, probe::Probe, publish, quota::Quota, remove_if_exists,
        with_suffix,
    },
    index::projection::Projection,
    maintenance::scrub::TrackedFile,
    store::Store,
    wal,
    wal::{
        Location, Wal,
        write_behind::{WriteBehind, WriteBehindFile},
    },
};

/// The default size of the page cache.
pub const CACHE_BYTES_DEFAULT: usize = 64 * 1024 * 1024;

#[derive(Clone)]
pub struct StoreOptions {
    cache_bytes: usize,
    pub(crate) leaves_free: u64,
    pub(crate) quota: Option<Arc<Quota>>,
    pub(crate) projections: Vec<Arc<dyn Projection>>,
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            cache_bytes: CACHE_BYTES_DEFAULT,
            leaves_free: FREE_BYTES_MIN,
            quota: None,
            projections: Vec::new(),
        }
    }
}

impl std::fmt::Debug for StoreOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "StoreOptions({} bytes of cache)", self.cache_bytes)
    }
}

impl StoreOptions {
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the size of the page cache.
    #[must_use]
    pub fn cache_bytes(mut self, bytes: usize) -> Self {
        self.cache_bytes = bytes;
        self
    }

    /// Sets the free disk space below which commits are refused. Defaults to [`FREE_BYTES_MIN`].
    #[must_use]
    pub fn leaves_free(mut self, bytes: u64) -> Self {
        self.leaves_free = bytes;
        self
    }

    /// Calls a projection in every transaction that changes the log.
    #[must_use]
    pub fn projection(mut self, projection: Arc<dyn Projection>) -> Self {
        self.projections.push(projection);
        self
    }

    /// Opens or creates the store at `path`. `fresh` is a random id, used only when creating. Fails
    /// if the file is in use, foreign, too new or damaged.
    pub fn open(self, path: &Path, fresh: StoreId) -> Result<Store, StoreError> {
        let run = || {
            let created = !path.try_exists()? && self.create(path, fresh)?;
            if !created {
                Probe::validate(path)?;
            }
            let file = TrackedFile::open(path)?;
            let db = catch_corruption(|| Ok(self.builder().create_with_backend(file.clone())?))?;
            let wal = wal::path_of(&std::path::absolute(path)?);
            let store = self.finish(
                (db, file.write_behind()),
                Location::File(wal),
                path.to_owned(),
            )?;
            if let Some(handle) = file.handle().filter(|file| !osier_fs::is_deleted(file)) {
                store.inner.named_file.get_or_init(|| handle);
            }
            *store.inner.file.lock() = Some(file);
            Ok(store)
        };
        run().map_err(|cause: Cause| StoreError::new("open", path, cause))
    }

    /// Opens or creates a store in a custom backend, without a write-ahead log. `name` appears in
    /// errors.
    pub fn open_backend(
        self,
        backend: impl StorageBackend,
        name: &str,
        fresh: StoreId,
    ) -> Result<Store, StoreError> {
        self.open_with_wal(backend, Location::Nowhere, name, fresh)
    }

    pub(crate) fn open_with_wal(
        mut self,
        backend: impl StorageBackend,
        wal: Location,
        name: &str,
        fresh: StoreId,
    ) -> Result<Store, StoreError> {
        // There is no file system to ask for free space.
        self.leaves_free = 0;
        let path = PathBuf::from(format!("[{name}]"));
        let run = || {
            let write_behind = WriteBehind::new(backend);
            let file = WriteBehindFile(Arc::clone(&write_behind));
            let db = catch_corruption(|| Ok(self.builder().create_with_backend(file)?))?;
            format::init(&db, fresh)?;
            self.finish((db, write_behind), wal, path.clone())
        };
        run().map_err(|cause: Cause| StoreError::new("open", &path, cause))
    }

    pub(super) fn builder(&self) -> Builder {
        let mut builder = Builder::new();
        builder.set_cache_size(self.cache_bytes);
        builder
    }

    /// Creates the file under a temporary name, so that a crash cannot leave a partial store.
    /// Returns false if another process created it first.
    fn create(&self, path: &Path, fresh: StoreId) -> Result<bool> {
        let temporary = with_suffix(path, &format!(".new-{}", std::process::id()));
        remove_if_exists(&temporary)?;
        let file = osier_fs::create_private_file(&temporary)?;
        let backend = FileBackend::new(file);
        format::init(&self.builder().create_with_backend(backend)?, fresh)?;
        let made = publish(&temporary, path)?;
        remove_if_exists(&temporary)?;
        Ok(made)
    }

    /// Checks the format and recovers, without reading the history (`STO-207`).
    pub(super) fn finish(
        self,
        (db, write_behind): (Database, Arc<WriteBehind>),
        wal: Location,
        path: PathBuf,
    ) -> Result<Store> {
        let id = catch_corruption(|| format::check(&db))?;
        catch_corruption(|| format::create_missing_tables(&db))?;
        let store = Store::new((db, write_behind), Wal::new(wal, id), path, id, self);
        store.recover()?;
        catch_corruption(|| store.list_missing_text())?;
        catch_corruption(|| store.search_retractions())?;
        catch_corruption(|| store.search_records())?;
        catch_corruption(|| store.remove_stray_screens())?;
        Ok(store)
    }
}

impl Store {
    /// [`StoreOptions::open`] with default options.
    pub fn open(path: &Path, fresh: StoreId) -> Result<Self, StoreError> {
        StoreOptions::new().open(path, fresh)
    }

    /// A store in memory.
    pub fn in_memory(id: StoreId) -> Result<Self, StoreError> {
        StoreOptions::new().open_backend(InMemoryBackend::new(), "memory", id)
    }

    /// [`StoreOptions::open_backend`] with default options.
    pub fn open_backend(
        backend: impl StorageBackend,
        name: &str,
        fresh: StoreId,
    ) -> Result<Self, StoreError> {
        StoreOptions::new().open_backend(backend, name, fresh)
    }
}

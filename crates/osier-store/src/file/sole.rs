//! A store that is its node's only file, as in a browser (`STO-226`).
//!
//! It also holds what a data directory has beside the store. So the key cannot outlive the entries that
//! it has signed, and the node cannot fork its chain after an eviction.

use std::{io, path::PathBuf, sync::Arc};

use osier_core::{NodeSecret, StoreId, TopicId};
use redb::{ReadableTable, StorageBackend};

use crate::{
    error::{Cause, Result, StoreError, catch_corruption},
    file::{format, open::StoreOptions, quota::Quota},
    maintenance::scrub::TrackedFile,
    schema,
    store::Store,
    wal::Location,
};

/// A row of `meta`.
const KEY: &str = "key";

/// The length of redb's magic number, which it writes last when it creates a file.
const MAGIC_BYTES: usize = 9;

/// A file that lives under a quota.
pub trait SoleFile: StorageBackend + Clone {
    /// Makes sure that the file can grow by `bytes`.
    fn reserve(&self, bytes: u64) -> io::Result<()>;
}

impl StoreOptions {
    /// Opens or creates a store in `file`, without a write-ahead log. `name` appears in errors.
    pub fn open_sole(
        mut self,
        file: impl SoleFile,
        name: &str,
        fresh: StoreId,
    ) -> Result<Store, StoreError> {
        self.leaves_free = 0;
        self.quota = Some(Arc::new(Quota::of(file.clone())));
        let path = PathBuf::from(name);
        let run = || {
            discard_unfinished(&file)?;
            let file = TrackedFile::over(file);
            let db = catch_corruption(|| Ok(self.builder().create_with_backend(file.clone())?))?;
            format::init(&db, fresh)?;
            let store = self.finish((db, file.write_behind()), Location::Nowhere, path.clone())?;
            *store.inner.file.lock() = Some(file);
            Ok(store)
        };
        run().map_err(|cause: Cause| StoreError::new("open", &path, cause))
    }
}

/// The file cannot be created under another name, so a crash during its creation leaves a part.
fn discard_unfinished(file: &impl SoleFile) -> io::Result<()> {
    let mut magic = [0; MAGIC_BYTES];
    if file.len()? >= MAGIC_BYTES as u64 {
        file.read(0, &mut magic)?;
    }
    if magic == [0; MAGIC_BYTES] {
        file.set_len(0)?;
    }
    Ok(())
}

impl Store {
    /// The node's key. A store that has none, and no topic yet, takes `fresh`.
    pub fn key_or(&self, fresh: NodeSecret) -> Result<NodeSecret, StoreError> {
        let stored = self.read("read the key in", |txn| {
            let meta = txn.open_table(schema::meta)?;
            let Some(row) = meta.get(KEY)? else {
                return Ok(None);
            };
            let bytes = row.value().try_into().map_err(|_| Cause::Damaged(KEY))?;
            Ok(Some(NodeSecret::from_bytes(bytes)))
        })?;
        if let Some(stored) = stored {
            return Ok(stored);
        }
        if self.topic_count()? > 0 {
            return Err(self.error("read the key in", Cause::Damaged(KEY)));
        }
        self.write("keep the key in", |txn| {
            txn.tables.meta.insert(KEY, fresh.to_bytes().as_slice())?;
            Ok(())
        })?;
        Ok(fresh)
    }

    /// Records that the node has written in a topic that it is leaving (`STO-212`).
    pub fn remember_left(&self, topic: TopicId) -> Result<(), StoreError> {
        self.write("record a left topic in", |txn| {
            txn.tables.meta.insert(&*left(topic), [].as_slice())?;
            Ok(())
        })
    }

    pub fn has_left(&self, topic: TopicId) -> Result<bool, StoreError> {
        self.read("read the left topics of", |txn| {
            Ok(txn.open_table(schema::meta)?.get(&*left(topic))?.is_some())
        })
    }
}

/// The name of a row of `meta`.
fn left(topic: TopicId) -> String {
    format!("left {topic}")
}

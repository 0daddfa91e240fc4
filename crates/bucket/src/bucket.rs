//! Requests to a storage service, bounded in size and time.

mod connect;
mod failure;
mod transport;

use std::{
    fmt, fs,
    ops::Range,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt};
use object_store::{
    Attribute, GetOptions, ObjectStore, ObjectStoreExt, PutMode, PutOptions, UpdateVersion,
    path::Path,
};
use tokio::time::timeout;

use crate::{
    credentials::Credentials,
    error::{BucketError, Result},
    limit::{LISTED_MAX, OBJECT_BYTES_MAX, SILENCE_MAX},
    location::Location,
    seal::Corrupt,
};

/// The objects below a prefix. Clones share their connections.
#[derive(Clone)]
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    prefix: Path,
    /// The prefix as a local directory, if it is one.
    directory: Option<PathBuf>,
    /// Why nothing can be written or listed.
    read_only: Option<&'static str>,
    received_bytes: Arc<AtomicU64>,
}

impl Bucket {
    /// Sends no request, but may read certificates and credentials from disk.
    pub fn open(location: &Location, credentials: Credentials) -> Result<Self> {
        connect::open(location, credentials)
            .map_err(|error| BucketError::Invalid(format!("cannot use {location}: {error}")))
    }

    pub(crate) fn child(&self, name: &str) -> Self {
        Self {
            prefix: self.path(name),
            directory: self.directory.as_ref().map(|it| it.join(name)),
            received_bytes: Arc::default(),
            ..self.clone()
        }
    }

    pub(crate) fn received_bytes(&self) -> u64 {
        self.received_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn require_credentials(&self) -> Result<()> {
        self.read_only
            .map_or(Ok(()), |why| Err(BucketError::Denied(why.to_owned())))
    }

    pub(crate) async fn get(
        &self,
        name: &str,
        range: Option<Range<u64>>,
    ) -> Result<(Bytes, UpdateVersion)> {
        let failed = |error| self.failed(name, &error);
        let options = GetOptions::new().with_range(range);
        let response = self
            .store
            .get_opts(&self.path(name), options)
            .await
            .map_err(failed)?;
        let version = UpdateVersion {
            e_tag: response.meta.e_tag.clone(),
            version: response.meta.version.clone(),
        };
        let stalled = |_| BucketError::Unreachable("a download has stalled".to_owned());
        let (mut chunks, mut bytes) = (response.into_stream(), Vec::new());
        while let Some(chunk) = timeout(SILENCE_MAX, chunks.next()).await.map_err(stalled)? {
            let chunk = chunk.map_err(failed)?;
            self.received_bytes
                .fetch_add(chunk.len() as u64, Ordering::Relaxed);
            bytes.extend_from_slice(&chunk);
            if bytes.len() as u64 > OBJECT_BYTES_MAX {
                return Err(self.corrupt(name, "it is too large"));
            }
        }
        Ok((bytes.into(), version))
    }

    /// Whether the object exists with this size. Asks directly, since listings may be stale.
    pub(crate) async fn has(&self, name: &str, bytes: u64) -> Result<bool> {
        match self.store.head(&self.path(name)).await {
            Ok(found) => Ok(found.size == bytes),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(self.failed(name, &error)),
        }
    }

    /// Writes an object atomically and durably.
    pub(crate) async fn put(&self, name: &str, bytes: Bytes) -> Result<()> {
        match self.store.put(&self.path(name), bytes.into()).await {
            Ok(_) => Ok(()),
            Err(object_store::Error::NotFound { .. }) => Err(BucketError::Invalid(
                "the bucket does not exist; create it first".to_owned(),
            )),
            Err(error) => Err(self.failed(name, &error)),
        }
    }

    /// Writes an object if it still has the `expected` version, where the service can tell.
    pub(crate) async fn replace(
        &self,
        name: &str,
        bytes: Bytes,
        expected: Option<UpdateVersion>,
    ) -> Result<()> {
        let mut options = PutOptions::from(expected.map_or(PutMode::Create, PutMode::Update));
        options
            .attributes
            .insert(Attribute::CacheControl, "no-cache".into());
        match self
            .store
            .put_opts(&self.path(name), bytes.clone().into(), options)
            .await
        {
            Ok(_) => Ok(()),
            Err(object_store::Error::NotImplemented { .. }) => self.put(name, bytes).await,
            // If a response is lost, the retry conflicts with our own write.
            Err(error) => match self.get(name, None).await {
                Ok((stored, _)) if stored == bytes => Ok(()),
                _ => Err(self.failed(name, &error)),
            },
        }
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<()> {
        match self.store.delete(&self.path(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed(name, &error)),
        }
    }

    /// The names of all objects, from every page of the listing.
    pub(crate) async fn list(&self) -> Result<Vec<String>> {
        let prefix = format!("{}/", self.prefix);
        let (mut objects, mut names) = (self.store.list(Some(&self.prefix)), Vec::new());
        for _ in 0..LISTED_MAX {
            let next = objects.try_next().await;
            let Some(object) = next.map_err(|error| self.failed("", &error))? else {
                return Ok(names);
            };
            names.extend(
                object
                    .location
                    .as_ref()
                    .strip_prefix(&prefix)
                    .map(str::to_owned),
            );
        }
        Err(BucketError::Unreachable(
            "its listing does not end".to_owned(),
        ))
    }

    /// Removes what interrupted writes left in a directory, as far as possible. `object_store`
    /// names these files `NAME#N`, and neither lists nor deletes them.
    pub(crate) fn remove_partial_files(&self) {
        let files = self
            .directory
            .iter()
            .flat_map(fs::read_dir)
            .flatten()
            .flatten();
        for file in files.filter(|it| it.file_name().as_encoded_bytes().contains(&b'#')) {
            let _ = fs::remove_file(file.path());
        }
    }

    pub(crate) fn corrupt(&self, name: &str, why: Corrupt) -> BucketError {
        BucketError::Corrupt(self.label(name), why)
    }

    fn failed(&self, name: &str, error: &object_store::Error) -> BucketError {
        BucketError::of_request(&self.label(name), error)
    }

    /// An object's path below the URL.
    fn label(&self, name: &str) -> String {
        format!("{}/{name}", self.prefix.filename().unwrap_or_default())
    }

    fn path(&self, name: &str) -> Path {
        self.prefix
            .parts()
            .chain(name.split('/').map(Into::into))
            .collect()
    }
}

/// Omits the client, which holds credentials.
impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Bucket({})", self.prefix)
    }
}

/// Whether the path of a URL can be the prefix of objects.
pub(crate) fn is_prefix(url_path: &str) -> bool {
    Path::from_url_path(url_path).is_ok()
}

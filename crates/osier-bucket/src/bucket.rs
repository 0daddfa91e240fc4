//! Requests to a storage service, bounded in size and time.

mod connect;
mod directory;
mod environment;
mod failure;
mod replace;
mod transport;

use std::{
    fmt,
    ops::Range,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt};
pub(crate) use object_store::UpdateVersion;
use object_store::{GetOptions, ObjectStore, ObjectStoreExt, path::Path};
use osier_core::Timestamp;
use tokio::time::timeout;

use self::replace::Quirks;
use crate::{
    blocking::blocking,
    credentials::Credentials,
    error::{BucketError, Result},
    limit::{LISTED_MAX, OBJECT_BYTES_MAX, SILENCE_MAX},
    location::{Listed, Location},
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
    quirks: Arc<Quirks>,
}

impl Bucket {
    /// Sends no request, but may read certificates and credentials from disk.
    pub fn open(location: &Location, credentials: Credentials) -> Result<Self> {
        Self::check_environment(location)?;
        connect::open(location, credentials)
            .map_err(|error| BucketError::of_client(location, &error))
    }

    /// Fails with the name of an environment variable that the location's service cannot use.
    pub fn check_environment(location: &Location) -> Result<()> {
        connect::check_environment(location)
            .map_err(|why| BucketError::Invalid(format!("cannot use {location}: {why}")))
    }

    pub(crate) fn over(store: Arc<dyn ObjectStore>, prefix: Path) -> Self {
        Self {
            store,
            prefix,
            directory: None,
            read_only: None,
            received_bytes: Arc::default(),
            quirks: Arc::default(),
        }
    }

    pub(crate) fn child(&self, name: &str) -> Self {
        Self {
            prefix: self.path(name),
            directory: self
                .directory
                .as_ref()
                .map(|directory| directory.join(name)),
            received_bytes: Arc::default(),
            ..self.clone()
        }
    }

    pub(crate) fn received_bytes(&self) -> u64 {
        self.received_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn require_credentials(&self) -> Result<()> {
        match self.read_only {
            Some(why) => Err(BucketError::Denied(why.to_owned())),
            None => Ok(()),
        }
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
        let mut chunks = response.into_stream();
        let mut bytes = Vec::new();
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

    pub(crate) async fn delete(&self, name: &str) -> Result<()> {
        match self.store.delete(&self.path(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed(name, &error)),
        }
    }

    /// The objects directly below the prefix, by name, from every page of the listing.
    pub(crate) async fn list(&self) -> Result<Vec<Listed>> {
        self.require_credentials()?;
        let mut listed = match self.directory.clone() {
            Some(path) => blocking(move || directory::list(&path)).await?,
            None => self.list_remote().await?,
        };
        listed.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(listed)
    }

    async fn list_remote(&self) -> Result<Vec<Listed>> {
        let prefix = format!("{}/", self.prefix);
        let mut objects = self.store.list(Some(&self.prefix));
        let mut listed = Vec::new();
        for _ in 0..LISTED_MAX {
            let next = objects.try_next().await;
            let Some(object) = next.map_err(|error| self.failed("", &error))? else {
                return Ok(listed);
            };
            let name = object.location.as_ref().strip_prefix(&prefix);
            let modified_ms = u64::try_from(object.last_modified.timestamp_millis());
            listed.extend(name.filter(|name| !name.contains('/')).map(|name| Listed {
                name: name.to_owned(),
                bytes: object.size,
                modified: Timestamp::from_millis(modified_ms.unwrap_or(0)),
            }));
        }
        Err(BucketError::Unreachable(
            "its listing does not end".to_owned(),
        ))
    }

    /// The prefix as a local directory, if it is one and does not exist.
    pub(crate) fn absent_directory(&self) -> Option<&std::path::Path> {
        self.directory.as_deref().filter(|path| !path.is_dir())
    }

    /// Removes what interrupted writes left in a directory, as far as possible.
    pub(crate) fn remove_partial_files(&self) {
        if let Some(path) = &self.directory {
            directory::remove_partial_files(path);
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

//! Writes the objects that change, on services that differ in what they make of a condition.

use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use object_store::{Attribute, PutMode, PutOptions, UpdateVersion};

use super::{Bucket, failure};
use crate::error::{BucketError, Result};

/// What a service has turned out to need.
#[derive(Debug, Default)]
pub(super) struct Quirks {
    /// It sends entity tags in quotes, but refuses them in `If-Match`.
    needs_bare_tags: AtomicBool,
    /// It has no conditional writes, as a directory has none.
    lacks_conditions: AtomicBool,
}

impl Bucket {
    /// Writes an object if it still has the `expected` version, where the service can tell. Returns
    /// its new version.
    pub(crate) async fn replace(
        &self,
        name: &str,
        bytes: Bytes,
        expected: Option<UpdateVersion>,
    ) -> Result<UpdateVersion> {
        let quirk = &self.quirks.needs_bare_tags;
        let is_bare = quirk.load(Ordering::Relaxed);
        let first = self.replace_once(name, &bytes, expected.as_ref(), is_bare);
        match first.await {
            Err(BucketError::ConditionRefused) if expected.is_some() => {}
            result => return result,
        }
        let second = self.replace_once(name, &bytes, expected.as_ref(), !is_bare);
        let version = second.await?;
        quirk.store(!is_bare, Ordering::Relaxed);
        Ok(version)
    }

    /// Writes an object whatever its version, and asks caches not to keep it.
    pub(crate) async fn overwrite(&self, name: &str, bytes: Bytes) -> Result<UpdateVersion> {
        let path = self.path(name);
        let options = uncached(PutMode::Overwrite);
        let mut result = self
            .store
            .put_opts(&path, bytes.clone().into(), options)
            .await;
        if result.as_ref().is_err_and(failure::is_not_implemented) {
            // Files have no attributes.
            let options = PutOptions::default();
            result = self.store.put_opts(&path, bytes.into(), options).await;
        }
        result
            .map(UpdateVersion::from)
            .map_err(|error| self.failed(name, &error))
    }

    async fn replace_once(
        &self,
        name: &str,
        bytes: &Bytes,
        expected: Option<&UpdateVersion>,
        is_bare: bool,
    ) -> Result<UpdateVersion> {
        if self.quirks.lacks_conditions.load(Ordering::Relaxed) {
            return self.overwrite(name, bytes.clone()).await;
        }
        let path = self.path(name);
        let options = uncached(condition(expected, is_bare));
        let error = match self
            .store
            .put_opts(&path, bytes.clone().into(), options)
            .await
        {
            Ok(written) => return Ok(written.into()),
            Err(error) if failure::is_not_implemented(&error) => {
                self.quirks.lacks_conditions.store(true, Ordering::Relaxed);
                return self.overwrite(name, bytes.clone()).await;
            }
            Err(error) => self.failed(name, &error),
        };
        let is_unchanged = match self.get(name, None).await {
            // If a response is lost, the retry conflicts with our own write.
            Ok((stored, version)) if stored == bytes => return Ok(version),
            Ok((_, version)) => Some(&version) == expected,
            Err(BucketError::Missing(_)) => expected.is_none(),
            Err(_) => false,
        };
        if error == BucketError::Conflict && is_unchanged {
            return Err(BucketError::ConditionRefused);
        }
        Err(error)
    }
}

fn condition(expected: Option<&UpdateVersion>, is_bare: bool) -> PutMode {
    let Some(mut version) = expected.cloned() else {
        return PutMode::Create;
    };
    if is_bare {
        version.e_tag = version.e_tag.map(|tag| tag.trim_matches('"').to_owned());
    }
    PutMode::Update(version)
}

fn uncached(mode: PutMode) -> PutOptions {
    let mut options = PutOptions::from(mode);
    options
        .attributes
        .insert(Attribute::CacheControl, "no-cache".into());
    options
}

//! Stands in for `bucket.rs` in a build without the feature `object-storage`.
//!
//! Opening a bucket fails, so no value of [`Bucket`] exists and its methods cannot be called. The
//! rest of the workspace needs no conditional code.
//! An empty enum would say the same, but the compiler would then warn of unreachable callers.

#![expect(
    clippy::unused_async,
    reason = "the signatures are those of the real module"
)]

use std::{convert::Infallible, ops::Range, path::Path};

use bytes::Bytes;

use crate::{
    credentials::Credentials,
    error::{BucketError, Result},
    location::{Listed, Location},
    seal::Corrupt,
};

#[derive(Debug, Clone)]
pub struct Bucket(Infallible);

#[derive(Debug, Clone)]
pub(crate) struct UpdateVersion;

impl Bucket {
    pub fn open(location: &Location, _: Credentials) -> Result<Self> {
        Err(BucketError::Invalid(format!(
            "cannot use {location}: this program was built without the cargo feature \
             `object-storage` of osier"
        )))
    }

    #[expect(clippy::unnecessary_wraps, reason = "it stands in for one that fails")]
    pub fn check_environment(_: &Location) -> Result<()> {
        Ok(())
    }

    pub(crate) fn absent_directory(&self) -> Option<&Path> {
        match self.0 {}
    }

    pub(crate) fn child(&self, _: &str) -> Self {
        match self.0 {}
    }

    pub(crate) fn received_bytes(&self) -> u64 {
        match self.0 {}
    }

    pub(crate) fn require_credentials(&self) -> Result<()> {
        match self.0 {}
    }

    pub(crate) async fn get(
        &self,
        _: &str,
        _: Option<Range<u64>>,
    ) -> Result<(Bytes, UpdateVersion)> {
        match self.0 {}
    }

    pub(crate) async fn has(&self, _: &str, _: u64) -> Result<bool> {
        match self.0 {}
    }

    pub(crate) async fn put(&self, _: &str, _: Bytes) -> Result<()> {
        match self.0 {}
    }

    pub(crate) async fn replace(
        &self,
        _: &str,
        _: Bytes,
        _: Option<UpdateVersion>,
    ) -> Result<UpdateVersion> {
        match self.0 {}
    }

    pub(crate) async fn overwrite(&self, _: &str, _: Bytes) -> Result<UpdateVersion> {
        match self.0 {}
    }

    pub(crate) async fn delete(&self, _: &str) -> Result<()> {
        match self.0 {}
    }

    pub(crate) async fn list(&self) -> Result<Vec<Listed>> {
        match self.0 {}
    }

    pub(crate) fn remove_partial_files(&self) {
        match self.0 {}
    }

    pub(crate) fn corrupt(&self, _: &str, _: Corrupt) -> BucketError {
        match self.0 {}
    }
}

/// This build only passes URLs on. The node that opens one checks it.
pub(crate) fn is_prefix(_: &str) -> bool {
    true
}

/// Stands in for `zstd::bulk`. Only the objects of an open bucket are compressed.
pub(crate) mod bulk {
    use std::io;

    pub(crate) fn compress(_: &[u8], _: i32) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) fn decompress(_: &[u8], _: usize) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

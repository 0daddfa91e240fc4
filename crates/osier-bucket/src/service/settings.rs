//! The node's settings for object storage.

use std::time::Duration;

use super::{BucketUrl, Destination};
use crate::{Bucket, BucketError, Credentials};

/// How a node uses object storage. Credentials and endpoints come from the environment variables
/// of each service, such as `AWS_ACCESS_KEY_ID`.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct BucketSettings {
    /// Where to keep every topic that has the archive role and no destination of its own.
    pub destination: Option<Destination>,
    /// How often new history is uploaded. Default: every minute.
    pub interval: Duration,
    /// Tickets and grants may name anything below these URLs, and it is read with credentials.
    /// Other URLs are read anonymously, and other directories and plain HTTP not at all.
    pub allow: Vec<BucketUrl>,
    /// Whether to ask the cloud's metadata service for credentials. Default: no.
    pub instance_credentials: bool,
    /// Disk space for what a replay node has read from buckets. Default: 8 MiB.
    pub cache_bytes: u64,
}

impl Default for BucketSettings {
    fn default() -> Self {
        Self {
            destination: None,
            interval: Duration::from_mins(1),
            allow: Vec::new(),
            instance_credentials: false,
            cache_bytes: 8 << 20,
        }
    }
}

impl BucketSettings {
    #[doc(hidden)]
    pub fn check_environment(&self) -> Result<(), BucketError> {
        for url in self.trusted_urls() {
            Bucket::check_environment(&url.0)?;
        }
        Ok(())
    }

    /// The URLs that the operator has named.
    pub(super) fn trusted_urls(&self) -> impl Iterator<Item = &BucketUrl> {
        let own = self.destination.iter().map(|destination| &destination.url);
        own.chain(&self.allow)
    }

    pub(super) fn credentials(&self) -> Credentials {
        if self.instance_credentials {
            Credentials::Instance
        } else {
            Credentials::Environment
        }
    }
}

//! The remedies that reports of background failures suggest.

use super::{Buckets, ServiceError};
use crate::BucketError;

/// How a program words the remedies. The default names no command, because an application's users
/// have none. The `osier` command supplies its own.
#[derive(Debug, Clone, Copy)]
pub struct Advice {
    /// How to let the node read a bucket that a ticket names.
    pub allow_bucket: &'static str,
    /// How to repair a bucket that has lost objects.
    pub repair_bucket: &'static str,
    /// What to do about an error. May be empty.
    pub for_error: fn(&BucketError) -> &'static str,
}

impl Default for Advice {
    fn default() -> Self {
        Self {
            allow_bucket: "allow its URL, so that this node may use its files and credentials for it",
            repair_bucket: "repair the bucket from a node that has the whole history",
            for_error: BucketError::hint,
        }
    }
}

impl Buckets {
    /// An error and its remedy, as one text.
    pub(super) fn explain(&self, error: &ServiceError) -> String {
        let remedy = match error {
            ServiceError::Bucket(error) => (self.advice.for_error)(error),
            ServiceError::File { .. } => "check the path, its permissions and the free disk space",
            _ => "",
        };
        if remedy.is_empty() {
            return error.to_string();
        }
        format!("{error}; {remedy}")
    }
}

//! Errors of the service. The crate `osier` turns each into its own error of the same name.

use std::{
    io,
    panic::AssertUnwindSafe,
    path::{Path, PathBuf},
};

use futures_util::FutureExt;
use osier_core::{TicketInvalid, TopicId};
use osier_runtime::NodeError;
use osier_store::StoreError;

use crate::BucketError;

pub(super) type Result<T, E = ServiceError> = std::result::Result<T, E>;

#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    #[error(transparent)]
    Bucket(#[from] BucketError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    Ticket(#[from] TicketInvalid),
    #[error("cannot {doing} {}: {cause}", path.display())]
    File {
        doing: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot read the topic's history: {0}")]
    Read(String),
    #[error("this node does not take part in topic {0}")]
    UnknownTopic(TopicId),
    #[error("topic {0} has no bucket")]
    NoBucket(TopicId),
    #[error("cannot restore topic {name:?}: {why}")]
    NotRestored { name: String, why: String },
    /// [`Host::rejoin`](super::Host::rejoin) failed. Only background tasks meet this.
    #[error(transparent)]
    Rejoin(Box<dyn std::error::Error + Send + Sync>),
    #[error("the node was shut down")]
    Stopped,
}

impl ServiceError {
    pub(super) fn read(cause: impl std::fmt::Display) -> Self {
        Self::Read(cause.to_string())
    }

    pub(super) fn file(doing: &'static str, path: &Path, cause: io::Error) -> Self {
        Self::File {
            doing,
            path: path.to_owned(),
            cause,
        }
    }
}

/// Runs a call on the store on a thread that may block.
pub(super) async fn blocking<T: Send + 'static>(
    call: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let task = tokio::task::spawn_blocking(call);
    task.await.map_err(|_| ServiceError::Stopped)?
}

/// Turns a panic in one attempt of a background job into an error, so that the next attempt follows.
pub(super) fn catching_panics<T>(
    attempt: impl Future<Output = Result<T>>,
) -> impl Future<Output = Result<T>> {
    // Boxed, because an attempt's state is large, and every topic has one.
    let attempt = AssertUnwindSafe(Box::pin(attempt)).catch_unwind();
    let why = "an internal error has occurred; please report it with the node's log";
    attempt.map(|caught| caught.unwrap_or_else(|_| Err(BucketError::Local(why.to_owned()).into())))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[tokio::test]
    async fn a_panic_in_a_job_becomes_an_error() {
        let result: Result<()> = catching_panics(async { panic!("a bug") }).await;
        assert_matches!(result, Err(ServiceError::Bucket(BucketError::Local(_))));
    }
}

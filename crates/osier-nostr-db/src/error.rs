//! Errors of the event index.

use osier_nostr::{Prefix, Reason};
use osier_store::{OffloadFault, StoreError, ViewError};

/// A storage failure, or a query that is too expensive ([`EventDbError::is_too_expensive`]).
#[derive(Debug, thiserror::Error)]
#[error("cannot {doing} the event index: {cause}")]
pub struct EventDbError {
    doing: &'static str,
    cause: Cause,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Cause {
    #[error("{0}; check the disk, then build the index again")]
    Redb(#[source] redb::Error),
    #[error("{0}")]
    Bucket(OffloadFault),
    #[error("{0}")]
    Store(#[from] StoreError),
    #[error("{0}")]
    View(#[from] ViewError),
    #[error("too many events would have to be read")]
    TooExpensive,
}

/// Adds the failed operation to an error.
pub(crate) trait Context<T> {
    /// `doing` completes the sentence "cannot ... the event index".
    fn context(self, doing: &'static str) -> Result<T, EventDbError>;
}

impl<T, E: Into<Cause>> Context<T> for Result<T, E> {
    fn context(self, doing: &'static str) -> Result<T, EventDbError> {
        self.map_err(E::into)
            .map_err(|cause| EventDbError { doing, cause })
    }
}

impl EventDbError {
    /// Whether the query exceeded [`crate::Settings::read_events_max`].
    pub fn is_too_expensive(&self) -> bool {
        matches!(self.cause, Cause::TooExpensive)
    }

    /// The refusal for the client, without internal details.
    pub fn reason(&self) -> Reason {
        match self.cause {
            Cause::TooExpensive => Reason::new(
                Prefix::Blocked,
                "too many events would have to be read for this; ask for fewer conditions or a \
                 shorter time",
            ),
            Cause::Bucket(_) => Reason::new(
                Prefix::Error,
                "older events are in object storage, which cannot be read now; try again later",
            ),
            _ => Reason::new(Prefix::Error, "the events cannot be read now"),
        }
    }
}

impl From<redb::Error> for Cause {
    fn from(error: redb::Error) -> Self {
        match OffloadFault::of(&error) {
            Some(fault) => Self::Bucket(fault.clone()),
            None => Self::Redb(error),
        }
    }
}

impl From<redb::StorageError> for Cause {
    fn from(error: redb::StorageError) -> Self {
        Self::Redb(error.into())
    }
}

impl From<redb::TableError> for Cause {
    fn from(error: redb::TableError) -> Self {
        Self::Redb(error.into())
    }
}

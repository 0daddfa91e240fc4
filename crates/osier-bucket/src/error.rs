//! The crate's error type.

use osier_core::EntryHash;
use osier_session::{BucketFault, ViewError};

pub type Result<T, E = BucketError> = std::result::Result<T, E>;

/// Why a bucket cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[deny(missing_docs)]
pub enum BucketError {
    /// The URL or the service's settings are invalid.
    #[error("{0}")]
    Invalid(String),
    /// The service failed, or did not answer.
    #[error("the bucket is unavailable: {0}")]
    Unreachable(String),
    /// The service or this node's policy refused access.
    #[error("no access to the bucket: {0}")]
    Denied(String),
    /// The named object does not exist.
    #[error("{0} is missing from the bucket")]
    Missing(String),
    /// The named object fails verification, for the given reason.
    #[error("{0} in the bucket is corrupt: {1}")]
    Corrupt(String, &'static str),
    /// The head changed during an upload.
    #[error("the bucket's head was replaced during the upload")]
    Conflict,
    /// Only a node with the whole history may describe it.
    #[error("this node did not have the topic's whole history when it last tried")]
    Incomplete,
    /// An upload would remove this entry, or its text, from the bucket.
    #[error("the bucket holds entry {0}, which this node lacks")]
    Ahead(EntryHash),
    /// This node's store failed, or the node is stopping.
    #[error("{0}")]
    Local(String),
    /// The service refused a conditional write, although the head had not changed.
    #[error(
        "the service says that the bucket's head was replaced during the upload, but still shows \
         the old one"
    )]
    ConditionRefused,
    /// A directory that this node has archived to is gone.
    #[error("the copy in the directory {0} has vanished")]
    Vanished(String),
    /// Entries left the log during an upload.
    #[error("the history changed during the upload")]
    Changed,
}

impl BucketError {
    pub(crate) fn only_for_writer() -> Self {
        let why = "only the node that uploads a closed space can read it from a bucket";
        Self::Invalid(why.to_owned())
    }

    /// Whether an object is gone or unreadable, as opposed to out of reach.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Missing(_) | Self::Corrupt(..))
    }

    /// Whether a range request failed because the object is shorter than it should be.
    pub(crate) fn is_out_of_range(&self) -> bool {
        // S3 and Azure, any web server, and `object_store`'s own checks.
        let signs = [
            "InvalidRange",
            "416 Range",
            "Wanted range starting at",
            "Requested ",
        ];
        matches!(self, Self::Unreachable(why) if signs.iter().any(|sign| why.contains(sign)))
    }

    /// What to do next. May be empty.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Invalid(_) | Self::Local(_) => "",
            Self::Unreachable(_) => "check the endpoint and try again; finished segments are kept",
            Self::Denied(_) => "a running node uses the credentials that it was started with",
            Self::Missing(_) | Self::Corrupt(..) => {
                "check the URL, or repair the bucket from a node that has the whole history"
            }
            Self::Conflict => "make sure that no other node runs with this key, and try again",
            Self::ConditionRefused => {
                "if no other node runs with this key, the service lacks conditional writes: set \
                 AWS_CONDITIONAL_PUT=disabled"
            }
            Self::Vanished(_) => {
                "mount its drive again, and uploads continue; if it is gone for good, archive the \
                 topic again to start a new copy"
            }
            Self::Changed => "try again; finished segments are kept",
            Self::Incomplete => "let it sync first",
            Self::Ahead(_) => "a running node fetches it from the bucket",
        }
    }
}

impl From<ViewError> for BucketError {
    fn from(error: ViewError) -> Self {
        Self::Local(error.to_string())
    }
}

impl From<tokio::task::JoinError> for BucketError {
    fn from(error: tokio::task::JoinError) -> Self {
        Self::Local(error.to_string())
    }
}

impl From<BucketError> for BucketFault {
    fn from(error: BucketError) -> Self {
        match error {
            BucketError::Invalid(why) | BucketError::Denied(why) => Self::Denied(why),
            BucketError::Missing(object) => Self::Missing(object),
            BucketError::Corrupt(object, why) => Self::Corrupt(format!("{object}: {why}")),
            BucketError::Unreachable(why) => Self::Unreachable(why),
            other => Self::Unreachable(other.to_string()),
        }
    }
}

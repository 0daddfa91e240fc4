//! Errors from talking to another relay.

use osier_nostr_db::EventDbError;

use crate::error::RelayError;

pub(super) type Result<T, E = MirrorError> = std::result::Result<T, E>;

/// `action` completes the phrase "asked ...", as in "to count".
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MirrorError {
    #[error("{0:?} is not the URL of a relay; write it as wss://relay.example")]
    Url(String),
    #[error("cannot connect to {url}: {cause}")]
    Connect { url: String, cause: String },
    #[error("{url} closed the connection when asked {action}: {cause}")]
    Lost {
        url: String,
        action: &'static str,
        cause: String,
    },
    #[error("{url} refused {action}: {reason}")]
    Refused {
        url: String,
        action: &'static str,
        reason: String,
    },
    #[error("{url} sent an unreadable answer when asked {action}: {cause}")]
    Unreadable {
        url: String,
        action: &'static str,
        cause: String,
    },
    #[error("{url} did not respond for {seconds} s when asked {action}{notice}")]
    Silent {
        url: String,
        action: &'static str,
        seconds: u64,
        /// A clause that quotes the relay's last `NOTICE`, or empty.
        notice: String,
    },
    #[error(transparent)]
    Index(#[from] EventDbError),
    #[error(transparent)]
    Node(#[from] RelayError),
}

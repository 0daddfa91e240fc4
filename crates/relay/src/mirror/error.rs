//! Errors from talking to another relay.

use osier_eventdb::EventDbError;

use crate::error::RelayError;

/// `doing` completes the phrase "asked ...", as in "to count".
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MirrorError {
    #[error("{0:?} is not the URL of a relay; write it as wss://relay.example")]
    Url(String),
    #[error("cannot connect to {url}: {cause}")]
    Connect { url: String, cause: String },
    #[error("{url} closed the connection when asked {doing}: {cause}")]
    Lost {
        url: String,
        doing: &'static str,
        cause: String,
    },
    #[error("{url} refused {doing}: {reason}")]
    Refused {
        url: String,
        doing: &'static str,
        reason: String,
    },
    #[error("{url} said nothing for {seconds} s when asked {doing}{notice}")]
    Silent {
        url: String,
        doing: &'static str,
        seconds: u64,
        /// A clause that quotes the relay's last `NOTICE`, or empty.
        notice: String,
    },
    #[error(
        "{url} offers {count} events that it does not serve, {example} among them; they may have \
         been deleted meanwhile: run this again"
    )]
    Withheld {
        url: String,
        count: usize,
        example: String,
    },
    #[error(transparent)]
    Index(#[from] EventDbError),
    #[error(transparent)]
    Node(#[from] RelayError),
}

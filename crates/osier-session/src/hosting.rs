//! Asks a server to keep a closed space (`CLO-3`). It takes one message each way, and no state machine.

use osier_core::{Hosting, RecordHash, Signed, TopicSecret};
use serde::{Deserialize, Serialize};

/// The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostRequest {
    /// From the server's token.
    pub hosting: Signed<Hosting>,
    /// The hash of the space's first record.
    pub space: RecordHash,
    pub secret: TopicSecret,
    pub name: String,
}

/// The order of variants is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum HostRefusal {
    #[error("it has not issued this token; ask its operator for one")]
    UnknownToken,
    #[error("the token has expired or was withdrawn; ask its operator for a new one")]
    Expired,
    #[error("it keeps as many spaces as the token allows; ask its operator for another")]
    UsedUp,
    #[error("it has another topic with the id of this space")]
    Conflict,
    #[error("it is busy, full or cannot write; try again, or tell its operator")]
    Unable,
}

//! Errors that end an exchange.

use std::error::Error;

use crate::Malformed;

/// Why an exchange failed. It cannot be resumed.
#[derive(Debug, thiserror::Error)]
pub enum ReconcileError<E: Error + 'static> {
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// Only an initiator sees this: a responder replies with its own version instead.
    #[error("the peer speaks negentropy version byte {version:#04x}, not 0x61")]
    Incompatible { version: u8 },
    #[error(transparent)]
    Misbehaved(#[from] Misbehaved),
    #[error("the set cannot be read")]
    Storage(#[source] E),
    #[error("the exchange has ended")]
    Ended,
}

/// A protocol rule that a well-formed frame broke (`REC-206`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Misbehaved {
    #[error("the reply reopens a range that was settled")]
    Reopened,
    /// Nothing was settled for [`crate::STALL_ROUNDS_MAX`] rounds. Rule REC-206.
    #[error("no progress in {rounds} rounds")]
    Stalled { rounds: u32 },
    #[error("more than {rounds} rounds")]
    TooManyRounds { rounds: u32 },
}

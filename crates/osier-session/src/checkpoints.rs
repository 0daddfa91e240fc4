//! The checkpoints that both sides of a session exchange before any entries (`SES-23`).

use osier_core::{Checkpoint, Signed};
use serde::{Deserialize, Serialize};

use crate::{fault::Violation, limit::CHECKPOINTS_PASSED_ON_MAX};

/// Not yet verified: only the receiver's trust decides which are worth it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoints {
    /// Signed before the session's snapshot was taken, so draining the snapshot covers it.
    pub own: Signed<Checkpoint>,
    /// Those of archives, and the last one that the sender saw from the receiver's key.
    pub passed_on: Vec<Signed<Checkpoint>>,
}

impl Checkpoints {
    pub(crate) fn check(&self) -> Result<(), Violation> {
        let is_too_long = |signed: &Signed<Checkpoint>| {
            signed.payload_bytes() > crate::limit::GOSSIP_PAYLOAD_BYTES_MAX
        };
        if self.passed_on.len() > CHECKPOINTS_PASSED_ON_MAX
            || self.passed_on.iter().chain([&self.own]).any(is_too_long)
        {
            return Err(Violation::CheckpointsForm);
        }
        Ok(())
    }
}

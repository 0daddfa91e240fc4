//! Catches a mistyped node id. An id has no checksum, so a typo names a node that never appears.

use osier_core::NodeId;

use crate::{
    error::{Error, Result},
    node::{Inner, Osier},
};

/// Ids are random, so no two real ones are this close.
const WRONG_BYTES_MAX: usize = 8;

impl Osier {
    /// For the daemon's lists of nodes.
    #[doc(hidden)]
    pub async fn refuse_mistyped(&self, typed: NodeId) -> Result<()> {
        self.inner.refuse_mistyped(typed).await
    }
}

impl Inner {
    /// Refuses an id that is almost that of a connected node. One that is only listed may itself come from a typo.
    pub(crate) async fn refuse_mistyped(&self, typed: NodeId) -> Result<()> {
        let Some(node) = self.running() else {
            return Ok(());
        };
        let peers = node.connected_peers().await?;
        match peers.into_iter().find(|peer| is_typo_of(typed, *peer)) {
            Some(meant) => Err(Error::invalid(format!(
                "the node id is mistyped: it differs in a few digits from that of a connected node; use {meant}"
            ))),
            None => Ok(()),
        }
    }
}

fn is_typo_of(typed: NodeId, id: NodeId) -> bool {
    let pairs = typed.as_bytes().iter().zip(id.as_bytes());
    let wrong = pairs.filter(|(a, b)| a != b).count();
    (1..=WRONG_BYTES_MAX).contains(&wrong)
}

//! Catches a mistyped node id. An id has no checksum, so a typo names a node that never appears.

use osier_core::NodeId;

use crate::{
    error::{Error, Result},
    node::{Inner, Osier},
};

/// Ids are random, so no two real ones are this close.
const WRONG_BYTES_MAX: usize = 8;

/// Nor do they share this many digits in a row. A dropped and a doubled digit leave a longer run intact.
const SHARED_DIGITS_MIN: usize = 20;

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
    wrong > 0 && (wrong <= WRONG_BYTES_MAX || share_digits(typed, id))
}

fn share_digits(typed: NodeId, id: NodeId) -> bool {
    let (typed, id) = (typed.to_string(), id.to_string());
    let mut runs = typed.as_bytes().windows(SHARED_DIGITS_MIN);
    runs.any(|run| {
        id.as_bytes()
            .windows(SHARED_DIGITS_MIN)
            .any(|other| other == run)
    })
}

#[cfg(test)]
mod tests {
    use osier_core::testing::secret;

    use super::*;

    #[test]
    fn an_id_with_shifted_digits_is_a_typo() {
        let id = secret(1).node_id();
        let digits = id.to_string();
        let shifted = format!("{}{}0{}", &digits[..3], &digits[4..60], &digits[60..]);
        assert!(is_typo_of(shifted.parse().unwrap(), id));
        assert!(!is_typo_of(id, id));
        assert!(!is_typo_of(secret(2).node_id(), id));
    }
}

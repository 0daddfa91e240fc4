//! Where other nodes of a topic were reached (`SES-21`): so that members find each other when the
//! node that they joined through is gone.

use osier_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::{
    fault::Rule,
    limit::{ADDRESS_BYTES_MAX, ADDRESSES_PER_PEER_MAX, PEERS_TOLD_MAX},
};

/// A node that takes part in the topic, and where it was reached.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerAddress {
    pub node: NodeId,
    /// Its addresses in text form, as in a ticket, the one that worked last first.
    pub addresses: Vec<String>,
    /// How long ago it was reached, in seconds: clocks differ, spans do not.
    pub age_secs: u64,
}

/// Whether a list that a peer sent is within its bounds. What an address says is for the dialler to
/// judge.
pub(crate) fn check(peers: &[PeerAddress]) -> Result<(), Rule> {
    let is_bounded = |peer: &PeerAddress| {
        peer.addresses.len() <= ADDRESSES_PER_PEER_MAX
            && peer
                .addresses
                .iter()
                .all(|it| it.len() <= ADDRESS_BYTES_MAX)
    };
    if peers.len() <= PEERS_TOLD_MAX && peers.iter().all(is_bounded) {
        Ok(())
    } else {
        Err(Rule::PeersForm)
    }
}

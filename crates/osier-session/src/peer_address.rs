//! Peer exchange, so that members find each other without their bootstrap node (`SES-21`).

use osier_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::{
    fault::Violation,
    limit::{ADDRESS_BYTES_MAX, ADDRESSES_PER_PEER_MAX, PEERS_SHARED_MAX},
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerAddress {
    pub node: NodeId,
    /// As in a ticket; the address that worked last comes first.
    pub addresses: Vec<String>,
    /// Time since the last contact. Relative, because clocks differ.
    pub age_secs: u64,
}

/// Checks a received list against the limits. The dialler validates the addresses.
pub(crate) fn check(peers: &[PeerAddress]) -> Result<(), Violation> {
    let is_bounded = |peer: &PeerAddress| {
        peer.addresses.len() <= ADDRESSES_PER_PEER_MAX
            && peer
                .addresses
                .iter()
                .all(|address| address.len() <= ADDRESS_BYTES_MAX)
    };
    if peers.len() <= PEERS_SHARED_MAX && peers.iter().all(is_bounded) {
        Ok(())
    } else {
        Err(Violation::PeersForm)
    }
}

//! What a restored node needs to meet a topic's members again (`BKT-7`).

use std::cmp::Reverse;

use osier_core::{KnownPeer, NodeId, Note, Timestamp, TopicId};
use osier_store::{Batch, Store};
use serde::{Deserialize, Serialize};

use super::error::Result;

/// The most recently reached members are kept. The others find the node at its old port.
const MEMBERS_MAX: usize = 64;

/// Times are rounded down to this, so that an idle topic is not uploaded after every contact.
const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// The field order is the stored format.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Members {
    port: Option<u16>,
    peers: Vec<Member>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Member {
    node: NodeId,
    reached: Timestamp,
    addresses: Vec<String>,
}

impl Members {
    pub(super) fn of(store: &Store, topic: TopicId) -> Result<Self> {
        let mut known = store.known_peers(topic)?;
        known.retain(|peer| peer.reached > Timestamp::default());
        known.sort_by_key(|peer| Reverse(peer.reached));
        known.truncate(MEMBERS_MAX);
        known.sort_by_key(|peer| peer.node);
        let member = |peer: KnownPeer| {
            let day_ms = peer.reached.as_millis() / DAY_MS * DAY_MS;
            Member {
                node: peer.node,
                // Zero would mean that it was never reached.
                reached: Timestamp::from_millis(day_ms.max(1)),
                addresses: peer.addresses,
            }
        };
        Ok(Self {
            port: store.p2p_port()?,
            peers: known.into_iter().map(member).collect(),
        })
    }

    /// Adds what the store does not know yet.
    pub(super) fn install(self, store: &Store, topic: TopicId) -> Result<()> {
        if let (Some(port), None) = (self.port, store.p2p_port()?) {
            store.set_p2p_port(port)?;
        }
        let known = store.known_peers(topic)?;
        let mut batch = Batch::new();
        for member in self.peers {
            if known.iter().all(|peer| peer.node != member.node) {
                let peer = KnownPeer {
                    node: member.node,
                    addresses: member.addresses,
                    reached: member.reached,
                    in_sync_until: None,
                    checkpoint: None,
                };
                batch.keep_note(topic, Note::Peer(peer));
            }
        }
        store.commit(&batch)?;
        Ok(())
    }
}

//! The topic's address book. It is stored and exchanged in sessions, so that members still find
//! each other when their bootstrap node is gone.

use std::cmp::Reverse;

use osier_core::{Instant, KnownPeer, NodeId, Note, Ticket, Timestamp};
use osier_session::{
    PeerAddress,
    limit::{ADDRESSES_PER_PEER_MAX, PEERS_SHARED_MAX},
};

use crate::{
    context::Context,
    limit::{PEER_SAVE_EVERY_MS, RECENT_PEERS_MAX},
    schedule::TopicTimer,
    topic::{
        authority::Authority,
        peers::{Peers, peer::Peer},
    },
};

impl Peer {
    pub(crate) fn addresses(&self) -> &[String] {
        &self.addresses
    }

    fn add_address(&mut self, address: &str) {
        if !self.addresses.iter().any(|known| known == address) {
            self.addresses.push(address.to_owned());
        }
    }

    /// Records that an address has worked. Returns whether the record is worth storing.
    pub(crate) fn note_reached_at(&mut self, address: String, wall: Timestamp) -> bool {
        let age_ms = wall.as_millis().abs_diff(self.reached_saved.as_millis());
        self.reached = wall;
        if self.addresses.first() == Some(&address) && age_ms < PEER_SAVE_EVERY_MS {
            return false;
        }
        self.addresses.retain(|other| *other != address);
        self.addresses.insert(0, address);
        self.addresses.truncate(ADDRESSES_PER_PEER_MAX);
        true
    }

    /// Takes in what another member knows of this one. Returns whether any address is new.
    pub(crate) fn add_second_hand(&mut self, shared: &PeerAddress, wall: Timestamp) -> bool {
        let age_ms = shared.age_secs.saturating_mul(1_000);
        let reached = Timestamp::from_millis(wall.as_millis().saturating_sub(age_ms));
        // Second-hand addresses never displace the last working one, or newer ones.
        let at = if reached > self.reached {
            1
        } else {
            usize::MAX
        };
        if self.is_reached() || !self.insert_addresses(at, &shared.addresses) {
            return false;
        }
        self.reached = self.reached.max(reached);
        true
    }

    /// A peer names its relays, which a direct connection does not reveal (`LGT-10`). Returns whether any is new.
    pub(crate) fn add_own_addresses(&mut self, own: &[String]) -> bool {
        self.insert_addresses(1, own)
    }

    fn insert_addresses(&mut self, at: usize, addresses: &[String]) -> bool {
        let mut new = addresses.to_vec();
        new.retain(|address| !self.addresses.contains(address));
        if new.is_empty() {
            return false;
        }
        let at = at.min(self.addresses.len());
        self.addresses.splice(at..at, new);
        self.addresses.truncate(ADDRESSES_PER_PEER_MAX);
        true
    }
}

impl Peers {
    pub(crate) fn locate_archives(&mut self, authority: &Authority, cx: &Context<'_>) {
        let Some(log) = authority.log() else {
            return;
        };
        for (node, listed) in log.roster().archives() {
            if *node == cx.me {
                continue;
            }
            let peer = self.get_or_add(authority, *node, cx.now);
            for address in listed {
                peer.add_address(address);
            }
        }
    }

    /// Fills the peer table from the store, the ticket and the trust list.
    pub(super) fn load(
        &mut self,
        authority: &Authority,
        stored: &[KnownPeer],
        ticket: &Ticket,
        now: Instant,
    ) {
        for known in stored {
            self.bucket_times
                .extend(known.checkpoint.map(|time| (known.node, time)));
            let peer = self.get_or_add(authority, known.node, now);
            peer.addresses.clone_from(&known.addresses);
            peer.reached = known.reached;
            peer.reached_saved = known.reached;
        }
        for node in self.recent(authority) {
            self.get_or_add(authority, node, now).may_be_ahead = true;
        }
        for (node, address) in ticket.bootstrap() {
            self.get_or_add(authority, node, now).add_address(address);
        }
        for (_, node) in authority.trust().entries() {
            self.get_or_add(authority, node, now);
        }
    }

    /// The peers to bootstrap from, most recently reached first.
    pub(crate) fn recent(&self, authority: &Authority) -> Vec<NodeId> {
        let mut peers: Vec<_> = self.known.iter().collect();
        peers.sort_by_key(|(id, peer)| {
            Reverse((peer.reached, peer.addresses.len(), authority.trusts(**id)))
        });
        peers.truncate(RECENT_PEERS_MAX);
        peers.into_iter().map(|(node, _)| *node).collect()
    }

    pub(crate) fn addresses_of(&self, nodes: &[NodeId]) -> Vec<(NodeId, Vec<String>)> {
        let located = |id: &NodeId| Some((*id, self.known.get(id)?.addresses.clone()));
        nodes.iter().filter_map(located).collect()
    }

    /// The members to share in a session: archives first, then the most recently reached.
    pub(crate) fn to_share(
        &self,
        authority: &Authority,
        to: NodeId,
        cx: &Context<'_>,
    ) -> Vec<PeerAddress> {
        let known = self.known.iter().filter_map(|(node, peer)| {
            let age_ms = cx.wall.as_millis().saturating_sub(peer.reached.as_millis());
            (*node != to && !peer.addresses.is_empty()).then(|| PeerAddress {
                node: *node,
                addresses: peer.addresses.clone(),
                age_secs: if peer.is_reached() { 0 } else { age_ms / 1_000 },
            })
        });
        let mut shared: Vec<PeerAddress> = known.collect();
        shared.sort_by_cached_key(|peer| (!authority.is_archive(peer.node), peer.age_secs));
        shared.truncate(PEERS_SHARED_MAX);
        shared
    }

    pub(crate) fn take_unsaved(&mut self, cx: &mut Context<'_>) -> Vec<Note> {
        cx.cancel(TopicTimer::SavePeers);
        let unsaved = std::mem::take(&mut self.unsaved).into_iter();
        let notes = unsaved.filter_map(|node| {
            let checkpoint = self.bucket_times.get(&node).copied();
            let Some(peer) = self.known.get_mut(&node) else {
                // A bucket's writer may be a stranger, or this node.
                return checkpoint.map(|_| {
                    Note::Peer(KnownPeer {
                        node,
                        addresses: Vec::new(),
                        reached: Timestamp::default(),
                        in_sync_until: None,
                        checkpoint,
                    })
                });
            };
            peer.reached_saved = peer.reached;
            Some(Note::Peer(KnownPeer {
                node,
                addresses: peer.addresses.clone(),
                reached: peer.reached,
                in_sync_until: None,
                checkpoint,
            }))
        });
        notes.collect()
    }
}

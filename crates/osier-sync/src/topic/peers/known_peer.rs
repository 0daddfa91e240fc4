//! The topic's address book. It is stored and exchanged in sessions, so that members still find
//! each other when their bootstrap node is gone.

use std::cmp::Reverse;

use osier_core::{Instant, KnownPeer, NodeId, Note, Timestamp};
use osier_policy::start_jitter;
use osier_session::{
    PeerAddress,
    limit::{ADDRESSES_PER_PEER_MAX, PEERS_SHARED_MAX},
};

use crate::{
    context::Context,
    limit::{
        KNOWN_PEER_ASKS_FIRST, NEIGHBORS_WANTED, PEER_SAVE_DELAY, PEER_SAVE_EVERY_MS,
        RECENT_PEERS_MAX,
    },
    output::Output,
    schedule::TopicTimer,
    topic::Topic,
};

impl Topic {
    /// Fills the peer table from the store, the ticket and the trust list.
    pub(crate) fn load_peers(&mut self, stored: Vec<KnownPeer>, me: NodeId, now: Instant) {
        for known in stored {
            self.bucket_times
                .extend(known.checkpoint.map(|time| (known.node, time)));
            let peer = self.peer_mut(known.node, now);
            peer.addresses = known.addresses;
            peer.reached = known.reached;
            peer.reached_saved = known.reached;
        }
        for node in self.recent_peers() {
            self.peer_mut(node, now).may_be_ahead = true;
        }
        let in_ticket = self.ticket.bootstrap();
        let in_ticket: Vec<_> = in_ticket
            .map(|(node, address)| (node, address.to_owned()))
            .collect();
        for (node, address) in in_ticket {
            let addresses = &mut self.peer_mut(node, now).addresses;
            if !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        for (_, node) in self.trust.entries() {
            self.peer_mut(node, now);
        }
        self.peers.remove(&me);
    }

    /// Jitters the first sessions after a restart (`POL-219`). A new member has no tokens and asks
    /// at once.
    pub(crate) fn pace_restart(&mut self, cx: &mut Context<'_>) {
        let at = cx.now.after(start_jitter(cx.random_u64()));
        if !self.tokens.is_empty() && !self.is_light() {
            for peer in self.peers.values_mut() {
                peer.retry_at = Some(at);
            }
        }
        // Members ask a trusted archive as soon as gossip tells them that it is back (`POL-219`).
        if self.is_trusted_archive(cx.me) {
            let at = cx.after_jittered(KNOWN_PEER_ASKS_FIRST);
            for node in self.peers_where(|id, peer| peer.may_be_ahead && !self.trusts(id)) {
                self.peer_mut(node, cx.now).retry_at = Some(at);
            }
        }
    }

    /// The peers to bootstrap from, most recently reached first.
    pub(crate) fn recent_peers(&self) -> Vec<NodeId> {
        let mut peers: Vec<_> = self.peers.iter().collect();
        peers.sort_by_key(|(id, peer)| {
            Reverse((peer.reached, peer.addresses.len(), self.trusts(**id)))
        });
        peers.truncate(RECENT_PEERS_MAX);
        peers.into_iter().map(|(node, _)| *node).collect()
    }

    pub(crate) fn addresses_of(&self, nodes: &[NodeId]) -> Vec<(NodeId, Vec<String>)> {
        let located = |id: &NodeId| Some((*id, self.peers.get(id)?.addresses.clone()));
        nodes.iter().filter_map(located).collect()
    }

    /// Asks these peers to be gossip neighbours.
    pub(crate) fn join_through(&self, nodes: &[NodeId], cx: &mut Context<'_>) {
        if self.is_light() {
            return;
        }
        let topic = self.id();
        let peers = self.addresses_of(nodes);
        cx.push(Output::JoinPeers { topic, peers });
    }

    pub(crate) fn reached_at(&mut self, node: NodeId, address: String, cx: &mut Context<'_>) {
        let peer = self.peer_mut(node, cx.now);
        let age_ms = cx.wall.as_millis().abs_diff(peer.reached_saved.as_millis());
        peer.reached = cx.wall;
        if peer.addresses.first() != Some(&address) || age_ms >= PEER_SAVE_EVERY_MS {
            peer.addresses.retain(|other| *other != address);
            peer.addresses.insert(0, address);
            peer.addresses.truncate(ADDRESSES_PER_PEER_MAX);
            self.save_peer(node, cx);
        }
    }

    /// The members to share in a session: archives first, then the most recently reached.
    pub(crate) fn peers_to_share(&self, to: NodeId, cx: &Context<'_>) -> Vec<PeerAddress> {
        let known = self.peers.iter().filter_map(|(node, peer)| {
            let age_ms = cx.wall.as_millis().saturating_sub(peer.reached.as_millis());
            (*node != to && !peer.addresses.is_empty()).then(|| PeerAddress {
                node: *node,
                addresses: peer.addresses.clone(),
                age_secs: if peer.is_reached() { 0 } else { age_ms / 1_000 },
            })
        });
        let mut shared: Vec<PeerAddress> = known.collect();
        shared.sort_by_cached_key(|peer| (!self.is_archive(peer.node), peer.age_secs));
        shared.truncate(PEERS_SHARED_MAX);
        shared
    }

    /// Merges a peer's list. Node ids are free to create, so untrusted ones are not stored yet.
    pub(crate) fn on_shared_peers(
        &mut self,
        sender: NodeId,
        mut shared: Vec<PeerAddress>,
        cx: &mut Context<'_>,
    ) {
        if let Some(own) = shared.iter().find(|known| known.node == sender) {
            self.add_own_addresses(own, cx);
        }
        shared.retain(|known| known.node != cx.me && known.node != sender);
        let mut to_meet = NEIGHBORS_WANTED.saturating_sub(self.neighbors());
        for mut known in shared {
            let peer = self.peer_mut(known.node, cx.now);
            let age_ms = known.age_secs.saturating_mul(1_000);
            let reached = Timestamp::from_millis(cx.wall.as_millis().saturating_sub(age_ms));
            known
                .addresses
                .retain(|address| !peer.addresses.contains(address));
            if peer.is_reached() || known.addresses.is_empty() {
                continue;
            }
            // Second-hand addresses never displace the last working one, or newer ones.
            let held = peer.addresses.len();
            let at = if reached > peer.reached {
                held.min(1)
            } else {
                held
            };
            peer.addresses.splice(at..at, known.addresses);
            peer.addresses.truncate(ADDRESSES_PER_PEER_MAX);
            peer.reached = peer.reached.max(reached);
            let is_trusted = self.trusts(known.node);
            // A member of a closed space asks the others where a lost server has gone (`CLO-5`).
            let is_contact = self.closed_space() == Some(self.id())
                && self.admits(known.node)
                && !self.acts_as_archive(cx.me);
            if is_trusted || is_contact {
                self.save_peer(known.node, cx);
            }
            if is_trusted || to_meet > 0 {
                to_meet = to_meet.saturating_sub(1);
                self.join_through(&[known.node], cx);
            }
            self.facts_changed = true;
        }
    }

    /// A peer names its relays, which a direct connection does not reveal (`LGT-10`).
    fn add_own_addresses(&mut self, own: &PeerAddress, cx: &mut Context<'_>) {
        let addresses = &mut self.peer_mut(own.node, cx.now).addresses;
        let mut new = own.addresses.clone();
        new.retain(|address| !addresses.contains(address));
        if !new.is_empty() {
            let at = addresses.len().min(1);
            addresses.splice(at..at, new);
            addresses.truncate(ADDRESSES_PER_PEER_MAX);
            self.save_peer(own.node, cx);
        }
    }

    /// Stores an archive's record at once, since tickets depend on it. Others wait
    /// for the next commit, to avoid a disk sync per joining peer.
    pub(crate) fn save_peer(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if self.unsaved.is_empty() {
            cx.wake_at(TopicTimer::SavePeers, cx.now.after(PEER_SAVE_DELAY));
        }
        self.unsaved.insert(node);
        if self.is_archive(node) {
            self.save_notes(cx);
        }
    }

    pub(crate) fn take_unsaved(&mut self, cx: &mut Context<'_>) -> Vec<Note> {
        cx.cancel(TopicTimer::SavePeers);
        let unsaved = std::mem::take(&mut self.unsaved).into_iter();
        let notes = unsaved.filter_map(|node| {
            let checkpoint = self.bucket_times.get(&node).copied();
            let Some(peer) = self.peers.get_mut(&node) else {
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

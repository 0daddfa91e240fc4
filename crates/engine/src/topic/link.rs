//! Peers come and go: as gossip neighbours, and on connections for sessions. A peer is reachable while
//! it has either.

use osier_core::{Instant, NodeId};
use osier_policy::Outcome;

use super::{
    Topic,
    peer::{Link, Peer},
};
use crate::{
    context::Context,
    event::{BehindCause, SyncEvent},
    limit,
    schedule::TopicTimer,
};

impl Topic {
    /// The one place where a peer becomes reachable or unreachable.
    pub(super) fn relink(&mut self, node: NodeId, edit: impl Fn(&mut Peer), cx: &mut Context<'_>) {
        self.facts_changed = true;
        // A node that stops closes its own links: the peer has not left.
        let is_running = !self.stopping;
        let peer = self.peer_mut(node, cx.now);
        let was_reached = peer.is_reached();
        edit(peer);
        if peer.is_reached() == was_reached || !is_running {
            return;
        }
        (peer.heard, peer.reached) = (cx.now, cx.wall);
        if !peer.is_connected() && peer.session.is_none() {
            (peer.unanswered, peer.retry_at) = (None, None);
            peer.invalidate_evidence();
        }
        let (event, in_sync) = if was_reached {
            (
                SyncEvent::ProviderDown { provider: node },
                peer.is_in_sync(),
            )
        } else {
            // It may have written anything while it was away.
            peer.comparison.shown = None;
            (SyncEvent::ProviderUp { provider: node }, false)
        };
        self.set_in_sync(node, in_sync, cx);
        self.tell(event, cx);
    }

    pub(super) fn neighbor_up(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let peer = self.peer_mut(node, cx.now);
        // Gossip brings no past, so a peer that was away is asked at once. So is one that did not
        // know the topic: it takes part now.
        if !peer.is_connected() || matches!(peer.outcome, Outcome::Refused { .. }) {
            peer.ask_afresh();
        }
        self.relink(node, |peer| peer.neighbor = true, cx);
        self.reset_trickle(cx);
        self.welcome(node, cx);
    }

    pub(super) fn neighbor_down(&mut self, node: NodeId, cx: &mut Context<'_>) {
        self.relink(node, |peer| peer.neighbor = false, cx);
        if self.neighbors() == 0 {
            // An archive need not ask writers: they bring their entries when they are back.
            let archives = self.peers_where(|id, peer| peer.is_reached() && self.is_archive(id));
            if !archives.is_empty() || !self.vouches_for_itself() {
                self.fall_behind(BehindCause::LinkLost, cx);
            }
            // The nodes in the ticket may be gone for good (`GOS-8`).
            self.join_through(&self.recent_peers(), cx);
        }
    }

    pub(super) fn neighbors(&self) -> usize {
        self.peers.values().filter(|peer| peer.neighbor).count()
    }

    /// A session with a peer has been granted, by either side.
    pub(super) fn connected(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let peer = self.peer_mut(node, cx.now);
        (peer.heard, peer.reached) = (cx.now, cx.wall);
        if peer.link == Link::Up {
            return;
        }
        // After a partition both halves have neighbours, and nothing else joins them (`IR-04`).
        if !peer.neighbor {
            self.join_through(&[node], cx);
        }
        self.relink(node, |peer| peer.link = Link::Up, cx);
        self.welcome(node, cx);
    }

    /// The last connection for sessions with a peer has closed. Its sessions end by themselves.
    pub(super) fn connection_lost(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if self.peers.get(&node).is_some_and(|it| it.link == Link::Up) {
            self.relink(node, |peer| peer.link = Link::Down { told: false }, cx);
        }
    }

    /// A peer has a new link. An archive lets a stranger ask first: two sessions at once would move a
    /// cold joiner's history twice (`POL-17`).
    fn welcome(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let asks_first = !self.trusts(node) && self.is_trusted_archive(cx.me);
        let peer = self.peer_mut(node, cx.now);
        peer.reset_sequences();
        if asks_first && peer.session.is_none() && !peer.may_have_news {
            let at = cx.after_about(limit::STRANGER_ASKS_FIRST);
            peer.retry_at = peer.retry_at.max(Some(at));
            cx.wake_at(TopicTimer::Retry(node), at);
        }
    }

    /// The peers to dial while they are unreachable: trusted ones and those of the ticket always,
    /// other known ones while the topic has no trusted provider. A trusted archive is dialled by
    /// them instead. Without a neighbour, gossip dials them all.
    fn wanted_peers(&self, me: NodeId) -> Vec<NodeId> {
        let mut wanted = self.peers_where(|id, _| self.trusts(id));
        wanted.extend(self.ticket.bootstrap().map(|(node, _)| node));
        if !self.completion.has_provider && !self.is_trusted_archive(me) {
            let has_address = |id: &NodeId| !self.peers[id].addresses.is_empty();
            wanted.extend(self.recent_peers().into_iter().filter(has_address));
        }
        wanted
    }

    /// Gives every wanted peer that is unreachable a time to be dialled at.
    pub(super) fn dial_lost(&mut self, cx: &mut Context<'_>) {
        for node in self.wanted_peers(cx.me) {
            if let Some(peer) = self.peers.get_mut(&node)
                && !peer.is_connected()
                && peer.session.is_none()
                && peer.retry_at.is_none()
                // One that refused without naming a time is not asked again (`POL-17`).
                && !matches!(peer.outcome, Outcome::Refused { retry_at: None, .. })
            {
                // Its connection may have closed while its last session was settling.
                peer.invalidate_evidence();
                let at = peer.backoff.failed(cx.now, None, cx.random_u64());
                self.retry_at(node, at, cx);
            }
        }
    }

    pub(super) fn retry_at(&mut self, node: NodeId, at: Instant, cx: &mut Context<'_>) {
        self.peer_mut(node, cx.now).retry_at = Some(at);
        cx.wake_at(TopicTimer::Retry(node), at);
    }

    /// A peer's backoff is over.
    pub(super) fn retry(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let standing = self.trust.trusted(node);
        // A peer that the rule can do without waits for room: hundreds of writers may be away.
        let is_crowded = self.is_full() && !standing.is_some_and(|it| self.rule.needs(it.role));
        // Another provider may be sending what this one would send, too (`POL-17`).
        let is_carried =
            standing.is_some() && self.peers.keys().any(|it| self.carries(*it, cx.now));
        let Some(peer) = self.peers.get_mut(&node) else {
            return;
        };
        if peer.session.is_none() && (is_crowded || is_carried) {
            // This node puts it off, so the peer's deadline does not run.
            peer.unanswered = None;
            let at = if is_crowded && !peer.is_connected() {
                cx.after_about(limit::CROWDED_RETRY)
            } else {
                cx.now.after(limit::CARRIED_RETRY)
            };
            return self.retry_at(node, at, cx);
        }
        peer.retry_at = None;
        self.facts_changed = true;
        if peer.session.is_none() && peer.proof().is_none() {
            peer.outcome = Outcome::Unasked;
            let is_wanted = peer.neighbor || self.wanted_peers(cx.me).contains(&node);
            if is_wanted && !self.is_served_stranger(node) {
                self.open_session(node, false, cx);
            }
        }
    }
}

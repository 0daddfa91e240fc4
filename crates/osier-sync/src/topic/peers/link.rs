//! Reachability and redialling. A peer is reachable through gossip or a session connection.

use osier_core::{Instant, NodeId};
use osier_policy::{Outcome, Phase, no_provider_at};
use osier_status::{BehindCause, SyncEvent};

use super::peer::{Peer, SessionLink};
use crate::{
    context::Context,
    limit,
    schedule::TopicTimer,
    topic::{Topic, sessions::result::SessionResult},
};

impl Topic {
    /// Applies `edit` to a peer and handles any resulting change in reachability.
    pub(crate) fn update_link(
        &mut self,
        node: NodeId,
        edit: impl Fn(&mut Peer),
        cx: &mut Context<'_>,
    ) {
        self.facts_changed = true;
        // During shutdown we close the links ourselves; the peer has not left.
        let is_running = !self.stopping;
        let peer = self.peer_mut(node, cx.now);
        let was_reached = peer.is_reached();
        let was_connected = peer.is_connected();
        edit(peer);
        if !was_connected && peer.is_connected() {
            peer.stop_verifying(cx.now);
        }
        if peer.is_reached() == was_reached || !is_running {
            return;
        }
        peer.heard = cx.now;
        peer.reached = cx.wall;
        if !peer.is_connected() && peer.session.is_none() {
            peer.unanswered = None;
            peer.retry_at = None;
            peer.invalidate_evidence();
        }
        let event = if was_reached {
            peer.lose_contact();
            self.ledger.leave(node);
            SyncEvent::ProviderDown { provider: node }
        } else {
            peer.retrying = None;
            SyncEvent::ProviderUp { provider: node }
        };
        self.emit(event, cx);
    }

    pub(crate) fn neighbor_up(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let peer = self.peer_mut(node, cx.now);
        // Gossip carries no history, so sync with a returning peer at once. A refusal is obsolete
        // too: the peer has evidently joined the topic.
        if !peer.is_connected() || matches!(peer.outcome, Outcome::Refused { .. }) {
            peer.reset_outcome();
        }
        self.update_link(node, |peer| peer.neighbor = true, cx);
        self.repeat_written(cx);
        self.role_gossiped = None;
        self.reset_trickle(cx);
        self.on_new_link(node, cx);
    }

    pub(crate) fn neighbor_down(&mut self, node: NodeId, cx: &mut Context<'_>) {
        self.update_link(node, |peer| peer.neighbor = false, cx);
        // An archive that stays connected may have left the topic, and a witness must find that out.
        if self.is_archive(node) && self.acts_as_archive(cx.me) {
            let peer = self.peer_mut(node, cx.now);
            peer.comparison.may_have_changed |= peer.is_reached();
        }
        if self.neighbors() == 0 && !self.is_light() {
            // An archive need not ask writers: they bring their entries when they are back.
            let archives = self.peers_where(|id, peer| peer.is_reached() && self.is_archive(id));
            if !archives.is_empty() || !self.vouches_for_itself(cx.me) {
                self.fall_behind(BehindCause::LinkLost, cx);
            }
            // The nodes in the ticket may be gone for good (`GOS-8`).
            self.join_through(&self.recent_peers(), cx);
        }
    }

    pub(crate) fn neighbors(&self) -> usize {
        self.peers.values().filter(|peer| peer.neighbor).count()
    }

    /// Called when either side grants a session.
    pub(crate) fn connected(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let peer = self.peer_mut(node, cx.now);
        peer.heard = cx.now;
        peer.reached = cx.wall;
        if peer.link == SessionLink::Up {
            return;
        }
        // After a partition both halves have neighbours, and nothing else joins them (`IR-04`).
        if !peer.neighbor {
            self.join_through(&[node], cx);
        }
        self.update_link(node, |peer| peer.link = SessionLink::Up, cx);
        self.on_new_link(node, cx);
    }

    /// Called when the last session connection closes. Its sessions report their own ends.
    pub(crate) fn connection_lost(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if self
            .peers
            .get(&node)
            .is_some_and(|peer| peer.link == SessionLink::Up)
        {
            self.update_link(
                node,
                |peer| peer.link = SessionLink::Down { reported: false },
                cx,
            );
        }
    }

    /// Another process with this node's key has taken its connection. A session takes it back, and
    /// shows each of the two the other's checkpoint.
    pub(crate) fn connection_replaced(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.comparison.has_replaced = true;
            self.run.was_replaced = true;
            self.schedule_comparison(node, cx);
        }
    }

    /// The node was not running, so it did not see who came and went (`POL-205`). Its links may be
    /// dead, and only new sessions can tell.
    pub(crate) fn on_wake(&mut self, cx: &mut Context<'_>) {
        self.run.awake_since = cx.now;
        self.ledger.sleep();
        self.timelines.unsubscribe_all(cx);
        // The machine may have been restored with its memory, and must not repeat a run (`CMP-208`).
        self.ledger.begin_run(cx.random_u64());
        self.on_new_run(cx);
        self.peers.values_mut().for_each(|peer| peer.lose_contact());
        // A jump of the wall clock looks the same, and must not put off a report that is due.
        if no_provider_at(self.completion.waiting_since) <= cx.now {
            self.completion.waiting_since = cx.now;
        }
        self.fall_behind(BehindCause::LinkLost, cx);
        self.facts_changed = true;
    }

    fn on_new_link(&mut self, node: NodeId, cx: &mut Context<'_>) {
        self.peer_mut(node, cx.now).reset_sequences();
        self.let_ask_first(node, cx);
    }

    /// An archive lets an untrusted peer ask first: simultaneous sessions would transfer the
    /// history twice (`POL-218`).
    pub(crate) fn let_ask_first(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let asks_first = !self.trusts(node) && self.is_trusted_archive(cx.me);
        let peer = self.peer_mut(node, cx.now);
        if asks_first && peer.session.is_none() && !peer.may_be_ahead {
            let at = cx.after_jittered(limit::UNTRUSTED_ASKS_FIRST);
            peer.retry_at = peer.retry_at.max(Some(at));
            cx.wake_at(TopicTimer::Retry(node), at);
        }
    }

    /// The peers to redial: trusted and bootstrap nodes, plus recent peers while there is no
    /// trusted provider. A trusted archive skips the latter, because they dial it.
    fn wanted_peers(&self, me: NodeId) -> Vec<NodeId> {
        let mut wanted = self.peers_where(|id, _| self.trusts(id));
        wanted.extend(self.ticket.bootstrap().map(|(node, _)| node));
        wanted.extend(self.members_to_meet(me));
        if !self.completion.has_provider && !self.is_trusted_archive(me) && !self.is_light() {
            let has_address = |id: &NodeId| !self.peers[id].addresses.is_empty();
            wanted.extend(self.recent_peers().into_iter().filter(has_address));
        }
        wanted
    }

    /// Schedules a redial for every wanted peer that is unreachable.
    pub(crate) fn dial_lost(&mut self, cx: &mut Context<'_>) {
        for node in self.wanted_peers(cx.me) {
            if let Some(peer) = self.peers.get_mut(&node)
                && !peer.is_connected()
                && peer.session.is_none()
                && peer.retry_at.is_none()
                // A refusal without a retry time is final (`POL-219`).
                && !matches!(peer.outcome, Outcome::Refused { retry_at: None, .. })
            {
                // Its connection may have closed while its last session was settling.
                peer.invalidate_evidence();
                let at = peer.backoff.failed(cx.now, None, cx.random_u64());
                self.retry_at(node, at, cx);
            }
        }
    }

    /// An archive that has just finished a session of its own is alive. A request that it never
    /// answered went to its previous run or a dead connection, and is not worth waiting for.
    pub(crate) fn ask_again_if_silent(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let is_unanswered = |peer: &Peer| {
            matches!(
                peer.outcome,
                Outcome::Silent {
                    phase: Phase::Hello
                }
            )
        };
        if self.is_archive(node)
            && self
                .peers
                .get(&node)
                .is_some_and(|peer| is_unanswered(peer))
        {
            self.cancel_session(node, SessionResult::Silent, cx);
            self.retry_at(node, cx.now, cx);
        }
    }

    /// An archive that has finished a session of its own has a roster that admits this node. Its refusal may have come
    /// after an outage, and so with a long backoff.
    pub(crate) fn ask_again_if_admitted(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if self.is_archive(node)
            && self
                .peers
                .get(&node)
                .is_some_and(|peer| peer.is_refused_by_roster())
        {
            self.peer_mut(node, cx.now).reset_outcome();
            self.facts_changed = true;
        }
    }

    pub(crate) fn retry_at(&mut self, node: NodeId, mut at: Instant, cx: &mut Context<'_>) {
        if !self.peer_mut(node, cx.now).is_connected() {
            at = self.redial_at(node, at, cx);
        }
        self.set_retry(node, at, cx);
    }

    fn set_retry(&mut self, node: NodeId, at: Instant, cx: &mut Context<'_>) {
        self.peer_mut(node, cx.now).retry_at = Some(at);
        cx.wake_at(TopicTimer::Retry(node), at);
    }

    /// Brings the next dials of the lost archives forward, for a timeline that has just been opened.
    pub(crate) fn hasten_redials(&mut self, cx: &mut Context<'_>) {
        for node in self.peers_where(|node, peer| self.is_archive(node) && !peer.is_connected()) {
            if let Some(at) = self.peers[&node].retry_at {
                // A topic in the background draws a new turn, which must not replace an earlier one.
                let hastened = self.redial_at(node, at, cx).min(at);
                self.set_retry(node, hastened, cx);
            }
        }
    }

    /// Whether another provider may already be sending the same entries (`POL-218`). Sessions that only compare can
    /// follow each other without end, so a provider that the rule needs waits for no new one of those.
    fn yields_to_transfer(&self, node: NodeId, is_needed: bool, now: Instant) -> bool {
        let put_off_since = self.peers.get(&node).and_then(|peer| peer.put_off_since);
        self.peers.iter().any(|(other, peer)| {
            let opened = peer.session.as_ref().map(|session| session.opened);
            let is_new = put_off_since.is_some() && opened > put_off_since;
            let has_entries = peer.progress.expected.is_some_and(|expected| expected > 0);
            self.is_transferring(*other, now) && (!is_needed || !is_new || has_entries)
        })
    }

    /// Called when a peer's backoff expires.
    pub(crate) fn retry(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if self.yields_to_screen(node, cx) {
            return self.retry_at(node, cx.now.after(limit::REDIAL_FOR_CACHE), cx);
        }
        let standing = self.trust.trusted(node);
        let is_needed = standing.is_some_and(|standing| self.rule.needs(standing.role));
        // Optional providers wait for a free slot: hundreds of writers may be offline.
        let lacks_slot = self.is_full() && !is_needed;
        let is_redundant = standing.is_some() && self.yields_to_transfer(node, is_needed, cx.now);
        let Some(peer) = self.peers.get_mut(&node) else {
            return;
        };
        if peer.session.is_none() && (lacks_slot || is_redundant) {
            // The delay is ours, so it must not count against the peer's deadline.
            peer.unanswered = None;
            peer.put_off_since.get_or_insert(cx.now);
            let at = if lacks_slot && !peer.is_connected() {
                cx.after_jittered(limit::NO_SLOT_RETRY)
            } else {
                cx.now.after(limit::REDUNDANT_RETRY)
            };
            return self.retry_at(node, at, cx);
        }
        peer.retry_at = None;
        peer.put_off_since = None;
        self.facts_changed = true;
        if peer.session.is_none() && peer.proof().is_none() {
            peer.begin_attempt(Outcome::Unasked);
            let is_wanted = peer.neighbor || self.wanted_peers(cx.me).contains(&node);
            if is_wanted && !self.is_serving_untrusted(node) {
                self.open_session(node, false, cx);
            }
        }
    }
}

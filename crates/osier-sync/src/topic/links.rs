//! Reachability and redialling. A peer is reachable through gossip or a session connection.
//!
//! It has no state of its own. Every trusted peer that is out of reach has a dial planned, unless it has refused for good.

pub(super) mod redial;

use osier_core::{Instant, NodeId};
use osier_policy::{Outcome, start_jitter};
use osier_session::PeerAddress;
use osier_status::{BehindCause, SyncEvent};

use crate::{
    context::Context,
    limit,
    limit::{KNOWN_PEER_ASKS_FIRST, NEIGHBORS_WANTED},
    schedule::TopicTimer,
    topic::{
        base::Base,
        completion::Completion,
        history::History,
        peers::{
            evidence::Invalidation,
            link::{LinkChange, SessionLink, Setback},
            peer::Peer,
        },
    },
};

/// The plan asks untrusted members only as a last resort, but a recovery needs them all.
pub(super) fn ask_members(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    for node in completion.members_to_meet(base) {
        let is_left_to_plan = base.authority.trusts(node) || base.peers.is_serving(node);
        let peer = base.peer_mut(node, cx.now);
        // A member that does not know the topic has nothing to send, and a light node sends what
        // it has unasked.
        if peer.has_left_topic() || peer.serves_nobody() {
            completion.history.mark_met(base, node);
        } else if !is_left_to_plan
            && peer.session().is_none()
            && !cx.schedule.is_set((cx.topic, TopicTimer::Retry(node)))
            && !matches!(peer.outcome(), Outcome::Refused { retry_at: None, .. })
        {
            peer.invalidate(Invalidation::Obsolete);
            let at = cx.after_jittered(limit::BEHIND_SETTLE);
            retry_at(base, completion, node, at, cx);
        }
    }
}

/// Jitters the first sessions after a restart (`POL-219`). A new member has no tokens and asks
/// at once.
pub(super) fn pace_restart(base: &mut Base, cx: &mut Context<'_>) {
    let at = cx.now.after(start_jitter(cx.random_u64()));
    if base.peers.has_synced_before() && base.mode.stays_in_swarm() {
        for (_, peer) in base.peers.iter_mut() {
            peer.set_retry_at(Some(at));
        }
    }
    // Members ask a trusted archive as soon as gossip tells them that it is back (`POL-219`).
    if base.is_trusted_archive() {
        let at = cx.after_jittered(KNOWN_PEER_ASKS_FIRST);
        for node in base
            .peers
            .matching(|id, peer| peer.may_be_ahead() && !base.authority.trusts(id))
        {
            base.peer_mut(node, cx.now).set_retry_at(Some(at));
        }
    }
}

pub(super) fn reached_at(
    base: &mut Base,
    history: &mut History,
    node: NodeId,
    address: String,
    cx: &mut Context<'_>,
) {
    if base
        .peer_mut(node, cx.now)
        .note_reached_at(address, cx.wall)
    {
        history.save_peer(base, node, cx);
    }
}

/// Merges a peer's list. Node ids are free to create, so untrusted ones are not stored yet.
pub(super) fn on_shared_peers(
    base: &mut Base,
    history: &mut History,
    sender: NodeId,
    mut shared: Vec<PeerAddress>,
    cx: &mut Context<'_>,
) {
    if let Some(own) = shared.iter().find(|known| known.node == sender)
        && base
            .peer_mut(sender, cx.now)
            .add_own_addresses(&own.addresses)
    {
        history.save_peer(base, sender, cx);
    }
    shared.retain(|known| known.node != cx.me && known.node != sender);
    let mut to_meet = NEIGHBORS_WANTED.saturating_sub(base.peers.neighbors());
    for known in shared {
        if !base
            .peer_mut(known.node, cx.now)
            .add_second_hand(&known, cx.wall)
        {
            continue;
        }
        let is_trusted = base.authority.trusts(known.node);
        // A member of a closed space asks the others where a lost server has gone (`CLO-5`).
        let is_contact = base.authority.closed_space() == Some(base.id())
            && base.authority.admits(known.node)
            && !base.acts_as_archive();
        if is_trusted || is_contact {
            history.save_peer(base, known.node, cx);
        }
        if is_trusted || to_meet > 0 {
            to_meet = to_meet.saturating_sub(1);
            base.join_through(&[known.node], cx);
        }
        base.facts_changed.set();
    }
}

/// Applies `change` to a peer and handles any resulting change in reachability.
pub(super) fn update_link(
    base: &mut Base,
    history: &mut History,
    node: NodeId,
    change: LinkChange,
    cx: &mut Context<'_>,
) {
    base.facts_changed.set();
    // During shutdown we close the links ourselves; the peer has not left.
    let is_stopping = base.is_stopping();
    let peer = base.peer_mut(node, cx.now);
    if !peer.change_link(change, cx.now) || is_stopping {
        return;
    }
    peer.on_came_or_went(cx.now, cx.wall);
    let event = if peer.is_reached() {
        SyncEvent::ProviderUp { provider: node }
    } else {
        history.note_departure(node);
        SyncEvent::ProviderDown { provider: node }
    };
    base.emit(event, cx);
}

pub(super) fn neighbor_down(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    update_link(
        base,
        &mut completion.history,
        node,
        LinkChange::Neighbor(false),
        cx,
    );
    // An archive that stays connected may have left the topic, and a witness must find that out.
    if base.authority.is_archive(node) && base.acts_as_archive() {
        let peer = base.peer_mut(node, cx.now);
        if peer.is_reached() {
            peer.comparison.note_possible_change();
        }
    }
    if base.peers.neighbors() == 0 && base.mode.stays_in_swarm() {
        // An archive need not ask writers: they bring their entries when they are back.
        let archives = base
            .peers
            .matching(|id, peer| peer.is_reached() && base.authority.is_archive(id));
        if !archives.is_empty() || !completion.history.vouches_for_itself(base) {
            completion.fall_behind(base, BehindCause::LinkLost, cx);
        }
        // The nodes in the ticket may be gone for good (`GOS-8`).
        base.join_through(&base.peers.recent(&base.authority), cx);
    }
}

/// Called when either side grants a session.
pub(super) fn connected(
    base: &mut Base,
    history: &mut History,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    let peer = base.peer_mut(node, cx.now);
    peer.note_contact(cx.now, cx.wall);
    if peer.link() == SessionLink::Up {
        return;
    }
    // After a partition both halves have neighbours, and nothing else joins them (`IR-04`).
    if !peer.neighbor() {
        base.join_through(&[node], cx);
    }
    update_link(
        base,
        history,
        node,
        LinkChange::Session(SessionLink::Up),
        cx,
    );
    on_new_link(base, node, cx);
}

/// Called when the last session connection closes. Its sessions report their own ends.
pub(super) fn connection_lost(
    base: &mut Base,
    history: &mut History,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    if base
        .peers
        .get(&node)
        .is_some_and(|peer| peer.link() == SessionLink::Up)
    {
        update_link(
            base,
            history,
            node,
            LinkChange::Session(SessionLink::Down { reported: false }),
            cx,
        );
    }
}

/// An archive that is back before its old connection has timed out never seemed to be away. If it has come back
/// without this topic, it says nothing here, and only a session shows that (`GOS-8`).
pub(super) fn reconnected(
    base: &mut Base,
    completion: &Completion,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    // A light node's subscriptions end with the old connection.
    if base.mode.compares()
        && base.authority.is_archive(node)
        && let Some(peer) = base.peers.get_mut(&node)
        && peer.proof().is_some()
    {
        peer.comparison.note_possible_change();
        completion.schedule_comparison(base, node, cx);
    }
}

/// Another process with this node's key has taken its connection. A session takes it back, and
/// shows each of the two the other's checkpoint.
pub(super) fn connection_replaced(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    if let Some(peer) = base.peers.get_mut(&node) {
        peer.comparison.note_replacement();
        completion.history.note_replacement();
        completion.schedule_comparison(base, node, cx);
    }
}

pub(super) fn on_new_link(base: &mut Base, node: NodeId, cx: &mut Context<'_>) {
    base.peer_mut(node, cx.now).reset_sequences();
    let_ask_first(base, node, cx);
}

/// An archive lets an untrusted peer ask first: simultaneous sessions would transfer the
/// history twice (`POL-218`).
pub(super) fn let_ask_first(base: &mut Base, node: NodeId, cx: &mut Context<'_>) {
    let asks_first = !base.authority.trusts(node) && base.is_trusted_archive();
    let peer = base.peer_mut(node, cx.now);
    if asks_first && peer.session().is_none() && !peer.may_be_ahead() {
        let at = cx.after_jittered(limit::UNTRUSTED_ASKS_FIRST);
        peer.set_retry_at(peer.retry_at().max(Some(at)));
        cx.wake_at(TopicTimer::Retry(node), at);
    }
}

/// The peers to redial: trusted and bootstrap nodes, plus recent peers while there is no
/// trusted provider. A trusted archive skips the latter, because they dial it.
pub(super) fn wanted_peers(base: &Base, completion: &Completion) -> Vec<NodeId> {
    let mut wanted = base.peers.matching(|id, _| base.authority.trusts(id));
    wanted.extend(base.ticket().bootstrap().map(|(node, _)| node));
    wanted.extend(completion.members_to_meet(base));
    if !completion.has_provider() && !base.is_trusted_archive() && base.mode.stays_in_swarm() {
        let has_address = |id: &NodeId| !base.peers[id].addresses().is_empty();
        wanted.extend(
            base.peers
                .recent(&base.authority)
                .into_iter()
                .filter(has_address),
        );
    }
    wanted
}

fn needs_redial(peer: &Peer) -> bool {
    // A refusal without a retry time is final (`POL-219`).
    let has_refused = matches!(peer.outcome(), Outcome::Refused { retry_at: None, .. });
    !peer.is_connected() && peer.session().is_none() && !has_refused
}

/// Schedules a redial for every wanted peer that is unreachable.
pub(super) fn dial_lost(base: &mut Base, completion: &Completion, cx: &mut Context<'_>) {
    for node in wanted_peers(base, completion) {
        if let Some(peer) = base.peers.get_mut(&node)
            && needs_redial(peer)
            && peer.retry_at().is_none()
        {
            // Its connection may have closed while its last session was settling.
            peer.invalidate(Invalidation::Lost);
            let at = peer.back_off(Setback::Unanswered, cx.now, None, cx.random_u64());
            retry_at(base, completion, node, at, cx);
        }
    }
}

/// An archive that has finished a session of its own has a roster that admits this node. Its refusal may have come
/// after an outage, and so with a long backoff.
pub(super) fn ask_again_if_admitted(base: &mut Base, node: NodeId, cx: &mut Context<'_>) {
    if base.authority.is_archive(node)
        && base
            .peers
            .get(&node)
            .is_some_and(Peer::is_refused_by_roster)
    {
        base.peer_mut(node, cx.now)
            .invalidate(Invalidation::Obsolete);
        base.facts_changed.set();
    }
}

pub(super) fn retry_at(
    base: &mut Base,
    completion: &Completion,
    node: NodeId,
    mut at: Instant,
    cx: &mut Context<'_>,
) {
    if !base.peer_mut(node, cx.now).is_connected() {
        at = redial::redial_at(base, completion, node, at, cx);
    }
    set_retry(base, node, at, cx);
}

fn set_retry(base: &mut Base, node: NodeId, at: Instant, cx: &mut Context<'_>) {
    base.peer_mut(node, cx.now).set_retry_at(Some(at));
    cx.wake_at(TopicTimer::Retry(node), at);
}

/// Brings the next dials of the lost archives forward, for a timeline that has just been opened.
pub(super) fn hasten_redials(base: &mut Base, completion: &Completion, cx: &mut Context<'_>) {
    for node in base
        .peers
        .matching(|node, peer| base.authority.is_archive(node) && !peer.is_connected())
    {
        if let Some(at) = base.peers[&node].retry_at() {
            // A topic in the background draws a new turn, which must not replace an earlier one.
            let hastened = redial::redial_at(base, completion, node, at, cx).min(at);
            set_retry(base, node, hastened, cx);
        }
    }
}

pub(super) fn add_neighbor(
    base: &mut Base,
    history: &mut History,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    let peer = base.peer_mut(node, cx.now);
    // Gossip carries no history, so sync with a returning peer at once. A refusal is obsolete
    // too: the peer has evidently joined the topic.
    if !peer.is_connected() || matches!(peer.outcome(), Outcome::Refused { .. }) {
        peer.invalidate(Invalidation::Obsolete);
    }
    update_link(base, history, node, LinkChange::Neighbor(true), cx);
}

/// Holds once the verdict is up to date, because `dial_lost` runs with it.
pub(super) fn assert_invariants(base: &Base, cx: &Context<'_>) {
    for (node, peer) in base.peers.iter() {
        assert!(
            !needs_redial(peer)
                || !base.authority.trusts(*node)
                || cx.schedule.is_set((cx.topic, TopicTimer::Retry(*node))),
            "a trusted peer that is out of reach will be dialled"
        );
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, node};

    #[test]
    fn only_trusted_peers_are_dialled_again_and_only_while_they_are_out_of_reach() {
        let stranger = node(9);
        for is_in_reach in [true, false] {
            let mut fixture = Fixture::new(MEMBER, Writing::Open);
            let (mut base, mut completion) = fixture.parts();
            let cx = &mut fixture.cx();
            for peer in [node(OWNER), stranger] {
                connected(&mut base, &mut completion.history, peer, cx);
                if !is_in_reach {
                    connection_lost(&mut base, &mut completion.history, peer, cx);
                }
            }
            dial_lost(&mut base, &completion, cx);
            let is_planned = |peer| cx.schedule.is_set((cx.topic, TopicTimer::Retry(peer)));
            assert_eq!(is_planned(node(OWNER)), !is_in_reach);
            assert!(!is_planned(stranger));
        }
    }

    /// `POL-17`: without an archive in reach, each checkpoint of a lost disk begins another.
    #[test]
    fn a_series_of_recoveries_does_not_postpone_the_next_session() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        add_neighbor(
            &mut base,
            &mut completion.history,
            node(OWNER),
            &mut fixture.cx(),
        );
        completion.begin_recovery(&mut base, &mut fixture.cx());
        let first = base.peers[&node(OWNER)].retry_at();
        assert!(first.is_some());
        completion.begin_recovery(&mut base, &mut fixture.cx());
        assert_eq!(base.peers[&node(OWNER)].retry_at(), first);
    }
}

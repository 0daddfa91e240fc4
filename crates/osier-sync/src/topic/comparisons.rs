//! Opens the sessions that compare histories again, when their timers fire (`GOS-8`, `GOS-210`).
//!
//! It has no state of its own. A comparison that only verifies a drained provider leaves its evidence in place meanwhile.

use osier_core::{Instant, NodeId};
use osier_status::BehindCause;

use crate::{
    context::Context,
    limit,
    topic::{base::Base, completion::Completion, peers::comparison::ResyncReason, sessions},
};

/// Answers a trusted peer's claim with a session that leaves the topic synced. Returns `false`
/// if the topic must fall behind instead. The claim stays until the session has drained.
fn fetch_quietly(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    cx: &mut Context<'_>,
) -> bool {
    let deferred = base.peer_mut(node, cx.now).comparison.deferred();
    if !completion.may_defer(base, deferred, cx.now) {
        return false;
    }
    let may_ask = base.peers.has_room_to_ask(node, cx.now);
    let peer = base.peer_mut(node, cx.now);
    peer.comparison.defer_claim(cx.now);
    if may_ask {
        sessions::open_quiet(base, completion, node, cx);
    }
    true
}

/// Acts on a claim whose grace period is over. A claim left in place is checked again later.
fn check_claim(base: &mut Base, completion: &mut Completion, node: NodeId, cx: &mut Context<'_>) {
    let standing = base
        .peers
        .unresolved_claim(&base.authority, &base.commits, node);
    let peer = base.peer_mut(node, cx.now);
    peer.comparison.keep_claim(standing);
    let Some(claim) = standing else {
        return;
    };
    let drained = peer.proof().map(|proof| proof.ended);
    if base
        .peers
        .is_being_fetched(&base.authority, node, &claim, cx.now)
        && !completion.is_quiet_fetch_overdue(base, node, cx.now)
    {
        return;
    }
    if base.authority.trusts(node) {
        if !fetch_quietly(base, completion, node, cx) {
            completion.fall_behind(base, BehindCause::Watermark, cx);
        }
    } else if drained.is_none_or(|at| cx.now.since(at) >= limit::UNTRUSTED_RESYNC_GAP) {
        base.peer_mut(node, cx.now).comparison.keep_claim(None);
        if base.peers.has_room_to_ask(node, cx.now) && !base.peers.is_serving(node) {
            sessions::open(base, completion, node, false, cx);
        }
    }
}

pub(super) fn comparison_due(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    cx: &mut Context<'_>,
) {
    let peer = base.peers.get_mut(&node);
    let Some(reason) = peer.and_then(|peer| peer.comparison.take_due()) else {
        return;
    };
    if reason == ResyncReason::ClaimsMore {
        check_claim(base, completion, node, cx);
    } else if let Some((from, _)) = completion.applies(base, reason, node)
        && from <= cx.now
        && base.peers.has_room_to_ask(node, cx.now)
    {
        let mut asked = vec![node];
        // In a busy topic, providers agree only if they take their snapshots together.
        if reason == ResyncReason::Differs && completion.awaits_agreement(base) {
            asked.extend(
                base.peers
                    .matching(|other, _| other != node && base.authority.trusts(other)),
            );
        }
        for provider in asked {
            probe(base, completion, provider, reason, cx);
        }
    }
    completion.schedule_comparison(base, node, cx);
}

/// Opens a session if the reason applies.
fn probe(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    reason: ResyncReason,
    cx: &mut Context<'_>,
) {
    let Some((_, theirs)) = completion.applies(base, reason, node) else {
        return;
    };
    if !base.peers.has_room_to_ask(node, cx.now) {
        return;
    }
    let at = cx.now;
    let ours = base.commits.held().summary.state;
    if reason == ResyncReason::Stale
        && let Some(replica) = base.mode.replica_mut()
    {
        replica.comparisons.note_nudge(at);
    }
    let peer = base.peer_mut(node, at);
    if !matches!(reason, ResyncReason::Refresh | ResyncReason::Replaced) {
        peer.comparison.note_probe(at, theirs, ours);
    }
    let verifies = peer.proof().is_some();
    sessions::open(base, completion, node, verifies, cx);
}

/// Verifies the least recently asked provider, unless gossip shows that it agrees (`GOS-210`).
/// This catches gossip partitions, inside which everything looks consistent. A replay node with
/// unreplicated entries always needs the session (`STO-12`).
pub(super) fn periodic_due(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    let Some(replica) = base.mode.replica_mut() else {
        return;
    };
    let interval = replica.comparisons.interval();
    let changed = replica.comparisons.changed();
    replica.comparisons.slow_down();
    base.schedule_periodic(cx);
    if completion.is_behind() || base.peers.values().any(|peer| peer.session().is_some()) {
        return;
    }
    let is_recent = |at: Instant| at >= changed && cx.now.since(at) < interval;
    // No state hash shows a retraction below the floor, which a new entry may fall under (`RET-5`).
    let has_pruned = !base.commits.is_whole();
    let uncertain = base.peers.iter().filter(|(node, peer)| {
        let may_lack_retraction = has_pruned && peer.comparison.asked() < changed;
        let is_certain = peer.comparison.agreed().is_some_and(is_recent)
            && cx.now.since(peer.comparison.asked()) < limit::PERIODIC_FORCED
            && !may_lack_retraction
            && !completion.history.is_unreplicated(base);
        let has_drained = peer.is_reached() && peer.proof().is_some();
        !is_certain && has_drained && peer.may_ask(cx.now) && base.authority.trusts(**node)
    });
    if let Some((node, _)) = uncertain.min_by_key(|(_, peer)| peer.comparison.asked()) {
        sessions::open(base, completion, *node, true, cx);
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::{
        fixture::{Fixture, MEMBER, OWNER, node},
        topic::links,
    };

    #[test]
    fn periodic_comparisons_slow_down_and_ask_no_provider_that_has_never_drained() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        let cx = &mut fixture.cx();
        links::add_neighbor(&mut base, &mut completion.history, node(OWNER), cx);
        let mut intervals = Vec::new();
        for _ in 0..20 {
            periodic_due(&mut base, &mut completion, cx);
            intervals.push(base.mode.replica().unwrap().comparisons.interval());
        }
        assert_eq!(intervals[0], limit::PERIODIC_MIN.times(2));
        assert_eq!(intervals[19], limit::PERIODIC_MAX);
        assert_eq!(fixture.take_asked(), []);
    }
}

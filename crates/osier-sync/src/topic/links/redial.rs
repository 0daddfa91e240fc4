//! Which topics return first when an archive does (`LGT-16`).

use osier_core::{Instant, NodeId};

use crate::{
    context::Context,
    limit,
    routes::{Routes, Side},
    topic::{base::Base, completion::Completion, history::History, links},
};

/// When to dial a lost node that the backoff would dial `at`. No gossip tells a light node that an
/// archive is back, and its open screens go first.
pub(super) fn redial_at(
    base: &Base,
    completion: &Completion,
    node: NodeId,
    at: Instant,
    cx: &mut Context<'_>,
) -> Instant {
    if !base.authority.is_archive(node) {
        return at;
    }
    if base.screens().is_any_open() && !completion.has_provider() {
        // An unread count is no screen. Its topic is in the background, and would pause itself.
        if base.screens().is_any_live() {
            cx.routes
                .pause_background(node, limit::BACKGROUND_AFTER_SCREEN, cx.now);
        }
        return at.min(cx.after_jittered(limit::REDIAL_FOR_TIMELINE));
    }
    if base.mode.stays_in_swarm() {
        return at;
    }
    let latest = cx.after_jittered(limit::REDIAL_FOR_CACHE);
    if is_in_background(base, &completion.history, node) {
        latest
    } else {
        at.min(latest)
    }
}

fn is_in_background(base: &Base, history: &History, archive: NodeId) -> bool {
    let was_reached = base
        .peers
        .get(&archive)
        .is_some_and(|peer| peer.presented().is_some());
    !base.mode.stays_in_swarm()
        && was_reached
        && !base.is_shown()
        && history.pending_entries(base) == 0
}

/// Whether a dial should wait. The topics that are not shown return after the timelines, and one at
/// a time, so that an archive which has restarted serves every member's screen first (`LGT-16`).
pub(crate) fn yields_to_screen(
    base: &Base,
    history: &History,
    node: NodeId,
    cx: &Context<'_>,
) -> bool {
    let running = |side| cx.routes.count(side, Some(node));
    let is_busy = cx.routes.is_background_paused(node, cx.now)
        || running(Side::ExcerptClient) > 0
        || running(Side::Client) > 0;
    is_busy
        && is_in_background(base, history, node)
        && base.authority.is_archive(node)
        && !base.peers[&node].is_connected()
}

/// The archives that are back in another topic, and that this one has yet to dial again.
fn returned_archives(base: &Base, routes: &Routes) -> Vec<NodeId> {
    base.peers.matching(|node, peer| {
        let is_waiting = !peer.is_connected() && peer.retry_at().is_some();
        base.authority.is_archive(node)
            && is_waiting
            && !peer.has_left_topic()
            && routes.count(Side::Subscriber, Some(node)) > 0
    })
}

/// Whether this topic only waits for its turn.
pub(crate) fn is_reconnecting(base: &Base, history: &History, routes: &Routes) -> bool {
    let has_archive = base
        .peers
        .iter()
        .any(|(node, peer)| base.authority.is_archive(*node) && peer.is_reached());
    let mut returned = returned_archives(base, routes).into_iter();
    !has_archive && returned.any(|archive| is_in_background(base, history, archive))
}

/// A write does not wait for the topic's turn.
pub(crate) fn redial_for_write(base: &mut Base, completion: &Completion, cx: &mut Context<'_>) {
    if !base.mode.stays_in_swarm() {
        for archive in returned_archives(base, cx.routes) {
            links::retry_at(base, completion, archive, cx.now, cx);
        }
    }
}

//! Which topics return first when an archive does (`LGT-16`).

use osier_core::{Instant, NodeId};

use crate::{
    context::Context,
    limit,
    routes::{Routes, Side},
    topic::Topic,
};

impl Topic {
    /// When to dial a lost node that the backoff would dial `at`. No gossip tells a light node that an
    /// archive is back, and its open screens go first.
    pub(crate) fn redial_at(&self, node: NodeId, at: Instant, cx: &mut Context<'_>) -> Instant {
        if !self.is_archive(node) {
            return at;
        }
        if self.timelines.is_any_open() && !self.completion.has_provider {
            // An unread count is no screen. Its topic is in the background, and would pause itself.
            if self.timelines.is_any_live() {
                cx.routes
                    .pause_background(node, limit::BACKGROUND_AFTER_SCREEN, cx.now);
            }
            return at.min(cx.after_jittered(limit::REDIAL_FOR_TIMELINE));
        }
        if !self.is_light() {
            return at;
        }
        let latest = cx.after_jittered(limit::REDIAL_FOR_CACHE);
        if self.is_in_background(node, cx.me) {
            latest
        } else {
            at.min(latest)
        }
    }

    fn is_in_background(&self, archive: NodeId, me: NodeId) -> bool {
        let was_reached = self
            .peers
            .get(&archive)
            .is_some_and(|peer| peer.presented.is_some());
        self.is_light() && was_reached && !self.is_shown() && self.pending_entries(me) == 0
    }

    /// Whether a dial should wait. The topics that are not shown return after the timelines, and one at
    /// a time, so that an archive which has restarted serves every member's screen first (`LGT-16`).
    pub(crate) fn yields_to_screen(&self, node: NodeId, cx: &Context<'_>) -> bool {
        let running = |side| cx.routes.count(side, Some(node));
        let is_busy = cx.routes.is_background_paused(node, cx.now)
            || running(Side::ExcerptClient) > 0
            || running(Side::Client) > 0;
        is_busy
            && self.is_in_background(node, cx.me)
            && self.is_archive(node)
            && !self.peers[&node].is_connected()
    }

    /// The archives that are back in another topic, and that this one has yet to dial again.
    fn returned_archives(&self, routes: &Routes) -> Vec<NodeId> {
        self.peers_where(|node, peer| {
            let is_waiting = !peer.is_connected() && peer.retry_at.is_some();
            self.is_archive(node)
                && is_waiting
                && !peer.has_left_topic()
                && routes.count(Side::Subscriber, Some(node)) > 0
        })
    }

    /// Whether this topic only waits for its turn.
    pub(crate) fn is_reconnecting(&self, me: NodeId, routes: &Routes) -> bool {
        let has_archive = self
            .peers
            .iter()
            .any(|(node, peer)| self.is_archive(*node) && peer.is_reached());
        let mut returned = self.returned_archives(routes).into_iter();
        !has_archive && returned.any(|archive| self.is_in_background(archive, me))
    }

    /// A write does not wait for the topic's turn.
    pub(crate) fn redial_for_write(&mut self, cx: &mut Context<'_>) {
        if self.is_light() {
            for archive in self.returned_archives(cx.routes) {
                self.retry_at(archive, cx.now, cx);
            }
        }
    }
}

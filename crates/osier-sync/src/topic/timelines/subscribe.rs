//! Keeps excerpts current by following each archive's log (`TML-14`). All timelines of a topic share
//! one subscription to an archive.

use osier_core::{Instant, NodeId};
use osier_session::{Appended, Excerpt, LogPrefix};

use crate::{
    context::Context,
    topic::{
        base::Base,
        peers::{evidence::Invalidation, peer::Peer},
        sessions::follow,
        subscriptions::Upkeep,
        timelines::{Timelines, evidence::RangeEvidence, inquiry::Inquiry, values::Follower},
    },
};

impl Timelines {
    fn inquiries_of(&mut self, node: NodeId) -> impl Iterator<Item = &mut Inquiry> {
        let timelines = self.open.values_mut();
        timelines.filter_map(move |timeline| timeline.inquiries.get_mut(&node))
    }

    fn subscribed_evidence(&mut self, node: NodeId) -> impl Iterator<Item = &mut RangeEvidence> {
        let all = self
            .inquiries_of(node)
            .filter_map(|inquiry| inquiry.evidence.as_mut());
        all.filter(|evidence| evidence.upkeep == Upkeep::Subscribed)
    }

    /// Ends the subscriptions that keep no evidence current.
    pub(super) fn end_unused_subscriptions(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        for node in base.subscriptions.subscribed() {
            let is_connected = base.peers.get(&node).is_some_and(Peer::is_connected);
            let feeds_cache = base.subscriptions.feeds_cache(node);
            let is_used = feeds_cache && is_connected && base.authority.trusts(node);
            if is_used || self.subscribed_evidence(node).next().is_some() {
                continue;
            }
            base.subscriptions.end(node, Upkeep::Interrupted, cx);
            if feeds_cache {
                base.peer_mut(node, cx.now).invalidate(Invalidation::Lost);
            }
        }
    }

    /// Must precede every use of the evidence.
    pub(super) fn note_ended_subscriptions(&mut self, base: &mut Base) {
        for ended in base.subscriptions.take_ended() {
            for evidence in self.subscribed_evidence(ended.archive) {
                evidence.upkeep = ended.upkeep;
                if ended.upkeep == Upkeep::Interrupted {
                    evidence.stale_since = evidence.stale_since.or(ended.awaited_since);
                }
            }
            for inquiry in self.inquiries_of(ended.archive) {
                if let Some(request) = &mut inquiry.request {
                    request.overtaking.clear();
                }
            }
        }
    }

    /// Takes in an update of a subscription. Returns `false` if there is no room for more.
    pub(crate) fn follow(
        &mut self,
        base: &mut Base,
        node: NodeId,
        appended: &Appended,
        cx: &Context<'_>,
    ) -> bool {
        self.note_ended_subscriptions(base);
        let mut has_room = true;
        let authors = base.authority.authors();
        for timeline in self.open.values_mut() {
            let follower = Follower {
                scope: &timeline.wanted.scope,
                me: cx.me,
                authors: &authors,
                now: cx.now,
            };
            if let Some(inquiry) = timeline.inquiries.get_mut(&node) {
                has_room &= inquiry.follow(appended, follower);
            }
        }
        has_room
    }
}

/// Sees to it that a new excerpt is kept current. `start` is what its checkpoint describes, and `asked` is when
/// it was requested.
pub(super) fn subscribe(
    base: &mut Base,
    node: NodeId,
    (start, asked): (LogPrefix, Instant),
    excerpt: &Excerpt,
    cx: &mut Context<'_>,
) -> Upkeep {
    if let Some(subscription) = base.subscriptions.get(node) {
        if subscription.start().is_within(&start) {
            return Upkeep::Subscribed;
        }
        return Upkeep::Interrupted;
    }
    // The sums of a provider that prunes would never add up.
    let has_pruned = !excerpt.marker().summary.coverage.is_complete();
    if has_pruned || base.is_stopping() || !base.releases.of(node).has_subscriptions() {
        return Upkeep::Polled;
    }
    follow::open_subscription(base, node, start, asked, cx);
    Upkeep::Subscribed
}

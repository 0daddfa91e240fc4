//! Keeps excerpts current by following each archive's log (`TML-14`). All timelines of a topic share
//! one subscription to an archive.

use osier_core::{Instant, NodeId, RequestId, StateHash};
use osier_session::{Appended, ClientEnd, Excerpt, Interest, LogPrefix, Notice, RefuseReason};

use super::{
    Timelines,
    evidence::{Evidence, Upkeep},
    inquiry::Inquiry,
    values::Follower,
};
use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit,
    output::{OpenSession, Output},
    routes::Side,
    topic::{Topic, sessions::result::SessionResult},
};

#[derive(Debug)]
pub(super) struct Subscription {
    key: SessionKey,
    /// It brings all that follows this.
    start: LogPrefix,
    /// Since when an update is known to be on its way.
    awaited_since: Option<Instant>,
    /// Whether all its entries go into a light node's cache.
    feeds_cache: bool,
    /// What a light node has last asked of it.
    interest: Option<Interest>,
    /// The archive's latest state. Until it has answered, the stream can take no notices.
    state: Option<StateHash>,
}

impl Subscription {
    /// When the windows that rely on it stop being proven, unless that update has arrived.
    pub(super) fn overdue_at(&self) -> Option<Instant> {
        Some(self.awaited_since?.after(limit::STALE_PROOF_MAX))
    }
}

impl Topic {
    /// Sees to it that a new excerpt is kept current. `start` is what its checkpoint describes, and `asked` is when
    /// it was requested.
    pub(super) fn subscribe(
        &mut self,
        node: NodeId,
        (start, asked): (LogPrefix, Instant),
        excerpt: &Excerpt,
        cx: &mut Context<'_>,
    ) -> Upkeep {
        if let Some(subscription) = self.timelines.subscriptions.get(&node) {
            if subscription.start.is_within(&start) {
                return Upkeep::Subscribed;
            }
            return Upkeep::Interrupted;
        }
        // The sums of a provider that prunes would never add up.
        let has_pruned = !excerpt.marker().summary.coverage.is_complete();
        if has_pruned || self.stopping || self.timelines.without_subscriptions.contains(&node) {
            return Upkeep::Polled;
        }
        self.open_subscription(node, start, asked, cx);
        Upkeep::Subscribed
    }

    /// Sees to it that the cache gets all that follows `start`.
    pub(crate) fn subscribe_cache(
        &mut self,
        node: NodeId,
        mut start: LogPrefix,
        cx: &mut Context<'_>,
    ) {
        if let Some(running) = self.timelines.subscriptions.get(&node) {
            if running.start.is_within(&start) {
                if running.feeds_cache {
                    return;
                }
                start = running.start;
            }
            if start.is_within(&running.start) {
                // The timelines lose nothing, and may get some entries twice.
                cx.abandon_session(running.key);
            } else {
                self.timelines.unsubscribe(node, Upkeep::Interrupted, cx);
            }
        }
        self.open_subscription(node, start, cx.now, cx);
    }

    /// The first update has all changes `since` then.
    fn open_subscription(
        &mut self,
        node: NodeId,
        start: LogPrefix,
        since: Instant,
        cx: &mut Context<'_>,
    ) {
        let key = cx.next_session(node, Side::Subscriber);
        let request = RequestId::from_bytes(cx.random_bytes());
        let interest = self.interest_in(node, cx.me);
        cx.push(Output::OpenSession(OpenSession {
            subscription: Some(Box::new((start, interest))),
            ..self.bare_request(key, node, request)
        }));
        let subscription = Subscription {
            key,
            start,
            awaited_since: Some(since),
            feeds_cache: self.light.as_ref().is_some_and(|light| light.is_stored()),
            interest,
            state: None,
        };
        self.timelines.subscriptions.insert(node, subscription);
    }

    /// Tells each archive what has changed in a light node's interest.
    pub(crate) fn update_interests(&mut self, cx: &mut Context<'_>) {
        for node in self.timelines.subscribed() {
            if let Some(interest) = self.interest_in(node, cx.me)
                && let Some(subscription) = self.timelines.subscriptions.get_mut(&node)
                && subscription.state.is_some()
                && subscription.interest.replace(interest) != Some(interest)
            {
                cx.notify(subscription.key, Notice::Interest(interest));
            }
        }
    }

    pub(crate) fn on_subscription_event(
        &mut self,
        node: NodeId,
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        let Some(subscription) = self.timelines.subscriptions.get_mut(&node) else {
            return;
        };
        match event {
            SessionEvent::Progress { .. } => _ = subscription.awaited_since.get_or_insert(cx.now),
            SessionEvent::Appended(appended) => {
                subscription.awaited_since = None;
                subscription.state = Some(appended.end.summary.state);
                self.on_appended(node, *appended, cx);
            }
            SessionEvent::Notice(notice) => self.on_archive_notice(notice, cx),
            // A light node has no gossip to supply what polling would miss.
            SessionEvent::ClientEnded(ClientEnd::Refused { reason, .. })
                if subscription.interest.is_none() && reason != RefuseReason::Roster =>
            {
                if reason == RefuseReason::Version {
                    self.timelines.without_subscriptions.insert(node);
                }
                self.timelines.unsubscribe(node, Upkeep::Polled, cx);
            }
            SessionEvent::ClientEnded(end) => self.end_subscription(node, end.into(), cx),
            SessionEvent::Unreachable { cause } => {
                self.end_subscription(node, SessionResult::Lost(cause), cx);
            }
            _ => {}
        }
    }

    fn on_appended(&mut self, node: NodeId, appended: Appended, cx: &mut Context<'_>) {
        let mut has_room = true;
        let authors = self.authors();
        for timeline in self.timelines.open.values_mut() {
            let follower = Follower {
                scope: &timeline.wanted.scope,
                me: cx.me,
                authors: &authors,
                now: cx.now,
            };
            if let Some(inquiry) = timeline.inquiries.get_mut(&node) {
                has_room &= inquiry.follow(&appended, follower);
            }
        }
        self.note_message_times(&appended.entries, cx);
        self.confirm_by_subscription(node, &appended, cx.me);
        // A new archive must be asked too, however late the store gets its grant.
        self.apply_unstored_control(&appended.entries, cx);
        if self.timelines.feeds_cache(node) {
            self.store_appended(node, appended, cx);
        }
        if !has_room {
            self.end_subscription(node, SessionResult::Redundant, cx);
        }
    }

    /// `why` is [`SessionResult::Redundant`] if the archive is not to blame.
    pub(crate) fn end_subscription(
        &mut self,
        node: NodeId,
        why: SessionResult,
        cx: &mut Context<'_>,
    ) {
        let fed_cache = self.timelines.feeds_cache(node);
        self.timelines.unsubscribe(node, Upkeep::Interrupted, cx);
        if fed_cache {
            self.on_cache_unsubscribed(node, why, cx);
        }
    }

    /// Ends the subscriptions that keep no evidence current.
    pub(super) fn end_unused_subscriptions(&mut self, cx: &mut Context<'_>) {
        for node in self.timelines.subscribed() {
            let is_connected = self
                .peers
                .get(&node)
                .is_some_and(|peer| peer.is_connected());
            let feeds_cache = self.timelines.feeds_cache(node);
            let is_used = feeds_cache && is_connected && self.trusts(node);
            if is_used || self.timelines.subscribed_evidence(node).next().is_some() {
                continue;
            }
            self.timelines.unsubscribe(node, Upkeep::Interrupted, cx);
            if feeds_cache {
                self.peer_mut(node, cx.now).invalidate_evidence();
            }
        }
    }
}

impl Timelines {
    fn subscribed(&self) -> Vec<NodeId> {
        self.subscriptions.keys().copied().collect()
    }

    pub(crate) fn feeds_cache(&self, node: NodeId) -> bool {
        self.subscriptions
            .get(&node)
            .is_some_and(|subscription| subscription.feeds_cache)
    }

    pub(crate) fn followed_state(&self, node: NodeId) -> Option<StateHash> {
        self.subscriptions.get(&node)?.state
    }

    pub(crate) fn subscription_key(&self, node: NodeId) -> Option<SessionKey> {
        Some(self.subscriptions.get(&node)?.key)
    }

    pub(crate) fn unsubscribe_all(&mut self, cx: &mut Context<'_>) {
        for node in self.subscribed() {
            self.unsubscribe(node, Upkeep::Interrupted, cx);
        }
    }

    /// Whether an archive has announced an update that is taking too long.
    pub(super) fn is_overdue(&self, node: NodeId, now: Instant) -> bool {
        let overdue_at = self
            .subscriptions
            .get(&node)
            .and_then(Subscription::overdue_at);
        overdue_at.is_some_and(|at| at <= now)
    }

    /// `upkeep` is what becomes of the evidence that relied on the subscription.
    fn unsubscribe(&mut self, node: NodeId, upkeep: Upkeep, cx: &mut Context<'_>) {
        let Some(subscription) = self.subscriptions.remove(&node) else {
            return;
        };
        cx.abandon_session(subscription.key);
        for evidence in self.subscribed_evidence(node) {
            evidence.upkeep = upkeep;
            if upkeep == Upkeep::Interrupted {
                evidence.stale_since = evidence.stale_since.or(subscription.awaited_since);
            }
        }
        for inquiry in self.inquiries_of(node) {
            if let Some(request) = &mut inquiry.request {
                request.overtaking.clear();
            }
        }
    }

    fn inquiries_of(&mut self, node: NodeId) -> impl Iterator<Item = &mut Inquiry> {
        let timelines = self.open.values_mut();
        timelines.filter_map(move |timeline| timeline.inquiries.get_mut(&node))
    }

    fn subscribed_evidence(&mut self, node: NodeId) -> impl Iterator<Item = &mut Evidence> {
        let all = self
            .inquiries_of(node)
            .filter_map(|inquiry| inquiry.evidence.as_mut());
        all.filter(|evidence| evidence.upkeep == Upkeep::Subscribed)
    }
}

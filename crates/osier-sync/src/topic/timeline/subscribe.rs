//! Keeps excerpts current by following each archive's log (`TML-14`). All timelines of a topic share
//! one subscription to an archive.

use osier_core::{Instant, NodeId, RequestId};
use osier_session::{Appended, ClientEnd, Excerpt, LogPrefix, RefuseReason};

use super::{
    Timelines,
    evidence::{Evidence, Upkeep},
    inquiry::Inquiry,
};
use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit,
    output::{OpenSession, Output},
    routes::Side,
    topic::Topic,
};

#[derive(Debug)]
pub(super) struct Subscription {
    key: SessionKey,
    /// It brings all that follows this.
    start: LogPrefix,
    /// Since when an update is known to be on its way.
    awaited_since: Option<Instant>,
}

impl Subscription {
    /// When the windows that rely on it stop being proven, unless that update has arrived.
    pub(super) fn overdue_at(&self) -> Option<Instant> {
        Some(self.awaited_since?.after(limit::STALE_PROOF_MAX))
    }
}

impl Topic {
    /// Sees to it that a new excerpt is kept current. `start` is what its checkpoint describes.
    pub(super) fn subscribe(
        &mut self,
        node: NodeId,
        start: LogPrefix,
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
        let key = cx.next_session(node, Side::Subscriber);
        let request = RequestId::from_bytes(cx.random_bytes());
        cx.push(Output::OpenSession(OpenSession {
            subscription: Some(Box::new(start)),
            ..self.bare_request(key, node, request)
        }));
        let subscription = Subscription {
            key,
            start,
            awaited_since: Some(cx.now),
        };
        self.timelines.subscriptions.insert(node, subscription);
        Upkeep::Subscribed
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
                self.on_appended(node, &appended, cx);
            }
            SessionEvent::ClientEnded(ClientEnd::Refused { reason, .. }) => {
                if reason == RefuseReason::Version {
                    self.timelines.without_subscriptions.insert(node);
                }
                self.timelines.unsubscribe(node, Upkeep::Polled, cx);
            }
            event if event.is_end() => self.timelines.unsubscribe(node, Upkeep::Interrupted, cx),
            _ => {}
        }
    }

    fn on_appended(&mut self, node: NodeId, appended: &Appended, cx: &mut Context<'_>) {
        let owner = self.ticket.owner();
        let mut has_room = true;
        for inquiry in self.timelines.inquiries_of(node) {
            has_room &= inquiry.follow(appended, owner);
        }
        if !has_room {
            self.timelines.unsubscribe(node, Upkeep::Interrupted, cx);
        }
        self.confirm_by_subscription(node, appended);
        // A new archive must be asked too, however late the store gets its grant.
        self.apply_unstored_control(&appended.entries, cx);
    }
}

impl Timelines {
    /// Ends the subscriptions that keep no evidence current.
    pub(super) fn end_unused_subscriptions(&mut self, cx: &mut Context<'_>) {
        for node in self.subscriptions.keys().copied().collect::<Vec<_>>() {
            if self.subscribed_evidence(node).next().is_none() {
                self.unsubscribe(node, Upkeep::Interrupted, cx);
            }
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

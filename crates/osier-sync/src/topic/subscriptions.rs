//! The archives whose logs this node follows (`TML-14`).
//!
//! There is at most one subscription to each, which the cache and all timelines share. One whose update is overdue proves no window.

mod lag;

use std::collections::BTreeMap;

use osier_core::{Instant, NodeId, StateHash};
use osier_session::{Interest, LogPrefix, Notice, limit::NOTICES_WAITING_MAX};

use self::lag::Lag;
use crate::{context::Context, input::SessionKey, routes::Side};

#[derive(Debug, Default)]
pub(crate) struct Subscriptions {
    by_archive: BTreeMap<NodeId, Subscription>,
    /// Those that the timelines have yet to hear of. They do after every event.
    ended: Vec<Unsubscribed>,
}

/// How evidence learns what has changed at its provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Upkeep {
    Subscribed,
    /// Its subscription has ended, so it must be fetched again.
    Interrupted,
    /// The provider offers no subscription. It is asked again when it announces a change, and until
    /// then the store supplies what gossip brings.
    Polled,
    /// It answers a question about one moment.
    Unneeded,
}

#[derive(Debug)]
pub(crate) struct Subscription {
    key: SessionKey,
    /// It brings all that follows this.
    start: LogPrefix,
    lag: Lag,
    /// Whether all its entries go into a light node's cache.
    feeds_cache: bool,
    /// What a light node has last asked of it.
    interest: Option<Interest>,
    /// The archive's latest state. Until it has answered, the stream can take no notices.
    state: Option<StateHash>,
    /// The notices that wait for that. Beyond [`NOTICES_WAITING_MAX`], further ones are dropped.
    unsent: Vec<Notice>,
    /// Whether it has no stream of its own, and only hears from a standby that the log has grown (`LGT-22`).
    is_standby: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Unsubscribed {
    pub(super) archive: NodeId,
    /// What becomes of the evidence that relied on the subscription.
    pub(super) upkeep: Upkeep,
    pub(super) awaited_since: Option<Instant>,
}

impl Subscription {
    /// The first update has all changes `since` then.
    pub(super) const fn new(
        key: SessionKey,
        start: LogPrefix,
        since: Instant,
        feeds_cache: bool,
        interest: Option<Interest>,
    ) -> Self {
        Self {
            key,
            start,
            lag: Lag::new(since),
            feeds_cache,
            interest,
            state: None,
            unsent: Vec::new(),
            is_standby: false,
        }
    }

    /// The log ends at `start`, with this state.
    pub(super) fn standby(
        key: SessionKey,
        start: LogPrefix,
        state: StateHash,
        now: Instant,
    ) -> Self {
        let mut standby = Self::new(key, start, now, true, None);
        standby.lag.on_arrived(now);
        standby.state = Some(state);
        standby.is_standby = true;
        standby
    }

    pub(super) const fn is_standby(&self) -> bool {
        self.is_standby
    }

    pub(super) const fn feeds_cache(&self) -> bool {
        self.feeds_cache
    }

    pub(super) const fn interest(&self) -> Option<Interest> {
        self.interest
    }

    pub(super) const fn key(&self) -> SessionKey {
        self.key
    }

    pub(super) const fn start(&self) -> LogPrefix {
        self.start
    }
}

impl Subscriptions {
    pub(super) fn get(&self, archive: NodeId) -> Option<&Subscription> {
        self.by_archive.get(&archive)
    }

    pub(super) fn insert(&mut self, archive: NodeId, subscription: Subscription) {
        self.by_archive.insert(archive, subscription);
    }

    /// The archive has announced an update.
    pub(super) fn await_update(&mut self, archive: NodeId, now: Instant) {
        if let Some(subscription) = self.by_archive.get_mut(&archive) {
            subscription.lag.on_announced(now);
        }
    }

    pub(super) fn on_update(&mut self, archive: NodeId, state: StateHash, cx: &mut Context<'_>) {
        if let Some(subscription) = self.by_archive.get_mut(&archive) {
            subscription.lag.on_arrived(cx.now);
            subscription.state = Some(state);
            for notice in std::mem::take(&mut subscription.unsent) {
                cx.notify(subscription.key, notice);
            }
        }
    }

    /// Sends a notice as soon as the stream can take it.
    pub(super) fn notify(&mut self, archive: NodeId, notice: Notice, cx: &mut Context<'_>) {
        let Some(subscription) = self.by_archive.get_mut(&archive) else {
            return;
        };
        if subscription.state.is_some() {
            cx.notify(subscription.key, notice);
        } else if subscription.unsent.len() < NOTICES_WAITING_MAX {
            subscription.unsent.push(notice);
        }
    }

    /// Tells the archive, if that is a change and the stream can take it.
    pub(super) fn set_interest(
        &mut self,
        archive: NodeId,
        interest: Interest,
        cx: &mut Context<'_>,
    ) {
        if let Some(subscription) = self.by_archive.get_mut(&archive)
            && subscription.state.is_some()
            && !subscription.is_standby
            && subscription.interest.replace(interest) != Some(interest)
        {
            cx.notify(subscription.key, Notice::Interest(interest));
        }
    }

    pub(super) fn deadlines(&self) -> impl Iterator<Item = Instant> {
        self.by_archive
            .values()
            .flat_map(|subscription| subscription.lag.deadlines())
    }

    pub(super) fn subscribed(&self) -> Vec<NodeId> {
        self.by_archive.keys().copied().collect()
    }

    pub(super) fn on_standby(&self) -> Vec<NodeId> {
        let all = self.by_archive.iter();
        let standbys = all.filter(|(_, subscription)| subscription.is_standby);
        standbys.map(|(archive, _)| *archive).collect()
    }

    pub(super) fn feeds_cache(&self, node: NodeId) -> bool {
        self.by_archive
            .get(&node)
            .is_some_and(|subscription| subscription.feeds_cache)
    }

    pub(super) fn followed_state(&self, node: NodeId) -> Option<StateHash> {
        self.by_archive.get(&node)?.state
    }

    pub(super) fn key(&self, node: NodeId) -> Option<SessionKey> {
        Some(self.by_archive.get(&node)?.key)
    }

    pub(super) fn end_all(&mut self, cx: &mut Context<'_>) {
        for node in self.subscribed() {
            self.end(node, Upkeep::Interrupted, cx);
        }
    }

    /// Whether a change at an archive may have been on its way for too long.
    pub(super) fn is_overdue(&self, node: NodeId, now: Instant) -> bool {
        let subscription = self.by_archive.get(&node);
        subscription.is_some_and(|subscription| subscription.lag.is_overdue(now))
    }

    pub(super) fn end(&mut self, archive: NodeId, upkeep: Upkeep, cx: &mut Context<'_>) {
        if let Some(subscription) = self.by_archive.remove(&archive) {
            cx.abandon_session(subscription.key);
            self.ended.push(Unsubscribed {
                archive,
                upkeep,
                awaited_since: subscription.lag.awaited_since(cx.now),
            });
        }
    }

    pub(super) fn take_ended(&mut self) -> Vec<Unsubscribed> {
        std::mem::take(&mut self.ended)
    }

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        for subscription in self.by_archive.values() {
            assert!(
                cx.is_routed(subscription.key, Side::Subscriber),
                "a subscription can end"
            );
            assert!(
                subscription.is_standby || !cx.held_standbys.has(subscription.key),
                "only a standby's subscription lacks a stream"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{SetSum, StoreId, Writing};

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, at, node};

    fn subscribed_to_owner() -> (Subscriptions, NodeId) {
        let (mut all, archive) = (Subscriptions::default(), node(OWNER));
        let start = LogPrefix {
            store: StoreId::from_bytes([0; 16]),
            run: 0,
            position: 0,
            set: SetSum::EMPTY,
        };
        all.insert(
            archive,
            Subscription::new(SessionKey(1), start, at(0), false, None),
        );
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        fixture.now.at = at(0);
        all.on_update(archive, StateHash::empty(), &mut fixture.cx());
        (all, archive)
    }

    #[test]
    fn an_ended_subscription_is_reported_once_with_the_update_that_it_owed() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut all, archive) = subscribed_to_owner();
        assert!(!all.is_overdue(archive, at(999)));
        all.await_update(archive, at(5));
        assert!(all.is_overdue(archive, at(999)));
        all.end_all(&mut fixture.cx());
        assert_eq!(all.take_ended()[0].awaited_since, Some(at(5)));
        assert!(all.take_ended().is_empty());
    }
}

//! A light node's session is a refresh, which a subscription continues (`LGT-7`).

use osier_core::{Instant, NodeId, Seq};
use osier_session::{LogPrefix, RefreshOrder, ScreenGoal, Token};

use crate::{
    context::Context,
    limit,
    output::{Introduction, Request},
    routes::Side,
    topic::{
        base::Base,
        history::History,
        mode::Light,
        peers::session::OutboundSession,
        sessions::returning,
        subscriptions::{Subscription, Upkeep},
    },
};

/// The checkpoint from which a subscription starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Basis {
    Fresh,
    /// The provider does not know what it said, and so is asked for a new one (`LGT-24`).
    Remembered,
}

pub(crate) fn delivery_order(base: &Base, history: &History) -> RefreshOrder {
    RefreshOrder {
        goal: None,
        screen: ScreenGoal::default(),
        starts_over: false,
        outbox: history.ledger().archived().first_pending(Seq::FIRST),
        may_write: base.authority.write_denial(base.me).is_none(),
        own_record: base.authority.records().record_about(base.me),
        retracts_first: base
            .mode
            .light()
            .is_some_and(|light| light.outbox.failed_archive().is_some()),
        page: None,
    }
}

/// What a session with `provider` does, if this is a light node.
pub(super) fn refresh_order(
    base: &Base,
    history: &History,
    provider: NodeId,
    cx: &Context<'_>,
) -> Option<Box<RefreshOrder>> {
    let Light {
        cache, listings, ..
    } = base.mode.light()?;
    let is_vouched_for = base.peers.values().any(|peer| {
        peer.is_connected()
            && peer
                .proof()
                .is_some_and(|proof| proof.completeness.is_complete())
    });
    Some(Box::new(RefreshOrder {
        goal: Some(cache.goal(provider, is_vouched_for, cx)),
        screen: cache.screen_goal(cx.budget),
        starts_over: cache.starts_over(),
        page: listings
            .next_page()
            .filter(|_| base.home() == Some(provider)),
        ..delivery_order(base, history)
    }))
}

/// Subscribes to what follows a refresh. Returns `false` if that is not possible, so that the
/// refresh proves nothing.
pub(super) fn follow_refresh(
    base: &mut Base,
    node: NodeId,
    session: &OutboundSession,
    cx: &mut Context<'_>,
) -> bool {
    let Some(heard) = session.checkpoint().filter(|_| !base.is_stopping()) else {
        return false;
    };
    let start = LogPrefix::from(&heard.checkpoint);
    if !session.is_reaffirmed() {
        subscribe_cache(base, node, start, Basis::Fresh, cx);
    } else if cx.held_standbys.has(session.key())
        && base.subscriptions.get(node).is_none()
        && !returning::is_in_use(base)
    {
        let key = cx.next_session(node, Side::Subscriber);
        cx.held_standbys.hand_over(session.key(), key);
        let standby = Subscription::standby(key, start, heard.checkpoint.state, cx.now);
        base.subscriptions.insert(node, standby);
    } else {
        subscribe_cache(base, node, start, Basis::Remembered, cx);
    }
    let took = cx.now.since(session.opened());
    if took > limit::REFRESH_SLOW {
        let pause = took.times(limit::BACKGROUND_PAUSE_FACTOR);
        cx.routes
            .pause_background(node, pause.min(limit::BACKGROUND_PAUSE_MAX), cx.now);
    }
    if let Some(light) = base.mode.light_mut() {
        light.on_refresh_drained(node, cx);
    }
    // What the store had no room for is here now, or lies outside the cache.
    if base.commits.forget_refusal() {
        base.facts_changed.set();
    }

    true
}

/// Sees to it that the cache gets all that follows `start`.
fn subscribe_cache(
    base: &mut Base,
    node: NodeId,
    mut start: LogPrefix,
    basis: Basis,
    cx: &mut Context<'_>,
) {
    if let Some(running) = base.subscriptions.get(node) {
        if running.start().is_within(&start) {
            if running.feeds_cache() && !running.is_standby() && basis == Basis::Fresh {
                return;
            }
            start = running.start();
        }
        if start.is_within(&running.start()) {
            // The timelines lose nothing, and may get some entries twice.
            cx.abandon_session(running.key());
        } else {
            base.subscriptions.end(node, Upkeep::Interrupted, cx);
        }
    }
    subscribe(base, node, (start, basis), cx.now, cx);
}

/// Subscribes to what a standby has stood in for so far.
pub(crate) fn leave_standby(base: &mut Base, node: NodeId, cx: &mut Context<'_>) {
    let running = base.subscriptions.get(node);
    if let Some(standby) = running.filter(|running| running.is_standby()) {
        subscribe_cache(base, node, standby.start(), Basis::Remembered, cx);
    }
}

/// The first update has all changes `since` then.
pub(crate) fn open_subscription(
    base: &mut Base,
    node: NodeId,
    start: LogPrefix,
    since: Instant,
    cx: &mut Context<'_>,
) {
    subscribe(base, node, (start, Basis::Fresh), since, cx);
}

fn subscribe(
    base: &mut Base,
    node: NodeId,
    (start, basis): (LogPrefix, Basis),
    since: Instant,
    cx: &mut Context<'_>,
) {
    let introduction = Introduction {
        token: (basis == Basis::Remembered).then(|| Token(Vec::new())),
        ..Introduction::default()
    };
    let interest = base.interest_in(node);
    let feeds_cache = base.mode.light().is_some_and(Light::is_stored);
    let key = base.open(
        node,
        Request::Subscription(Box::new(start), interest),
        introduction,
        cx,
    );
    base.subscriptions.insert(
        node,
        Subscription::new(key, start, since, feeds_cache, interest),
    );
}

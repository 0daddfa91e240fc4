//! What the events of a subscription mean, apart from the entries that it brings (`TML-14`).
//!
//! It has no state of its own. A cache keeps no evidence of an archive whose subscription has ended.

use osier_core::{NodeId, RefuseReason};
use osier_session::ClientEnd;

use crate::{
    context::Context,
    input::SessionEvent,
    topic::{
        base::Base,
        compat::Release,
        completion::Completion,
        light::{self, refresh},
        sessions::{follow, result::SessionResult},
        subscriptions::Upkeep,
    },
};

pub(super) fn on_event(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    event: SessionEvent,
    cx: &mut Context<'_>,
) {
    let Some(subscription) = base.subscriptions.get(node) else {
        return;
    };
    match event {
        SessionEvent::Progress { .. } => base.subscriptions.await_update(node, cx.now),

        SessionEvent::Notice(notice) => {
            light::on_archive_notice(base, completion, notice, cx);
        }
        SessionEvent::Recalled if base.is_stopping() => {
            end(base, completion, node, SessionResult::Redundant, cx);
        }
        SessionEvent::Recalled => follow::leave_standby(base, node, cx),
        // A light node has no gossip to supply what polling would miss.
        SessionEvent::ClientEnded(ClientEnd::Refused { reason, .. })
            if subscription.interest().is_none() && reason != RefuseReason::Roster =>
        {
            if reason == RefuseReason::Version {
                base.releases
                    .note_at_most(node, Release::LAST_WITHOUT_SUBSCRIPTIONS);
            }
            base.subscriptions.end(node, Upkeep::Polled, cx);
        }
        SessionEvent::ClientEnded(ending) => {
            end(base, completion, node, ending.into(), cx);
        }
        SessionEvent::Unreachable { cause } => {
            end(base, completion, node, SessionResult::Lost(cause), cx);
        }
        _ => {}
    }
}

/// `why` is [`SessionResult::Redundant`] if the archive is not to blame.
pub(super) fn end(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    why: SessionResult,
    cx: &mut Context<'_>,
) {
    let fed_cache = base.subscriptions.feeds_cache(node);
    base.subscriptions.end(node, Upkeep::Interrupted, cx);
    if fed_cache {
        refresh::on_cache_unsubscribed(base, completion, node, why, cx);
    }
}

pub(super) fn assert_invariants(base: &Base) {
    if base.mode.light().is_none() {
        return;
    }
    for (node, peer) in base.peers.iter() {
        assert!(
            peer.proof().is_none()
                || !base.authority.trusts(*node)
                || base.subscriptions.feeds_cache(*node),
            "a cache follows every provider whose evidence counts"
        );
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{SetSum, StoreId, Writing};
    use osier_session::LogPrefix;

    use super::*;
    use crate::{
        fixture::{Fixture, MEMBER, OWNER, at, node},
        input::SessionKey,
        topic::subscriptions::Subscription,
    };

    #[test]
    fn only_a_refused_version_shows_an_earlier_release() {
        for (reason, release) in [
            (RefuseReason::Version, Release::V0_2),
            (RefuseReason::Overloaded, Release::Current),
        ] {
            let (mut fixture, archive) = (Fixture::new(MEMBER, Writing::Open), node(OWNER));
            let (mut base, mut completion) = fixture.parts();
            let start = LogPrefix {
                store: StoreId::from_bytes([0; 16]),
                run: 0,
                position: 0,
                set: SetSum::EMPTY,
            };
            base.subscriptions.insert(
                archive,
                Subscription::new(SessionKey(1), start, at(0), false, None),
            );
            let event = SessionEvent::ClientEnded(ClientEnd::Refused {
                reason,
                retry_after_ms: 0,
            });
            on_event(
                &mut base,
                &mut completion,
                archive,
                event,
                &mut fixture.cx(),
            );
            assert!(base.subscriptions.get(archive).is_none());
            assert_eq!(base.releases.of(archive), release);
        }
    }
}

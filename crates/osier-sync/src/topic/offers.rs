//! When a node offers what it has set aside to the *collector*: a sequencer (`CLO-15`), or the owner of a granted topic
//! (`ENT-242`). A former sequencer offers all that it has.
//!
//! A light node that acts as a replay node offers an archive its own entries (`LGT-17`).
//!
//! It owns the running offer, of which there is at most one, and the attempts that pace the next.

use osier_core::{Duration, Instant, NodeId, RecordHash, StoreId};
use osier_session::{ClientEnd, OfferScope, RefuseReason};

use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit::{OFFER_REPEAT_MAX, OFFER_RETRY, OFFER_RETRY_MAX},
    output::{Introduction, Request},
    routes::Side,
    schedule::TopicTimer,
    topic::{
        authority::roster::{Disputes, RosterAuthority},
        base::Base,
        history::History,
        peers::peer::Peer,
    },
};

#[derive(Debug)]
pub(crate) struct Offers {
    /// How often entries were set aside. Those from before the start count as once.
    changes: u64,
    /// One runs at a time.
    running: Option<(SessionKey, Occasion)>,
    was_cache: bool,
    /// A leftover can bring entries without their grants. A later revocation sets them aside without a report.
    has_unjudged: bool,
    of_cuts: Attempts,
    of_kept: Attempts,
}

#[derive(Debug, Default)]
pub(crate) struct Attempts {
    taken: Option<Occasion>,
    /// The last one that has failed, how often, and when to try it again.
    failed: Option<(Occasion, u32, Instant)>,
}

/// An offer is made again whenever any of this changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Occasion {
    scope: OfferScope,
    collector: NodeId,
    term: Option<RecordHash>,
    /// The collector's store and run. After any start, it may have lost what it had set aside.
    run: Option<(StoreId, u64)>,
    disputes: Disputes,
    changes: u64,
}

impl Attempts {
    /// `None` if the offer has been taken.
    fn due_at(&self, occasion: Occasion, now: Instant) -> Option<Instant> {
        let failed = self.failed.filter(|(last, ..)| *last == occasion);
        (self.taken != Some(occasion)).then(|| failed.map_or(now, |(.., retry_at)| retry_at))
    }

    fn note_failure(&mut self, occasion: Occasion, pause_max: Duration, now: Instant) {
        let count = self
            .failed
            .filter(|(last, ..)| *last == occasion)
            .map_or(0, |(_, count, _)| count);
        let pause = OFFER_RETRY.times(1 << count.min(16)).min(pause_max);
        self.failed = Some((occasion, count.saturating_add(1), now.after(pause)));
    }
}

impl Offers {
    pub(super) fn new(has_set_aside: bool, has_unjudged: bool) -> Self {
        Self {
            changes: (has_set_aside || has_unjudged).into(),
            has_unjudged,
            running: None,
            was_cache: false,
            of_cuts: Attempts::default(),
            of_kept: Attempts::default(),
        }
    }

    pub(super) const fn has_set_aside(&self) -> bool {
        self.changes > 0
    }

    pub(super) const fn note_cache_ended(&mut self) {
        self.was_cache = true;
    }

    const fn attempts(&mut self, scope: OfferScope) -> &mut Attempts {
        match scope {
            OfferScope::SetAside
            | OfferScope::Unjudged
            | OfferScope::Text
            | OfferScope::Everything => &mut self.of_cuts,
            OfferScope::Kept(_) => &mut self.of_kept,
        }
    }

    pub(super) const fn note_set_aside(&mut self) {
        self.changes += 1;
    }

    fn occasion_of_cuts(&self, base: &Base) -> Option<Occasion> {
        let (collector, scope, term) = match base.authority.roster() {
            Some(closed) => closed.wanted_offer(base.me)?,
            None if self.has_unjudged && !base.mode.judges_entries() => {
                (base.ticket().owner(), OfferScope::Unjudged, None)
            }
            None if base.authority.revokes(base.ticket().owner()) => {
                (base.ticket().owner(), OfferScope::SetAside, None)
            }
            None => return None,
        };
        let peer = base.peers.get(&collector);
        let is_due = scope == OfferScope::Everything
            || (scope == OfferScope::Text || self.has_set_aside())
                && peer.is_some_and(Peer::is_reached);
        (is_due && collector != base.me).then(|| self.occasion(base, collector, scope, term))
    }

    /// Each offer lists all kept entries, so it waits for a sign that an archive has lost some.
    fn occasion_of_kept(&self, base: &Base, history: &History) -> Option<Occasion> {
        if !self.was_cache || base.commits.is_whole() || base.own.last().is_none() {
            return None;
        }
        let (archive, _) = base.peers.iter().find(|(node, peer)| {
            peer.is_reached()
                && peer.presented().is_some()
                && base.confirms_entries(**node)
                && base.authority.may_offer_to(**node)
                && (!base.peers.has_said_complete(**node)
                    || history.last_declaration(base).is_some())
        })?;
        Some(self.occasion(base, *archive, OfferScope::Kept(base.me), None))
    }

    fn occasion(
        &self,
        base: &Base,
        collector: NodeId,
        scope: OfferScope,
        term: Option<RecordHash>,
    ) -> Occasion {
        let presented = base.peers.get(&collector).and_then(|peer| peer.presented());
        let checkpoint = presented.map(|presented| &presented.heard.checkpoint);
        Occasion {
            collector,
            scope,
            term,
            run: checkpoint.map(|checkpoint| (checkpoint.store, checkpoint.run)),
            changes: self.changes,
            disputes: base
                .authority
                .roster()
                .map_or_default(RosterAuthority::disputes),
        }
    }

    /// A sequencer that was replaced meanwhile may have lost its access.
    fn end_outdated_offer(&mut self, base: &Base, cx: &mut Context<'_>) {
        if let Some((key, occasion)) = self.running
            && !base.authority.may_offer_to(occasion.collector)
        {
            self.running = None;
            cx.abandon_session(key);
        }
    }

    /// Runs after every event.
    pub(super) fn make(&mut self, base: &mut Base, history: &History, cx: &mut Context<'_>) {
        self.end_outdated_offer(base, cx);
        if base.is_stopping() || self.running.is_some() {
            return;
        }
        let occasions = [
            self.occasion_of_cuts(base),
            self.occasion_of_kept(base, history),
        ];

        let due = occasions.into_iter().flatten().filter_map(|occasion| {
            Some((
                self.attempts(occasion.scope).due_at(occasion, cx.now)?,
                occasion,
            ))
        });
        let Some((due_at, occasion)) = due.min_by_key(|(at, _)| *at) else {
            return;
        };
        if cx.now < due_at {
            return cx.wake_at(TopicTimer::Offer, due_at);
        }

        let is_whole = occasion.scope == OfferScope::Everything
            && history.has_everything(base)
            && !history.is_recovering();
        let request = Request::Offer {
            scope: occasion.scope,
            is_whole,
        };
        let introduction = Introduction {
            addresses: base
                .authority
                .roster()
                .map_or_default(RosterAuthority::sequencer_addresses),
            ..Introduction::default()
        };
        let key = base.open(occasion.collector, request, introduction, cx);
        self.running = Some((key, occasion));
    }

    pub(super) fn on_event(&mut self, key: SessionKey, event: &SessionEvent, cx: &mut Context<'_>) {
        let Some((_, occasion)) = self.running.take_if(|_| event.is_end()) else {
            return;
        };
        cx.routes.forget_session(key);
        let attempts = self.attempts(occasion.scope);
        match event {
            SessionEvent::ClientEnded(ClientEnd::Delivered) => attempts.taken = Some(occasion),
            SessionEvent::ClientEnded(
                ClientEnd::Cut { .. }
                | ClientEnd::Refused {
                    reason: RefuseReason::NotProvider | RefuseReason::Version,
                    ..
                },
            ) => {
                attempts.note_failure(occasion, OFFER_REPEAT_MAX, cx.now);
            }
            _ => attempts.note_failure(occasion, OFFER_RETRY_MAX, cx.now),
        }
    }

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        if let Some((key, _)) = self.running {
            assert!(cx.is_routed(key, Side::Offerer), "an offer can end");
        }
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, at, node};

    #[test]
    fn a_failed_offer_waits_but_a_new_occasion_does_not() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let base = fixture.base();
        let occasion =
            Offers::new(true, false).occasion(&base, node(OWNER), OfferScope::SetAside, None);
        let mut attempts = Attempts::default();
        attempts.note_failure(occasion, OFFER_RETRY_MAX, at(1));
        assert_eq!(
            attempts.due_at(occasion, at(1)),
            Some(at(1).after(OFFER_RETRY))
        );
        assert_eq!(
            attempts.due_at(
                Occasion {
                    changes: 2,
                    ..occasion
                },
                at(1)
            ),
            Some(at(1))
        );
    }
}

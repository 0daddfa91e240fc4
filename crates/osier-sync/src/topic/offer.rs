//! When a node offers what it has set aside to the *collector*: a sequencer (`CLO-15`), or the owner of a granted topic
//! (`ENT-242`). A former sequencer offers all that it has.

use osier_core::{Duration, Instant, NodeId, RecordHash, RequestId, Role, StoreId, Writing};
use osier_session::{ClientEnd, OfferScope, RefuseReason};

use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit::{OFFER_REPEAT_MAX, OFFER_RETRY, OFFER_RETRY_MAX},
    output::{OpenSession, Output},
    routes::Side,
    schedule::TopicTimer,
    topic::Topic,
};

#[derive(Debug)]
pub(super) struct Offers {
    /// How often entries were set aside. Those from before the start count as once.
    changes: u64,
    /// One runs at a time.
    running: Option<(SessionKey, Occasion)>,
    taken: Option<Occasion>,
    /// The last one that has failed, how often, and when to try it again.
    failed: Option<(Occasion, u32, Instant)>,
}

/// An offer is made again whenever any of this changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Occasion {
    scope: OfferScope,
    collector: NodeId,
    term: Option<RecordHash>,
    /// The collector's store and run. After any start, it may have lost what it had set aside.
    run: Option<(StoreId, u64)>,
    changes: u64,
}

impl Offers {
    pub(super) fn new(has_set_aside: bool) -> Self {
        Self {
            changes: has_set_aside.into(),
            running: None,
            taken: None,
            failed: None,
        }
    }

    pub(super) const fn has_set_aside(&self) -> bool {
        self.changes > 0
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

impl Topic {
    /// A commit has put entries in quarantine.
    pub(super) fn on_set_aside(&mut self, now: Instant) {
        self.offers.changes += 1;
        self.reviews.plan(now);
        if let Some(closed) = &mut self.closed {
            closed.note_set_aside();
        }
    }

    /// Whether a node decides the cuts of a granted topic.
    pub(super) fn revokes(&self, node: NodeId) -> bool {
        self.ticket.owner() == node
            && self.ticket.writing() == Writing::Granted
            && self.access.has_revocations()
    }

    fn occasion(&self, me: NodeId) -> Option<Occasion> {
        let (collector, scope, term) = match &self.closed {
            Some(closed) => closed.wanted_offer(me)?,
            None if self.revokes(self.ticket.owner()) => {
                (self.ticket.owner(), OfferScope::SetAside, None)
            }
            None => return None,
        };
        let peer = self.peers.get(&collector);
        let is_due = scope == OfferScope::Everything
            || self.offers.has_set_aside() && peer.is_some_and(|peer| peer.is_reached());
        let presented = peer.and_then(|peer| peer.presented.as_ref());
        let checkpoint = presented.map(|presented| &presented.heard.checkpoint);
        (is_due && collector != me && !self.stopping).then(|| Occasion {
            collector,
            scope,
            term,
            run: checkpoint.map(|checkpoint| (checkpoint.store, checkpoint.run)),
            changes: self.offers.changes,
        })
    }

    /// A sequencer that was replaced meanwhile may have lost its access.
    fn end_outdated_offer(&mut self, cx: &mut Context<'_>) {
        let Some(closed) = &self.closed else {
            return;
        };
        let is_wanted_by = |node| {
            closed
                .wanted_offer(cx.me)
                .is_some_and(|(collector, ..)| collector == node)
        };
        if let Some((key, _)) = self
            .offers
            .running
            .take_if(|(_, occasion)| !is_wanted_by(occasion.collector))
        {
            cx.abandon_session(key);
        }
    }

    /// Runs after every event.
    pub(super) fn make_offer(&mut self, cx: &mut Context<'_>) {
        self.end_outdated_offer(cx);
        let Some(occasion) = self.occasion(cx.me) else {
            return;
        };
        let offers = &mut self.offers;
        if offers.running.is_some() || offers.taken == Some(occasion) {
            return;
        }
        if let Some((_, _, retry_at)) = offers
            .failed
            .filter(|(last, _, at)| *last == occasion && cx.now < *at)
        {
            return cx.wake_at(TopicTimer::Offer, retry_at);
        }

        let key = cx.next_session(occasion.collector, Side::Offerer);
        offers.running = Some((key, occasion));
        let mut open = self.bare_request(
            key,
            occasion.collector,
            RequestId::from_bytes(cx.random_bytes()),
        );
        open.addresses.extend(
            self.closed
                .iter()
                .flat_map(|closed| closed.sequencer_addresses()),
        );
        let is_whole = occasion.scope == OfferScope::Everything
            && self.has_everything()
            && !self.is_recovering();
        cx.push(Output::OpenSession(OpenSession {
            offer: Some(occasion.scope),
            role: if is_whole { Role::Archive } else { Role::Peer },
            ..open
        }));
    }

    pub(crate) fn on_offerer_event(
        &mut self,
        key: SessionKey,
        event: &SessionEvent,
        cx: &mut Context<'_>,
    ) {
        let offers = &mut self.offers;
        let Some((_, occasion)) = offers.running.take_if(|_| event.is_end()) else {
            return;
        };
        cx.routes.forget_session(key);
        match event {
            SessionEvent::ClientEnded(ClientEnd::Delivered) => offers.taken = Some(occasion),
            SessionEvent::ClientEnded(
                ClientEnd::Cut { .. }
                | ClientEnd::Refused {
                    reason: RefuseReason::NotProvider | RefuseReason::Version,
                    ..
                },
            ) => {
                offers.note_failure(occasion, OFFER_REPEAT_MAX, cx.now);
            }
            _ => offers.note_failure(occasion, OFFER_RETRY_MAX, cx.now),
        }
    }
}

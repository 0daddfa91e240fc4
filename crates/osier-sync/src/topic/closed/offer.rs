//! When a node offers the sequencer what it has set aside, or all that it had as the sequencer itself (`CLO-15`).

use osier_core::{Duration, Instant, NodeId, RecordHash, RequestId, Role, StoreId};
use osier_roster::Halt;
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
    running: Option<Occasion>,
    taken: Option<Occasion>,
    /// The last one that has failed, how often, and when to try it again.
    failed: Option<(Occasion, u32, Instant)>,
}

/// An offer is made again whenever any of this changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Occasion {
    scope: OfferScope,
    term: RecordHash,
    /// The sequencer's store and run. After any start, it may have lost what it had set aside.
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

    pub(super) const fn note_set_aside(&mut self) {
        self.changes += 1;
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
    fn occasion(&self, me: NodeId) -> Option<Occasion> {
        let closed = self
            .closed
            .as_ref()
            .filter(|closed| closed.space != self.id())?;
        let log = closed.log.as_ref()?;
        let roster = log.roster();
        let sequencer = log.latest_sequencer().node;
        if sequencer == me || log.fork().is_some() || self.stopping {
            return None;
        }
        let peer = self.peers.get(&sequencer);
        // One that is no longer listed gets no record that would tell it.
        let may_be_awaited = if roster.lists(me) && log.halt() != Some(Halt::Superseded) {
            roster
                .topics()
                .get(&self.id())
                .is_some_and(|topic| topic.loss.awaits(me))
        } else {
            log.was_sequencer(me)
        };
        let is_in_reach = self.admits(sequencer) && peer.is_some_and(|peer| peer.is_reached());
        let scope = if may_be_awaited {
            OfferScope::Everything
        } else if closed.offers.has_set_aside() && roster.is_upgraded() && is_in_reach {
            OfferScope::SetAside
        } else {
            return None;
        };
        let presented = peer.and_then(|peer| peer.presented.as_ref());
        Some(Occasion {
            scope,
            term: log.latest_term().hash(),
            run: presented.map(|presented| {
                (
                    presented.heard.checkpoint.store,
                    presented.heard.checkpoint.run,
                )
            }),
            changes: closed.offers.changes,
        })
    }

    pub(super) fn make_offer(&mut self, cx: &mut Context<'_>) {
        let (Some(occasion), Some(closed)) = (self.occasion(cx.me), &mut self.closed) else {
            return;
        };
        let offers = &mut closed.offers;
        let Some(log) = closed
            .log
            .as_ref()
            .filter(|_| offers.running.is_none() && offers.taken != Some(occasion))
        else {
            return;
        };
        if let Some((_, _, retry_at)) = offers
            .failed
            .filter(|(last, _, at)| *last == occasion && cx.now < *at)
        {
            return cx.wake_at(TopicTimer::Offer, retry_at);
        }
        offers.running = Some(occasion);
        let server = log.latest_sequencer().clone();
        let key = cx.next_session(server.node, Side::Offerer);
        let mut open =
            self.bare_request(key, server.node, RequestId::from_bytes(cx.random_bytes()));
        open.addresses.extend(server.addresses);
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
        let Some(offers) = self.closed.as_mut().map(|closed| &mut closed.offers) else {
            return;
        };
        let Some(occasion) = offers.running.take_if(|_| event.is_end()) else {
            return;
        };
        cx.routes.forget_session(key);
        match event {
            SessionEvent::ClientEnded(ClientEnd::Delivered) => offers.taken = Some(occasion),
            SessionEvent::ClientEnded(
                ClientEnd::Cut { .. }
                | ClientEnd::Refused {
                    reason: RefuseReason::NotProvider,
                    ..
                },
            ) => {
                offers.note_failure(occasion, OFFER_REPEAT_MAX, cx.now);
            }
            _ => offers.note_failure(occasion, OFFER_RETRY_MAX, cx.now),
        }
    }
}

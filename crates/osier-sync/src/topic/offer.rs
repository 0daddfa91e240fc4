//! When a node offers what it has set aside to the *collector*: a sequencer (`CLO-15`), or the owner of a granted topic
//! (`ENT-242`). A former sequencer offers all that it has.
//!
//! A light node that acts as a replay node offers an archive its own entries (`LGT-17`).

use osier_core::{
    Duration, Instant, NodeId, RecordHash, RequestId, Role, StoreId, TopicId, Writing,
};
use osier_roster::Roster;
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
    has_unjudged: bool,
    /// One runs at a time.
    running: Option<(SessionKey, Occasion)>,
    was_cache: bool,
    of_cuts: Attempts,
    of_kept: Attempts,
}

#[derive(Debug, Default)]
struct Attempts {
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
    disputes: Disputes,
    changes: u64,
}

/// Counts the retractions whose targets the sequencer may have erased, and wants again (`CLO-17`). It collects them before a
/// person decides, because the member with the last copy may leave.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Disputes {
    named: usize,
    rejected: usize,
}

impl Disputes {
    pub(super) fn of(roster: &Roster, topic: TopicId) -> Self {
        let of_admins = roster
            .proposed_retractions()
            .filter(|(_, of, _)| *of == topic)
            .count();
        let of_devices: usize = roster
            .erasers(topic)
            .map(|(_, beyond, _)| beyond.erases.len())
            .sum();
        Self {
            named: of_admins + of_devices,
            rejected: roster.rejected_retractions(topic),
        }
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
            OfferScope::Unjudged
            | OfferScope::SetAside
            | OfferScope::Text
            | OfferScope::Everything => &mut self.of_cuts,
            OfferScope::Kept(_) => &mut self.of_kept,
        }
    }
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

    fn occasion_of_cuts(&self, me: NodeId) -> Option<Occasion> {
        let (collector, scope, term) = match &self.closed {
            Some(closed) => closed.wanted_offer(me)?,
            None if self.offers.has_unjudged && self.is_light() => {
                (self.ticket.owner(), OfferScope::Unjudged, None)
            }
            None if self.revokes(self.ticket.owner()) => {
                (self.ticket.owner(), OfferScope::SetAside, None)
            }
            None => return None,
        };
        let peer = self.peers.get(&collector);
        let is_due = scope == OfferScope::Everything
            || (scope == OfferScope::Text || self.offers.has_set_aside())
                && peer.is_some_and(|peer| peer.is_reached());
        (is_due && collector != me).then(|| self.occasion(collector, scope, term))
    }

    /// Each offer lists all kept entries, so it waits for a sign that an archive has lost some.
    fn occasion_of_kept(&self, me: NodeId) -> Option<Occasion> {
        if !self.offers.was_cache || self.is_whole() || self.own.last().is_none() {
            return None;
        }
        let (archive, _) = self.peers.iter().find(|(node, peer)| {
            peer.is_reached()
                && peer.presented.is_some()
                && self.confirms_entries(**node)
                && self.may_offer_to(**node, me)
                && (!self.has_said_complete(**node) || self.last_declaration().is_some())
        })?;
        Some(self.occasion(*archive, OfferScope::Kept(me), None))
    }

    fn occasion(&self, collector: NodeId, scope: OfferScope, term: Option<RecordHash>) -> Occasion {
        let presented = self
            .peers
            .get(&collector)
            .and_then(|peer| peer.presented.as_ref());
        let checkpoint = presented.map(|presented| &presented.heard.checkpoint);
        Occasion {
            collector,
            scope,
            term,
            run: checkpoint.map(|checkpoint| (checkpoint.store, checkpoint.run)),
            changes: self.offers.changes,
            disputes: self
                .closed
                .as_ref()
                .map(|closed| closed.disputes())
                .unwrap_or_default(),
        }
    }

    fn may_offer_to(&self, node: NodeId, me: NodeId) -> bool {
        self.closed.as_ref().is_none_or(|closed| {
            closed
                .wanted_offer(me)
                .is_some_and(|(collector, ..)| collector == node)
        })
    }

    /// A sequencer that was replaced meanwhile may have lost its access.
    fn end_outdated_offer(&mut self, cx: &mut Context<'_>) {
        if let Some((key, occasion)) = self.offers.running
            && !self.may_offer_to(occasion.collector, cx.me)
        {
            self.offers.running = None;
            cx.abandon_session(key);
        }
    }

    /// Runs after every event.
    pub(super) fn make_offer(&mut self, cx: &mut Context<'_>) {
        self.end_outdated_offer(cx);
        if self.stopping || self.offers.running.is_some() {
            return;
        }
        let occasions = [self.occasion_of_cuts(cx.me), self.occasion_of_kept(cx.me)];
        let offers = &mut self.offers;
        let due = occasions.into_iter().flatten().filter_map(|occasion| {
            Some((
                offers.attempts(occasion.scope).due_at(occasion, cx.now)?,
                occasion,
            ))
        });
        let Some((due_at, occasion)) = due.min_by_key(|(at, _)| *at) else {
            return;
        };
        if cx.now < due_at {
            return cx.wake_at(TopicTimer::Offer, due_at);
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
        let attempts = offers.attempts(occasion.scope);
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
}

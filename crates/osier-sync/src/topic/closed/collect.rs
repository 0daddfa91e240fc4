//! A topic on the sequencer: it takes offers, and tells its space what may call for an amendment (`CLO-15`, `CLO-16`).

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{NodeId, RecordHash, Role, Timestamp};
use osier_roster::Halt;
use osier_session::{Hello, OfferScope, ProviderEnd, RefuseReason};

use super::Closed;
use crate::{
    context::Context,
    cuts::Review,
    input::{AskId, SessionEvent, SessionKey},
    limit::{OFFERS_SERVED_MAX, ROSTER_RETRY_MS},
    output::{AdmitSession, Output},
    routes::Side,
    space::CAN_SEQUENCE,
    topic::{Topic, ingest::Origin, offer::Disputes},
};

#[derive(Debug, Default)]
pub(super) struct Collection {
    /// `None` unless this node is the sequencer of an upgraded space.
    office: Option<Office>,
    /// The offers in which a former sequencer hands over its whole history.
    returning: BTreeSet<SessionKey>,
    news: TopicNews,
}

/// What a review depends on, beside the entries.
#[derive(Debug, PartialEq, Eq)]
struct Office {
    last_exclusion: RecordHash,
    last_term: RecordHash,
    vouches: bool,
    declared: Option<Timestamp>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct TopicNews {
    pub(crate) needs_review: bool,
    /// A former sequencer has handed over the whole topic.
    pub(crate) returned_by: Option<NodeId>,
    /// When a person has declared the topic complete on any archive, if the roster may not say so.
    pub(crate) declared: Option<Timestamp>,
}

impl Closed {
    pub(in crate::topic) const fn note_set_aside(&mut self) {
        self.collection.news.needs_review |= self.collection.office.is_some();
    }

    /// The sequencer, what it takes from this node, and its term.
    pub(in crate::topic) fn wanted_offer(
        &self,
        me: NodeId,
    ) -> Option<(NodeId, OfferScope, Option<RecordHash>)> {
        let topic = self.audience.topic();
        let log = self
            .log
            .as_ref()
            .filter(|log| topic != self.space && log.fork().is_none())?;
        let roster = log.roster();
        let sequencer = log.latest_sequencer().node;
        // One that is no longer listed gets no record that would tell it.
        let may_be_awaited = if roster.lists(me) && log.halt() != Some(Halt::Superseded) {
            roster
                .topics()
                .get(&topic)
                .is_some_and(|topic| topic.loss.awaits(me))
        } else {
            log.was_sequencer(me)
        };
        let scope = if may_be_awaited {
            OfferScope::Everything
        } else if !roster.is_upgraded()
            || !self.audience.admits(sequencer)
            || log.halt() == Some(Halt::LostRemoval)
        {
            return None;
        } else if self.disputes() != Disputes::default() {
            OfferScope::Text
        } else {
            OfferScope::SetAside
        };
        Some((sequencer, scope, Some(log.latest_term().hash())))
    }

    pub(in crate::topic) const fn disputes(&self) -> Disputes {
        self.intake.disputes()
    }

    pub(in crate::topic) fn sequencer_addresses(&self) -> Vec<String> {
        self.log
            .as_ref()
            .map(|log| log.latest_sequencer().addresses.clone())
            .unwrap_or_default()
    }
}

impl Topic {
    pub(in crate::topic) fn watch_office(&mut self, me: NodeId) {
        let office = self
            .upgraded_log()
            .filter(|_| self.decides_cuts(me))
            .map(|log| Office {
                last_exclusion: log.roster().last_exclusion(),
                last_term: log.roster().last_term(),
                vouches: self.vouches_for_itself(me),
                declared: self.last_declaration(),
            });
        if let Some(collection) = self.closed.as_mut().map(|closed| &mut closed.collection)
            && collection.office != office
        {
            collection.news.needs_review = office.is_some();
            collection.news.declared = office.as_ref().and_then(|office| office.declared);
            collection.office = office;
        }
    }

    pub(crate) fn take_news(&mut self) -> TopicNews {
        self.closed
            .as_mut()
            .map(|closed| std::mem::take(&mut closed.collection.news))
            .unwrap_or_default()
    }

    /// `None` if it could find nothing.
    pub(crate) fn review(&self, me: NodeId) -> Option<Review> {
        let log = self.upgraded_log()?;
        let has_cuts = log
            .roster()
            .topics()
            .get(&self.id())?
            .cut_devices()
            .next()
            .is_some();
        (has_cuts || self.offers.has_set_aside()).then(|| Review {
            topic: self.id(),
            log: Arc::clone(log),
            announced: self.ledger.own_lost_tips(),
            may_shorten: self.vouches_for_itself(me),
        })
    }

    pub(in crate::topic) fn on_offer(
        &mut self,
        ask: AskId,
        (client, named): (NodeId, Option<RecordHash>),
        hello: &Hello,
        cx: &mut Context<'_>,
    ) {
        if let Some(reason) = self.offer_refusal(client, named, cx) {
            return cx.push(Output::refusal(ask, hello, reason, ROSTER_RETRY_MS));
        }
        let key = cx.next_session(client, Side::Collector);
        if let Some(closed) = self.closed.as_mut().filter(|_| hello.role == Role::Archive) {
            closed.collection.returning.insert(key);
        }
        cx.push(Output::AdmitSession(AdmitSession::without_marker(
            ask,
            key,
            self.keys.clone(),
        )));
    }

    fn offer_refusal(
        &self,
        client: NodeId,
        named: Option<RecordHash>,
        cx: &Context<'_>,
    ) -> Option<RefuseReason> {
        let is_busy = self.stopping || cx.routes.count(Side::Collector, None) >= OFFERS_SERVED_MAX;
        let collects =
            self.ticket.owner() == cx.me || self.closed.is_none() && self.is_archive(cx.me);
        if CAN_SEQUENCE && collects && !self.is_light() {
            return is_busy.then_some(RefuseReason::Overloaded);
        }
        let Some(log) = self
            .upgraded_log()
            .filter(|_| CAN_SEQUENCE && self.decides_cuts(cx.me))
        else {
            return Some(RefuseReason::NotProvider);
        };
        let is_former = log.takes_handover_from(client);
        if !is_former && !log.roster().lists(client) {
            Some(RefuseReason::NotProvider)
        } else if !is_former && !self.may_serve(cx.me, client, named) {
            Some(RefuseReason::Roster)
        } else if is_busy {
            Some(RefuseReason::Overloaded)
        } else {
            None
        }
    }

    pub(crate) fn on_collector_event(
        &mut self,
        (client, key): (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        if let SessionEvent::Ingest { entries, .. } = event {
            return self.commit(entries, Origin::Offered((client, key)), cx);
        }
        if !event.is_end() {
            return;
        }
        cx.routes.forget_session(key);
        if let Some(closed) = &mut self.closed
            && closed.collection.returning.remove(&key)
            && matches!(event, SessionEvent::ProviderEnded(ProviderEnd::Answered))
        {
            closed.collection.news.returned_by = Some(client);
        }
    }
}

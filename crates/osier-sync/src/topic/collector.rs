//! Takes offers. On a sequencer, it also tells the space what may call for an amendment (`CLO-15`, `CLO-16`).
//!
//! It owns the news that the space has yet to take, and the offers in which a former sequencer hands over.
//! Only a sequencer has news.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{NodeId, RecordHash, Role, Timestamp};
use osier_session::{Hello, ProviderEnd, RefuseReason};

use crate::{
    context::Context,
    cuts::Review,
    input::{AskId, SessionEvent, SessionKey},
    limit::ROSTER_RETRY_MS,
    output::{AdmitSession, Output},
    routes::Side,
    space::CAN_SEQUENCE,
    topic::{base::Base, commits::Origin, history::History, offers::Offers, server::asker},
};

#[derive(Debug, Default)]
pub(crate) struct Collector {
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

impl Collector {
    pub(super) fn watch_office(&mut self, base: &Base, history: &History) {
        let office = base
            .authority
            .upgraded_log()
            .filter(|_| base.authority.decides_cuts(base.me))
            .map(|log| Office {
                last_exclusion: log.roster().last_exclusion(),
                last_term: log.roster().last_term(),
                vouches: history.vouches_for_itself(base),
                declared: history.last_declaration(base),
            });
        if self.office != office {
            self.news.needs_review = office.is_some();
            self.news.declared = office.as_ref().and_then(|office| office.declared);
            self.office = office;
        }
    }

    pub(super) fn take_news(&mut self) -> TopicNews {
        std::mem::take(&mut self.news)
    }

    pub(super) fn on_offer(
        &mut self,
        base: &Base,
        ask: AskId,
        (client, named): (NodeId, Option<RecordHash>),
        hello: &Hello,
        cx: &mut Context<'_>,
    ) {
        if let Some(reason) = offer_refusal(base, client, named, cx) {
            return cx.push(Output::refusal(ask, hello, reason, ROSTER_RETRY_MS));
        }
        let key = cx.serve(Side::Collector, asker(base, client));
        if base.authority.is_closed() && hello.role == Role::Archive {
            self.returning.insert(key);
        }
        cx.push(Output::AdmitSession(AdmitSession::without_marker(
            ask,
            key,
            base.keys().clone(),
        )));
    }

    pub(super) fn on_event(
        &mut self,
        base: &mut Base,
        history: &mut History,
        (client, key): (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        if let SessionEvent::Ingest { entries, .. } = event {
            return history.commit(base, entries, Origin::Offered((client, key)), cx);
        }
        if !event.is_end() {
            return;
        }
        cx.routes.forget_session(key);
        if self.returning.remove(&key)
            && matches!(event, SessionEvent::ProviderEnded(ProviderEnd::Answered))
        {
            self.news.returned_by = Some(client);
        }
    }

    /// Has the space look at this topic again, if this node is its sequencer.
    pub(super) fn ask_for_review(&mut self) {
        self.news.needs_review |= self.office.is_some();
    }

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        for key in &self.returning {
            assert!(cx.is_routed(*key, Side::Collector), "a handover can end");
        }
    }
}

/// `None` if it could find nothing.
pub(super) fn review(base: &Base, history: &History, offers: &Offers) -> Option<Review> {
    let log = base.authority.upgraded_log()?;
    let has_cuts = log
        .roster()
        .topics()
        .get(&base.id())?
        .cut_devices()
        .next()
        .is_some();
    (has_cuts || offers.has_set_aside()).then(|| Review {
        topic: base.id(),
        log: Arc::clone(log),
        announced: history.ledger().own_lost_tips(),
        may_shorten: history.vouches_for_itself(base),
    })
}

fn offer_refusal(
    base: &Base,
    client: NodeId,
    named: Option<RecordHash>,
    cx: &Context<'_>,
) -> Option<RefuseReason> {
    let is_busy = base.is_stopping()
        || !cx
            .routes
            .has_place(Side::Collector, asker(base, client), cx.now);
    let collects = base.ticket().owner() == cx.me
        || !base.authority.is_closed() && base.authority.is_archive(cx.me);
    if CAN_SEQUENCE && collects && base.mode.serves() {
        return is_busy.then_some(RefuseReason::Overloaded);
    }
    let Some(log) = base
        .authority
        .upgraded_log()
        .filter(|_| CAN_SEQUENCE && base.authority.decides_cuts(cx.me))
    else {
        return Some(RefuseReason::NotProvider);
    };
    let is_former = log.takes_handover_from(client);
    if !is_former && !log.roster().lists(client) {
        Some(RefuseReason::NotProvider)
    } else if !is_former && !base.may_serve(client, named) {
        Some(RefuseReason::Roster)
    } else if is_busy {
        Some(RefuseReason::Overloaded)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, node};

    #[test]
    fn an_owner_takes_offers_and_a_member_does_not() {
        for (me, refusal) in [(OWNER, None), (MEMBER, Some(RefuseReason::NotProvider))] {
            let mut fixture = Fixture::new(me, Writing::Granted);
            assert_eq!(
                offer_refusal(&fixture.base(), node(3), None, &fixture.cx()),
                refusal
            );
        }
    }
}

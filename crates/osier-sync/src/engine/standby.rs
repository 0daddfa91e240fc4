//! Carries a standby's events between its stream and its many topics (`LGT-22`).

use osier_core::{RequestId, SessionId, TopicId};
use osier_session::{FailureReason, Standby, StandbyNews};

use super::{Engine, Now};
use crate::{
    input::{Input, SessionEvent, SessionKey},
    output::Output,
    routes::{Route, Side},
    standby::Step,
    topic::{TopicEvent, standby::Question},
};

impl Engine {
    /// The route of a standby's stream, on either side.
    pub(super) fn standby_route(&self, key: SessionKey) -> Option<Route> {
        let route = self.routes.session(key)?;
        matches!(route.side, Side::StandbyClient | Side::StandbyProvider).then_some(route)
    }

    pub(super) fn on_standby_event(
        &mut self,
        (key, route): (SessionKey, Route),
        event: SessionEvent,
        now: Now,
    ) {
        if event.is_end() {
            self.routes.forget_session(key);
            self.served_standbys.remove_stream(key);
        }
        match event {
            SessionEvent::Standby(request, standby) => {
                self.answer_standby((key, route), request, &standby, now);
            }
            event => self.held_standbys.on_event((route.peer, key), event),
        }
    }

    fn answer_standby(
        &mut self,
        (key, route): (SessionKey, Route),
        request: RequestId,
        standby: &Standby,
        now: Now,
    ) {
        // A repeated tag recalls its earlier place, and that must follow the answer.
        let answer_at = self.outbox.len();
        let mut digests = Vec::new();
        for (place, tag) in (0..).zip(&standby.tags) {
            let question = Question {
                client: route.peer,
                stream: key,
                place,
                request,
                roster: standby.roster,
                tag: *tag,
            };
            let likely: Vec<TopicId> = self.topics_with_prefix(tag.prefix).collect();
            digests.push(likely.into_iter().find_map(|id| {
                let (mut sx, _) = self.lend(id, now);
                sx.topics.get_mut(&id)?.seat(&question, &mut sx.cx)
            }));
        }
        let session = self.lend(route.topic, now).0.cx.random_bytes();
        let news = StandbyNews::Answer {
            session: SessionId::from_bytes(session),
            time: now.wall,
            digests,
        };
        self.outbox
            .insert(answer_at, Output::Announce { key, news });
    }

    /// Takes the steps that the last event has left to the held standbys.
    pub(super) fn drive_standbys(&mut self, now: Now) {
        while let Some(step) = self.held_standbys.next_step(&mut self.routes, now.at) {
            match step {
                Step::Open(open) => self.outbox.push_back(Output::OpenSession(*open)),
                Step::Close(key) => {
                    self.routes.forget_session(key);
                    let reason = FailureReason::Cancelled;
                    self.outbox.push_back(Output::CancelSession { key, reason });
                }
                Step::Tell(key, event) => {
                    if let Some(route) = self.routes.session(key) {
                        self.route(route.topic, Input::Session { key, event }, now);
                    }
                }
                Step::Returned(archive) => {
                    for id in self.topics().collect::<Vec<_>>() {
                        self.dispatch(id, TopicEvent::ArchiveReturned(archive), now);
                    }
                }
            }
        }
    }
}

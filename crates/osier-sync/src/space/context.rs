//! What the engine lends a space for one event.

use std::collections::BTreeMap;

use osier_core::TopicId;
use osier_roster::{Log, Sequencer};

use crate::{
    context::Context,
    topic::{Topic, TopicEvent, closed::Directive},
};

/// A browser is never a sequencer, and need not download that code.
pub(crate) const CAN_SEQUENCE: bool = !cfg!(target_family = "wasm");

/// The engine's resources and topics, lent to a space for one event.
#[derive(Debug)]
pub(crate) struct SpaceContext<'a> {
    /// That of the control topic.
    pub(crate) cx: Context<'a>,
    pub(crate) topics: &'a mut BTreeMap<TopicId, Box<Topic>>,
}

impl SpaceContext<'_> {
    pub(super) fn direct(&mut self, id: TopicId, directive: Directive) {
        if let Some(topic) = self.topics.get_mut(&id) {
            let control = std::mem::replace(&mut self.cx.topic, id);
            topic.handle(TopicEvent::Space(directive), &mut self.cx);
            self.cx.topic = control;
        }
    }

    /// Whether each of these topics is open, and passes a test.
    pub(super) fn all_are(
        &self,
        ids: impl IntoIterator<Item = TopicId>,
        test: impl Fn(&Topic) -> bool,
    ) -> bool {
        let mut ids = ids.into_iter();
        ids.all(|id| self.topics.get(&id).is_some_and(|topic| test(topic)))
    }
}

pub(super) const fn sequencer<'a>(log: &'a Log, cx: &Context<'a>) -> Sequencer<'a> {
    Sequencer {
        log,
        secret: cx.secret,
        now: cx.wall,
    }
}

//! A space's durable roster, its open topics and its lowest parts, which the parts above borrow together.
//!
//! The roster here is always on disk. A change is staged in a copy until then.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{NodeId, RecordHash, Ticket, TopicId};
use osier_roster::{Log, Record};

use crate::{
    context::Context,
    input::SessionKey,
    output::Output,
    space::{context::SpaceContext, inbox::Inbox, streams::Streams},
    topic::{Topic, authority::roster::Freeze, closed::Directive},
};

#[derive(Debug)]
pub(crate) struct SpaceBase {
    pub(super) inbox: Inbox,
    pub(super) streams: Streams,
    /// Of its control topic.
    ticket: Ticket,
    /// The durable roster. `None` until this node has any record.
    log: Option<Arc<Log>>,
    /// Its topics that are open here, with the control topic.
    topics: BTreeSet<TopicId>,
    /// What its topics were last told.
    freeze: Freeze,
    is_stopping: bool,
}

impl SpaceBase {
    pub(super) fn new(ticket: Ticket, log: Option<Arc<Log>>) -> Self {
        Self {
            inbox: Inbox::default(),
            streams: Streams::default(),
            ticket,
            log,
            topics: BTreeSet::new(),
            freeze: Freeze::default(),
            is_stopping: false,
        }
    }

    pub(super) const fn freeze(&self) -> &Freeze {
        &self.freeze
    }

    pub(super) const fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    pub(super) const fn ticket(&self) -> &Ticket {
        &self.ticket
    }

    pub(super) const fn topics(&self) -> &BTreeSet<TopicId> {
        &self.topics
    }

    pub(super) fn tell_applications(&self, sx: &mut SpaceContext<'_>) {
        if let Some(log) = self.log.clone() {
            let space = sx.cx.topic;
            sx.cx.push(Output::Roster { space, log });
        }
        for topic in &self.topics {
            if sx.all_are([*topic], Topic::is_ahead_of_applications) {
                sx.direct(*topic, Directive::Published);
            }
        }
    }

    /// The hash of the first record.
    pub(super) fn first_record(&self) -> RecordHash {
        RecordHash::first_of(self.ticket.topic())
    }

    pub(super) fn direct_all(&self, directive: &Directive, sx: &mut SpaceContext<'_>) {
        for topic in &self.topics {
            sx.direct(*topic, directive.clone());
        }
    }

    /// Whether the roster has a node as a live device or an archive.
    pub(super) fn lists(&self, node: NodeId) -> bool {
        self.log
            .as_ref()
            .is_some_and(|log| log.roster().lists(node))
    }

    pub(super) fn set_log(&mut self, log: Arc<Log>) {
        self.streams.follow(&log);
        self.log = Some(log);
    }

    pub(super) fn on_received(&mut self, key: SessionKey, last: &Record) {
        if let (Some(stream), Some(log)) = (self.streams.get_mut(key), &self.log) {
            stream.note_received(log, last);
        }
    }

    /// The newest stream comes first, because a joiner waits for its record. `heir` is about to become the sequencer, and
    /// gets all records.
    pub(super) fn inform_peers(&mut self, heir: Option<NodeId>, cx: &mut Context<'_>) {
        let due = self
            .streams
            .matching(|stream| stream.is_due() && stream.is_level());
        for key in due.into_iter().rev() {
            self.streams.inform(key, self.log.as_deref(), heir, cx);
        }
    }

    pub(super) const fn log(&self) -> Option<&Arc<Log>> {
        self.log.as_ref()
    }

    pub(super) fn add_topic(&mut self, topic: TopicId) {
        self.topics.insert(topic);
    }

    pub(super) fn remove_topic(&mut self, topic: TopicId) {
        self.topics.remove(&topic);
    }

    pub(super) const fn begin_stop(&mut self) {
        self.is_stopping = true;
    }

    /// Tells the topics whose entries they must not take, if that has changed.
    pub(super) fn set_freeze(&mut self, freeze: Freeze, sx: &mut SpaceContext<'_>) {
        if freeze != self.freeze {
            self.freeze = freeze.clone();
            self.direct_all(&Directive::Freeze(freeze), sx);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::fixture::{Fixture, OWNER, founded, node};

    #[test]
    fn without_a_durable_roster_nobody_is_listed_and_applications_hear_nothing() {
        for log in [None, Some(Arc::new(founded()))] {
            let mut fixture = Fixture::closed();
            let has_roster = log.is_some();
            let base = SpaceBase::new(fixture.setup.ticket.clone(), log);
            base.tell_applications(&mut SpaceContext {
                cx: fixture.cx(),
                topics: &mut BTreeMap::new(),
            });
            assert_eq!(base.lists(node(OWNER)), has_roster);
            assert_eq!(fixture.take_outputs().len(), usize::from(has_roster));
        }
    }
}

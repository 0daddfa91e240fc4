//! Inspects a running world, for checkers and scenarios.

use osier_core::{Coverage, Entry, EntryHash, NodeId, Timestamp, TopicId, Verified};
use osier_session::{Lsn, View};
use osier_status::{CompletionDetail, SyncEvent, TopicState};

use super::World;
use crate::{
    clock::Time,
    disk::{read_log, read_quarantine},
    event::NodeIndex,
};

/// A stream may exceed its window by one batch and a few small messages.
const STREAM_SLACK_BYTES: usize = 4 * 1024 * 1024;

impl World {
    /// The entries that a node keeps outside its log.
    pub fn set_aside(&self, index: NodeIndex, topic: usize) -> Vec<Verified<Entry>> {
        read_quarantine(&*self.view(index, topic))
            .into_values()
            .collect()
    }

    /// Runs after every event.
    pub(super) fn probe(&mut self) {
        self.checks.overdue(self.now);
        self.probe_screens();
        if self.event_count.is_multiple_of(64) {
            self.probe_memory();
            self.probe_complete_until();
        }
    }

    pub(super) fn trace_states(&mut self) {
        for index in self.running_nodes() {
            for topic in self.topics_of(index) {
                let state = self.topic_state(index, topic);
                trace!(self, index, "** state of {topic:?}: {state:?}");
            }
        }
    }

    fn probe_complete_until(&mut self) {
        if self.nodes.is_empty() {
            return;
        }
        let turn = usize::try_from(self.event_count / 64).expect("few events");
        let index = turn % self.nodes.len();
        if self.is_awake(index) {
            for topic in self.topics_of(index) {
                self.check_complete_until(index, topic);
            }
        }
    }

    fn probe_memory(&mut self) {
        let window = self.network.window_bytes + STREAM_SLACK_BYTES;
        let full = self
            .network
            .streams
            .values()
            .any(|stream| stream.ends.iter().any(|end| end.unread_bytes > window));
        if full {
            self.fail("a stream holds more than its window".to_owned());
        }
        for (index, node) in self.nodes.iter().enumerate() {
            let Some(up) = &node.up else { continue };
            let served = up.served_sessions();
            let asked = up.client_sessions() + up.driver.dials.len();
            let asked_max = 64 * up.driver.engine.topics().count();
            if served > osier_sync::limit::SESSIONS_SERVED_MAX || asked > asked_max {
                let what = format!("n{index}: {served} sessions served, {asked} asked");
                self.fail(what);
                return;
            }
        }
        if self.queue.len() > 500_000 {
            self.fail(format!("{} events wait", self.queue.len()));
        }
    }

    /// Checks `HistorySynced` against the node's own status.
    pub(super) fn check_status(&mut self, index: NodeIndex, topic: TopicId, reported: Coverage) {
        let Some(state) = self.topic_state(index, topic) else {
            return;
        };
        // A node reports no more than it holds itself (`CMP-213`).
        let held = state.coverage;
        if !held.reaches(&reported) {
            self.fail(format!("n{index} reports {reported:?} and holds {held:?}"));
        }
    }

    /// All events that a node emitted for a topic.
    pub fn events(&self, index: NodeIndex, topic: usize) -> Vec<(Time, &SyncEvent)> {
        let topic = self.topic(topic);
        let all = self.checks.events.iter();
        let mine = all.filter(|(_, node, of, _)| *node == index && *of == topic);
        mine.map(|(at, _, _, event)| (*at, event)).collect()
    }

    /// `None` while the node is down.
    pub fn state(&self, index: NodeIndex, topic: usize) -> Option<TopicState> {
        self.topic_state(index, self.topic(topic))
    }

    pub(super) fn topic_state(&self, index: NodeIndex, topic: TopicId) -> Option<TopicState> {
        let node = &self.nodes[index];
        let now = node.clock.read(self.now);
        node.up.as_ref()?.driver.engine.state(topic, now)
    }

    /// `None` while the node is down.
    pub fn detail(&self, index: NodeIndex, topic: usize) -> Option<CompletionDetail> {
        self.topic_detail(index, self.topic(topic))
    }

    pub(super) fn topic_detail(
        &self,
        index: NodeIndex,
        topic: TopicId,
    ) -> Option<CompletionDetail> {
        let node = &self.nodes[index];
        let now = node.clock.read(self.now);
        node.up.as_ref()?.driver.engine.detail(topic, now)
    }

    /// What a node's wall clock shows.
    pub fn wall(&self, index: NodeIndex) -> Timestamp {
        self.nodes[index].clock.read(self.now).wall
    }

    pub(crate) fn view(&self, index: NodeIndex, topic: usize) -> Box<dyn View> {
        self.nodes[index].storage.view(self.topic(topic))
    }

    pub fn read_log(&self, index: NodeIndex, topic: usize, after: Lsn) -> Vec<(Lsn, EntryHash)> {
        let log = read_log(&*self.view(index, topic), after);
        log.iter().map(|(at, entry)| (*at, entry.hash())).collect()
    }

    /// The author and timestamp of each entry in a node's log.
    pub fn stamps(&self, index: NodeIndex, topic: usize) -> Vec<(NodeId, Timestamp)> {
        read_log(&*self.view(index, topic), Lsn::START)
            .values()
            .map(|entry| (entry.signer(), entry.header().time()))
            .collect()
    }

    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    pub fn nodes_honest(&self) -> usize {
        self.nodes
            .iter()
            .filter(|node| node.spec.lie.is_none() && !node.spec.outsider)
            .count()
    }

    /// How many entries a node ever stored, including those removed since.
    pub fn stored_count(&self, index: NodeIndex, topic: usize) -> usize {
        self.checks.stored_count(index, self.topic(topic))
    }
}

//! Applications that read timelines, and the property of "proven" (`TML-7`).
//!
//! It is the property of "complete", confined to the messages of a range. They may be in the
//! node's store, or among the excerpts that the application has been given.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Away, EntryHash, Role, TopicId};
use osier_policy::Rule;
use osier_session::{Anchor, Mark, MarkRange};
use osier_status::TopicState;
use osier_sync::{
    Authors, Composer, Input, Scope, TimelineId, TimelineState, TimelineVerdict, Wanted,
};

use super::{World, screen::Screen};
use crate::{
    check::{
        liveness::Core,
        property::{About, Claim},
    },
    clock::Time,
    event::{Epoch, NodeIndex},
    reach::Feature,
};

/// An application's timeline. It ends when its node stops.
#[derive(Debug)]
pub(super) struct Reader {
    pub(super) node: NodeIndex,
    pub(super) epoch: Epoch,
    pub(super) topic: TopicId,
    pub(super) state: Option<TimelineState>,
    pub(super) screen: Screen,
}

pub(super) const fn window(scope: Scope, anchor: Option<Anchor>, size: u32) -> Wanted {
    Wanted {
        scope,
        anchor,
        older: size,
        newer: size,
        grown: 0,
        unfetched: BTreeMap::new(),
        is_lookup: false,
    }
}

impl World {
    /// Opens a timeline on the newest messages, or around `anchor`.
    pub fn open_timeline(
        &mut self,
        node: NodeIndex,
        topic: usize,
        anchor: Option<Anchor>,
        size: u32,
    ) -> TimelineId {
        let scope = if self.knobs.values > 0 {
            Scope::MessagesWithValues
        } else {
            Scope::Messages
        };
        self.open_reader(node, topic, window(scope, anchor, size))
    }

    pub(super) fn open_reader(
        &mut self,
        node: NodeIndex,
        topic: usize,
        wanted: Wanted,
    ) -> TimelineId {
        let id = TimelineId(self.next_timeline);
        self.next_timeline += 1;
        let composer = Composer::new(self.node_id(node), self.authors_at(node, topic), wanted);
        let reader = Reader {
            node,
            epoch: self.nodes[node].epoch,
            topic: self.topics[topic].topic(),
            screen: Screen::new(composer),
            state: None,
        };
        self.readers.insert(id, reader);
        self.scroll_back(id, 0);
        id
    }

    pub fn scroll_back(&mut self, timeline: TimelineId, count: u32) {
        let reader = self.readers.get_mut(&timeline).expect("it was opened");
        let wanted = &mut reader.screen.composer.wanted;
        wanted.older += count;
        let node = reader.node;
        let input = Input::Timeline {
            topic: reader.topic,
            timeline,
            wanted: Some(wanted.clone()),
        };
        self.push_input(node, input);
        self.settle();
    }

    pub fn close_timeline(&mut self, timeline: TimelineId) {
        let Reader { node, topic, .. } = self.readers[&timeline];
        let input = Input::Timeline {
            topic,
            timeline,
            wanted: None,
        };
        self.push_input(node, input);
        self.settle();
        self.readers.remove(&timeline);
    }

    pub fn timeline(&self, timeline: TimelineId) -> Option<&TimelineState> {
        self.readers.get(&timeline)?.state.as_ref()
    }

    /// Opens a timeline, or scrolls back in the one that the node has.
    pub(super) fn read_timeline(&mut self, node: NodeIndex, topic: usize, size: u32) {
        if !self.can_read(node, topic) {
            return;
        }
        match self.window_of(node, self.topic(topic)) {
            Some(id) => self.scroll_back(id, size),
            None => _ = self.open_timeline(node, topic, None, size),
        }
    }

    pub(super) fn can_read(&self, node: NodeIndex, topic: usize) -> bool {
        self.is_awake(node) && self.state(node, topic).is_some()
    }

    /// A running node's first timeline on all messages.
    pub(crate) fn window_of(&self, node: NodeIndex, topic: TopicId) -> Option<TimelineId> {
        let found = self.readers.iter().find(|(_, reader)| {
            (reader.node, reader.topic) == (node, topic)
                && self.is_current(node, reader.epoch)
                && matches!(
                    reader.screen.composer.wanted.scope,
                    Scope::Messages | Scope::MessagesWithValues
                )
        });
        found.map(|(id, _)| *id)
    }

    pub(crate) fn has_readers(&self) -> bool {
        !self.readers.is_empty()
    }

    /// As the node's application knows them.
    pub(super) fn authors_at(&self, node: NodeIndex, topic: usize) -> Authors {
        self.roster(node)
            .cloned()
            .map_or(Authors::Nodes(self.topics[topic].owner()), Authors::Members)
    }

    pub(super) fn on_timeline(&mut self, index: NodeIndex, id: TimelineId, state: TimelineState) {
        trace!(self, index, "-> {id:?} {:?}", state.verdict);
        let topic = self.readers[&id].topic;
        // Without a time, the whole topic is complete, and that claim has been checked.
        if let TimelineVerdict::Proven {
            range: Some(range),
            away,
            began: Some(began),
        } = &state.verdict
        {
            let began = self.nodes[index].clock.when(*began);
            let mut lacking = self.lacking(index, topic, &state, *range);
            if let Scope::Replies(thread) = self.readers[&id].screen.composer.wanted.scope {
                lacking.retain(|hash| self.checks.threads.get(hash) == Some(&thread));
            }
            lacking.extend(self.lacking_values(&self.readers[&id], &state, *range));
            if let Some(what) = self.refutes_range(index, topic, lacking, away, began) {
                self.fail(format!("n{index}: a timeline is proven, and {what}"));
            }
        }
        let reader = self.readers.get_mut(&id).expect("it was opened");
        if matches!(state.verdict, TimelineVerdict::Proven { .. }) {
            let scope = &reader.screen.composer.wanted.scope;
            if scope.has_messages() {
                self.reach.used(Feature::Timeline);
            }
            if matches!(scope, Scope::Replies(_)) {
                self.reach.used(Feature::Thread);
            }
            if scope.has_values() && !self.checks.values.is_empty() {
                self.reach.used(Feature::Values);
            }
        }
        reader.screen.is_stale = true;
        reader.state = Some(state);
    }

    /// The messages of a range that were ever written, and that the application cannot show.
    fn lacking(
        &self,
        index: NodeIndex,
        topic: TopicId,
        state: &TimelineState,
        range: MarkRange,
    ) -> BTreeSet<EntryHash> {
        let view = self.nodes[index].storage.view(topic);
        let is_fetched = |mark: &Mark| state.excerpts.iter().any(|held| held.contains_key(mark));
        let mut lacking = BTreeSet::new();
        for (hash, mark) in self.checks.messages(topic) {
            let is_stored = view.holds(&hash).expect("memory can be read");
            if range.contains(&mark) && !is_stored && !is_fetched(&mark) {
                lacking.insert(hash);
            }
        }
        lacking
    }

    fn refutes_range(
        &self,
        index: NodeIndex,
        topic: TopicId,
        lacking: BTreeSet<EntryHash>,
        away: &[Away],
        began: Time,
    ) -> Option<String> {
        let state = self.topic_state(index, topic)?;
        self.checks.refutes(&Claim {
            node: index,
            topic,
            upto: state.upto,
            lacking: Some(lacking),
            archives: self.archives_in(&state, away),
            about: About::Now { began },
            votes: self.votes_for(index, &state, away) + self.votes_on_windows(index, &state),
        })
    }

    /// A replay node refuses a cache, whose status then lists it as not connected. It still votes on a window (`POL-216`).
    fn votes_on_windows(&self, index: NodeIndex, state: &TopicState) -> usize {
        let counts_votes = matches!(state.rule, Rule::StrictMajority | Rule::Quorum { .. });
        if !counts_votes || self.nodes[index].spec.light.is_none() {
            return 0;
        }
        let voters = state.providers.iter().filter(|provider| {
            provider.trusted
                && provider.role == Role::Replay
                && !provider.connected
                && self.index_of(provider.node).is_some_and(|voter| {
                    self.is_awake(voter) && self.network.is_working(voter, index, self.now)
                })
        });
        voters.count()
    }

    /// Says which timeline is not proven, although its node has a complete archive to ask.
    pub(crate) fn unproven_timeline(&self, core: &Core) -> Option<String> {
        for (id, reader) in &self.readers {
            let is_of_core =
                reader.topic == self.topic(core.topic) && core.nodes.contains(&reader.node);
            if !is_of_core || !self.is_current(reader.node, reader.epoch) {
                continue;
            }
            let state = self.topic_state(reader.node, reader.topic)?;
            let archives = self.archives_in(&state, &[]);
            let is_complete = |(archive, _): &(NodeIndex, _)| {
                let state = self.topic_state(*archive, reader.topic);
                let synced = state.and_then(|state| state.synced);
                // A bucket confirms only the past.
                synced.is_some_and(|synced| synced.coverage.is_complete() && synced.as_of.is_none())
            };
            let verdict = reader.state.as_ref().map(|state| &state.verdict);
            if !archives.is_empty()
                && archives.iter().all(is_complete)
                && !matches!(verdict, Some(TimelineVerdict::Proven { .. }))
                && self.must_be_synced(reader.node, core.topic)
            {
                return Some(format!("{id:?} of n{} is {verdict:?}", reader.node));
            }
        }
        None
    }
}

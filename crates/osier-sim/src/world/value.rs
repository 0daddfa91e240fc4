//! Applications that set and read values, and the properties of what they see (`VAL-9`).

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use osier_core::{Entry, EntryHash, Kind, NodeId, SubjectId, TopicId, ValueDraft, Verified};
use osier_session::{
    Labelled, Lsn, Mark, MarkRange, Members, ReadMark, UnreadQuery, ValueQuery, ValueSet,
    is_message, saved_values,
};
use osier_sync::{
    Composition, Input, Overwrite, Scope, TimelineId, TimelineState, Unproven, Wanted,
    limit::CLOCK_CORRECTION_MAX,
};

use super::{World, task::Task, timeline::Reader, unread::UNREAD_LIMIT};
use crate::{
    check::value::{Authorship, ValueLog, WrongValue},
    disk::read_log,
    event::NodeIndex,
};

/// The subject of the values that are about no message.
const LIST: &str = "list";

#[derive(Debug)]
pub(crate) struct ValueWrite {
    topic: usize,
    subject: SubjectId,
    key: String,
    is_set: bool,
    /// The value that it must beat.
    seen: Option<Mark>,
}

impl World {
    /// Sets or clears a value of a message, or of the list.
    pub fn set_value(
        &mut self,
        (node, topic): (NodeIndex, usize),
        message: Option<Mark>,
        key: &str,
        text: Option<&str>,
    ) {
        let draft = ValueDraft {
            topic: self.topic(topic),
            subject: message.map_or(SubjectId::of_name(LIST), |mark| {
                SubjectId::of_message(mark.hash())
            }),
            message_author: message.map(|mark| mark.author()),
            key: key.to_owned(),
            bytes: text.map(|text| Bytes::copy_from_slice(text.as_bytes())),
        };
        if !self.is_awake(node) {
            return;
        }
        let subject = draft.subject;
        let items = draft
            .into_items(&self.nodes[node].secret)
            .expect("it is small");
        let overwrite = Overwrite::read(&*self.view(node, topic), subject, key, self.wall(node));
        let overwrite = Box::new(overwrite.expect("memory can be read"));
        let write = ValueWrite {
            topic,
            subject,
            key: key.to_owned(),
            is_set: text.is_some(),
            seen: self.latest_seen((node, topic), subject, key),
        };
        let command = self.command(node, topic, |command, topic| Input::SetValue {
            command,
            topic,
            items,
            overwrite,
        });
        self.begin_task(node, Some(command), Task::FinishValue(write));
    }

    /// The latest value for a key that a write must beat, of those on the node's disk and screens (`VAL-15`). Another
    /// person's can be dated too far ahead for that.
    fn latest_seen(
        &self,
        (node, topic): (NodeIndex, usize),
        subject: SubjectId,
        key: &str,
    ) -> Option<Mark> {
        let log = read_log(&*self.view(node, topic), Lsn::START);
        let mut seen: Vec<Labelled> = log.into_values().filter_map(Labelled::new).collect();
        let saved = saved_values(&*self.view(node, topic), subject);
        seen.extend(saved.expect("memory can be read"));
        for reader in self.readers.values() {
            if (reader.node, reader.topic) == (node, self.topic(topic))
                && self.is_current(node, reader.epoch)
            {
                let answers = reader.state.iter().flat_map(|state| &state.subjects);
                let sets = answers.filter_map(|answer| answer.sets.get(&subject));
                seen.extend(sets.flat_map(|set| set.slots.values().cloned()));
            }
        }
        let mut latest = ValueSet::default();
        for value in seen
            .into_iter()
            .filter(|value| value.label().subject == subject)
        {
            latest.merge(value);
        }
        let (me, people) = (self.node_id(node), self.authors_at(node, topic));
        let plausible_ms = self.wall(node).as_millis() + CLOCK_CORRECTION_MAX.as_millis();
        let with_key = latest.slots.values().filter(|value| value.has_key(key));
        let marks = with_key.map(|value| Mark::of(value.entry()));
        let rivals = marks.filter(|mark| {
            mark.author() != me
                && (people.are_one_member(mark.author(), me)
                    || mark.time().as_millis() <= plausible_ms)
        });
        rivals.max()
    }

    /// The node has acknowledged the write as the entry with this hash.
    pub(super) fn finish_value(&mut self, node: NodeIndex, write: ValueWrite, hash: EntryHash) {
        let written = self
            .checks
            .values
            .get(&hash)
            .map(|value| Mark::of(value.entry()));
        if written.is_some() && written <= write.seen {
            self.fail(format!(
                "n{node}: its value {written:?} loses to {:?}, which it had seen",
                write.seen
            ));
        }
        let (me, people) = (self.node_id(node), self.authors_at(node, write.topic));
        if !write.is_set && people.clears_by_retraction(me) {
            let wanted = Wanted {
                is_lookup: true,
                ..self.values_wanted(write.subject, Some(node), 100)
            };
            let view = self.open_reader(node, write.topic, wanted);
            self.retract_from_other_devices(node, write, view);
        }
    }

    pub(super) fn retract_from_other_devices(
        &mut self,
        node: NodeIndex,
        write: ValueWrite,
        view: TimelineId,
    ) {
        let shown = self.screen(view);
        if matches!(shown.unproven, Some(Unproven::Waiting(_))) {
            return self.await_view(node, Task::RetractFromOtherDevices(write, view));
        }
        self.close_timeline(view);
        for mark in shown.values.set_by_others(self.node_id(node), &write.key) {
            self.write_retraction(node, write.topic, mark.hash());
        }
    }

    /// Writes about one of the latest messages on any disk. A node can hear of a message outside Osier, so
    /// its value may arrive first.
    pub(super) fn set_any_value(&mut self, (node, topic): (NodeIndex, usize), choice: usize) {
        let holder = if choice.is_multiple_of(5) {
            choice / 5 % self.nodes_honest()
        } else {
            node
        };
        let mut log = read_log(&*self.view(holder, topic), Lsn::START);
        log.retain(|_, entry| is_message(entry));
        let message = log
            .values()
            .nth_back(choice / 7 % 4)
            .map(|entry| Mark::of(entry));
        let text = self.new_text(node, topic);
        if let Some(parent) = message.filter(|_| (choice / 17).is_multiple_of(4)) {
            return self.reply((node, topic), parent.hash(), &text);
        }
        self.set_value(
            (node, topic),
            message.filter(|_| !choice.is_multiple_of(3)),
            ["edit", "reaction/yes", "reaction/no"][choice / 11 % 3],
            (!(choice / 13).is_multiple_of(4)).then_some(&text),
        );
    }

    /// Opens a view on the newest values of the list.
    pub fn open_values(&mut self, node: NodeIndex, topic: usize, limit: u32) -> TimelineId {
        self.open_reader(node, topic, self.list_wanted(None, limit))
    }

    /// The same for only the person whose device `of` is.
    pub fn open_values_of(
        &mut self,
        node: NodeIndex,
        topic: usize,
        of: NodeIndex,
        limit: u32,
    ) -> TimelineId {
        self.open_reader(node, topic, self.list_wanted(Some(of), limit))
    }

    /// Every other view is on one person's values. Each comes with one on a thread.
    pub(super) fn open_any_values(&mut self, node: NodeIndex, topic: usize, limit: u32) {
        let number = usize::try_from(self.next_timeline).expect("few timelines");
        let of = number
            .is_multiple_of(2)
            .then(|| number / 2 % self.nodes_honest());
        self.open_reader(node, topic, self.list_wanted(of, limit));
        self.open_any_thread(node, topic, limit.clamp(1, 5));
    }

    pub(super) fn list_wanted(&self, of: Option<NodeIndex>, limit: u32) -> Wanted {
        self.values_wanted(SubjectId::of_name(LIST), of, limit)
    }

    fn values_wanted(&self, subject: SubjectId, of: Option<NodeIndex>, limit: u32) -> Wanted {
        let query = ValueQuery {
            subject,
            members: of.map(|of| vec![self.node_id(of)]),
            upto: None,
            limit,
        };
        Wanted::without_messages(Scope::Values(Arc::new(query)))
    }

    pub fn open_unread(&mut self, node: NodeIndex, topic: usize, since: ReadMark) -> TimelineId {
        let query = Arc::new(UnreadQuery {
            since,
            limit: UNREAD_LIMIT,
        });
        self.open_reader(node, topic, Wanted::without_messages(Scope::Unread(query)))
    }

    /// The values that were ever written about a proof's subjects, and that the application cannot reflect.
    pub(super) fn lacking_values(
        &self,
        reader: &Reader,
        state: &TimelineState,
        range: MarkRange,
    ) -> BTreeSet<EntryHash> {
        let mut subjects = BTreeSet::new();
        let mut authors = None;
        match &reader.screen.composer.wanted.scope {
            Scope::Values(query) => {
                subjects.insert(query.subject);
                authors = query.members.as_ref();
            }
            // A message that has just reached one archive gets its values from the others as they come.
            Scope::MessagesWithValues | Scope::Replies(_) => {
                for (hash, mark) in self.checks.messages(reader.topic) {
                    let mut excerpts = state.excerpts.iter();
                    if range.contains(&mark) && excerpts.all(|held| held.contains_key(&mark)) {
                        subjects.insert(SubjectId::of_message(hash));
                    }
                }
            }
            Scope::Messages | Scope::Unread(_) => {}
        }
        let view = self.nodes[reader.node].storage.view(reader.topic);
        let mut lacking = BTreeSet::new();
        for value in self.checks.values.values() {
            let subject = value.label().subject;
            let hash = value.entry().hash();
            let mut sets = state
                .subjects
                .iter()
                .filter_map(|held| held.sets.get(&subject));
            // An entry that a set leaves out may be the value, or its successor.
            let is_reflected = sets.any(|set| set.reflects(value) || set.older.is_some());
            let is_stored = view.holds(&hash).expect("memory can be read");
            let is_its =
                |named: &NodeId| state.authors.are_one_member(*named, value.entry().signer());
            let is_asked_for =
                subjects.contains(&subject) && authors.is_none_or(|named| named.iter().any(is_its));
            if is_asked_for && !is_reflected && !is_stored {
                lacking.insert(hash);
            }
        }
        lacking
    }

    /// How a proven screen's values differ from those of `sources`, the nodes on whose word it is proven.
    pub(super) fn wrong_values(
        &self,
        reader: &Reader,
        shown: &Composition,
        sources: &[NodeIndex],
    ) -> Vec<WrongValue> {
        let mut subjects = Vec::new();
        let mut named = None;
        match &reader.screen.composer.wanted.scope {
            Scope::Values(query) => {
                subjects.push((query.subject, &shown.values));
                named = query.members.as_ref();
            }
            Scope::MessagesWithValues | Scope::Replies(_) => {
                for message in shown
                    .messages
                    .iter()
                    .filter(|message| message.removed.is_none())
                {
                    subjects.push((SubjectId::of_message(message.hash()), &message.values));
                }
            }
            Scope::Messages | Scope::Unread(_) => return Vec::new(),
        }
        let authorship = self.authorship(reader.node, reader.topic);
        let is_asked_for = |entry: &Verified<Entry>| {
            let is_its = |device: &NodeId| authorship.are_one_person(*device, entry.signer());
            entry.header().kind() != Kind::VALUE
                || named.is_none_or(|named| named.iter().any(is_its))
        };
        let log_of = |node: &NodeIndex| {
            let log = read_log(&*self.nodes[*node].storage.view(reader.topic), Lsn::START);
            log.into_values().filter(is_asked_for)
        };
        let mut entries: Vec<Verified<Entry>> = sources.iter().flat_map(log_of).collect();
        let mut counted = entries.clone();
        counted.retain(|entry| !self.is_revoked_at_a_provider(reader, entry));
        let withheld = self.withheld_at(sources, reader.topic);
        let required = ValueLog::of(authorship, counted.iter()).with_withheld(withheld.clone());
        entries.extend(self.trusted_providers(reader).iter().flat_map(log_of));
        let is_subscribed = reader
            .state
            .as_ref()
            .is_some_and(|state| state.is_subscribed);
        let me = self.node_id(reader.node);
        entries.extend(log_of(&reader.node).filter(|entry| {
            !is_subscribed || entry.signer() == me || entry.header().kind() == Kind::RETRACTION
        }));
        let allowed = ValueLog::of(authorship, entries.iter()).with_withheld(withheld);
        let mut wrong = Vec::new();
        for (subject, values) in subjects {
            wrong.extend(required.refutes(&allowed, subject, values));
        }
        for message in &shown.messages {
            wrong.extend(required.refutes_counts(&allowed, message));
        }
        wrong
    }

    /// The entries whose text has never reached one of these nodes, as after it has lost the record of a retraction.
    fn withheld_at(&self, nodes: &[NodeIndex], topic: TopicId) -> BTreeSet<EntryHash> {
        let mut withheld = BTreeSet::new();
        for node in nodes {
            let view = self.nodes[*node].storage.view(topic);
            let missing = view.missing_text_after(Lsn::START, usize::MAX);
            withheld.extend(
                missing
                    .expect("memory can be read")
                    .into_iter()
                    .map(|(_, hash)| hash),
            );
        }
        withheld
    }

    /// As a node's disk has it.
    pub(super) fn authorship(&self, node: NodeIndex, topic: TopicId) -> Authorship<'_> {
        match self.checks.rosters.stored(node) {
            Some(log) => Authorship::Members(log, topic),
            None => Authorship::Nodes(self.topics[0].owner()),
        }
    }
}

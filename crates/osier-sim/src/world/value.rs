//! Applications that set and read values, and the properties of what they see (`VAL-9`).

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use osier_core::{Entry, EntryHash, Kind, SubjectId, TopicId, ValueDraft, Verified};
use osier_session::{Lsn, Mark, MarkRange, ReadMark, UnreadQuery, ValueQuery, is_message};
use osier_sync::{Composition, Overwrite, Scope, TimelineId, TimelineState, Wanted};

use super::{
    World,
    task::{Task, ValueWrite},
    timeline::Reader,
};
use crate::{
    check::{
        exemption::Exemption,
        value::{Authorship, ValueLog, WrongValue},
    },
    disk::read_log,
    event::NodeIndex,
};

/// The subject of the values that are about no message.
const LIST: &str = "list";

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
        let subject = draft.subject;
        let items = draft.into_items(&self.nodes[node].secret);
        let command = self.write(node, topic, Kind::VALUE, vec![items.expect("it is small")]);
        if command.is_some()
            && let Some(overwrite) =
                Overwrite::new(&self.authors_at(node, topic), self.node_id(node), key)
        {
            let write = ValueWrite {
                topic,
                subject,
                overwrite,
            };
            let task = if text.is_some() {
                Task::NoteValue(write)
            } else {
                Task::ReadOtherDevices(write)
            };
            self.begin_task(node, command, task);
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
        self.set_value(
            (node, topic),
            message.filter(|_| !choice.is_multiple_of(3)),
            ["edit", "reaction", "pin"][choice / 11 % 3],
            (!(choice / 13).is_multiple_of(4)).then_some(&text),
        );
    }

    /// Opens a view on the newest values of the list.
    pub fn open_values(&mut self, node: NodeIndex, topic: usize, limit: u32) -> TimelineId {
        let query = ValueQuery {
            subject: SubjectId::of_name(LIST),
            members: None,
            upto: None,
            limit,
        };
        let wanted = Wanted::without_messages(Scope::Values(Arc::new(query)));
        self.open_reader(node, topic, wanted)
    }

    pub fn open_unread(&mut self, node: NodeIndex, topic: usize, since: ReadMark) -> TimelineId {
        let query = Arc::new(UnreadQuery { since, limit: 1000 });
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
            Scope::MessagesWithValues => {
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
            let is_asked_for = subjects.contains(&subject)
                && authors.is_none_or(|authors| authors.contains(&value.entry().signer()));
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
        match &reader.screen.composer.wanted.scope {
            Scope::Values(query) => subjects.push((query.subject, &shown.values)),
            Scope::MessagesWithValues => {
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
        let log_of = |node: &NodeIndex| {
            read_log(&*self.nodes[*node].storage.view(reader.topic), Lsn::START).into_values()
        };
        let mut entries: Vec<Verified<Entry>> = sources.iter().flat_map(log_of).collect();
        let authorship = self.authorship(reader.node, reader.topic);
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
            let mut found = required.refutes(&allowed, subject, values);
            let counts_devices = values.has_more()
                && (required.count(subject)..=required.counted(subject).count() as u64)
                    .contains(&values.count);
            found.retain(|wrong| {
                !(matches!(wrong, WrongValue::Miscounts(..))
                    && counts_devices
                    && self.checks.excuses(Exemption::DevicesCounted))
            });
            wrong.extend(found);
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

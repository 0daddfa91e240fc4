//! One transaction's changes to the rules, and their enforcement.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::NodeId;
use osier_nostr::{
    EventId, EventKind, Letter, PublicKey,
    moderation::{Action, Category, Record, Subject, Verb},
};
use osier_store::{LogItems, TopicNo};
use redb::{ReadableTable, Table, WriteTransaction};

use super::table::{self, Decision, Key};
use crate::{
    db::EventDb, group::grouped, layout::key, query::cursor::Window, write::apply::EventWriter,
};

/// The result of this node's own actions.
#[derive(Debug, Clone, Default)]
pub struct Moderated {
    pub decisions: Vec<Decision>,
    /// How many visible events they removed.
    pub removed: u64,
    /// The topics that held those events.
    pub(super) topics: BTreeSet<TopicNo>,
}

pub(super) struct Update<'a> {
    writer: EventWriter<'a>,
    log: Table<'a, &'static Key, &'static [u8]>,
    offered: Table<'a, &'static Key, &'static [u8]>,
    /// Subjects whose rule may have changed.
    changed: BTreeSet<Subject>,
}

impl<'a> Update<'a> {
    pub(super) fn begin(
        db: &'a EventDb,
        txn: &'a WriteTransaction,
        items: &'a LogItems<'a>,
    ) -> Result<Self, redb::Error> {
        Ok(Self {
            writer: EventWriter::new(db, txn, items, None)?,
            log: txn.open_table(table::LOG)?,
            offered: txn.open_table(table::OFFERED)?,
            changed: BTreeSet::new(),
        })
    }

    /// Takes in a record from a topic.
    pub(super) fn receive(&mut self, decision: &Decision) -> Result<(), redb::Error> {
        if self.follows(decision.node)? {
            return self.adopt(decision);
        }
        let record = decision.record.to_json();
        self.offered
            .insert(&decision.offered_key(), record.as_bytes())?;
        Ok(())
    }

    /// Records an action of this node.
    pub(super) fn decide(
        &mut self,
        action: &Action,
        by: Option<PublicKey>,
        now_ms: u64,
    ) -> Result<Decision, redb::Error> {
        // It must override what the operator has seen, even if another node's clock is ahead.
        let last = self.writer.tables.history_of(action.subject())?.pop();
        let record = Record {
            action: action.clone(),
            time_ms: now_ms.max(last.map_or(0, |last| last.time_ms().saturating_add(1))),
            by,
        };
        let node = self.writer.db.moderation.node.get();
        let node = *node.expect("the node is identified before it moderates");
        let decision = Decision { node, record };
        self.adopt(&decision)?;
        if let Subject::Node(other) = action.subject() {
            self.review_node(other)?;
        }
        Ok(decision)
    }

    fn follows(&self, node: NodeId) -> Result<bool, redb::Error> {
        Ok(self.writer.db.moderation.node.get() == Some(&node)
            || self.writer.tables.rule(Subject::Node(node))?.is_some())
    }

    fn adopt(&mut self, decision: &Decision) -> Result<(), redb::Error> {
        let history = &mut self.writer.tables.history;
        let key = decision.history_key();
        if history.get(&key)?.is_none() {
            let Decision { record, .. } = decision;
            history.insert(&key, record.action.verb() as u8)?;
            self.log
                .insert(&decision.log_key(), record.to_json().as_bytes())?;
            self.changed.insert(record.action.subject());
        }
        Ok(())
    }

    /// Makes a node's past records count if it is followed, and withdraws them if not. They stay in
    /// the log either way.
    fn review_node(&mut self, node: NodeId) -> Result<(), redb::Error> {
        let mut logged = Vec::new();
        for row in self.log.iter()? {
            let (key, record) = row?;
            if key::part(key.value(), 8) == *node.as_bytes() {
                logged.push(Decision::decode(*node.as_bytes(), record.value())?);
            }
        }
        if self.follows(node)? {
            logged
                .iter()
                .try_for_each(|decision| self.adopt(decision))?;
            return self.adopt_offered(node);
        }
        for decision in logged {
            self.writer.tables.history.remove(&decision.history_key())?;
            self.changed.insert(decision.record.action.subject());
        }
        Ok(())
    }

    pub(super) fn adopt_offered(&mut self, node: NodeId) -> Result<(), redb::Error> {
        let [from, to] = table::bounds(node.as_bytes());
        let mut offered = Vec::new();
        for row in self.offered.range(&from..=&to)? {
            offered.push(Decision::decode(*node.as_bytes(), row?.1.value())?);
        }
        for decision in offered {
            self.offered.remove(&decision.offered_key())?;
            self.adopt(&decision)?;
        }
        Ok(())
    }

    /// Loads the lists, and asks for an erasure in case a crash interrupted one.
    pub(super) fn resume(&self) -> Result<(), redb::Error> {
        for row in self.writer.tables.history.iter()? {
            if row?.1.value() == Verb::Remove as u8 {
                self.writer
                    .db
                    .moderation
                    .stage(|staged| staged.has_removals = true);
                break;
            }
        }
        for category in [Category::Key, Category::Kind, Category::Address] {
            for Decision { record, .. } in self.writer.tables.rules(&self.log, category)? {
                self.stage(record.action.subject(), Some(record.action.verb()));
            }
        }
        Ok(())
    }

    fn stage(&self, subject: Subject, rule: Option<Verb>) {
        self.writer.db.moderation.stage(|staged| {
            staged.has_removals |= rule == Some(Verb::Remove);
            // Events are not listed, so the commonest action need not copy the lists.
            if subject.category() != Category::Event {
                Arc::make_mut(&mut staged.lists).set(subject, rule);
            }
        });
    }

    /// Updates the lists and takes removed events out of the index. It comes last, so that a
    /// removal which a later record of the same batch clears erases nothing.
    pub(super) fn enforce(mut self) -> Result<Moderated, redb::Error> {
        let mut candidates = BTreeSet::new();
        for subject in &self.changed {
            let rule = self.writer.tables.rule(*subject)?;
            self.stage(*subject, rule);
            if rule == Some(Verb::Remove) {
                self.collect_candidates(*subject, &mut candidates)?;
            }
        }
        let positions = candidates.iter().map(|id| self.writer.tables.positions(id));
        let positions: Vec<_> = positions.collect::<Result<_, _>>()?;
        let mut moderated = Moderated::default();
        for (id, on_disk) in candidates.iter().zip(&positions) {
            // Only its text would tell whether a gated event is by the removed key, or to it.
            let mut offloaded = self.writer.mark_offloaded(id)?;
            offloaded.retain(|copy| !copy.is_gated || self.changed.contains(&Subject::Event(*id)));
            moderated.removed += u64::from(on_disk.is_empty() && !offloaded.is_empty());
            moderated
                .topics
                .extend(offloaded.iter().map(|copy| copy.position().topic));
        }
        self.writer.remove_hidden(&candidates)?;
        for (id, positions) in candidates.iter().zip(positions) {
            if !positions.is_empty() && self.writer.tables.event_row(id)?.is_none() {
                moderated.removed += 1;
                moderated
                    .topics
                    .extend(positions.iter().map(|position| position.topic));
            }
        }
        Ok(moderated)
    }

    /// Collects the indexed events that removing a subject may hide.
    fn collect_candidates(
        &self,
        subject: Subject,
        found: &mut BTreeSet<EventId>,
    ) -> Result<(), redb::Error> {
        let letter = match subject {
            Subject::Event(id) => {
                found.insert(id);
                Letter::E
            }
            Subject::Key(pubkey) => {
                for facet in [key::author(&pubkey), key::involved(&pubkey)] {
                    self.writer.collect_ids(&facet, Window::ALL, None, found)?;
                }
                Letter::P
            }
            _ => return Ok(()),
        };
        let mentions = key::tag(letter, &subject.to_string());
        for kind in [EventKind::REPOST, EventKind::GENERIC_REPOST] {
            for facet in [mentions, grouped(mentions)] {
                self.writer
                    .collect_ids(&facet, Window::ALL, Some(kind), found)?;
            }
        }
        Ok(())
    }
}

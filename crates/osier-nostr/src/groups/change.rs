//! Turns one request's changes to a group into records (`GRP-1`).

use std::collections::BTreeMap;

use osier_core::NodeId;

use super::{
    branch::{self, Branch},
    group::Group,
    limit,
    record::{self, Slot},
};
use crate::{event::EventDraft, tag::Tag, time::Seconds};

pub(super) struct Change<'g> {
    id: &'g str,
    group: &'g Group,
    node: NodeId,
    now: Seconds,
    /// `None` if the change begins a branch.
    writable: Option<(&'g str, &'g Branch)>,
    slots: BTreeMap<Slot, Vec<Tag>>,
}

impl<'g> Change<'g> {
    pub(super) fn new(id: &'g str, group: &'g Group, node: NodeId, now: Seconds) -> Self {
        Self {
            id,
            group,
            node,
            now,
            writable: group.writable(node, now),
            slots: BTreeMap::new(),
        }
    }

    pub(super) fn set(&mut self, slot: Slot, value: Vec<Tag>) {
        self.slots.insert(slot, value);
    }

    pub(super) fn written_at(&self, slot: &Slot) -> Option<Seconds> {
        self.writable?.1.written_at(slot)
    }

    /// A time that beats the slot's version, so that changes within one second keep their order.
    pub(super) fn time_of(&self, slot: &Slot) -> Seconds {
        let last = self.written_at(slot);
        last.map_or(self.now, |last| self.now.max(last.after(1)))
    }

    /// Even a request that changes nothing leaves a trace in the branch. The removal of a key that
    /// only an unseen record has added then still counts.
    pub(super) fn into_records(mut self) -> Vec<EventDraft> {
        let mut changed = std::mem::take(&mut self.slots);
        let (name, slots) = if let Some((name, branch)) = self.writable {
            let is_in_time = self.time_of(&Slot::Base) <= self.now.after(limit::JOIN_LEAD_S);
            if changed.is_empty() && is_in_time {
                let base = branch.value(&Slot::Base).unwrap_or_default();
                changed.insert(Slot::Base, base.to_vec());
            }
            (name.to_owned(), changed)
        } else {
            let mut copy = self.group.copy();
            copy.append(&mut changed);
            let generation = self.group.next_generation();
            (branch::name(self.id, generation, self.node, self.now), copy)
        };
        let draft =
            |(slot, value)| record::draft(self.id, &name, &slot, self.time_of(&slot), value);
        slots.into_iter().map(draft).collect()
    }
}

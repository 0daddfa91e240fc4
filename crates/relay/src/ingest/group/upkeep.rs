//! What follows from a group's records, whichever node wrote them: new lists (`GRP-5`) and removed
//! events (`GRP-6`). Loading the records at the start queues all of it again, which covers a crash.

use std::{collections::BTreeSet, mem::take};

use osier_eventdb::EventDbError;
use osier_nostr::{
    Event, Prefix, Reason,
    nip::nip29::{self, Removal, kind},
};

use super::{GroupHost, on_index};

#[derive(Debug, Default)]
pub(super) struct Backlog {
    changed: BTreeSet<Box<str>>,
    removals: BTreeSet<Removal>,
    /// Groups changed through this node. It updates the others only once it has synced, or a new
    /// node would replace current lists with old ones.
    own: BTreeSet<Box<str>>,
}

impl GroupHost {
    pub(super) async fn upkeep(&mut self) {
        self.warn_of_foreign_keys();
        self.remove_events();
        self.backlog.changed.extend(self.groups.take_changed());
        for id in take(&mut self.backlog.changed) {
            let is_due =
                self.has_synced || self.backlog.own.contains(&id) || self.groups.is_deleted(&id);
            if !(is_due && self.refresh(&id).await) {
                self.backlog.changed.insert(id);
            }
        }
    }

    /// Does the work for a client's change before its `OK`. The next upkeep finishes what is left.
    pub(super) async fn follow_up(&mut self, id: &str) {
        self.backlog.own.insert(id.into());
        self.remove_events();
        self.refresh(id).await;
    }

    /// Tells the operator why groups are hidden and `finish` is withheld (`NOS-61`).
    fn warn_of_foreign_keys(&mut self) {
        let keys = self.groups.foreign_keys();
        for key in keys.difference(&self.foreign_keys) {
            tracing::warn!(
                "the store has groups of the relay key {key}, but this node's key is {}, so they \
                 are hidden and EOSE does not say finish; copy relay.key from the node that hosts \
                 them and restart, or give them up with `osier moderate remove key {key} --local`",
                self.groups.relay()
            );
        }
        self.foreign_keys = keys;
    }

    fn remove_events(&mut self) {
        let (index, now) = (&self.relay.index, self.relay.clock.now().wall);
        self.backlog.removals.extend(self.groups.take_removals());
        self.backlog.removals.retain(
            |Removal {
                 group,
                 moderator,
                 ids,
             }| {
                let reason = format!("deleted from group {group}");
                on_index(|| index.remove_events(ids, *moderator, &reason, now)).is_err()
            },
        );
    }

    /// Returns whether the group needs no more work.
    async fn refresh(&self, id: &str) -> bool {
        let is_done = if self.groups.is_deleted(id) {
            on_index(|| self.purge(id))
        } else {
            self.update_lists(id).await
        };
        // Not retried before the next change: the usual causes, such as a missing route, persist.
        is_done.unwrap_or_else(|reason| {
            tracing::warn!(group = id, reason = reason.text(), "cannot update a group");
            true
        })
    }

    async fn update_lists(&self, id: &str) -> Result<bool, Reason> {
        if self.relay.signer.key().is_err() {
            return Ok(true);
        }
        let (filter, now) = (self.groups.list_filter(id), self.relay.clock.now().wall);
        let stored: Vec<Event> = on_index(|| {
            self.relay
                .index
                .view()?
                .scan_as_relay(filter, now)
                .collect()
        })?;
        let update = self.groups.update_lists(id, &stored, now);
        match self.store(&update.drafts, None).await {
            Err(busy) if busy.prefix() == Some(Prefix::RateLimited) => Ok(false),
            stored => stored.map(|()| !update.is_partial),
        }
    }

    /// Removes some events of a deleted group, and returns whether those were the last.
    fn purge(&self, id: &str) -> Result<bool, EventDbError> {
        let (view, now) = (self.relay.index.view()?, self.relay.clock.now().wall);
        let stays = |it: &Event| self.groups.is_record(it) || it.kind() == kind::DELETE_GROUP;
        let ids = [self.groups.list_filter(id), nip29::timeline_filter(id)]
            .into_iter()
            .flat_map(move |filter| view.scan_as_relay(filter, now))
            .filter(|event| !event.as_ref().is_ok_and(stays))
            .take(PURGE_EVENTS)
            .map(|event| event.map(|it| it.id()))
            .collect::<Result<Vec<_>, _>>()?;
        if !ids.is_empty() {
            let reason = format!("group {id} was deleted");
            self.relay
                .index
                .remove_events(&ids, self.groups.relay(), &reason, now)?;
        }
        Ok(ids.len() < PURGE_EVENTS)
    }
}

/// Events of a deleted group removed per upkeep, so that other groups are not held up.
const PURGE_EVENTS: usize = 2_000;

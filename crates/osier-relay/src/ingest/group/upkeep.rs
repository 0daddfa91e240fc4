//! What follows from a group's records, whichever node wrote them: new lists (`GRP-5`) and removed
//! events (`GRP-6`). Loading the records at the start queues all of it again, which covers a crash.

use std::{collections::BTreeSet, mem::take, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures_util::FutureExt;
use osier_nostr::{
    Event, Prefix, Reason,
    groups::{self, ListUpdate, Removal},
};
use osier_nostr_db::EventDbError;
use tokio::time::sleep;

use super::{GroupHost, on_index};
use crate::relay::Relay;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    changed: BTreeSet<Box<str>>,
    removals: BTreeSet<Removal>,
    /// Subscriptions are checked one upkeep later, so that a removed member first gets the event
    /// that says so.
    had_changes: bool,
}

impl GroupHost {
    pub(super) async fn keep_up(self: Arc<Self>) {
        loop {
            // A panic must not stop later rounds.
            let _ = AssertUnwindSafe(self.upkeep()).catch_unwind().await;
            sleep(UPKEEP_INTERVAL).await;
        }
    }

    async fn upkeep(&self) {
        self.give_notice().await;
        self.report_foreign_keys();
        release_postponed(&self.relay);
        let backlog = &mut *self.backlog.lock().await;
        self.remove_events(backlog);
        let changed = self.groups.take_changed();
        if std::mem::replace(&mut backlog.had_changes, !changed.is_empty()) {
            self.relay.hub.refresh_clients();
        }
        backlog.changed.extend(changed);
        // A node that lacks records would replace current lists with old ones.
        let writes_lists = self.groups.decider() == Some(self.me()) && self.is_complete();
        for id in take(&mut backlog.changed) {
            let is_due = writes_lists || self.groups.is_deleted(&id);
            if !(is_due && self.refresh(&id).await) {
                backlog.changed.insert(id);
            }
        }
    }

    /// Does the work for a change before its `OK`. The next upkeep finishes what is left.
    pub(super) async fn follow_up(&self, id: &str, backlog: &mut Backlog) {
        self.remove_events(backlog);
        self.refresh(id).await;
    }

    /// Group events can be imported at another node, and outlive the records of a lost key (`GRP-214`).
    async fn give_notice(&self) {
        if let Some(notice) = self.groups.notice(self.relay.clock.now().wall)
            && self.is_complete()
            && (!self.groups.foreign_keys().is_empty() || self.has_other_nodes().await)
            && let Err(reason) = self.store(&[notice], None).await
        {
            tracing::debug!(reason = reason.text(), "cannot record that groups are on");
        }
    }

    async fn has_other_nodes(&self) -> bool {
        let Ok(topic) = self.records_topic() else {
            return false;
        };
        let state = topic.info().await.ok().and_then(|info| info.state);
        state.is_some_and(|state| !state.providers.is_empty())
    }

    /// Tells the operator why groups are hidden and `finish` is withheld (`NOS-61`).
    fn report_foreign_keys(&self) {
        let health = self.relay.osier.health("groups", "key");
        let Some(key) = self.groups.foreign_keys().pop_first() else {
            return health.succeed();
        };
        health.warn(format_args!(
            "the store has groups of the relay key {key}, but this node's key is {}, so they \
             are hidden and EOSE does not say finish; copy relay.key from the node that hosts \
             them and restart. Only if that key is lost, `osier moderate remove key {key} --local` erases \
             their rules for good; their messages stay hidden",
            self.groups.relay()
        ));
    }

    fn remove_events(&self, backlog: &mut Backlog) {
        let index = &self.relay.index;
        let now = self.relay.clock.now().wall;
        backlog.removals.extend(self.groups.take_removals());
        backlog.removals.retain(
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
        let update = self.list_update(id)?;
        match self.store(&update.drafts, None).await {
            Err(busy) if busy.prefix() == Some(Prefix::RateLimited) => Ok(false),
            stored => stored.map(|()| !update.is_partial),
        }
    }

    pub(super) fn list_update(&self, id: &str) -> Result<ListUpdate, Reason> {
        let filter = self.groups.list_filter(id);
        let now = self.relay.clock.now().wall;
        let index = &self.relay.index;
        let stored: Vec<Event> = on_index(|| index.view()?.scan_as_relay(filter, now).collect())?;
        Ok(self.groups.update_lists(id, &stored, now))
    }

    /// Removes some events of a deleted group, and returns whether those were the last.
    fn purge(&self, id: &str) -> Result<bool, EventDbError> {
        let view = self.relay.index.view()?;
        let now = self.relay.clock.now().wall;
        let stays = |event: &Event| self.groups.outlives_group(event);
        let ids = [self.groups.list_filter(id), groups::timeline_filter(id)]
            .into_iter()
            .flat_map(move |filter| view.scan_as_relay(filter, now))
            .filter(|event| !event.as_ref().is_ok_and(stays))
            .take(PURGE_EVENTS)
            .map(|event| event.map(|event| event.id()))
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

/// The live feed does so too, but holes can turn out to be dangling without a new entry (`GRP-8`).
fn release_postponed(relay: &Relay) {
    let held_back = relay.index.db().settings().gate.held_back();
    relay.hub.postponed.release(held_back, &relay.hub);
}

/// A node with groups off only holds events back, and reports the groups of other nodes (`GRP-213`).
pub(crate) async fn upkeep_while_off(relay: Arc<Relay>) {
    let health = relay.osier.health("groups", "off");
    let elsewhere = relay.index.db().settings().gate.hosted_elsewhere();
    loop {
        release_postponed(&relay);
        if elsewhere.is_known() {
            health.warn(
                "this relay has had groups on, and relay.groups is off here, so this node neither shows nor takes \
                 events with an h tag, and EOSE does not say finish; turn relay.groups on, with the relay.key \
                 of the relay's other nodes, and restart, or set listen_relay to \"off\"",
            );
        }
        sleep(UPKEEP_INTERVAL).await;
    }
}

/// Lists are dated in seconds, so they cannot be replaced more often.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Events of a deleted group removed per upkeep, so that other groups are not held up.
const PURGE_EVENTS: usize = 2_000;

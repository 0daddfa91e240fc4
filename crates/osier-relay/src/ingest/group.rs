//! Admits events to NIP-29 groups.
//!
//! Messages are checked here. Requests for changes go to the deciding node, which may take seconds,
//! so they wait in a *lane* of their connection. Its later events follow them there, to keep their
//! order, and other connections are not held up.

mod decide;
mod forward;
mod upkeep;

use std::{
    collections::{BTreeMap, VecDeque, btree_map::Entry},
    panic::AssertUnwindSafe,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use futures_util::FutureExt;
use osier::NodeId;
use osier_nostr::{
    ConnectionId, Event, EventDraft, Prefix, Published, Reason, Tag,
    groups::{self, Groups, kind},
};
use osier_nostr_db::EventDbError;
use parking_lot::Mutex;
use tokio::{
    sync::mpsc,
    task::{JoinSet, block_in_place},
};

pub(crate) use self::upkeep::upkeep_while_off;
use self::{forward::Forwarding, upkeep::Backlog};
use super::append::{Pending, PendingQueue};
use crate::{
    query::{scan::index_failure, topics::Completion},
    relay::Relay,
};

#[derive(Debug)]
pub(crate) struct GroupHost {
    relay: Arc<Relay>,
    groups: Groups,
    waiting: Arc<PendingQueue>,
    completion: Arc<Completion>,
    /// The events behind the one that each busy lane is working on. The ingest budget bounds them.
    lanes: Mutex<BTreeMap<ConnectionId, VecDeque<Pending>>>,
    forwarding: Forwarding,
    /// Shows where the routes send records.
    sample_record: OnceLock<Event>,
    /// Locked from a decision until it is stored, so that each sees those before it.
    backlog: tokio::sync::Mutex<Backlog>,
}

impl GroupHost {
    /// Diverts group events to the new host. Returns `None` if groups are off.
    pub(crate) fn new(relay: &Arc<Relay>, completion: Arc<Completion>) -> Option<Arc<Self>> {
        let groups = relay.index.db().settings().gate.groups()?.clone();
        if !completion.keeps_everything() {
            tracing::warn!(
                "groups lose members and settings when old entries are pruned; serve them from topics that keep everything"
            );
        }
        Some(Arc::new(Self {
            relay: Arc::clone(relay),
            groups,
            waiting: Arc::clone(relay.ingest.to_groups.get_or_init(Arc::default)),
            completion,
            lanes: Mutex::default(),
            forwarding: Forwarding::default(),
            sample_record: OnceLock::new(),
            backlog: tokio::sync::Mutex::default(),
        }))
    }

    /// `messages` come from the relay's other nodes.
    pub(crate) async fn run(self: Arc<Self>, mut messages: mpsc::Receiver<Bytes>) {
        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(&self).keep_up());
        tasks.spawn(Arc::clone(&self).watch_decider());
        loop {
            tokio::select! {
                batch = self.waiting.take() => {
                    for pending in batch {
                        self.dispatch(pending, &mut tasks).await;
                    }
                }
                Some(item) = messages.recv() => self.on_message(&item, &mut tasks).await,
                Some(_) = tasks.join_next() => {}
            }
        }
    }

    async fn dispatch(self: &Arc<Self>, pending: Pending, tasks: &mut JoinSet<()>) {
        let message = match self.lanes.lock().entry(pending.connection()) {
            Entry::Occupied(lane) => return lane.into_mut().push_back(pending),
            Entry::Vacant(lane) if groups::is_request(pending.event()) => {
                lane.insert(VecDeque::new());
                tasks.spawn(Arc::clone(self).run_lane(pending));
                return;
            }
            Entry::Vacant(_) => pending,
        };
        self.handle(message).await;
    }

    async fn run_lane(self: Arc<Self>, first: Pending) {
        let connection = first.connection();
        let mut next = Some(first);
        while let Some(pending) = next {
            self.handle(pending).await;
            // One lock covers both steps, so `dispatch` cannot add to a lane that is ending.
            let mut lanes = self.lanes.lock();
            next = lanes.get_mut(&connection).and_then(VecDeque::pop_front);
            if next.is_none() {
                lanes.remove(&connection);
            }
        }
    }

    async fn handle(&self, pending: Pending) {
        let work = async {
            let event = pending.event();
            if groups::is_request(event) {
                let outcome = self.request(event).await;
                return pending.answer(outcome.unwrap_or_else(Published::Refused));
            }
            // A message changes no state, so any node may accept it. It then takes the usual path.
            match self.decide(event) {
                Ok(_) => self.relay.ingest.queue_for(event).enqueue(pending),
                Err(reason) => pending.answer(Published::Refused(reason)),
            }
        };
        // A panic must not stop later events.
        let _ = AssertUnwindSafe(work).catch_unwind().await;
    }

    /// Has a request carried out, here or by the deciding node.
    async fn request(&self, event: &Event) -> Result<Published, Reason> {
        groups::check_size(event)?;
        match self.groups.decider() {
            Some(node) if node != self.me() => self.forward(event, node).await,
            // This node decides, or none does yet and this request claims the role.
            _ => self.carry_out(event).await,
        }
    }

    fn me(&self) -> NodeId {
        self.relay.osier.id()
    }

    pub(crate) fn decider(&self) -> Option<NodeId> {
        self.groups.decider()
    }

    /// Makes this node the deciding one.
    pub(crate) async fn take_over(&self) -> Result<(), Reason> {
        self.records_topic()?;
        let _deciding = self.backlog.lock().await;
        // It might lack the latest claim, and it could decide nothing anyway.
        let sentence = "this node is not complete, so it may lack changes to groups; `osier status` shows what it is waiting for; if that is gone for good, run `osier topic declare-complete`";
        if !self.is_complete() {
            return Err(Reason::new(Prefix::Error, sentence));
        }
        if self.groups.decider() == Some(self.me()) {
            return Ok(());
        }
        let claim = self
            .groups
            .take_over(self.me(), self.relay.clock.now().wall);
        self.store(&[claim], None).await
    }

    /// Deletes a group with the relay's key. Returns false if it is deleted already.
    pub(crate) async fn remove(&self, id: &str) -> Result<bool, Reason> {
        if self.groups.is_deleted(id) {
            return Ok(false);
        }
        let request = EventDraft {
            created_at: self.relay.clock.now().wall,
            kind: kind::DELETE_GROUP,
            tags: Tag::new(["h", id]).into_iter().collect(),
            content: String::new(),
        };
        match self
            .request(&request.sign(self.relay.signer.key()?))
            .await?
        {
            Published::Refused(reason) => Err(reason),
            _ => Ok(true),
        }
    }
}

fn on_index<T>(work: impl FnOnce() -> Result<T, EventDbError>) -> Result<T, Reason> {
    block_in_place(work).map_err(|error| index_failure(&error))
}

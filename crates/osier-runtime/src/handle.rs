//! The handle to a running node.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use osier_core::{
    Checkpoint, DropReason, EntryHash, Kind, NodeId, RecordHash, Role, RunSnapshot, Signed, Ticket,
    TopicId, WriteKey,
};
use osier_roster::{Log, Server};
use osier_session::{BucketMarker, ChainListing, ChainPage, Demand, HostRequest, StorePoint, View};
use osier_status::{CompletionDetail, PassedOn, TopicState};
use osier_store::{Store, TopicRecord};
use osier_sync::{
    BucketStatement, CommandId, Input, Overwrite, Rank, Reply, RosterCommand, Rule, Wanted,
};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};

use crate::{
    config::NodeConfig,
    driver_event::{Command, Responder},
    ephemeral::EphemeralStream,
    error::NodeError,
    metric::{NodeMetrics, SharedCounters},
    net::{BucketSource, HostAsk, OwnAddresses, RelayUse},
    shutdown::StopReason,
    start,
    timeline::TimelineFeed,
    topic,
    watch::EventStream,
};

/// A shared handle to a running node, which stops when the last clone is dropped. Call
/// [`Node::shutdown`] to wait for a clean stop.
///
/// Every call is cancel-safe: a queued write completes even if its caller is gone.
#[derive(Debug, Clone)]
pub struct Node {
    inner: Arc<Inner>,
}

#[derive(Debug)]
pub(crate) struct Inner {
    pub(crate) id: NodeId,
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) next_command: AtomicU64,
    pub(crate) counters: SharedCounters,
    pub(crate) stop_reason: StopReason,
    pub(crate) rosters: watch::Sender<Rosters>,
    /// `None` once the library has taken it.
    pub(crate) hosting: Mutex<Option<mpsc::Receiver<HostAsk>>>,
    pub(crate) buckets: Option<Arc<dyn BucketSource>>,
    /// None once the node has been shut down.
    pub(crate) resources: Mutex<Option<Resources>>,
}

/// The roster of each closed space, as applications may see it.
pub type Rosters = BTreeMap<TopicId, Arc<Log>>;

/// Resources that `shutdown` must release even while clones of the handle exist.
#[derive(Debug)]
pub(crate) struct Resources {
    pub(crate) own: OwnAddresses,
    pub(crate) store: Store,
}

/// What an upload says of a topic.
#[derive(Debug)]
pub struct BucketSnapshot {
    /// Where the log ended.
    pub point: StorePoint,
    pub marker: BucketMarker,
    /// The marker includes all of it.
    pub checkpoint: Signed<Checkpoint>,
    /// `None` if the checkpoint lists them all.
    pub runs: Option<RunSnapshot>,
}

impl Node {
    /// Binds the socket and opens every topic in the store. Use a multi-threaded runtime, or
    /// signature checks and disk reads will block other tasks.
    pub async fn start(config: NodeConfig, store: Store) -> Result<Self, NodeError> {
        Self::launch(config, store, None).await
    }

    /// Like [`Node::start`], for a node that can sync from buckets.
    pub async fn start_with_buckets(
        config: NodeConfig,
        store: Store,
        buckets: Arc<dyn BucketSource>,
    ) -> Result<Self, NodeError> {
        Self::launch(config, store, Some(buckets)).await
    }

    async fn launch(
        config: NodeConfig,
        store: Store,
        buckets: Option<Arc<dyn BucketSource>>,
    ) -> Result<Self, NodeError> {
        let (inner, start_accepting) = start::start(config, store, buckets).await?;
        let node = Self {
            inner: Arc::new(inner),
        };
        let buckets = node.inner.buckets.clone();
        let loading =
            node.with_store(move |store, me| topic::load_all(store, me, buckets.as_deref()));
        let setups = loading.await?;
        let with_relays = node
            .with_store(|store, _| topic::with_relays(store))
            .await?;
        // All relays come first, because one topic's relay may be the way to another's members.
        for setup in &setups {
            let is_asked_for = with_relays.contains(&setup.ticket.topic());
            node.adopt_relays(&setup.ticket, is_asked_for).await;
        }
        for setup in setups {
            node.apply(Input::Open(Box::new(setup))).await?;
        }
        let _ = start_accepting.send(());
        Ok(node)
    }

    /// Contacts the iroh relays that a ticket names, if this node's settings or `is_asked_for` allow that.
    pub async fn adopt_relays(&self, ticket: &Ticket, is_asked_for: bool) {
        let adopting = self.inner.resources.lock().as_ref().map(|resources| {
            let ticket = ticket.clone();
            resources.own.adopt_relays(ticket, is_asked_for)
        });
        if let Some(adopting) = adopting {
            adopting.await;
        }
    }

    pub fn id(&self) -> NodeId {
        self.inner.id
    }

    /// The node's `ip:port` addresses and relay URLs, best first. Empty after shutdown.
    pub fn addresses(&self) -> Vec<String> {
        let resources = self.inner.resources.lock();
        let texts = resources.as_ref().map(|resources| resources.own.texts());
        texts.unwrap_or_default()
    }

    /// Empty after shutdown.
    pub fn relay_use(&self) -> RelayUse {
        let resources = self.inner.resources.lock();
        let relays = resources
            .as_ref()
            .map(|resources| resources.own.relay_use());
        relays.unwrap_or_default()
    }

    /// The bound address, whose IP may be unspecified. `None` after shutdown.
    pub fn listens_on(&self) -> Option<SocketAddr> {
        self.inner
            .resources
            .lock()
            .as_ref()
            .and_then(|resources| resources.own.socket())
    }

    /// A clone of the store keeps its file open after [`Node::shutdown`].
    pub fn store(&self) -> Result<Store, NodeError> {
        let resources = self.inner.resources.lock();
        let store = resources.as_ref().map(|resources| resources.store.clone());
        store.ok_or(NodeError::Stopped)
    }

    pub fn metrics(&self) -> NodeMetrics {
        self.inner.counters.read()
    }

    /// Saves a [`crate::topic_record`] and opens the topic, unless it is already open.
    pub async fn open(&self, record: TopicRecord) -> Result<(), NodeError> {
        let buckets = self.inner.buckets.clone();
        let uses_relays = topic::uses_relays(&record);
        let setup =
            self.with_store(move |store, me| topic::save(store, me, buckets.as_deref(), &record));
        let setup = setup.await?;
        self.adopt_relays(&setup.ticket, uses_relays).await;
        self.apply(Input::Open(Box::new(setup))).await
    }

    /// Closes a topic until the next start and ends its streams. Its data stays in the store.
    pub async fn close(&self, topic: TopicId) -> Result<(), NodeError> {
        self.call(|reply| Command::Close(topic, reply)).await
    }

    /// Signs one entry per list of items, and returns their hashes once they are durable. Entries
    /// that fail are not stored.
    pub async fn publish(
        &self,
        topic: TopicId,
        kind: Kind,
        entries: Vec<Vec<Bytes>>,
    ) -> Result<Vec<EntryHash>, NodeError> {
        self.publish_with(topic, kind, entries, None).await
    }

    /// Like [`Node::publish`], and stores `key` in the same transaction.
    pub async fn publish_with(
        &self,
        topic: TopicId,
        kind: Kind,
        entries: Vec<Vec<Bytes>>,
        key: Option<WriteKey>,
    ) -> Result<Vec<EntryHash>, NodeError> {
        let publish = |command| Input::Publish {
            key,
            command,
            topic,
            kind,
            entries,
        };
        self.write(publish).await
    }

    /// Like [`Node::publish`], for the items of one value.
    pub async fn set_value(
        &self,
        topic: TopicId,
        items: Vec<Bytes>,
        overwrite: Overwrite,
    ) -> Result<Vec<EntryHash>, NodeError> {
        let set = |command| Input::SetValue {
            command,
            topic,
            items,
            overwrite: Box::new(overwrite),
        };
        self.write(set).await
    }

    async fn write(
        &self,
        input: impl FnOnce(CommandId) -> Input,
    ) -> Result<Vec<EntryHash>, NodeError> {
        match self.request(input).await? {
            Reply::Published(hashes) => Ok(hashes),
            Reply::Done | Reply::PassedOn(_) | Reply::Recorded(_) | Reply::Listed(_) => {
                Ok(Vec::new())
            }
        }
    }

    /// Sends an ephemeral item to the topic's current listeners, best effort and without storing
    /// it.
    pub async fn pass_on(
        &self,
        topic: TopicId,
        kind: Kind,
        item: Bytes,
    ) -> Result<PassedOn, NodeError> {
        let pass_on = |command| Input::PassOn {
            command,
            topic,
            kind,
            item,
        };
        match self.request(pass_on).await? {
            Reply::PassedOn(passed) => {
                if passed == PassedOn::Sent {
                    self.inner.counters.ephemeral_sent.one();
                }
                Ok(passed)
            }
            Reply::Done | Reply::Published(_) | Reply::Recorded(_) | Reply::Listed(_) => {
                Ok(PassedOn::Alone)
            }
        }
    }

    /// Subscribes to other nodes' ephemeral items. The caller must validate them.
    pub async fn ephemeral(&self, topic: TopicId) -> Result<EphemeralStream, NodeError> {
        self.call(|reply| Command::Listen(topic, reply)).await
    }

    /// Updates the local trust list; `None` distrusts the node. Durable on return.
    pub async fn trust(
        &self,
        topic: TopicId,
        node: NodeId,
        entry: Option<(Rank, Role)>,
    ) -> Result<(), NodeError> {
        let trust = |command| Input::Trust {
            command,
            topic,
            node,
            entry,
        };
        self.request(trust).await.map(|_| ())
    }

    /// Declares the local history complete, for when every node that held more is permanently gone.
    /// Fails if this node keeps only recent history. Durable on return.
    pub async fn declare_complete(&self, topic: TopicId) -> Result<(), NodeError> {
        let declare = |command| Input::DeclareComplete { command, topic };
        self.request(declare).await.map(|_| ())
    }

    /// Stops telling the members of this node's declaration. Durable on return.
    pub async fn dismiss_loss(&self, topic: TopicId) -> Result<(), NodeError> {
        let dismiss = |command| Input::DismissLoss { command, topic };
        self.request(dismiss).await.map(|_| ())
    }

    /// Declares that this node's bucket and its members have all that is left of the history. Fails
    /// unless this is the only archive, and has read its bucket. Durable on return.
    pub async fn declare_restored(&self, topic: TopicId) -> Result<(), NodeError> {
        let declare = |command| Input::DeclareRestored { command, topic };
        self.request(declare).await.map(|_| ())
    }

    /// Lets a node that is recovering lost entries write, although that may fork its chain.
    pub async fn allow_writes(&self, topic: TopicId) -> Result<(), NodeError> {
        let allow = |command| Input::AllowWrites { command, topic };
        self.request(allow).await.map(|_| ())
    }

    /// Reports that this node's bucket at `url` has entries or text that the store lacks.
    pub async fn bucket_ahead(&self, topic: TopicId, url: String) -> Result<(), NodeError> {
        self.apply(Input::BucketAhead { topic, url }).await
    }

    /// Reports that an upload has set entries aside, so that the node offers them.
    pub async fn note_set_aside(&self, topic: TopicId) -> Result<(), NodeError> {
        self.apply(Input::SetAside { topic }).await
    }

    /// Reports that a store check found possible data loss. The node stops claiming the full
    /// history until another archive confirms it.
    pub async fn loss_found(&self, topic: TopicId) -> Result<(), NodeError> {
        self.apply(Input::LossFound { topic }).await
    }

    /// Reports whether some offloaded entries are in no bucket any more.
    pub async fn set_unreadable(
        &self,
        topic: TopicId,
        is_unreadable: bool,
    ) -> Result<(), NodeError> {
        let input = Input::Unreadable {
            topic,
            is_unreadable,
        };
        self.apply(input).await
    }

    /// Asks the archives again for the items that this node has dropped for `reason`, by mistake.
    pub async fn want_text(&self, topic: TopicId, reason: DropReason) -> Result<(), NodeError> {
        let want = move |store: &Store, _| {
            let wanted = store.want_text(topic, reason);
            wanted.map_err(topic::failed("listing dropped text"))
        };
        let missing = self.with_store(want).await?;
        if missing.items == 0 {
            return Ok(());
        }
        self.apply(Input::TextLost { topic, missing }).await
    }

    /// Tells a light node what the application reads. Returns once that is cached, or out of reach.
    pub async fn raise_demand(&self, topic: TopicId, demand: Demand) -> Result<(), NodeError> {
        let raise = |command| Input::Demand {
            command,
            topic,
            demand,
        };
        self.request(raise).await.map(|_| ())
    }

    /// Has a light node's archive list a page of a chain. `None` if no complete one can.
    pub async fn list_chain(
        &self,
        topic: TopicId,
        page: ChainPage,
    ) -> Result<Option<ChainListing>, NodeError> {
        match self
            .request(|command| Input::ListChain {
                command,
                topic,
                page,
            })
            .await?
        {
            Reply::Listed(listing) => Ok(listing),
            _ => Ok(None),
        }
    }

    /// Changes the roster of a closed space. Returns the record once [`Node::rosters`] has it.
    pub async fn change_roster(
        &self,
        space: TopicId,
        what: RosterCommand,
    ) -> Result<RecordHash, NodeError> {
        let what = Box::new(what);
        match self
            .request(|command| Input::Roster {
                command,
                space,
                what,
            })
            .await?
        {
            Reply::Recorded(record) => Ok(record),
            Reply::Done | Reply::Listed(_) | Reply::PassedOn(_) | Reply::Published(_) => {
                Err(NodeError::Failed)
            }
        }
    }

    /// The engine guards every topic by these rosters already, or by later ones.
    pub fn rosters(&self) -> watch::Receiver<Rosters> {
        self.inner.rosters.subscribe()
    }

    /// For a space that was left. One that is only closed keeps its roster here.
    pub fn forget_roster(&self, space: TopicId) {
        self.inner
            .rosters
            .send_if_modified(|rosters| rosters.remove(&space).is_some());
    }

    /// Whether `peer` responds now. A topic's state shows a crashed peer as connected for some seconds.
    pub async fn is_alive(&self, peer: NodeId) -> bool {
        self.call(|reply| Command::Probe(peer, reply))
            .await
            .unwrap_or(false)
    }

    /// The nodes with an open connection, for whichever topic.
    pub async fn connected_peers(&self) -> Result<Vec<NodeId>, NodeError> {
        self.call(Command::ConnectedPeers).await
    }

    /// Asks a server to keep a closed space.
    pub async fn ask_to_host(&self, server: Server, request: HostRequest) -> Result<(), NodeError> {
        self.call(|reply| Command::AskToHost(server, request, reply))
            .await
    }

    /// The requests of other nodes that this one keep a space. Only the first call gets them.
    pub fn take_host_asks(&self) -> Option<mpsc::Receiver<HostAsk>> {
        self.inner.hosting.lock().take()
    }

    /// Applies and saves a topic's completion rule.
    pub async fn set_rule(&self, topic: TopicId, rule: Rule) -> Result<(), NodeError> {
        // The engine ignores a rule for an unknown topic, but the caller should get an error.
        self.call(|reply| Command::State(topic, reply)).await?;
        self.apply(Input::SetRule { topic, rule }).await?;
        self.with_store(move |store, _| topic::keep_rule(store, topic, rule))
            .await
    }

    /// Returns `None` if the topic is not open or the node has stopped.
    pub async fn state(&self, topic: TopicId) -> Option<TopicState> {
        Some(self.state_in_detail(topic).await?.0)
    }

    /// Like [`Node::state`], with the evidence behind it.
    pub async fn state_in_detail(&self, topic: TopicId) -> Option<(TopicState, CompletionDetail)> {
        self.call(|reply| Command::State(topic, reply)).await.ok()
    }

    /// Describes the topic as it is now, for a bucket.
    pub async fn bucket_snapshot(&self, topic: TopicId) -> Result<BucketSnapshot, NodeError> {
        let BucketStatement {
            completeness,
            time,
            checkpoint,
            runs,
        } = self.call(|reply| Command::Checkpoint(topic, reply)).await?;
        let (marker, view) = self
            .with_store(move |store, _| topic::bucket_marker(store, topic, completeness, time))
            .await?;
        Ok(BucketSnapshot {
            point: view.point(),
            marker,
            checkpoint,
            runs,
        })
    }

    /// The open topics, sorted.
    pub async fn topics(&self) -> Result<Vec<TopicId>, NodeError> {
        self.call(Command::Topics).await
    }

    /// Subscribes to a topic's events, starting with its current state.
    pub async fn events(&self, topic: TopicId) -> Result<EventStream, NodeError> {
        self.call(|reply| Command::Watch(topic, reply)).await
    }

    /// Has the engine prove a range of messages, before the rest of the topic if need be.
    pub async fn timeline(
        &self,
        topic: TopicId,
        wanted: Wanted,
    ) -> Result<TimelineFeed, NodeError> {
        self.call(|reply| Command::Timeline(topic, wanted, reply))
            .await
    }

    /// Ends sessions, finishes pending writes, and closes the socket and the store, which can then
    /// be reopened. Idempotent. Unresponsive peers delay it by a few seconds at most.
    pub async fn shutdown(&self) {
        let _ = self.inner.commands.send(Command::Stop).await;
        self.inner.commands.closed().await;
        let resources = self.inner.resources.lock().take();
        if let Some(Resources { own, store }) = resources {
            drop(store);
            own.release().await;
        }
    }

    /// Waits for the node to stop, and returns the error if it failed. Long-running callers should
    /// watch this: a failed node must be restarted with a reopened store.
    pub async fn ended(&self) -> Option<NodeError> {
        self.inner.commands.closed().await;
        self.inner.stop_reason.get().cloned()
    }

    fn stopped(&self) -> NodeError {
        let stop_reason = self.inner.stop_reason.get().cloned();
        stop_reason.unwrap_or(NodeError::Stopped)
    }

    pub(crate) async fn apply(&self, input: Input) -> Result<(), NodeError> {
        self.call(|reply| Command::Apply(input, reply)).await
    }

    async fn request(&self, input: impl FnOnce(CommandId) -> Input) -> Result<Reply, NodeError> {
        let id = CommandId(self.inner.next_command.fetch_add(1, Ordering::Relaxed));
        self.call(|reply| Command::Request(id, input(id), reply))
            .await
    }

    async fn call<T>(&self, command: impl FnOnce(Responder<T>) -> Command) -> Result<T, NodeError> {
        let (reply, response) = oneshot::channel();
        let sent = self.inner.commands.send(command(reply)).await;
        sent.map_err(|_| self.stopped())?;
        response.await.map_err(|_| self.stopped())?
    }

    async fn with_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store, NodeId) -> Result<T, NodeError> + Send + 'static,
    ) -> Result<T, NodeError> {
        let store = self.store()?;
        let me = self.id();
        let done = osier_task::spawn_blocking(move || work(&store, me)).await;
        done.map_err(|_| NodeError::Stopped)?
    }
}

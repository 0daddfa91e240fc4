//! One topic of a node: write, read, follow.

mod completion;

use std::{cmp::Reverse, net::SocketAddr, sync::Arc};

use bytes::Bytes;
use osier_core::{
    Coverage, EntryHash, Kind, NodeId, Role, StateHash, Ticket, TicketKind, TopicId, Writing,
    limit::TICKET_ADDRESSES_MAX,
};
use osier_policy::Rule;
use osier_runtime::{EphemeralStream, EventStream, Health, Node};
use osier_session::{Demand, Lsn, View};
use osier_status::{CompletionDetail, PassedOn, TopicState};
use osier_store::TopicRecord;

pub use self::completion::Trusted;
use crate::{
    error::{Error, Result},
    node::{Inner, Osier},
    page::{self, LogReader, Order, Page, blocking},
    position::Position,
    record,
    stream::{Delivered, Gaps, Reported, Retractions, Watch},
};

/// A topic that this node has joined. The handle is cheap to clone.
///
/// Write with [`Topic::publish`]. Read with [`Topic::watch`], which goes on as entries arrive, or with
/// [`Topic::page`]. Invite others with [`Topic::ticket`].
#[derive(Debug, Clone)]
pub struct Topic {
    pub(crate) inner: Arc<Inner>,
    pub(crate) ticket: Ticket,
    id: TopicId,
    role: Role,
    rule: Rule,
}

/// A snapshot of a topic.
#[derive(Debug, Clone)]
pub struct TopicInfo {
    /// The topic's id.
    pub id: TopicId,
    /// The display name, which need not be unique.
    pub name: String,
    /// The node that created the topic.
    pub owner: NodeId,
    /// Whether this node owns it.
    pub owned: bool,
    /// Who may write in it.
    pub writing: Writing,
    /// Whether this node may write, according to the grants it has seen.
    pub may_write: bool,
    /// This node's role in it.
    pub role: Role,
    /// When its history counts as complete.
    pub rule: Rule,
    /// Entries held.
    pub entries: u64,
    /// Authors known.
    pub authors: u64,
    /// Entries that are referenced but not held.
    pub holes: u64,
    /// Hash over all tips.
    pub state_hash: StateHash,
    /// How far back this node itself holds history.
    pub coverage: Coverage,
    /// The end of the log.
    pub end: Position,
    /// How many entries this node itself has written.
    pub own_seq: u64,
    /// The sync state. `None` while offline.
    pub state: Option<TopicState>,
}

impl Topic {
    pub(crate) fn new(inner: &Arc<Inner>, record: &TopicRecord) -> Result<Self> {
        let (ticket, rule) = record::decode(record)?;
        Ok(Self {
            inner: Arc::clone(inner),
            id: ticket.topic(),
            ticket,
            role: record.role,
            rule,
        })
    }

    pub(crate) fn osier(&self) -> Osier {
        Osier {
            inner: Arc::clone(&self.inner),
        }
    }

    /// Runs `read` on a snapshot of the topic, on a blocking thread.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn View) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let store = self.inner.store()?;
        let id = self.id;
        blocking(move || read(&*page::view(&store, id)?)).await
    }

    /// The topic's id.
    pub fn id(&self) -> TopicId {
        self.id
    }

    /// The display name, which need not be unique.
    pub fn name(&self) -> &str {
        self.ticket.name()
    }

    /// The node that created the topic.
    pub fn owner(&self) -> NodeId {
        self.ticket.owner()
    }

    /// This node's role in the topic when the handle was obtained.
    pub fn role(&self) -> Role {
        self.role
    }

    /// A ticket that lets its holder join and read. It lists this node, the known archives and
    /// their buckets, so it also works while this node is away.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn ticket(&self) -> Result<Ticket> {
        let mut bare = self.ticket.clone().without_addresses();
        if let Some(kind) = self.kind()? {
            bare = bare.with_kind(kind);
        }
        let me = self.inner.id();
        let bare = self.with_buckets(bare)?;
        let own = self.inner.running().map(Node::addresses);
        let own = own.unwrap_or_default().into_iter();
        let mut known: Vec<(NodeId, String)> = own.map(|address| (me, address)).collect();
        known.extend(self.archives()?);
        known.extend(
            self.listed_archives()?
                .into_iter()
                .filter(|(node, _)| *node != me),
        );
        let given = self.ticket.bootstrap().filter(|(node, _)| *node != me);
        known.extend(given.map(|(node, address)| (node, address.to_owned())));
        Ok(with_addresses(bare, &known))
    }

    /// Only the owner can conclude from a missing manifest that this is not a space.
    fn kind(&self) -> Result<Option<TicketKind>> {
        if self.access_list()?.manifest().is_some() {
            return Ok(Some(TicketKind::Space));
        }
        let is_owner = self.ticket.owner() == self.inner.id();
        Ok(self.ticket.kind().or(is_owner.then_some(TicketKind::Topic)))
    }

    /// Addresses of the other archives, most recently reached first.
    fn archives(&self) -> Result<Vec<(NodeId, String)>> {
        let trust = self.read_trust()?;
        let is_archive = |node: NodeId| {
            let standing = trust.trusted(node);
            standing.is_some_and(|standing| standing.role == Role::Archive)
        };
        let mut peers = self.inner.store()?.known_peers(self.id)?;
        peers.retain(|peer| is_archive(peer.node));
        peers.sort_by_key(|peer| Reverse(peer.reached));
        let mut addresses = Vec::new();
        for mut peer in peers {
            // A browser can use only a relay, and a ticket may have room for only one address.
            peer.addresses
                .sort_by_key(|address| address.parse::<SocketAddr>().is_ok());
            addresses.extend(
                peer.addresses
                    .into_iter()
                    .map(|address| (peer.node, address)),
            );
        }
        Ok(addresses)
    }

    /// Takes a snapshot of the topic.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn info(&self) -> Result<TopicInfo> {
        Ok(self.info_with_completion().await?.0)
    }

    /// Whether some entries are in a bucket, and not on this node's disk.
    ///
    /// # Errors
    /// If the store cannot be read.
    #[doc(hidden)]
    pub async fn has_offloaded(&self) -> Result<bool> {
        self.read(|view| view.has_offloaded().map_err(Error::read))
            .await
    }

    /// How far the history is proven, and what would complete it. `None` while offline.
    pub async fn completion(&self) -> Option<CompletionDetail> {
        let (_, completion) = self.inner.running()?.state_in_detail(self.id).await?;
        Some(completion)
    }

    /// [`Topic::info`] and [`Topic::completion`] of the same moment.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn info_with_completion(&self) -> Result<(TopicInfo, Option<CompletionDetail>)> {
        let (mut state, completion) = match self.inner.running() {
            Some(node) => node.state_in_detail(self.id).await.unzip(),
            None => (None, None),
        };
        let store = self.inner.store()?;
        let id = self.id;
        let me = self.inner.id();
        let (summary, point, holes, own_seq) = blocking(move || {
            let view = page::view(&store, id)?;
            let own_seq = page::last_of(&*view, me)?.map_or(0, |(seq, _)| seq.get());
            // The links of a cache lead below its floor.
            let is_partial_cache = !view.summary().coverage.is_complete() && store.is_cache(id)?;
            let holes = if is_partial_cache {
                0
            } else {
                view.hole_count()
            };
            Ok((view.summary(), view.point(), holes, own_seq))
        })
        .await?;
        if let Some(state) = &mut state {
            self.inner.buckets.add_upload_failure(self.id, state);
        }
        let info = TopicInfo {
            id: self.id,
            name: self.name().to_owned(),
            owner: self.ticket.owner(),
            owned: self.ticket.owner() == self.inner.id(),
            writing: self.writing()?,
            may_write: self.may_write().await?,
            role: self.role,
            rule: state.as_ref().map_or(self.rule, |state| state.rule),
            entries: summary.set.count(),
            authors: summary.authors,
            holes,
            state_hash: summary.state,
            coverage: summary.coverage,
            end: Position::new(point.last),
            own_seq,
            state,
        };
        Ok((info, completion))
    }

    /// Writes an entry of one item, signed with the node's key, and returns the entry's hash.
    ///
    /// The entry is on this node's disk when the call returns. It reaches the other members at once if
    /// they are connected, and otherwise when they next sync. The content is any bytes that the
    /// application likes. The entry's kind is [`Kind::APPLICATION`].
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// use osier::Bytes;
    ///
    /// let topic = node.create_topic("notes").await?;
    /// let hash = topic.publish("some text").await?;
    /// topic.publish(vec![0xff, 0x00]).await?;
    ///
    /// // One write for both: either both are stored, or neither is.
    /// topic.publish_many(vec![Bytes::from("one"), Bytes::from("two")]).await?;
    /// assert_eq!(topic.info().await?.entries, 4);
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If it exceeds 1 MiB, this node may not write, or the disk fails. A node that has lost entries
    /// waits up to ten seconds to get them back, and then fails with [`Error::is_recovering`].
    pub async fn publish(&self, bytes: impl Into<Bytes>) -> Result<EntryHash> {
        let hashes = self.publish_many(vec![bytes.into()]).await?;
        hashes.first().copied().ok_or(Error::Stopped)
    }

    /// Writes several entries atomically, in order. Durable when this returns.
    ///
    /// # Errors
    /// As [`Topic::publish`].
    pub async fn publish_many(&self, entries: Vec<Bytes>) -> Result<Vec<EntryHash>> {
        if entries.is_empty() {
            return Ok(Vec::new());
        }
        let entries = entries.into_iter().map(|bytes| vec![bytes]).collect();
        self.publish_entries(Kind::APPLICATION, entries).await
    }

    /// Like [`Topic::publish_many`], with a kind and several items per entry. Concurrent writes
    /// share a transaction.
    ///
    /// # Errors
    /// If an entry has no items, more than 256 or more than 1 MiB of them, too many writes are
    /// pending, or the disk fails.
    pub async fn publish_entries(
        &self,
        kind: Kind,
        entries: Vec<Vec<Bytes>>,
    ) -> Result<Vec<EntryHash>> {
        let node = self.inner.node().await?;
        Ok(node.publish(self.id, kind, entries).await?)
    }

    /// Like [`Osier::health`](crate::Osier::health), for a job that concerns only this topic.
    #[doc(hidden)]
    pub fn health(&self, part: &'static str, job: &str) -> Health {
        self.inner.problems.health(part, Some(self.id), job)
    }

    /// Gossips an ephemeral item of at most 3,840 bytes, such as a typing indicator. It is not
    /// stored, and may be lost or duplicated.
    ///
    /// # Errors
    /// If the node is offline.
    pub async fn pass_on(&self, kind: Kind, item: impl Into<Bytes>) -> Result<PassedOn> {
        let node = self.inner.running().ok_or(Error::Offline)?;
        Ok(node.pass_on(self.id, kind, item.into()).await?)
    }

    /// Receives ephemeral items. They are unauthenticated: any member can forge one.
    ///
    /// # Errors
    /// If the node is offline.
    pub async fn ephemeral(&self) -> Result<EphemeralStream> {
        self.raise_demand(Demand::New).await?;
        let node = self.inner.running().ok_or(Error::Offline)?;
        Ok(node.ephemeral(self.id).await?)
    }

    /// Streams the topic: first its current state, then all entries after `from` mixed with the events
    /// that say how complete the history is. The stream goes on as new entries arrive.
    ///
    /// [`SyncEvent::HistorySynced`](crate::SyncEvent::HistorySynced) comes after the entries that it covers,
    /// also if the first event, [`SyncEvent::State`](crate::SyncEvent::State), was synced already.
    /// [`Topic::replay`] waits for it.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let member = osier::Osier::builder().data_dir(dir.path().join("member")).open().await?;
    /// use osier::{Event, Item, Kind, Position, SyncEvent};
    ///
    /// # let owners = node.create_topic("lobby").await?;
    /// # owners.publish("hello").await?;
    /// # let topic = member.join(&owners.ticket()?).await?;
    /// let mut watch = topic.watch(Position::START).await?;
    /// let mut messages = Vec::new();
    /// let mut is_complete = false;
    /// while let Some(event) = watch.next().await {
    ///     match event {
    ///         // Other kinds are the node's own records, such as grants.
    ///         Event::Entry { entry, .. } if entry.header().kind() == Kind::APPLICATION => {
    ///             // An item has no bytes if it was deleted.
    ///             if let Some(bytes) = entry.items().first().and_then(Item::bytes) {
    ///                 messages.push(String::from_utf8_lossy(bytes).into_owned());
    ///             }
    ///         }
    ///         Event::Sync(SyncEvent::HistorySynced(synced)) => {
    ///             is_complete = synced.coverage.is_complete();
    ///         }
    ///         // The node keeps trying, and sends `HistorySynced` again when it succeeds.
    ///         Event::Sync(
    ///             SyncEvent::Behind { .. }
    ///             | SyncEvent::Diverged { .. }
    ///             | SyncEvent::HistorySyncFailed { .. },
    ///         ) => is_complete = false,
    ///         Event::Broken(error) => return Err(error.into()),
    ///         _ => {}
    ///     }
    ///     // An application would redraw here, and go on.
    ///     if is_complete {
    ///         break;
    ///     }
    /// }
    /// assert_eq!(messages, ["hello"]);
    ///
    /// // To go on after a restart without repeating an entry, save the cursor as text.
    /// let saved = watch.cursor().to_string();
    /// let from = topic.resume(saved.parse()?).await?;
    /// let watch = topic.watch_resumed(from).await?;
    /// # node.shutdown().await;
    /// # member.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the node is offline, the position is beyond the log, or there are too many watchers.
    pub async fn watch(&self, from: Position) -> Result<Watch> {
        self.watch_after(from, Reported::New).await
    }

    /// Like [`Topic::watch`], for a reader that has kept the entries up to `from`. In a closed space, it also reports
    /// all that admins have [retracted](Watch::retracted) so far, because a position does not say which are new.
    ///
    /// # Errors
    /// As [`Topic::watch`].
    pub async fn watch_resumed(&self, from: Position) -> Result<Watch> {
        let reported = if from == Position::START {
            Reported::New
        } else {
            Reported::All
        };
        self.watch_after(from, reported).await
    }

    async fn watch_after(&self, from: Position, reported: Reported) -> Result<Watch> {
        let demand = if from == Position::START {
            Demand::Recent
        } else {
            Demand::New
        };
        self.raise_demand(demand).await?;
        self.watch_stored(from, reported).await
    }

    /// Like [`Topic::watch`], and leaves a light node's cache as it is.
    pub(crate) async fn watch_stored(&self, from: Position, reported: Reported) -> Result<Watch> {
        let node = self.inner.running().ok_or(Error::Offline)?;
        let retractions = self
            .ticket
            .closed_space()
            .map(|space| Retractions::new(node.rosters(), space, self.id, reported));
        let mut delivered = None;
        if self.is_light()? {
            delivered = Some(self.read(move |view| Delivered::before(view, from)).await?);
        }
        let mut gaps = None;
        if self.inner.store()?.omits_entries(self.id)? {
            let start = move |view: &dyn View| Gaps::at(view, from).map_err(Error::read);
            gaps = Some(self.read(start).await?);
        }
        let from = self.cursor(from).await?;
        let events = node.events(self.id).await?;
        Ok(Watch::new(
            &self.inner,
            self.id,
            from,
            events,
            true,
            (delivered, gaps),
            retractions,
        ))
    }

    /// Like [`Topic::watch`], without entries.
    ///
    /// # Errors
    /// If the node is offline, or there are too many watchers.
    pub async fn watch_events(&self) -> Result<Watch> {
        let node = self.inner.running().ok_or(Error::Offline)?;
        let end = self.cursor(self.before_last(0).await?).await?;
        let events = node.events(self.id).await?;
        Ok(Watch::new(
            &self.inner,
            self.id,
            end,
            events,
            false,
            (None, None),
            None,
        ))
    }

    /// A position that at most `entries` entries follow.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn before_last(&self, entries: u64) -> Result<Position> {
        if entries > 0 {
            self.raise_demand(Demand::Recent).await?;
        }
        let last = self.read(|view| Ok(view.point().last.get())).await?;
        Ok(Position::new(Lsn::new(last.saturating_sub(entries))))
    }

    /// The raw sync events with their log positions, for indexers. Unlike [`Topic::watch`], this
    /// includes an [`SyncEvent::Appended`](crate::SyncEvent::Appended) for every durable range of entries.
    ///
    /// # Errors
    /// If the node is offline, or there are too many watchers.
    pub async fn events(&self) -> Result<EventStream> {
        self.raise_demand(Demand::New).await?;
        let node = self.inner.running().ok_or(Error::Offline)?;
        Ok(node.events(self.id).await?)
    }

    /// Reads up to `limit` of the entries that this node holds now. A page of large entries may be
    /// shorter, so [`Page::done`] says whether it is the last.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// use osier::{Order, TimeMark};
    ///
    /// # let topic = node.create_topic("notes").await?;
    /// # for n in 0..5 { topic.publish(format!("note {n}")).await?; }
    /// // By the authors' clocks, which gives the same order on every node.
    /// let mut order = Order::Time { after: TimeMark::START };
    /// let mut count = 0;
    /// loop {
    ///     let page = topic.page(order, 2).await?;
    ///     for (_, entry) in &page.entries {
    ///         println!("{} wrote {:?}", entry.header().author(), entry.items()[0].bytes());
    ///         count += 1;
    ///     }
    ///     if page.done {
    ///         break;
    ///     }
    ///     order = page.next;
    /// }
    /// assert_eq!(count, 5);
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the cursor is beyond the log, or the store cannot be read.
    pub async fn page(&self, order: Order, limit: usize) -> Result<Page> {
        self.raise_demand(Demand::Recent).await?;
        let log = LogReader::of(&self.inner, self.id)?;
        Ok(log
            .page(order, limit)
            .await?
            .without_disputed(&self.authors()?))
    }
}

/// Adds addresses round-robin by node: not all may fit, and any node may be the only one online.
pub(crate) fn with_addresses(bare: Ticket, known: &[(NodeId, String)]) -> Ticket {
    let mut rounds: Vec<(usize, &(NodeId, String))> = Vec::new();
    for address in known {
        if rounds.iter().all(|(_, listed)| *listed != address) {
            let of_node = rounds.iter().filter(|(_, listed)| listed.0 == address.0);
            rounds.push((of_node.count(), address));
        }
    }
    rounds.sort_by_key(|(round, _)| *round);
    let best = rounds.iter().take(TICKET_ADDRESSES_MAX);
    best.fold(bare, |ticket, (_, (node, address))| {
        ticket.with_address(*node, address)
    })
}

#[cfg(test)]
mod tests {
    use osier_core::testing::secret;

    use super::*;

    #[test]
    fn every_node_has_an_address_before_one_has_two() {
        let me = secret(1).node_id();
        let address = |node: NodeId, n: usize| (node, format!("192.0.2.{n}:1"));
        let mut known: Vec<_> = (1..=20).map(|n| address(me, n)).collect();
        let ticket = |known: &[(NodeId, String)]| -> Vec<NodeId> {
            let ticket = with_addresses(Ticket::public("lobby").unwrap(), known);
            ticket.bootstrap().map(|(node, _)| node).collect()
        };
        assert_eq!(ticket(&known), [me; 8]);
        let archives = [2, 3, 4].map(|n| secret(n).node_id());
        for archive in archives {
            known.extend([address(archive, 50), address(archive, 50)]);
        }
        let expected = [&[me], &archives[..], &[me; 4]].concat();
        assert_eq!(ticket(&known), expected);
    }
}

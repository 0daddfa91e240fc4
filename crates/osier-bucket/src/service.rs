//! The buckets of a running node: which it uses, with which credentials, and the tasks that upload
//! and offload history.
//!
//! A URL from the operator is trusted. One from a ticket or a grant is not (`BKT-6`).
//!
//! | module | purpose |
//! | --- | --- |
//! | `settings`, `choice` | the operator's settings, and the URLs chosen for single topics |
//! | `topic` | [`TopicBuckets`], the handle for one topic |
//! | `archive`, `upload`, `schedule` | uploads on request and in the background |
//! | `offload`, `lookups` | moving a replay node's old entries out, and reading them back |
//! | `reader` | reading a bucket for the engine |
//! | `restore`, `members` | rebuilding a lost node |
//! | `roster` | uploading and restoring the roster of a closed space |
//! | `rounds`, `advice`, `error` | recurring jobs, and how their failures are worded |

mod advice;
mod archive;
mod choice;
mod error;
mod lookups;
mod members;
mod offload;
mod reader;
mod restore;
mod roster;
mod rounds;
mod schedule;
mod settings;
mod topic;
mod upload;

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Weak},
};

use futures_util::future::BoxFuture;
use osier_core::{NodeId, NodeSecret, Role, Ticket, TopicId};
use osier_runtime::{Node, Problems};
use osier_store::Store;
use parking_lot::Mutex;
use tokio::{sync::Notify, task::JoinHandle};

use self::error::Result;
pub use self::{
    advice::Advice,
    archive::ArchiveReport,
    choice::{BucketUrl, Choices, Destination},
    error::ServiceError,
    restore::{Restore, RestoredTopic},
    settings::BucketSettings,
    topic::TopicBuckets,
};
use crate::{Bucket, BucketError, Credentials, Location, OffloadSources, TopicCopy};

/// Copies kept open: more than a node has topics. A topic's owner can keep naming new URLs, so a
/// full cache is cleared.
const COPIES_MAX: usize = 32_768;

/// Clients kept open. Each has its own connections.
const CLIENTS_MAX: usize = 1024;

/// What the service needs from the node that it works for.
pub trait Host: Send + Sync {
    /// Fails after the node's shutdown.
    fn store(&self) -> Result<Store>;

    /// Starts the node if it was opened offline.
    fn node(&self) -> BoxFuture<'_, Result<Node>>;

    /// Closes a topic and opens it again, so that it fetches what it has pruned.
    fn rejoin(self: Arc<Self>, ticket: Ticket) -> BoxFuture<'static, Result<()>>;
}

/// What [`Buckets::new`] needs besides the host.
#[derive(Debug)]
pub struct Setup {
    pub data_dir: PathBuf,
    pub secret: NodeSecret,
    pub settings: BucketSettings,
    pub advice: Advice,
    /// Where the background tasks report their failures.
    pub problems: Problems,
    /// An offline node uploads only when told to.
    pub is_online: bool,
}

type Access = (Location, Credentials);

/// Holds no client and no task until a bucket is used.
#[derive(Debug)]
pub struct Buckets {
    /// Weak, so that no task keeps the node running or its store open.
    host: Weak<dyn Host>,
    data_dir: PathBuf,
    choices: Choices,
    me: NodeId,
    secret: NodeSecret,
    settings: BucketSettings,
    advice: Advice,
    problems: Problems,
    is_online: bool,
    clients: Mutex<BTreeMap<Access, Bucket>>,
    copies: Mutex<BTreeMap<(TopicId, NodeId, Access), TopicCopy>>,
    uploads: Mutex<BTreeMap<TopicId, Arc<upload::Uploads>>>,
    /// Where each topic that offloads has its older entries.
    sources: Mutex<BTreeMap<TopicId, Arc<OffloadSources>>>,
    /// Locked while offloading uses the store.
    offloading: Arc<tokio::sync::Mutex<()>>,
    /// Signalled when a topic has many entries to offload.
    backlog: Notify,
    offload_task: Mutex<Option<JoinHandle<()>>>,
    upload_task: Mutex<Option<JoinHandle<()>>>,
}

impl Buckets {
    pub fn new(host: Weak<dyn Host>, setup: Setup) -> Self {
        Self {
            host,
            choices: Choices::in_data_dir(&setup.data_dir),
            data_dir: setup.data_dir,
            me: setup.secret.node_id(),
            secret: setup.secret,
            settings: setup.settings,
            advice: setup.advice,
            problems: setup.problems,
            is_online: setup.is_online,
            clients: Mutex::default(),
            copies: Mutex::default(),
            uploads: Mutex::default(),
            sources: Mutex::default(),
            offloading: Arc::default(),
            backlog: Notify::new(),
            offload_task: Mutex::default(),
            upload_task: Mutex::default(),
        }
    }

    /// Ends the background tasks, after one last upload. The node must still be running.
    pub async fn stop(self: &Arc<Self>) {
        self.stop_offloading().await;
        self.finish_uploads().await;
    }

    /// Waits until offloading has let go of the store. A call on a blocking thread outlives the
    /// task that made it.
    pub async fn store_released(&self) {
        drop(self.offloading.lock().await);
    }

    fn host(&self) -> Result<Arc<dyn Host>> {
        self.host.upgrade().ok_or(ServiceError::Stopped)
    }

    fn store(&self) -> Result<Store> {
        self.host()?.store()
    }

    async fn node(&self) -> Result<Node> {
        self.host()?.node().await
    }

    /// Forgets a topic that is being left.
    pub fn forget(&self, topic: TopicId) -> Result<()> {
        self.uploads.lock().remove(&topic);
        self.sources.lock().remove(&topic);
        self.choices.forget(topic)
    }

    /// Where this node keeps a topic.
    fn destination(&self, topic: TopicId, role: Role) -> Result<Option<Destination>> {
        let chosen = self.choices.destination(topic)?;
        if chosen.is_none() && role == Role::Archive {
            return Ok(self.settings.destination.clone());
        }
        Ok(chosen)
    }

    /// Opens the copy that a ticket or grant places at `url`, or the operator's replacement.
    fn open_named(
        &self,
        ticket: &Ticket,
        writer: NodeId,
        url: &str,
    ) -> Result<TopicCopy, BucketError> {
        let chosen = self.chosen(ticket.topic(), writer);
        if let Some(url) = chosen.map_err(|error| BucketError::Local(error.to_string()))? {
            return self.open_trusted(ticket, writer, &url);
        }
        let url: BucketUrl = url.parse()?;
        let mut trusted = self.settings.trusted_urls();
        if trusted.any(|prefix| prefix.0.contains(&url.0)) {
            self.open_trusted(ticket, writer, &url)
        } else if url.0.is_public() {
            self.open(ticket, writer, &(url.0, Credentials::Anonymous))
        } else {
            let why = "a directory or plain HTTP is read only with your consent";
            Err(BucketError::Denied(why.to_owned()))
        }
    }

    /// The URL that the operator gave for a writer's copy of a topic.
    fn chosen(&self, topic: TopicId, writer: NodeId) -> Result<Option<BucketUrl>> {
        if writer == self.me
            && let Some(destination) = self.destination(topic, Role::Archive)?
        {
            return Ok(Some(destination.url));
        }
        let source = self.choices.source(topic)?;
        Ok(source
            .filter(|source| source.writer == writer)
            .map(|source| source.url))
    }

    fn open_trusted(
        &self,
        ticket: &Ticket,
        writer: NodeId,
        url: &BucketUrl,
    ) -> Result<TopicCopy, BucketError> {
        self.open(
            ticket,
            writer,
            &(url.0.clone(), self.settings.credentials()),
        )
    }

    fn open(
        &self,
        ticket: &Ticket,
        writer: NodeId,
        access: &Access,
    ) -> Result<TopicCopy, BucketError> {
        cached(
            &self.copies,
            COPIES_MAX,
            (ticket.topic(), writer, access.clone()),
            || TopicCopy::for_node(&self.client(access)?, ticket, writer, &self.secret),
        )
    }

    fn client(&self, access: &Access) -> Result<Bucket, BucketError> {
        cached(&self.clients, CLIENTS_MAX, access.clone(), || {
            Bucket::open(&access.0, access.1)
        })
    }
}

fn cached<K: Ord, V: Clone>(
    cache: &Mutex<BTreeMap<K, V>>,
    max: usize,
    key: K,
    open: impl FnOnce() -> Result<V, BucketError>,
) -> Result<V, BucketError> {
    let mut cache = cache.lock();
    if let Some(found) = cache.get(&key) {
        return Ok(found.clone());
    }
    if cache.len() >= max {
        cache.clear();
    }
    Ok(cache.entry(key).or_insert(open()?).clone())
}

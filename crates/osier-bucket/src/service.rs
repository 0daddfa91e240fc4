//! Object storage: which buckets this node uses, and with which credentials.
//!
//! A URL from the operator is trusted. One from a ticket or a grant is not (`BKT-6`).

mod archive;
mod choice;
pub(crate) mod lookups;
mod members;
mod offload;
mod restore;
mod rounds;
mod schedule;
mod upload;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::{FutureExt, StreamExt, TryStreamExt, future::BoxFuture};
use osier_bucket::{
    Bucket, BucketError, Credentials, Location, OffloadSources, Segment, TopicCopy,
};
use osier_core::{NodeId, NodeSecret, Role, Ticket, TopicId};
use osier_runtime::{BucketContents, BucketSource, wall_clock};
use osier_session::{BucketFault, ReadGoal};
use parking_lot::Mutex;
use tokio::{sync::Notify, task::JoinHandle};

pub use self::{
    archive::ArchiveReport,
    choice::{BucketUrl, Destination},
    restore::RestoredTopic,
};
use crate::{error::Result, home::Home};

/// Archives kept open: more than a node has topics. A topic's owner can name ever
/// new URLs, so a full cache is cleared.
const ARCHIVES_MAX: usize = 32_768;

/// Clients kept open. Each has its own connections.
const CLIENTS_MAX: usize = 1024;

/// How a node uses object storage. Credentials and endpoints come from the environment variables
/// of each service, such as `AWS_ACCESS_KEY_ID`.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct BucketSettings {
    /// Where to keep every topic that has the archive role and no destination of its own.
    pub destination: Option<Destination>,
    /// How often new history is uploaded. Default: every minute.
    pub interval: Duration,
    /// Tickets and grants may name anything below these URLs, and it is read with credentials.
    /// Other URLs are read anonymously, and other directories and plain HTTP not at all.
    pub allow: Vec<BucketUrl>,
    /// Whether to ask the cloud's metadata service for credentials. Default: no.
    pub instance_credentials: bool,
    /// Disk space for what a replay node has read from buckets. Default: 8 MiB.
    pub cache_bytes: u64,
}

impl Default for BucketSettings {
    fn default() -> Self {
        Self {
            destination: None,
            interval: Duration::from_mins(1),
            allow: Vec::new(),
            instance_credentials: false,
            cache_bytes: 8 << 20,
        }
    }
}

impl BucketSettings {
    pub(crate) fn check_environment(&self) -> Result<()> {
        let own = self.destination.iter().map(|it| &it.url);
        for url in own.chain(&self.allow) {
            Bucket::check_environment(&url.0)?;
        }
        Ok(())
    }

    fn credentials(&self) -> Credentials {
        if self.instance_credentials {
            Credentials::Instance
        } else {
            Credentials::Environment
        }
    }
}

type Access = (Location, Credentials);

/// Holds no client and no task until a bucket is used.
#[derive(Debug)]
pub(crate) struct Buckets {
    home: Home,
    me: NodeId,
    secret: NodeSecret,
    settings: BucketSettings,
    /// An offline node uploads only when told to.
    is_online: bool,
    clients: Mutex<BTreeMap<Access, Bucket>>,
    archives: Mutex<BTreeMap<(TopicId, NodeId, Access), TopicCopy>>,
    uploads: Mutex<BTreeMap<TopicId, Arc<upload::Uploads>>>,
    /// Where each topic that offloads has its older entries.
    tiers: Mutex<BTreeMap<TopicId, Arc<OffloadSources>>>,
    /// Locked while offloading uses the store.
    pub(crate) offloading: Arc<tokio::sync::Mutex<()>>,
    /// Signalled when a topic has many entries to offload.
    backlog: Arc<Notify>,
    offloader: Mutex<Option<JoinHandle<()>>>,
    schedule: Mutex<Option<JoinHandle<()>>>,
}

impl Buckets {
    pub(crate) fn new(
        home: Home,
        secret: NodeSecret,
        settings: BucketSettings,
        is_online: bool,
    ) -> Self {
        Self {
            home,
            me: secret.node_id(),
            secret,
            settings,
            is_online,
            clients: Mutex::default(),
            archives: Mutex::default(),
            uploads: Mutex::default(),
            tiers: Mutex::default(),
            offloading: Arc::default(),
            backlog: Arc::default(),
            offloader: Mutex::default(),
            schedule: Mutex::default(),
        }
    }

    /// Forgets a topic that is being left.
    pub(crate) fn forget(&self, topic: TopicId) -> Result<()> {
        self.uploads.lock().remove(&topic);
        self.tiers.lock().remove(&topic);
        self.home.forget_buckets(topic)
    }

    /// Where this node keeps a topic.
    pub(crate) fn destination(&self, topic: TopicId, role: Role) -> Result<Option<Destination>> {
        let default = self
            .settings
            .destination
            .as_ref()
            .filter(|_| role == Role::Archive);
        Ok(self.home.destination(topic)?.or(default.cloned()))
    }

    /// Opens the archive that a ticket or grant places at `url`, or the operator's replacement.
    pub(crate) fn open_named(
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
        let own = self.settings.destination.iter().map(|it| &it.url);
        if own
            .chain(&self.settings.allow)
            .any(|it| it.0.contains(&url.0))
        {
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
        let source = self.home.source(topic)?;
        Ok(source.filter(|it| it.writer == writer).map(|it| it.url))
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
            (&self.archives, ARCHIVES_MAX),
            (ticket.topic(), writer, access.clone()),
            || Ok(TopicCopy::new(&self.client(access)?, ticket, writer)),
        )
    }

    fn client(&self, access: &Access) -> Result<Bucket, BucketError> {
        cached((&self.clients, CLIENTS_MAX), access.clone(), || {
            Bucket::open(&access.0, access.1)
        })
    }
}

fn cached<K: Ord, V: Clone>(
    (cache, max): (&Mutex<BTreeMap<K, V>>, usize),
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

/// Reads buckets for the engine.
#[derive(Debug)]
pub(crate) struct Reader(pub(crate) Arc<Buckets>);

impl BucketSource for Reader {
    fn open(
        &self,
        ticket: &Ticket,
        writer: NodeId,
        url: &str,
        goal: &ReadGoal,
    ) -> BoxFuture<'static, Result<BucketContents, BucketFault>> {
        let buckets = Arc::clone(&self.0);
        let ticket = ticket.clone();
        let url = url.to_owned();
        let is_own = writer == buckets.me && matches!(goal, ReadGoal::Entries { .. });
        let secret = is_own.then(|| buckets.secret.clone());
        async move {
            let open = move || buckets.open_named(&ticket, writer, &url);
            contents(tokio::task::spawn_blocking(open).await??, secret).await
        }
        .map(|opened| opened.map_err(with_advice))
        .boxed()
    }

    fn destination(&self, topic: TopicId, role: Role) -> Option<String> {
        // The next upload reports a choice that cannot be read.
        let destination = self.0.destination(topic, role).ok()??;
        Some(destination.announced().to_owned())
    }
}

/// With the writer's `secret`, it also finds the segments that no head lists.
async fn contents(
    archive: TopicCopy,
    secret: Option<NodeSecret>,
) -> Result<BucketContents, BucketError> {
    let listing = async {
        if let Some(secret) = &secret {
            return archive.own_contents(secret, wall_clock()).await;
        }
        let manifest = archive.manifest().await?;
        Ok((manifest.signed_marker().clone(), manifest.segments))
    };
    let (listing, checkpoint) = futures_util::join!(listing, archive.checkpoint());
    let (marker, segments) = listing?;
    Ok(BucketContents {
        checkpoint: checkpoint?,
        marker,
        parts: segments.iter().map(Segment::part).collect(),
        read: Box::new(move |wanted| {
            let segments = wanted.iter().filter_map(|at| segments.get(*at));
            archive
                .entries(segments.cloned().collect())
                .err_into()
                .boxed()
        }),
    })
}

fn with_advice(error: BucketError) -> BucketFault {
    match error {
        BucketError::Denied(why) => BucketFault::Denied(format!(
            "{why}; `osier topic join TICKET --bucket URL` lets this node use its files and \
             credentials for it"
        )),
        other => other.into(),
    }
}

//! An open node.

mod membership;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::Path,
    sync::{Arc, Weak},
};

use futures_util::future::BoxFuture;
use osier_bucket::service::{Buckets, Setup};
use osier_core::{NodeId, TopicId};
use osier_runtime::{
    Health, Node, NodeConfig, NodeError, NodeMetrics, Problem, Problems, random_bytes,
};
use osier_store::Store;
use parking_lot::Mutex;
use tokio::sync::{OnceCell, watch};

pub(crate) use self::membership::{JoinDefaults, JoinPlan};
use crate::{
    builder::Builder,
    error::{Error, Result},
    home::Home,
    page::blocking,
    resolve::LabelCache,
    space::SpaceTasks,
    topic::Topic,
    value::ShownReplacements,
};

/// The most topics that a node has: 10,000, and the one that it makes at its first start. Each costs
/// some memory and traffic even while it is idle.
pub const TOPICS_MAX: u64 = 10_001;

/// An open node: one identity, one data directory, and any number of topics.
///
/// The handle is cheap to clone. Open a node with [`Osier::builder`], get topics with
/// [`Osier::create_topic`] and [`Osier::join`], and close it with [`Osier::shutdown`].
#[derive(Debug, Clone)]
pub struct Osier {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) home: Home,
    pub(crate) storage: Storage,
    config: NodeConfig,
    /// Taken at shutdown, which closes the file.
    store: Mutex<Option<Store>>,
    pub(crate) buckets: Arc<Buckets>,
    pub(crate) defaults: JoinDefaults,
    /// Started on open, or by the first write if opened offline.
    node: OnceCell<Node>,
    topic_changes: watch::Sender<u64>,
    /// Tells the timelines of text that was erased without an entry or a record.
    pub(crate) discards: watch::Sender<()>,
    /// How often each topic's read mark has moved since the start.
    pub(crate) read_marks: watch::Sender<BTreeMap<TopicId, u64>>,
    pub(crate) labels: LabelCache,
    pub(crate) replacements: Arc<ShownReplacements>,
    pub(crate) problems: Problems,
    checks: Mutex<Vec<IndexCheck>>,
    pub(crate) spaces: SpaceTasks,
    /// Striped by topic id. A topic must not be opened while its history is being removed.
    topic_locks: [tokio::sync::Mutex<()>; 32],
    /// Keeps a repeated write behind the first, by the first byte of its key.
    pub(crate) key_locks: Vec<tokio::sync::Mutex<()>>,
}

/// Where a node keeps its key and its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Storage {
    Directory,
    /// One file holds everything, and [`Home`] names nothing. Such a node uses no buckets.
    SoleFile,
}

/// Compares an index with the log and describes each fault.
type IndexCheck = Arc<dyn Fn() -> std::result::Result<Vec<String>, String> + Send + Sync>;

/// The result of [`Osier::check`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckReport {
    /// Entries whose signatures were verified.
    pub entries: u64,
    /// Topics checked.
    pub topics: u64,
    /// One sentence per fault.
    pub faults: Vec<String>,
}

impl Osier {
    /// Starts configuring a node.
    pub fn builder() -> Builder {
        Builder::default()
    }

    pub(crate) fn new(
        storage: Storage,
        config: NodeConfig,
        store: Store,
        buckets: Setup,
        defaults: JoinDefaults,
    ) -> Self {
        let problems = buckets.problems.clone();
        let inner = Arc::new_cyclic(|host: &Weak<Inner>| Inner {
            home: Home::at(&buckets.data_dir),
            storage,
            config,
            store: Mutex::new(Some(store)),
            buckets: Arc::new(Buckets::new(host.clone(), buckets)),
            defaults,
            node: OnceCell::new(),
            topic_changes: watch::Sender::default(),
            discards: watch::Sender::default(),
            read_marks: watch::Sender::default(),
            labels: LabelCache::default(),
            replacements: Arc::default(),
            problems,
            checks: Mutex::default(),
            spaces: SpaceTasks::default(),
            key_locks: (0..=u8::MAX)
                .map(|_| tokio::sync::Mutex::default())
                .collect(),
            topic_locks: Default::default(),
        });
        Self { inner }
    }

    /// The node's public key.
    pub fn id(&self) -> NodeId {
        self.inner.config.secret.node_id()
    }

    /// The advertised addresses, as `ip:port` or iroh relay URLs. Empty while offline.
    pub fn addresses(&self) -> Vec<String> {
        self.inner.running().map_or_default(Node::addresses)
    }

    /// The bound peer-to-peer address, whose IP may be unspecified. `None` while offline.
    pub fn listens_on(&self) -> Option<SocketAddr> {
        self.inner.running().and_then(Node::listens_on)
    }

    /// Whether the node is syncing. An offline node starts at its first write.
    pub fn is_running(&self) -> bool {
        self.inner.running().is_some()
    }

    /// Its data directory.
    pub fn home(&self) -> &Home {
        &self.inner.home
    }

    /// All joined topics, sorted by name.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn topics(&self) -> Result<Vec<Topic>> {
        let mut topics = Vec::new();
        for (_, record) in self.inner.store()?.topics()? {
            topics.push(Topic::new(&self.inner, &record)?);
        }
        topics.sort_by(|a, b| (a.name(), a.id()).cmp(&(b.name(), b.id())));
        Ok(topics)
    }

    /// Looks up a joined topic.
    ///
    /// # Errors
    /// If the topic is unknown or the store cannot be read.
    pub fn topic(&self, id: TopicId) -> Result<Topic> {
        let record = self.inner.store()?.topic(id)?;
        Topic::new(&self.inner, &record.ok_or(Error::UnknownTopic(id))?)
    }

    /// Signals each change to [`Osier::topics`].
    pub fn topic_changes(&self) -> watch::Receiver<u64> {
        self.inner.topic_changes.subscribe()
    }

    /// The store, for an index registered with [`Builder::projection`]. Writes bypass the engine, so
    /// they must not change the log. A clone keeps the file open after [`Osier::shutdown`].
    ///
    /// # Errors
    /// After a shutdown.
    #[doc(hidden)]
    pub fn store(&self) -> Result<Store> {
        self.inner.store()
    }

    /// Adds a step to [`Osier::check`]. It returns one sentence per fault, or a read error.
    #[doc(hidden)]
    pub fn check_also(
        &self,
        check: impl Fn() -> std::result::Result<Vec<String>, String> + Send + Sync + 'static,
    ) {
        self.inner.checks.lock().push(Arc::new(check));
    }

    /// Verifies every signature, derived table and registered index.
    ///
    /// # Errors
    /// If the store cannot be read at all.
    pub async fn check(&self) -> Result<CheckReport> {
        let store = self.inner.store()?;
        let inner = Arc::clone(&self.inner);
        let checked = blocking(move || {
            let report = store.check(&mut |_, _| {})?;
            let listed = report.findings.into_iter();
            let mut faults: Vec<String> = listed
                .map(|finding| {
                    format!(
                        "topic {}: {}; {}",
                        finding.topic, finding.what, finding.advice
                    )
                })
                .collect();
            if report.more > 0 {
                faults.push(format!("and {} more", report.more));
            }
            if let Err(error) = store.lose_completeness(&report.damaged) {
                faults.push(error.to_string());
            }
            // Cloned so that a shutdown does not wait for the checks.
            let checks = inner.checks.lock().clone();
            for check in checks {
                faults.extend(check().map_err(Error::Read)?);
            }
            let checked = CheckReport {
                entries: report.entries,
                topics: report.topics,
                faults,
            };
            Ok((checked, report.damaged))
        });
        let (report, damaged) = checked.await?;
        if let Some(node) = self.inner.running() {
            for topic in damaged {
                node.loss_found(topic).await?;
            }
        }
        Ok(report)
    }

    /// What keeps failing in the background, such as uploads to a bucket. Each is retried, and
    /// leaves the list when it works again.
    pub fn problems(&self) -> Vec<Problem> {
        self.check_home_relay();
        self.check_store_file();
        self.inner.problems.list()
    }

    fn check_store_file(&self) {
        if let Ok(store) = self.store()
            && let Err(fault) = store.check_file()
        {
            let text = format!("cannot write to {}: {fault}", store.path().display());
            let health = self.inner.problems.health("store", None, "");
            health.fail_for_good(text);
        }
    }

    /// Lets a program's own background job report to [`Osier::problems`].
    #[doc(hidden)]
    pub fn health(&self, part: &'static str, job: &str) -> Health {
        self.inner.problems.health(part, None, job)
    }

    /// Counters since the node started. `None` while offline.
    pub fn metrics(&self) -> Option<NodeMetrics> {
        self.inner.running().map(Node::metrics)
    }

    /// Copies a snapshot of the store to a new file and returns its size in bytes.
    ///
    /// # Errors
    /// If the file is there already, is one that the node uses, or cannot be written.
    pub async fn backup(&self, to: &Path) -> Result<u64> {
        if self.home().overwrites(to) {
            return Err(Error::invalid(format!(
                "the node uses {} itself, and would overwrite a backup there; give another name",
                to.display()
            )));
        }
        let store = self.inner.store()?;
        let to = to.to_owned();
        blocking(move || {
            store.backup(&to)?;
            let found = std::fs::metadata(&to);
            Ok(found
                .map_err(|cause| Error::file("read", &to, cause))?
                .len())
        })
        .await
    }

    /// Generates a token for the local API and writes it to the data directory.
    ///
    /// # Errors
    /// If the file cannot be written.
    #[doc(hidden)]
    pub fn new_token(&self) -> Result<String> {
        let token = Self::random_text()?;
        self.inner.home.write_token(&token)?;
        Ok(token)
    }

    /// 32 cryptographically random bytes, in hex.
    ///
    /// # Errors
    /// If the operating system gives no randomness.
    #[doc(hidden)]
    pub fn random_text() -> Result<String> {
        Ok(data_encoding::HEXLOWER.encode(&random_bytes::<32>()?))
    }

    /// Resolves with the cause when the node stops, for example after a disk failure. Long-running
    /// programs should await this, then exit or reopen. Never resolves while offline.
    pub async fn failed(&self) -> Error {
        match self.inner.running() {
            Some(node) => node.ended().await.map_or(Error::Stopped, Error::Node),
            None => std::future::pending().await,
        }
    }

    /// Notifies peers, finishes pending writes and stops, within a few seconds.
    ///
    /// Every [`Watch`](crate::Watch) then ends, and later calls on any handle fail with
    /// [`ErrorKind::Stopped`](crate::ErrorKind::Stopped). The data directory is free again, unless a check
    /// or a backup is still running. A process that ends without this call loses no entry that
    /// [`Topic::publish`] has acknowledged.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// use osier::{ErrorKind, Osier};
    ///
    /// let node = Osier::builder().data_dir(dir.path()).open().await?;
    /// let topic = node.create_topic("notes").await?;
    /// node.shutdown().await;
    /// assert_eq!(topic.publish("too late").await.unwrap_err().kind(), ErrorKind::Stopped);
    ///
    /// let node = Osier::builder().data_dir(dir.path()).open().await?;
    /// assert_eq!(node.topics()?[0].name(), "notes");
    /// node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn shutdown(&self) {
        if let Some(node) = self.inner.running() {
            #[cfg(not(target_family = "wasm"))]
            self.inner.buckets.stop().await;
            node.shutdown().await;
        }
        // Indexes hold the store too.
        self.inner.checks.lock().clear();
        *self.inner.store.lock() = None;
        self.inner.buckets.store_released().await;
    }
}

impl Inner {
    pub(crate) const fn is_isolated(&self) -> bool {
        self.config.is_isolated
    }

    pub(crate) const fn is_evictable(&self) -> bool {
        self.config.is_evictable
    }

    /// Returns the node, starting it if necessary.
    pub(crate) async fn node(&self) -> Result<&Node> {
        match self.running() {
            Some(node) => Ok(node),
            None => Ok(self.start_once(self.store()?).await?),
        }
    }

    /// Boxed, because the future that starts iroh is large, and its type too deep for callers.
    pub(crate) fn start_once(&self, store: Store) -> BoxFuture<'_, Result<&Node, NodeError>> {
        let start = async || {
            let config = self.config.clone();
            // A browser uses no buckets, and need not download their code.
            #[cfg(not(target_family = "wasm"))]
            if matches!(self.storage, Storage::Directory) {
                return Node::start_with_buckets(config, store, self.buckets.reader()).await;
            }
            Node::start(config, store).await
        };
        Box::pin(osier_task::sendable(self.node.get_or_try_init(start)))
    }

    pub(crate) fn running(&self) -> Option<&Node> {
        self.node.get()
    }

    pub(crate) fn store(&self) -> Result<Store> {
        self.store.lock().clone().ok_or(Error::Stopped)
    }

    pub(crate) fn topics_changed(&self) {
        self.topic_changes.send_modify(|changes| *changes += 1);
    }

    pub(crate) async fn lock_topic(&self, id: TopicId) -> tokio::sync::MutexGuard<'_, ()> {
        let at = usize::from(id.as_bytes()[0]) % self.topic_locks.len();
        self.topic_locks[at].lock().await
    }

    pub(crate) fn id(&self) -> NodeId {
        self.config.secret.node_id()
    }

    pub(crate) const fn secret(&self) -> &osier_core::NodeSecret {
        &self.config.secret
    }
}

impl std::fmt::Debug for Inner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Node({} in {})", self.id(), self.home.dir().display())
    }
}

#[cfg(test)]
mod sole_tests;
#[cfg(test)]
mod tests;

//! Configuring and opening a node.

use std::{net::SocketAddr, path::PathBuf, sync::Arc};

use osier_bucket::service::{Advice, BucketSettings, Setup};
use osier_core::{NodeSecret, Role};
use osier_runtime::{
    CACHE_BYTES_DEFAULT, Discovery, NodeConfig, OwnRelay, Problems, new_secret, random_bytes,
};
use osier_session::StoreId;
use osier_store::{Projection, SoleFile, Store, StoreOptions};

use crate::{
    error::Result,
    feature,
    home::Home,
    key::NodeKey,
    light::{self, JoinRole},
    node::{JoinDefaults, Osier, Storage},
    page, port,
};

/// A replay node's default retention, per topic.
const REPLAY_ENTRIES: u64 = 100_000;

/// The settings of a node. Get one from [`Osier::builder`], and finish with [`Builder::open`].
///
/// With the defaults, the node is reachable only from this machine. To reach other machines, listen
/// on all interfaces and keep the port, so that the addresses in tickets stay valid:
///
/// ```no_run
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let node = osier::Osier::builder()
///     .data_dir("my-app/osier")
///     .listen("0.0.0.0:0".parse()?)
///     .keep_port(true)
///     .open()
///     .await?;
/// # Ok(())
/// # }
/// ```
///
/// Nodes behind different NATs also need [`Builder::relays`], or an address that one of them can be
/// reached at ([`Builder::announce`]).
#[derive(Debug, Clone)]
pub struct Builder {
    pub(crate) data_dir: PathBuf,
    pub(crate) buckets: BucketSettings,
    pub(crate) key: Option<NodeKey>,
    advice: Advice,
    store: StoreOptions,
    listen: SocketAddr,
    keeps_port: bool,
    announce: Vec<SocketAddr>,
    discovery: Discovery,
    offline: bool,
    is_isolated: bool,
    defaults: JoinDefaults,
    cache_bytes: u64,
    topic_bytes_max: Option<u64>,
}

impl Default for Builder {
    fn default() -> Self {
        Self {
            data_dir: PathBuf::from("osier-data"),
            buckets: BucketSettings::default(),
            key: None,
            advice: Advice::default(),
            store: StoreOptions::new(),
            listen: ([127, 0, 0, 1], 0).into(),
            keeps_port: false,
            announce: Vec::new(),
            discovery: Discovery::default(),
            offline: false,
            is_isolated: false,
            cache_bytes: CACHE_BYTES_DEFAULT,
            topic_bytes_max: None,
            defaults: JoinDefaults {
                role: JoinRole::Replica(Role::Peer),
                replay_entries: REPLAY_ENTRIES,
            },
        }
    }
}

impl Builder {
    /// The directory of key and store, created on first use. Default: `osier-data`.
    #[must_use]
    pub fn data_dir(mut self, dir: impl Into<PathBuf>) -> Self {
        self.data_dir = dir.into();
        self
    }

    /// Uses a key that the application keeps, for example in the system's keychain. Default: a key is
    /// generated on first use, and stored in the data directory.
    ///
    /// The key is not written to the disk. The directory remembers the node's id, and from then on
    /// cannot be opened without this key.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// use osier::{NodeKey, Osier};
    ///
    /// let key = NodeKey::generate()?;
    /// let secret: [u8; 32] = key.to_bytes(); // Store these bytes safely.
    ///
    /// let node = Osier::builder()
    ///     .data_dir(dir.path())
    ///     .key(NodeKey::from_bytes(&secret))
    ///     .open()
    ///     .await?;
    /// assert_eq!(node.id(), key.node_id());
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn key(mut self, key: NodeKey) -> Self {
        self.key = Some(key);
        self
    }

    /// Lets the `osier` command name its own commands in reports of background failures.
    #[doc(hidden)]
    #[must_use]
    pub fn advice(mut self, advice: Advice) -> Self {
        self.advice = advice;
        self
    }

    /// Registers an index that is updated in the log's transactions. It falls behind whenever the
    /// store is opened without it.
    #[must_use]
    #[doc(hidden)]
    pub fn projection(mut self, projection: Arc<dyn Projection>) -> Self {
        self.store = self.store.projection(projection);
        self
    }

    /// The UDP address for peers. Default: a free port on loopback.
    #[must_use]
    pub fn listen(mut self, address: SocketAddr) -> Self {
        self.listen = address;
        self
    }

    /// Makes port 0 mean the port of the last run, if it is free. Tickets then stay valid across
    /// restarts, and members find a restored node again. Default: off.
    #[must_use]
    pub fn keep_port(mut self, on: bool) -> Self {
        self.keeps_port = on;
        self
    }

    /// External addresses, such as a router's. Tickets list them first.
    #[must_use]
    pub fn announce(mut self, addresses: impl IntoIterator<Item = SocketAddr>) -> Self {
        self.announce = addresses.into_iter().collect();
        self
    }

    /// Enables discovery on the local network. Default: on, unless listening on loopback or
    /// built without the feature `mdns`.
    #[must_use]
    pub fn mdns(mut self, on: bool) -> Self {
        self.discovery.mdns = Some(on);
        self
    }

    /// URLs of iroh relays, which tickets list. By default no relay is used, not even a peer's.
    #[must_use]
    pub fn relays(mut self, relays: impl IntoIterator<Item = String>) -> Self {
        self.discovery.relays = relays.into_iter().collect();
        self
    }

    /// Uses the iroh relays that the tickets of all topics name, also after a restart. Default: off.
    ///
    /// The nearest becomes this node's home relay, through which others can dial it, and its own
    /// tickets name them. A relay that only another member names is not contacted. At most 16
    /// relays are used this way.
    #[must_use]
    pub fn use_ticket_relays(mut self, on: bool) -> Self {
        self.discovery.ticket_relays = on;
        self
    }

    /// Makes a relay that this program serves the node's home relay. Tickets name `public_url`, and
    /// the node itself connects to `local_url`.
    #[doc(hidden)]
    #[must_use]
    pub fn own_relay(mut self, public_url: String, local_url: String) -> Self {
        self.discovery.own_relay = Some(OwnRelay {
            public_url,
            local_url,
        });
        self
    }

    /// Reaches iroh relays through an HTTP proxy, and trusts the authorities in a PEM file for them.
    #[doc(hidden)]
    #[must_use]
    pub fn relay_access(mut self, proxy: Option<String>, ca_file: Option<PathBuf>) -> Self {
        self.discovery.proxy = proxy;
        self.discovery.ca_file = ca_file;
        self
    }

    /// Publishes and looks up home relays in n0's public DNS. Needs relays. Default: off.
    #[must_use]
    pub fn dns(mut self, on: bool) -> Self {
        self.discovery.dns = on;
        self
    }

    /// Asks the router to forward a port. Default: off.
    #[must_use]
    pub fn port_mapping(mut self, on: bool) -> Self {
        self.discovery.port_mapping = on;
        self
    }

    /// How many entries to keep per topic in the replay role.
    #[must_use]
    pub fn replay_entries(mut self, entries: u64) -> Self {
        self.defaults.replay_entries = entries;
        self
    }

    /// The role in a topic or space that is joined without one. Default: [`Role::Peer`].
    #[must_use]
    #[doc(hidden)]
    pub fn default_role(mut self, role: Role) -> Self {
        self.defaults.role = JoinRole::Replica(role);
        self
    }

    /// Joins as a light node where no role is named.
    #[must_use]
    #[doc(hidden)]
    pub fn light_by_default(mut self) -> Self {
        self.defaults.role = JoinRole::Light;
        self
    }

    /// How many bytes of entries to cache, in all [light](crate::JoinOptions::light) topics together. This
    /// node's pending writes and the store's indexes come on top. Default: 32 MiB.
    #[must_use]
    pub fn cache_bytes(mut self, bytes: u64) -> Self {
        self.cache_bytes = bytes;
        self
    }

    /// How many bytes of entries one topic may have on this node, so that it cannot stop the others by
    /// filling the disk. A full topic refuses messages, and still takes retractions and revocations.
    /// Default: 0, which is no limit.
    #[must_use]
    pub fn topic_bytes_max(mut self, bytes: u64) -> Self {
        self.topic_bytes_max = (bytes > 0).then_some(bytes);
        self
    }

    /// How to use object storage.
    #[must_use]
    pub fn buckets(mut self, settings: BucketSettings) -> Self {
        self.buckets = settings;
        self
    }

    /// Opens the store without starting to sync.
    #[must_use]
    pub fn offline(mut self) -> Self {
        self.offline = true;
        self
    }

    /// Like [`Builder::offline`], but a write does not make the node dial its peers either. For
    /// programs that end at once.
    #[must_use]
    pub fn isolated(mut self) -> Self {
        self.is_isolated = true;
        self.offline()
    }

    /// Opens the node and starts to sync. Needs a multi-threaded tokio runtime.
    ///
    /// The first call creates the directory, the key and the store. Later calls find the same node, with
    /// all the topics that it has joined, so an application creates a topic only if it has none:
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// use osier::Osier;
    ///
    /// let node = Osier::builder().data_dir(dir.path()).open().await?;
    /// let topic = match node.topics()?.into_iter().next() {
    ///     Some(known) => known,
    ///     None => node.create_topic("notes").await?,
    /// };
    /// println!("node {} has the topic {}", node.id(), topic.name());
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the directory is unusable, the store is damaged, in use or without its key, the
    /// address cannot be bound, a setting needs a cargo feature that this build lacks, or an
    /// environment variable for the configured bucket is malformed.
    pub async fn open(mut self) -> Result<Osier> {
        self.require_features()?;
        if !self.offline {
            self.buckets.check_environment()?;
        }
        let home = Home::at(&self.data_dir);
        let opened = home.clone();
        let options = self.store.clone();
        let key = self.key.take();
        let (secret, store) = page::blocking(move || {
            opened.create()?;
            let secret = match key {
                Some(key) => {
                    opened.check_supplied_key(key.node_id())?;
                    key.0
                }
                None => opened.key(|| Ok(new_secret()?))?,
            };
            let fresh = StoreId::from_bytes(random_bytes()?);
            let store = options.open(&opened.store_path(), fresh)?;
            // Without its bucket, such a store could not read its own history.
            let needed_for = "a store whose older entries are in a bucket";
            if let Err(missing) = feature::OBJECT_STORAGE.require(needed_for)
                && store.has_offloaded_topics()?
            {
                return Err(missing);
            }
            Ok((secret, store))
        })
        .await?;
        if self.keeps_port {
            self.listen = port::with_last(self.listen, &home, &store)?;
        }
        let osier = self.assemble(Storage::Directory, secret, store);
        let buckets = &osier.inner.buckets;
        buckets.attach_to_store().await?;
        osier.finish_interrupted_joins().await?;
        if !self.offline {
            osier.inner.node().await?;
            if self.keeps_port
                && let Some(bound) = osier.listens_on()
            {
                port::remember(bound.port(), osier.home(), &osier.store()?);
            }
            buckets.start_uploads();
            buckets.start_offloading(osier.topic_changes());
            osier.resume_grant_copies()?;
            osier.tend_closed_spaces();
        }
        Ok(osier)
    }

    /// Opens a node that has no data directory, as in a browser: `file` holds its key and its store.
    ///
    /// # Errors
    /// If the file is damaged or cannot be written.
    #[doc(hidden)]
    pub async fn open_sole(mut self, file: impl SoleFile, name: &str) -> Result<Osier> {
        let fresh = StoreId::from_bytes(random_bytes()?);
        let store = self.store.clone().open_sole(file, name, fresh)?;
        let secret = store.key_or(new_secret()?)?;
        if self.defaults.role == JoinRole::Light {
            light::migrate(&store)?;
        }
        self.data_dir = PathBuf::new();
        let osier = self.assemble(Storage::SoleFile, secret, store);
        osier.finish_interrupted_joins().await?;
        osier.inner.node().await?;
        osier.resume_grant_copies()?;
        osier.tend_closed_spaces();
        Ok(osier)
    }

    fn assemble(&self, storage: Storage, secret: NodeSecret, store: Store) -> Osier {
        let buckets = Setup {
            data_dir: self.data_dir.clone(),
            secret: secret.clone(),
            settings: self.buckets.clone(),
            advice: self.advice,
            problems: Problems::default(),
            is_online: !self.offline,
        };
        let config = NodeConfig::new(secret)
            .listen(self.listen)
            .announce(self.announce.clone())
            .discovery(self.discovery.clone())
            .isolated(self.is_isolated)
            .cache_bytes(self.cache_bytes)
            .topic_bytes_max(self.topic_bytes_max)
            .evictable(storage == Storage::SoleFile);
        Osier::new(storage, config, store, buckets, self.defaults)
    }

    fn require_features(&self) -> Result<()> {
        if self.discovery.mdns == Some(true) {
            feature::MDNS.require("discovery on the local network")?;
        }
        if self.discovery.port_mapping {
            feature::PORT_MAPPING.require("port mapping")?;
        }
        let buckets = &self.buckets;
        if buckets.destination.is_some()
            || !buckets.allow.is_empty()
            || buckets.instance_credentials
        {
            feature::OBJECT_STORAGE.require("using a bucket")?;
        }
        Ok(())
    }
}

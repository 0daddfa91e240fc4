//! Starts and stops the relay.
//!
//! | module | purpose |
//! | --- | --- |
//! | `accept`, `connection_limiter`, `proxies` | TCP connections, their limits and client addresses |
//! | `http` | the NIP-11 document and the WebSocket upgrade |
//! | `socket` | WebSocket frames and compression |
//! | `connection` | one task per client |
//! | `connection_handle` | how other threads reach that task |
//! | `keepalive` | pings and timeouts |
//! | `workers`, `fair_queue` | thread pools that serve clients round-robin |
//! | `handle` | the operator's control of a running relay |

pub(crate) mod accept;
pub(crate) mod connection;
pub(crate) mod connection_handle;
pub(crate) mod connection_limiter;
pub(crate) mod fair_queue;
pub(crate) mod handle;
pub(crate) mod http;
pub(crate) mod keepalive;
pub(crate) mod proxies;
pub(crate) mod socket;
pub(crate) mod workers;

use std::{net::SocketAddr, sync::Arc};

use osier::{Health, Osier, Projection};
use osier_nostr::{
    PublicKey,
    groups::Groups,
    nip::nip11::{self, Retention},
};
use osier_nostr_db::{EventDb, EventIndex, fulltext::Indexer};
use tokio::{net::TcpListener, sync::watch, task::JoinSet};
use tokio_util::task::TaskTracker;

use crate::{
    access::{
        management::Replays,
        membership,
        moderator::{self, Moderator},
        plugin::Plugin,
    },
    clock::Clock,
    error::RelayError,
    ingest::{
        Appender, EphemeralForwarder, GroupHost, ephemeral::Ephemeral, gossip::Inbound,
        import::Importer, private_groups::PrivateGroups, purge, refusal,
        running_imports::RunningImports, target::Target, upkeep_while_off,
    },
    iroh::IrohRelay,
    limit,
    live::{
        feed::{Feeder, LogRange},
        hub::Hub,
    },
    metric::Metrics,
    mirror::Mirror,
    query::{
        doubts,
        export::Exporter,
        search,
        topics::{Completion, Feed, TopicWatcher},
        unfinished::UnfinishedImports,
        withheld,
    },
    relay::{Relay, cores},
    server::{connection_limiter::ConnectionLimiter, handle::Handle, workers::Workers},
    settings::Settings,
};

/// The event index and relay settings, before the node is opened.
#[derive(Debug, Clone)]
pub struct Bridge {
    settings: Settings,
    db: Arc<EventDb>,
}

/// An open node whose event index is up to date.
#[derive(Debug, Clone)]
pub struct Attached {
    pub(crate) settings: Settings,
    pub(crate) osier: Osier,
    pub(crate) index: EventIndex,
    pub(crate) clock: Clock,
    /// Shared by clients and mirrors.
    pub(crate) plugin: Arc<Plugin>,
    pub(crate) imports: Arc<RunningImports>,
    pub(crate) private_groups: Arc<PrivateGroups>,
    pub(crate) unfinished: Arc<UnfinishedImports>,
}

/// A running relay. Dropping it closes all connections without waiting for them.
#[derive(Debug)]
pub struct Server {
    target: watch::Sender<Target>,
    address: SocketAddr,
    frontend: Arc<Frontend>,
    tasks: JoinSet<()>,
    indexer: Option<Indexer>,
}

/// State of the listener and the HTTP handshake.
#[derive(Debug)]
pub(crate) struct Frontend {
    pub(crate) relay: Arc<Relay>,
    pub(crate) limiter: Arc<ConnectionLimiter>,
    /// Connections not yet upgraded.
    pub(crate) handshakes: Arc<ConnectionLimiter>,
    /// Handshake and connection tasks.
    pub(crate) tasks: TaskTracker,
    pub(crate) replays: Replays,
    /// `None` while groups are off.
    pub(crate) groups: Option<Arc<GroupHost>>,
    /// The iroh relay, if it shares this port.
    pub(crate) iroh: Option<IrohRelay>,
    completion: Arc<Completion>,
}

impl Frontend {
    pub(crate) fn document(&self, is_plain: bool) -> String {
        let settings = self.relay.settings();
        let forever = Retention {
            kinds: Vec::new(),
            time_s: None,
            count: None,
        };
        // A replay node keeps a number of entries, which is neither a time nor an event count.
        let retention = self.completion.keeps_everything().then_some(forever);
        nip11::document(
            &settings.server.identity,
            settings.protocol(is_plain),
            &self.relay.index.lists(),
            retention.as_slice(),
            self.completion.worst_state(),
        )
    }
}

impl Bridge {
    pub fn new(mut settings: Settings) -> Self {
        if settings.nostr.groups {
            // Before the first run there is no key yet. Zero signs nothing, so all groups are hidden.
            let key = settings
                .identity
                .relay_key
                .unwrap_or(PublicKey::from_bytes([0; 32]));
            settings.nostr.gate = settings.nostr.gate.with_groups(Groups::new(key));
        }
        let db = EventDb::new(settings.index());
        Self { settings, db }
    }

    /// The event index, for [`osier::Builder::projection`].
    pub fn projection(&self) -> Arc<dyn Projection> {
        Arc::clone(&self.db) as Arc<dyn Projection>
    }

    /// Catches the index up with the log and adds it to the node's integrity check. `progress`
    /// receives entries done and total. Needs a multi-threaded runtime.
    pub fn attach(
        self,
        osier: &Osier,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<Attached, RelayError> {
        let Self { settings, db } = self;
        let store = osier.store()?;
        let attach = || db.attach(&store, progress);
        let index = tokio::task::block_in_place(attach)?;
        tokio::task::block_in_place(|| index.identify(osier.id()))?;
        let checked = index.clone();
        osier.check_also(move || check(&checked));
        Ok(Attached {
            plugin: Arc::new(Plugin::new(settings.plugin.clone())),
            settings,
            osier: osier.clone(),
            index,
            clock: Clock::start(),
            imports: Arc::default(),
            private_groups: Arc::default(),
            unfinished: Arc::new(UnfinishedImports::new(osier.clone())),
        })
    }
}

fn check(index: &EventIndex) -> Result<Vec<String>, String> {
    let report = index
        .check(&mut |_, _| {})
        .map_err(|error| error.to_string())?;
    let mut faults: Vec<String> = report
        .findings
        .iter()
        .map(|finding| format!("event index, table {}: {}", finding.table, finding.what))
        .collect();
    if report.more > 0 {
        faults.push(format!("and {} more in the event index", report.more));
    }
    Ok(faults)
}

impl Attached {
    #[must_use]
    pub fn listen(mut self, listen: SocketAddr) -> Self {
        self.settings.listen = listen;
        self
    }

    /// Replaces the settings. Those of the event index must be the same as before.
    pub fn configure(&mut self, mut settings: Settings) {
        settings.nostr.gate = self.settings.nostr.gate.clone();
        self.plugin.configure(settings.plugin.clone());
        self.settings = settings;
    }

    /// See [`Osier::health`].
    pub fn health(&self, part: &'static str, job: &str) -> Health {
        self.osier.health(part, job)
    }

    pub fn importer(&self) -> Importer {
        Importer::new(self)
    }

    pub fn exporter(&self) -> Exporter {
        Exporter {
            index: self.index.clone(),
            clock: self.clock,
        }
    }

    pub fn moderator(&self) -> Moderator {
        Moderator::new(&self.osier, &self.index, &self.settings)
    }

    pub fn mirror(&self) -> Mirror {
        Mirror::new(self.index.clone(), self.importer(), self.clock)
    }

    /// Starts the server. Clients publish to `target` and read from all served topics. Needs a
    /// multi-threaded runtime.
    pub async fn serve(self, target: impl Into<Target>) -> Result<Server, RelayError> {
        let listen = self.settings.listen;
        let bind = |cause| RelayError::Bind { listen, cause };
        let listener = TcpListener::bind(listen).await.map_err(bind)?;
        self.serve_on(listener, None, target.into()).await
    }

    /// Like [`Attached::serve`], on a port that is bound already and that `iroh` shares.
    pub async fn serve_on(
        mut self,
        listener: TcpListener,
        iroh: Option<IrohRelay>,
        target: Target,
    ) -> Result<Server, RelayError> {
        let listen = self.settings.listen;
        let bind = |cause| RelayError::Bind { listen, cause };
        let address = listener.local_addr().map_err(bind)?;
        self.settings.listen = address;
        let settings = self.settings.clone();
        let index = self.index.clone();
        let clock = self.clock;

        let hub = Arc::new(Hub::new(cores()));
        let feed = start_feed(&index, &hub, clock)?;
        let ephemeral = Arc::new(Ephemeral::new(index.clone(), Arc::clone(&hub), clock));

        let (inbound, group_messages) = Inbound::new(Arc::clone(&ephemeral));

        let watcher = TopicWatcher::start(&self, feed, inbound).await?;
        let (retarget, target) = watch::channel(target);
        let completion = watcher.completion();
        let indexer = self.start_search()?;
        let search = indexer.as_ref().map(Indexer::index);
        let mut tasks = JoinSet::new();
        if let Some(search) = search.clone() {
            tasks.spawn(search::report_faults(search, self.health("search", "")));
        }
        let relay = Relay::start(
            self,
            target,
            hub,
            Arc::clone(&ephemeral),
            completion,
            search,
        );
        let relay = Arc::new(relay.map_err(RelayError::Thread)?);
        tokio::task::block_in_place(|| relay.load_members(&settings))?;
        let purging = purge::run(
            relay.osier.clone(),
            index.clone(),
            clock,
            settings.drop_hidden,
        );
        let forwarder = EphemeralForwarder {
            waiting: Arc::clone(&relay.ingest.to_forward),
            target: relay.target.clone(),
            ephemeral,
        };
        let appender = Appender {
            refused: watch::Sender::default(),
            waiting: Arc::clone(&relay.ingest.to_append),
            index,
            target: relay.target.clone(),
            clock,
        };
        let frontend = Arc::new(Frontend {
            relay: Arc::clone(&relay),
            limiter: ConnectionLimiter::new(
                settings.connections_max,
                settings.connections_per_ip_max,
            ),
            handshakes: ConnectionLimiter::new(
                settings.handshakes_max,
                settings.handshakes_per_ip_max,
            ),
            tasks: TaskTracker::new(),
            replays: Replays::default(),
            groups: GroupHost::new(&relay, watcher.completion()),
            iroh,
            completion: watcher.completion(),
        });
        tasks.spawn(doubts::warn(Arc::clone(&relay), watcher.completion()));
        tasks.spawn(refusal::report(
            Arc::clone(&relay),
            appender.refused.subscribe(),
        ));
        tasks.spawn(withheld::warn(Arc::clone(&relay), watcher.completion()));
        match frontend.groups.clone() {
            Some(host) => tasks.spawn(host.run(group_messages)),
            None => tasks.spawn(upkeep_while_off(Arc::clone(&relay))),
        };
        tasks.spawn(accept::run(
            listener,
            Arc::clone(&frontend),
            relay.stop.clone(),
        ));
        tasks.spawn(watcher.run());
        tasks.spawn(appender.run());
        tasks.spawn(forwarder.run());
        tasks.spawn(purging);
        tasks.spawn(moderator::refresh_clients(Arc::clone(&relay)));
        tasks.spawn(membership::publish_lists(Arc::clone(&relay)));
        tasks.spawn(keepalive::run(relay));
        Ok(Server {
            target: retarget,
            address,
            frontend,
            tasks,
            indexer,
        })
    }
}

fn start_feed(index: &EventIndex, hub: &Arc<Hub>, clock: Clock) -> Result<Feed, RelayError> {
    let feeder = Feeder {
        index: index.clone(),
        hub: Arc::clone(hub),
        clock,
    };
    let run = move |range: LogRange| feeder.run(range);
    let workers = Workers::start("osier-feed", 1, run).map_err(RelayError::Thread)?;
    Ok(Arc::new(workers))
}

impl Server {
    pub fn handle(&self) -> Handle {
        Handle {
            frontend: Arc::clone(&self.frontend),
            target: self.target.clone(),
        }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn figures(&self) -> Metrics {
        Metrics::of(&self.frontend.relay)
    }

    /// Waits until one of the relay's tasks ends, which none should, and says why. Cancel-safe.
    pub async fn failed(&mut self) -> String {
        match self.tasks.join_next().await {
            Some(Err(error)) => error.to_string(),
            Some(Ok(())) | None => "a relay task ended unexpectedly".to_owned(),
        }
    }

    /// Closes all connections and releases the store, within a few seconds.
    pub async fn shutdown(mut self) {
        self.end();
        self.frontend.tasks.close();
        let patience = limit::CLOSE_TIMEOUT * 2;
        let _ = tokio::time::timeout(patience, self.frontend.tasks.wait()).await;
        self.tasks.shutdown().await;
        if let Some(indexer) = self.indexer.take() {
            tokio::task::block_in_place(|| indexer.stop());
        }
    }

    fn end(&self) {
        self.frontend.relay.stop.cancel();
        self.frontend.relay.hub.close();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.end();
    }
}

//! Starts and stops the relay.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use osier::{Osier, Projection};
use osier_eventdb::{EventDb, EventIndex};
use osier_nostr::nip::nip11::{self, Identity, Retention};
use tokio::{net::TcpListener, sync::watch, task::JoinSet};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    accept,
    clock::Clock,
    connection_limiter::ConnectionLimiter,
    ephemeral::Ephemeral,
    error::RelayError,
    export::Exporter,
    feed::{Feeder, LogRange},
    hub::Hub,
    import::Importer,
    ingest::{Appender, EphemeralForwarder},
    limit,
    metric::Metrics,
    mirror::Mirror,
    peer::Peer,
    proxies::Proxies,
    purge,
    relay::{Relay, cores},
    settings::Settings,
    target::Target,
    topics::{Completion, Feed, TopicWatcher},
    workers::Workers,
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
    settings: Settings,
    osier: Osier,
    pub(crate) index: EventIndex,
    clock: Clock,
}

/// A running relay. Dropping it closes all connections without waiting for them.
#[derive(Debug)]
pub struct Server {
    target: watch::Sender<Target>,
    address: SocketAddr,
    frontend: Arc<Frontend>,
    stop: CancellationToken,
    tasks: JoinSet<()>,
}

/// State of the listener and the HTTP handshake.
#[derive(Debug)]
pub(crate) struct Frontend {
    pub(crate) relay: Arc<Relay>,
    pub(crate) limiter: Arc<ConnectionLimiter>,
    /// Connections not yet upgraded.
    pub(crate) handshakes: Arc<ConnectionLimiter>,
    pub(crate) proxies: Proxies,
    /// Handshake and connection tasks.
    pub(crate) tasks: TaskTracker,
    pub(crate) handshake_timeout: Duration,
    /// Settings for clients of the `/plain` URL.
    plain: Arc<osier_nostr::Settings>,
    any_path: bool,
    identity: Identity,
    completion: Arc<Completion>,
}

impl Frontend {
    /// Whether upgrades are accepted at a path (`NOS-40`). The local URLs supply the root, for
    /// proxies that strip a prefix.
    pub(crate) fn is_endpoint(&self, path: &str) -> bool {
        let mut urls = self
            .relay
            .settings
            .urls
            .iter()
            .chain(self.plain.urls.iter());
        self.any_path || urls.any(|url| url.path() == path.trim_end_matches('/'))
    }

    /// The settings for a URL path (`NOS-60`).
    pub(crate) fn settings(&self, path: &str) -> &Arc<osier_nostr::Settings> {
        let last = path.trim_end_matches('/').rsplit('/').next();
        match last {
            Some(osier_nostr::Settings::PLAIN) => &self.plain,
            _ => &self.relay.settings,
        }
    }

    pub(crate) fn document(&self, path: &str) -> String {
        let forever = Retention {
            kinds: Vec::new(),
            time_s: None,
            count: None,
        };
        let topics = self.completion.nip11_states();
        // A replay node keeps a number of entries, which is neither a time nor an event count.
        let retention = self.completion.keeps_everything().then_some(forever);
        nip11::document(
            &self.identity,
            self.settings(path),
            retention.as_slice(),
            &topics,
        )
    }
}

impl Bridge {
    pub fn new(settings: Settings) -> Self {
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
        let checked = index.clone();
        osier.check_also(move || check(&checked));
        Ok(Attached {
            settings,
            osier: osier.clone(),
            index,
            clock: Clock::start(),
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
        .map(|it| format!("event index, table {}: {}", it.table, it.what))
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

    pub fn importer(&self) -> Importer {
        Importer::new(self.index.clone(), self.clock, self.settings.nostr.newest_s)
    }

    pub fn exporter(&self) -> Exporter {
        Exporter {
            index: self.index.clone(),
            clock: self.clock,
        }
    }

    pub fn mirror(&self) -> Mirror {
        Mirror::new(self.index.clone(), self.importer(), self.clock)
    }

    /// Starts the server. Clients publish to `target` and read from all served topics. Needs a
    /// multi-threaded runtime.
    pub async fn serve(self, target: impl Into<Target>) -> Result<Server, RelayError> {
        let Self {
            settings,
            osier,
            index,
            clock,
        } = self;
        let listen = settings.listen;
        let bind = |cause| RelayError::Bind { listen, cause };
        let listener = TcpListener::bind(listen).await.map_err(bind)?;
        let address = listener.local_addr().map_err(bind)?;

        let hub = Arc::new(Hub::new(cores()));
        let feed = start_feed(&index, &hub, clock)?;
        let ephemeral = Arc::new(Ephemeral::new(index.clone(), Arc::clone(&hub), clock));
        let served = settings.topics.clone();
        let watcher =
            TopicWatcher::start(osier.clone(), served, feed, Arc::clone(&ephemeral)).await?;
        let nostr = settings.enforced(address);
        let relay = Relay::start(clock, nostr, hub, index.clone(), watcher.completion());
        let relay = Arc::new(relay.map_err(RelayError::Thread)?);
        let (retarget, target) = watch::channel(target.into());
        let purging = purge::run(osier, index.clone(), clock, settings.drop_hidden);
        let forwarder = EphemeralForwarder {
            waiting: Arc::clone(&relay.ingest.to_forward),
            target: target.clone(),
            ephemeral,
        };
        let appender = Appender {
            waiting: Arc::clone(&relay.ingest.to_append),
            index,
            target,
            clock,
        };
        let frontend = Arc::new(Frontend {
            plain: Arc::new(osier_nostr::Settings::clone(&relay.settings).plain()),
            relay,
            limiter: ConnectionLimiter::new(
                settings.connections_max,
                settings.connections_per_ip_max,
            ),
            handshakes: ConnectionLimiter::new(
                settings.handshakes_max,
                settings.handshakes_per_ip_max,
            ),
            proxies: settings.proxies.clone(),
            tasks: TaskTracker::new(),
            handshake_timeout: settings.handshake_timeout,
            any_path: settings.any_path,
            identity: settings.identity.clone(),
            completion: watcher.completion(),
        });
        let stop = CancellationToken::new();
        let mut tasks = JoinSet::new();
        tasks.spawn(accept::run(listener, Arc::clone(&frontend), stop.clone()));
        tasks.spawn(watcher.run());
        tasks.spawn(appender.run());
        tasks.spawn(forwarder.run());
        tasks.spawn(purging);
        tasks.spawn(check_timeouts(Arc::clone(&frontend), settings));
        Ok(Server {
            target: retarget,
            address,
            frontend,
            stop,
            tasks,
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
    let workers = Workers::start("osier-feed", 1, 64, run).map_err(RelayError::Thread)?;
    Ok(Arc::new(workers))
}

impl Server {
    /// Changes where published events go.
    pub fn retarget(&self, target: Target) {
        self.target.send_modify(|old| old.reroute(target));
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn figures(&self) -> Metrics {
        Metrics::of(&self.frontend.relay)
    }

    /// Closes all connections and releases the store, within a few seconds.
    pub async fn shutdown(mut self) {
        self.end();
        self.frontend.tasks.close();
        let patience = limit::CLOSE_TIMEOUT * 2;
        let _ = tokio::time::timeout(patience, self.frontend.tasks.wait()).await;
        self.tasks.shutdown().await;
    }

    fn end(&self) {
        self.stop.cancel();
        self.frontend.relay.hub.close();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.end();
    }
}

async fn check_timeouts(frontend: Arc<Frontend>, settings: Settings) {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let (ping, gone) = (millis(settings.ping_after), millis(settings.idle_timeout));
    let relay = &frontend.relay;
    let check = |peer: &Peer| peer.check_timeouts(relay.clock.millis(), ping, gone);
    loop {
        relay
            .hub
            .sweep(settings.timeout_check_interval, check)
            .await;
    }
}

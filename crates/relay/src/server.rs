//! Listening, and ending.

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
    feed::{Feeder, Stretch},
    figures::Figures,
    hub::Hub,
    import::Importer,
    ingest::{Appender, EphemeralForwarder},
    limit,
    mirror::Mirror,
    proxies::Proxies,
    purge,
    relay::{Relay, cores},
    settings::Settings,
    target::Target,
    topics::{Completion, Feed, Followed},
    workers::Workers,
};

/// The event index of a node that is to be opened, and the settings of its relay.
#[derive(Debug, Clone)]
pub struct Bridge {
    settings: Settings,
    db: Arc<EventDb>,
}

/// An open node with its event index up to date: what it can be used for besides a relay.
#[derive(Debug, Clone)]
pub struct Attached {
    settings: Settings,
    osier: Osier,
    index: EventIndex,
    clock: Clock,
}

/// A relay that runs. Dropping it ends it: clients are told, and nobody waits until they have read.
#[derive(Debug)]
pub struct Server {
    target: watch::Sender<Target>,
    address: SocketAddr,
    front: Arc<Front>,
    stop: CancellationToken,
    /// Accepting, following, looking for silence.
    tasks: JoinSet<()>,
}

/// What the front of the relay needs.
#[derive(Debug)]
pub(crate) struct Front {
    pub(crate) relay: Arc<Relay>,
    pub(crate) limiter: Arc<ConnectionLimiter>,
    /// Who has connected by TCP and is not through the door yet.
    pub(crate) handshakes: Arc<ConnectionLimiter>,
    /// Whose word counts on where clients come from.
    pub(crate) proxies: Proxies,
    /// Connections, from the first byte.
    pub(crate) tasks: TaskTracker,
    /// Time for a handshake.
    pub(crate) handshake_within: Duration,
    /// What clients at the plain URLs are held to.
    plain: Arc<osier_nostr::Settings>,
    identity: Identity,
    completion: Arc<Completion>,
}

impl Front {
    /// What clients that come to this path are held to (`NOS-60`).
    pub(crate) fn settings(&self, path: &str) -> &Arc<osier_nostr::Settings> {
        let last = path.trim_end_matches('/').rsplit('/').next();
        match last {
            Some(osier_nostr::Settings::PLAIN) => &self.plain,
            _ => &self.relay.settings,
        }
    }

    /// The document of NIP-11 at a path as of now.
    pub(crate) fn document(&self, path: &str) -> String {
        let forever = Retention {
            kinds: Vec::new(),
            time_s: None,
            count: None,
        };
        let topics = self.completion.shown();
        nip11::document(&self.identity, self.settings(path), &[forever], &topics)
    }
}

impl Bridge {
    /// A relay with these settings.
    pub fn new(settings: Settings) -> Self {
        let db = EventDb::new(settings.index());
        Self { settings, db }
    }

    /// The event index, for [`osier::Builder::projection`].
    pub fn projection(&self) -> Arc<dyn Projection> {
        Arc::clone(&self.db) as Arc<dyn Projection>
    }

    /// Brings the index up to what the node's log holds; from here on a check of the node looks at
    /// it too. `progress` is told how many entries have been looked at, and of how many. Needs a
    /// multi-threaded tokio runtime.
    ///
    /// # Errors
    /// If the store cannot be read or written.
    pub fn attach(
        self,
        osier: &Osier,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<Attached, RelayError> {
        let Self { settings, db } = self;
        let store = osier.store()?;
        let attach = || db.attach(&store, progress);
        let index = tokio::task::block_in_place(attach).map_err(RelayError::Index)?;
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
    let told = report
        .findings
        .iter()
        .map(|it| format!("event index, table {}: {}", it.table, it.what));
    let mut faults: Vec<String> = told.collect();
    if report.more > 0 {
        faults.push(format!("and {} more in the event index", report.more));
    }
    Ok(faults)
}

impl Attached {
    /// The same, with a relay that listens elsewhere.
    #[must_use]
    pub fn listen(mut self, listen: SocketAddr) -> Self {
        self.settings.listen = listen;
        self
    }

    /// The event index.
    #[cfg(test)]
    pub(crate) fn index(&self) -> &EventIndex {
        &self.index
    }

    /// Takes events in that come from elsewhere than a client.
    pub fn importer(&self) -> Importer {
        Importer::new(self.index.clone(), self.clock)
    }

    /// Mirrors other relays.
    pub fn mirror(&self) -> Mirror {
        Mirror::new(self.index.clone(), self.clock)
    }

    /// Serves clients. Events that they publish go to `target`; what they read is of all topics
    /// that are served. Needs a multi-threaded tokio runtime.
    ///
    /// # Errors
    /// If the address is taken, or the node's topics cannot be read.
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
        let feeds = feeds(&index, &hub, clock)?;
        let ephemeral = Ephemeral::new(index.clone(), Arc::clone(&hub), clock);
        let ephemeral = Arc::new(ephemeral);
        let heard = Arc::clone(&ephemeral);
        let followed = Followed::start(osier, settings.topics.clone(), feeds, heard).await?;
        let nostr = settings.enforced(address);
        let completion = followed.completion();
        let shown = Arc::clone(&completion);
        let relay = Relay::start(clock, nostr, hub, index.clone(), completion);
        let relay = Arc::new(relay.map_err(RelayError::Thread)?);
        let purging = purge::run(index.clone(), clock, settings.drop_hidden);
        let (retarget, target) = watch::channel(target.into());
        let forwarder = EphemeralForwarder {
            waiting: relay.ingest.passing(),
            target: target.clone(),
            ephemeral,
        };
        let appender = Appender {
            waiting: relay.ingest.waiting(),
            index,
            target,
            clock,
        };
        let front = Arc::new(Front {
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
            handshake_within: settings.handshake_within,
            identity: settings.identity.clone(),
            completion: shown,
        });
        let stop = CancellationToken::new();
        let mut tasks = JoinSet::new();
        tasks.spawn(accept::run(listener, Arc::clone(&front), stop.clone()));
        tasks.spawn(followed.run());
        tasks.spawn(appender.run());
        tasks.spawn(forwarder.run());
        tasks.spawn(purging);
        tasks.spawn(look(Arc::clone(&front), settings));
        Ok(Server {
            target: retarget,
            address,
            front,
            stop,
            tasks,
        })
    }
}

/// The thread that takes new events to subscriptions.
fn feeds(index: &EventIndex, hub: &Arc<Hub>, clock: Clock) -> Result<Feed, RelayError> {
    let feeder = Feeder {
        index: index.clone(),
        hub: Arc::clone(hub),
        clock,
    };
    let run = move |stretch: Stretch| feeder.run(stretch);
    let workers = Workers::start("osier-feed", 1, 64, run).map_err(RelayError::Thread)?;
    Ok(Arc::new(workers))
}

impl Server {
    /// Events that are published from now on go to this target.
    pub fn retarget(&self, target: Target) {
        self.target.send_modify(|old| old.reroute(target));
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// What it is doing, for as long as it runs.
    pub fn figures(&self) -> Figures {
        Figures::of(&self.front.relay)
    }

    /// Tells clients, and stops. Takes some seconds at most; nothing of it holds the store then.
    pub async fn shutdown(mut self) {
        self.end();
        self.front.tasks.close();
        let patience = limit::CLOSE_WITHIN * 2;
        let _ = tokio::time::timeout(patience, self.front.tasks.wait()).await;
        self.tasks.shutdown().await;
    }

    fn end(&self) {
        self.stop.cancel();
        self.front.relay.hub.close();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.end();
    }
}

/// Looks for silence now and then, at some connections at a time.
async fn look(front: Arc<Front>, settings: Settings) {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let (ping, gone) = (millis(settings.ping_after), millis(settings.gone_after));
    let mut ticks = tokio::time::interval(settings.look_every / limit::LOOK_PARTS);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    for part in (0..limit::LOOK_PARTS).cycle() {
        ticks.tick().await;
        let now = front.relay.clock.millis();
        front.relay.hub.look(part, now, ping, gone);
    }
}

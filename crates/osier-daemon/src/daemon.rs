//! Starts the node, its relay and its local API, and stops them in order.

use std::{future::pending, process, sync::Arc, time::Instant};

use osier::{Osier, RunFile, internal::Rest};
use osier_relay::{Bridge, Server};
use tokio::task::JoinSet;

use crate::{
    ApiServerError, DaemonError, Reporter, Running, StoreWait, advice,
    config::{Config, Layers, Mdns},
    error::Result,
    http::server::{ApiServer, Settings},
    iroh_relay::ServedRelay,
    nostr::{self, destination::FIRST_TOPIC},
};

/// A running node with everything that its settings ask for.
#[derive(Debug)]
pub struct Daemon {
    osier: Osier,
    running: Arc<Running>,
    relay: Option<Server>,
    iroh: Option<Arc<ServedRelay>>,
    api: ApiServer,
    tasks: JoinSet<()>,
}

impl Daemon {
    /// Opens the node and binds all listeners. Other programs find it after [`Daemon::announce`].
    pub async fn start(layers: Layers, reporter: Arc<dyn Reporter>) -> Result<Self> {
        let config = Config::for_node(&*reporter, &layers)?;
        let bridge = nostr::prepare(&config);
        let iroh = ServedRelay::start(&*reporter, &config).await?.map(Arc::new);
        let osier = open(&config, &bridge, iroh.as_deref()).await?;
        let started = Box::pin(Self::serve(&osier, bridge, iroh, layers, config, reporter)).await;
        if started.is_err() {
            close(&osier).await;
        }
        started
    }

    async fn serve(
        osier: &Osier,
        bridge: Bridge,
        iroh: Option<Arc<ServedRelay>>,
        layers: Layers,
        config: Config,
        reporter: Arc<dyn Reporter>,
    ) -> Result<Self> {
        if let Some(iroh) = &iroh {
            iroh.admit(osier, &config).await;
        }
        if osier.topics()?.is_empty() {
            osier.create_topic(FIRST_TOPIC).await?;
        }
        for space in osier.spaces()?.iter().filter(|space| !space.is_closed()) {
            space.follow().await?;
        }
        nostr::gated_kinds::save(&config)?;
        let attached = nostr::attach(&*reporter, bridge, osier)?;
        // Subscribed before the names are resolved, so that no change in between is missed.
        let mut topic_changes = osier.topic_changes();
        let target = nostr::target(&*reporter, osier, &config)?;
        let mut relay = None;
        if config.listen_relay.is_some() {
            let attached = attached.clone();
            let served = nostr::serve(
                &*reporter,
                &config,
                attached,
                target.clone(),
                iroh.as_deref(),
            );
            relay = Some(served.await?);
        } else if let Err(error) = attached.remove_search_index() {
            tracing::warn!(%error, "the unused search index was not deleted");
        }
        let mut tasks = JoinSet::new();
        // A node without a relay must erase removed events too.
        tasks.spawn(attached.moderator().run());

        let mut settings = api_settings(&config, osier.new_token()?);
        let may_change_port = config.listen_api_is_default;
        let handle = relay.as_ref().map(Server::handle);
        let running = Running::start(
            Arc::clone(&reporter),
            osier,
            layers,
            config,
            attached,
            target,
            handle,
        );
        let running = running.with_iroh_relay(iroh.clone());
        let running = Arc::new(running);
        settings.relay = relay.as_ref().map(nostr::figures);
        settings.nostr = Some(Arc::clone(&running.nostr));
        settings.running = Some(Arc::clone(&running));
        let api = start_api(&*reporter, osier, settings, may_change_port).await?;

        let follower = Arc::clone(&running);
        tasks.spawn(async move {
            while topic_changes.changed().await.is_ok() {
                let begun = Instant::now();
                follower.follow_names();
                Rest::after(begun.elapsed()).end().await;
            }
        });
        Ok(Self {
            osier: osier.clone(),
            running,
            relay,
            iroh,
            api,
            tasks,
        })
    }

    pub fn osier(&self) -> &Osier {
        &self.osier
    }

    /// The URL that tickets name for the built-in iroh relay, if this node serves one.
    pub fn iroh_relay_url(&self) -> Option<&str> {
        self.iroh.as_ref().map(|iroh| iroh.url.as_str())
    }

    /// The handle for reloading the settings.
    pub fn running(&self) -> Arc<Running> {
        Arc::clone(&self.running)
    }

    /// Writes the run file, through which commands and SDKs find this node.
    pub fn announce(&self) -> Result<RunFile> {
        let run = RunFile {
            pid: process::id(),
            node: self.osier.id(),
            addresses: self.osier.addresses(),
            p2p: self.osier.listens_on(),
            api: Some(self.api.address()),
            relay: self.relay.as_ref().map(Server::address),
        };
        self.osier.home().write_run(&run)?;
        Ok(run)
    }

    /// Creates a single-use link to the dashboard.
    pub fn dashboard_link(&self) -> Result<String> {
        Ok(self.api.link()?)
    }

    /// Runs a task until the shutdown. If it panics, the daemon has [failed](Daemon::failed).
    pub fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(task);
    }

    /// Waits until a part stops by itself. Cancel-safe.
    pub async fn failed(&mut self) -> DaemonError {
        let (part, cause) = tokio::select! {
            error = self.osier.failed() => return error.into(),
            cause = self.api.failed() => ("the local API", cause),
            cause = relay_failed(self.relay.as_mut()) => ("the Nostr relay", cause),
            cause = panicked(&mut self.tasks) => ("a background task", cause),
        };
        DaemonError::Stopped { part, cause }
    }

    pub async fn shutdown(mut self) {
        // The node goes last: the other parts hold its store, which must close cleanly.
        self.tasks.shutdown().await;
        self.running.stop_mirrors().await;
        if let Some(relay) = self.relay {
            relay.shutdown().await;
        }
        self.api.shutdown().await;
        drop(self.running);
        close(&self.osier).await;
        // After the node, whose goodbyes it forwards.
        if let Some(iroh) = self.iroh {
            iroh.relay.shutdown().await;
        }
    }
}

async fn open(
    config: &Config,
    bridge: &Bridge,
    iroh: Option<&ServedRelay>,
) -> osier::Result<Osier> {
    let mut builder = Osier::builder()
        .data_dir(&config.data_dir)
        .listen(config.listen_p2p)
        .keep_port(true)
        .announce(config.announce_p2p.iter().copied())
        .relays(config.discovery.relays.clone())
        .relay_access(config.discovery.proxy(), config.discovery.ca_file())
        .dns(config.discovery.dns)
        .port_mapping(config.discovery.port_mapping)
        .advice(advice::FOR_BUCKETS)
        .buckets(config.bucket.settings())
        .cache_bytes(config.limits.cache_bytes.get())
        .topic_bytes_max(config.limits.topic_bytes_max)
        .replay_entries(config.limits.replay_entries.get());
    if config.discovery.mdns != Mdns::Auto {
        builder = builder.mdns(config.discovery.mdns == Mdns::On);
    }
    if let Some(iroh) = iroh {
        builder = builder.own_relay(iroh.url.clone(), iroh.relay.local_url());
    }
    let builder = builder.projection(bridge.projection());
    let wait = StoreWait::begin();
    loop {
        match builder.clone().open().await {
            Err(error) => match wait.pause_after(&error) {
                Some(pause) => tokio::time::sleep(pause).await,
                None => return Err(error),
            },
            opened => return opened,
        }
    }
}

async fn close(osier: &Osier) {
    osier.shutdown().await;
    osier.home().remove_run();
}

fn api_settings(config: &Config, token: String) -> Settings {
    Settings {
        request_bytes_max: config.limits.request_bytes_max,
        streams_max: config.limits.streams_max.get(),
        origins: config.api_origins.clone(),
        ..Settings::new(config.listen_api, token)
    }
}

async fn start_api(
    reporter: &dyn Reporter,
    osier: &Osier,
    mut settings: Settings,
    may_change_port: bool,
) -> Result<ApiServer, ApiServerError> {
    match ApiServer::start(osier.clone(), settings.clone()).await {
        Err(ApiServerError::Bind { listen, cause }) if may_change_port => {
            reporter.note(&format!(
                "{listen} is taken ({cause}): the API takes a free port"
            ));
            settings.listen.set_port(0);
            ApiServer::start(osier.clone(), settings).await
        }
        started => started,
    }
}

async fn relay_failed(relay: Option<&mut Server>) -> String {
    match relay {
        Some(relay) => relay.failed().await,
        None => pending().await,
    }
}

async fn panicked(tasks: &mut JoinSet<()>) -> String {
    while let Some(ended) = tasks.join_next().await {
        if let Err(error) = ended {
            return error.to_string();
        }
    }
    pending().await
}

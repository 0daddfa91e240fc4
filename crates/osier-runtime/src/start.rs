//! Startup: wires the socket, disk thread and gossip to the driver.

use std::{collections::BTreeMap, sync::Arc};

use osier_store::Store;
use osier_sync::{Engine, EngineConfig};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use crate::{
    clock::Clock,
    config::NodeConfig,
    disk::Disk,
    driver::{Driver, DriverQueues},
    entropy::random_bytes,
    ephemeral::Listeners,
    error::NodeError,
    gossip::Swarms,
    handle::{Inner, Resources},
    limit::{
        COMMANDS_WAITING_MAX, DISK_RESULTS_WAITING_MAX, GOSSIP_SPARE_AFTER, GOSSIP_WAITING_MAX,
        HOST_ASKS_WAITING_MAX, NETWORK_EVENTS_WAITING_MAX,
    },
    metric::SharedCounters,
    net::{Acceptor, Bound, BucketSource, Connections, NetContext, bind, watch_outages},
    shutdown,
    store_writer::StoreWriter,
    timeline::Timelines,
    watch::Watchers,
};

/// Inbound connections wait until the returned sender fires. Open the topics first, or early peers
/// would be told that they are unknown.
pub(crate) async fn start(
    config: NodeConfig,
    store: Store,
    buckets: Option<Arc<dyn BucketSource>>,
) -> Result<(Inner, oneshot::Sender<()>), NodeError> {
    let clock = Clock::start();
    let counters = SharedCounters::default();
    let (commands_in, commands) = mpsc::channel(COMMANDS_WAITING_MAX);
    let (disk_in, from_disk) = mpsc::channel(DISK_RESULTS_WAITING_MAX);
    let (network_in, network) = mpsc::channel(NETWORK_EVENTS_WAITING_MAX);
    let (gossip_in, gossip) = mpsc::channel(GOSSIP_WAITING_MAX);
    let (hosting_in, hosting) = mpsc::channel(HOST_ASKS_WAITING_MAX);
    let rosters = tokio::sync::watch::Sender::default();
    let seed = random_bytes()?;

    let Bound {
        endpoint,
        book,
        own,
    } = bind(&config).await?;
    let writer = StoreWriter::new(store.clone(), clock, config.topic_bytes_max);
    let disk = Disk::start(writer, disk_in, Arc::clone(&counters))?;
    let net = Arc::new(NetContext::new(
        config.secret.clone(),
        Arc::new(store.clone()),
        clock,
        Arc::clone(&counters),
        network_in,
        hosting_in,
    ));
    let connections = Arc::new(Connections::new(endpoint.clone(), book.clone(), net));
    let swarms = Swarms::start(
        &endpoint,
        book,
        gossip_in,
        Arc::clone(&counters),
        random_bytes()?,
        GOSSIP_SPARE_AFTER,
    );
    let acceptor = Acceptor::new(Arc::clone(&connections), swarms.clone());
    let (start_accepting, opened) = oneshot::channel();
    let stop_reason = shutdown::StopReason::default();
    let outages = watch_outages(Arc::clone(&connections), config.clone());
    let accepting = accept_once_opened(opened, acceptor, outages);
    let reason = Arc::clone(&stop_reason);
    let stop = commands_in.downgrade();
    let acceptor = osier_task::spawn(shutdown::stop_after(
        accepting,
        swarms.clone(),
        reason,
        stop,
    ));

    let id = config.secret.node_id();
    let engine_config = EngineConfig {
        secret: config.secret,
        seed,
        is_evictable: config.is_evictable,
        cache_bytes: config.cache_bytes,
    };
    let watchers = Watchers::new(Arc::clone(&counters));
    let queues = DriverQueues {
        disk: from_disk,
        commands,
        network,
        gossip,
        watchers: watchers.ready(),
    };
    let driver = Driver {
        engine: Engine::new(engine_config, clock.now()),
        clock,
        awake_at: clock.now(),
        disk,
        swarms,
        connections,
        buckets: buckets.clone(),
        is_isolated: config.is_isolated,
        watchers,
        timelines: Timelines::default(),
        rosters: rosters.clone(),
        listeners: Listeners::new(Arc::clone(&counters)),
        counters: Arc::clone(&counters),
        sessions: BTreeMap::new(),
        asks: BTreeMap::new(),
        replies: BTreeMap::new(),
        bulk_publish: false,
        deferred: std::collections::VecDeque::new(),
    };
    let task = shutdown::run_to_end(driver, queues, acceptor, Arc::clone(&stop_reason));
    osier_task::spawn(task);
    let inner = Inner {
        id,
        stop_reason,
        buckets,
        commands: commands_in,
        next_command: 1.into(),
        rosters,
        hosting: Mutex::new(Some(hosting)),
        counters,
        resources: Mutex::new(Some(Resources { own, store })),
    };
    Ok((inner, start_accepting))
}

async fn accept_once_opened(
    opened: oneshot::Receiver<()>,
    acceptor: Acceptor,
    outages: impl Future<Output = ()>,
) {
    if opened.await.is_ok() {
        tokio::select! {
            () = acceptor.run() => {}
            () = outages => {}
        }
    } else {
        std::future::pending::<()>().await;
    }
}

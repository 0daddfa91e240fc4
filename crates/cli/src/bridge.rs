//! Sets up the node's Nostr relay from the settings.

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures_util::{FutureExt, future::BoxFuture};
use osier::{Osier, Topic};
use osier_console::Nostr;
use osier_relay::{
    Attached, Bridge, Direction, EventKey, Extent, Filter, Gate, Giver, Identity, Importer, Mirror,
    Mirrored, Order, RelayError, Server, Settings, Target, limit,
};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::{
    config::{Config, RelayConfig},
    destination::{self, FIRST_TOPIC},
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
    progress,
};

/// Creates the event index, which must exist before the node opens its store.
pub(crate) fn prepare(config: &Config) -> Bridge {
    // The index is maintained even without a relay, for imports and for later use.
    let nowhere = ([127, 0, 0, 1], 0).into();
    Bridge::new(settings(config, config.listen_relay.unwrap_or(nowhere)))
}

/// Interval between progress lines when there is no terminal.
const INDEX_REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// Catches the event index up with the log.
pub(crate) fn attach(out: Output, bridge: Bridge, osier: &Osier) -> Result<Attached> {
    let bar = progress::spinner(out, "event index");
    let mut reported = Instant::now();
    let attached = bridge.attach(osier, &mut |done, total| {
        bar.set_length(total);
        bar.set_position(done);
        if !out.shows_progress() && reported.elapsed() >= INDEX_REPORT_INTERVAL {
            reported = Instant::now();
            out.note(format!(
                "building the event index: {done} of {total} entries"
            ));
        }
    });
    bar.finish_and_clear();
    attached.map_err(|error| {
        Failure::new(Exit::Store, "the index of Nostr events cannot be used").because(error)
    })
}

fn settings(config: &Config, listen: SocketAddr) -> Settings {
    let relay = &config.relay;
    let mut settings = Settings::new(listen);
    settings.urls.clone_from(&relay.urls);
    if !relay.topics.is_empty() {
        settings.topics = Some(relay.topics.iter().copied().collect());
    }
    let some = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    settings.identity = Identity {
        name: relay.name.clone(),
        description: some(&relay.description).unwrap_or(settings.identity.description),
        pubkey: relay.pubkey,
        contact: some(&relay.contact),
        icon: some(&relay.icon),
        ..Identity::default()
    };
    let nostr = &mut settings.nostr;
    nostr.hints = relay.eose_hints;
    nostr.finish_needs_sync = relay.finish_needs_sync;
    if !relay.gate_messages {
        nostr.gate = Gate::open();
    }
    nostr.counts = relay.count;
    nostr.hll_rule = relay.hll_rule;
    nostr.negentropy = relay.negentropy;
    nostr.min_pow = relay.min_pow;
    nostr.newest_s = relay.newest_s;
    nostr.page_events_max = relay.page_events_max.get();
    let quota = |per_minute| (per_minute > 0).then_some(per_minute);
    nostr.quotas = osier_relay::Quotas {
        events_per_key: quota(relay.events_per_minute_per_key),
        events_per_address: quota(relay.events_per_minute_per_ip),
        requests: quota(relay.requests_per_minute),
        ..Default::default()
    };
    settings.drop_hidden = relay.drop_hidden;
    settings.connections_max = relay.connections_max.get();
    settings.connections_per_ip_max = relay.connections_per_ip_max.get();
    settings.proxies = relay.proxies.clone();
    settings
}

/// Starts the relay. Falls back to a free port if the default one is busy.
pub(crate) async fn serve(
    out: Output,
    config: &Config,
    attached: Attached,
    target: Target,
) -> Result<Server> {
    match attached.clone().serve(target.clone()).await {
        Ok(server) => Ok(server),
        Err(RelayError::Bind { listen, cause }) if config.listen_relay_is_default => {
            out.note(format!(
                "{listen} is taken ({cause}): the relay takes a free port"
            ));
            let free = SocketAddr::new(listen.ip(), 0);
            let served = attached.listen(free).serve(target).await;
            served.map_err(|error| no_relay(&error))
        }
        Err(error) => Err(no_relay(&error)),
    }
}

/// First wait before a relay is connected to again; doubles up to [`AGAIN_AFTER_MAX`].
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Longest wait.
const AGAIN_AFTER_MAX: Duration = Duration::from_mins(1);

/// Takes in the events of the relays that are to be mirrored, until dropped; none of them if no
/// topic takes any.
pub(crate) fn mirrors(config: &Config, attached: &Attached, target: &Target) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    if target.topics().next().is_none() {
        return tasks;
    }
    for url in &config.relay.mirrors {
        let order = Order {
            url: url.as_str().to_owned(),
            filter: Filter::default(),
            direction: Direction::Pull,
            key: None,
            again: false,
            patience: limit::MIRROR_PATIENCE,
        };
        tasks.spawn(keep_mirroring(attached.mirror(), target.clone(), order));
    }
    tasks
}

async fn keep_mirroring(mirror: Mirror, target: Target, order: Order) {
    let mut wait = AGAIN_AFTER;
    loop {
        let begun = Instant::now();
        let log = |done: &Mirrored| tracing::info!(url = %order.url, ?done, "mirrored");
        let Err(error) = mirror.follow(&target, &order, log).await;
        tracing::warn!(%error, wait_s = wait.as_secs(), "a mirror is connected to again");
        if begun.elapsed() > AGAIN_AFTER_MAX {
            wait = AGAIN_AFTER;
        }
        tokio::time::sleep(wait).await;
        wait = (wait * 2).min(AGAIN_AFTER_MAX);
    }
}

fn route_topic(osier: &Osier, relay: &RelayConfig, wanted: &str) -> Result<Topic> {
    let topics = destination::candidates(osier)?;
    let id = destination::named(&topics, &relay.topics, wanted);
    let id = id.map_err(|why| no_topic("relay.route's topic", wanted, why))?;
    Ok(osier.topic(id)?)
}

fn default_topic(osier: &Osier, relay: &RelayConfig) -> Result<Option<Topic>> {
    let topics = destination::candidates(osier)?;
    let id = destination::default_topic(&topics, &relay.topics, &relay.topic);
    let id = id.map_err(|why| no_topic("relay.topic", &relay.topic, why))?;
    Ok(id.map(|id| osier.topic(id)).transpose()?)
}

/// Returns the new target if a name in the settings now resolves to another topic. The relay keeps
/// its old target while a name does not resolve.
pub(crate) fn changed_target(osier: &Osier, config: &Config, old: &Target) -> Option<Target> {
    if !takes_events(config) {
        return None;
    }
    let topic = default_topic(osier, &config.relay).ok()??;
    let new = routed(osier, &config.relay, Some(topic)).ok()?;
    let is_same = new.topics().map(Topic::id).eq(old.topics().map(Topic::id));
    (!is_same).then_some(new)
}

fn takes_events(config: &Config) -> bool {
    config.listen_relay.is_some() || !config.relay.mirrors.is_empty()
}

fn no_topic(key: &str, wanted: &str, why: &str) -> Failure {
    let hint =
        format!("`osier topic ls` lists the topics; set {key} to one, or listen_relay to \"off\"");
    Failure::new(Exit::NotFound, format!("{key} is {wanted:?}"))
        .because(why)
        .hint(hint)
}

/// Resolves the topics that receive published events, and reports any implicit choice.
pub(crate) fn target(out: Output, osier: &Osier, config: &Config) -> Result<Target> {
    let relay = &config.relay;
    if !takes_events(config) {
        return Ok(Target::default());
    }
    let topic = default_topic(osier, relay)?;
    match &topic {
        None => out.note(
            "no topic is chosen for Nostr events, so only routed ones are accepted: set \
             relay.topic to a name or id (`osier topic ls`), and start again",
        ),
        Some(topic) if relay.topic == FIRST_TOPIC && topic.name() != FIRST_TOPIC => {
            let name = topic.name();
            out.note(format!(
                "published events go to {name:?}; relay.topic chooses another"
            ));
        }
        Some(_) => {}
    }
    routed(osier, relay, topic)
}

/// Adds the configured routes to `default`, and checks that every topic is served.
fn routed(osier: &Osier, relay: &RelayConfig, default: Option<Topic>) -> Result<Target> {
    let mut target = default.map(Target::to).unwrap_or_default();
    for route in &relay.routes {
        target.route(
            route.filter.clone(),
            route_topic(osier, relay, &route.topic)?,
        );
    }
    let served = |topic: &Topic| relay.topics.is_empty() || relay.topics.contains(&topic.id());
    if let Some(hidden) = target.topics().find(|topic| !served(topic)) {
        let what = format!(
            "events go to the topic {:?}, which is not served",
            hidden.name()
        );
        let hint = format!("Add {} to relay.topics", hidden.id());
        return Err(Failure::usage(what)
            .because("relay.topics lacks it")
            .hint(hint));
    }
    Ok(target)
}

fn no_relay(error: &RelayError) -> Failure {
    let failure = Failure::other("the Nostr relay cannot be served").because(error);
    match error {
        RelayError::Bind { .. } => {
            failure.hint("Choose another port with --listen-relay, or `off` for no relay")
        }
        _ => failure,
    }
}

/// The bridge as the local API has it.
#[derive(Debug)]
pub(crate) struct Intake {
    importer: Importer,
    mirror: Mirror,
    osier: Osier,
    relay: RelayConfig,
}

impl Intake {
    pub(crate) fn of(attached: &Attached, osier: &Osier, config: &Config) -> Arc<Self> {
        Arc::new(Self {
            importer: attached.importer(),
            mirror: attached.mirror(),
            osier: osier.clone(),
            relay: config.relay.clone(),
        })
    }

    /// Where the events of a mirrored relay go: into the topic, or also by the routes.
    fn target(&self, topic: Topic, is_routed: bool) -> Result<Target, String> {
        if !is_routed {
            return Ok(Target::to(topic));
        }
        routed(&self.osier, &self.relay, Some(topic)).map_err(|failure| failure.to_string())
    }
}

impl Nostr for Intake {
    fn import(&self, topic: Topic, lines: Bytes) -> BoxFuture<'static, Result<Value, String>> {
        let importer = self.importer.clone();
        async move {
            let imported = importer
                .import(&Target::to(topic), &lines, Giver::Operator)
                .await;
            let done = imported.map_err(|error| error.to_string())?;
            let reasons = done.reasons.iter();
            let reasons: Vec<Value> = reasons
                .map(|(line, why)| json!({ "line": line, "why": why }))
                .collect();
            Ok(json!({
                "stored": done.stored, "held": done.held,
                "refused": done.refused, "reasons": reasons,
            }))
        }
        .boxed()
    }

    fn mirror(&self, topic: Topic, order: Value) -> BoxFuture<'static, Result<Value, String>> {
        let mirror = self.mirror.clone();
        let target = self.target(topic, order["routed"] == true);
        async move {
            let target = target?;
            let (order, follow) = mirror_order(&order)?;
            if follow {
                let log = |done: &Mirrored| tracing::info!(url = %order.url, ?done, "mirrored");
                let Err(error) = mirror.follow(&target, &order, log).await;
                return Err(error.to_string());
            }
            let done = mirror.run(&target, &order).await;
            done.map(|done| mirrored(&done))
                .map_err(|error| error.to_string())
        }
        .boxed()
    }
}

fn mirror_order(order: &Value) -> Result<(Order, bool), String> {
    let text = |key: &str| order[key].as_str().map(str::to_owned);
    let filter = match text("filter") {
        Some(text) => Filter::parse(&text).map_err(|error| format!("in the filter, {error}"))?,
        None => Filter::default(),
    };
    let key = match text("key") {
        Some(hex) => Some(event_key(&hex).ok_or("the key is not one of 64 hex digits")?),
        None => None,
    };
    let patience = order["patience_s"].as_u64().map(Duration::from_secs);
    let patience = patience.unwrap_or(limit::MIRROR_PATIENCE);
    let order_of = |direction| Order {
        url: text("url").unwrap_or_default(),
        filter: filter.clone(),
        direction,
        key: key.clone(),
        again: order["again"] == true,
        patience,
    };
    let follow = order["follow"] == true;
    match order["direction"].as_str() {
        Some("pull") => Ok((order_of(Direction::Pull), follow)),
        Some("push") => Ok((order_of(Direction::Push), follow)),
        Some("sync") => Ok((order_of(Direction::Sync), follow)),
        _ => Err("the direction is pull, push or sync".to_owned()),
    }
}

/// A key from its 64 hex digits.
pub(crate) fn event_key(hex: &str) -> Option<EventKey> {
    let bytes = data_encoding::HEXLOWER_PERMISSIVE.decode(hex.trim().as_bytes());
    let bytes: [u8; 32] = bytes.ok()?.try_into().ok()?;
    EventKey::from_bytes(&bytes)
}

fn mirrored(done: &Mirrored) -> Value {
    let incomplete_because = match done.extent {
        Extent::Part(why) => Some(why),
        Extent::Nothing | Extent::Everything => None,
    };
    json!({
        "paged_because": done.paged_because, "complete": done.extent == Extent::Everything,
        "incomplete_because": incomplete_because, "resumed": done.resumed,
        "received": done.received, "stored": done.stored, "held": done.held,
        "refused": done.refused, "sent": done.sent, "taken": done.taken,
        "rejected": done.rejected, "reasons": done.reasons,
    })
}

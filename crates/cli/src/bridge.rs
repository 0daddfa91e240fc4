//! Sets up the node's Nostr relay from the settings.

pub(crate) mod mirror;

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures_util::{FutureExt, future::BoxFuture};
use osier::{Osier, Topic};
use osier_api::{Entry, Imported, Item, RefusedLine};
use osier_console::Nostr;
use osier_relay::{
    Attached, Bridge, EventSource, Exporter, Gate, Identity, Importer, Mirror, RelayError, Server,
    Settings, Target,
};
use serde_json::{Value, json};

pub(crate) use self::mirror::mirrors;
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
    settings.any_path = relay.any_path;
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
        banner: some(&relay.banner),
        terms_of_service: some(&relay.terms_of_service),
        relay_key: relay.relay_key,
        payments_url: some(&relay.payments_url),
        fees: relay.fees_json(),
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
    nostr.subscriptions_max = relay.subscriptions_max.get();
    nostr.filters_max = relay.filters_max.get();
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

/// Serves the local API's Nostr routes.
#[derive(Debug)]
pub(crate) struct Intake {
    importer: Importer,
    exporter: Exporter,
    mirror: Mirror,
    osier: Osier,
    relay: RelayConfig,
}

impl Intake {
    pub(crate) fn of(attached: &Attached, osier: &Osier, config: &Config) -> Arc<Self> {
        Arc::new(Self {
            importer: attached.importer(),
            exporter: attached.exporter(),
            mirror: attached.mirror(),
            osier: osier.clone(),
            relay: config.relay.clone(),
        })
    }

    /// A routed transfer uses `topic` only as the default.
    fn target(&self, topic: Topic, is_routed: bool) -> Result<Target, String> {
        if !is_routed {
            return Ok(Target::fill(topic));
        }
        routed(&self.osier, &self.relay, Some(topic)).map_err(|failure| failure.to_string())
    }
}

impl Nostr for Intake {
    fn import(&self, topic: Topic, lines: Bytes) -> BoxFuture<'static, Result<Imported, String>> {
        let importer = self.importer.clone();
        async move {
            let imported = importer
                .import(&Target::fill(topic), &lines, EventSource::Operator)
                .await;
            let done = imported.map_err(|error| error.to_string())?;
            let reasons = done.reasons.into_iter();
            Ok(Imported {
                stored: done.stored,
                held: done.held,
                refused: done.refused,
                reasons: reasons
                    .map(|(line, why)| RefusedLine { line, why })
                    .collect(),
            })
        }
        .boxed()
    }

    fn redact(&self, entry: &osier::Entry, shown: &mut Entry) -> Result<(), String> {
        for (index, reason) in self
            .exporter
            .hidden_items(entry)
            .map_err(|error| error.to_string())?
        {
            shown.items[index] = Item::dropped(&entry.items()[index], reason);
        }
        Ok(())
    }

    fn mirror(&self, topic: Topic, request: Value) -> BoxFuture<'static, Result<Value, String>> {
        let mirror = self.mirror.clone();
        let target = self.target(topic, request["routed"] == true);
        async move {
            let request = serde_json::from_value(request).map_err(|error| error.to_string())?;
            Ok(json!(mirror::run(&mirror, &target?, request).await?))
        }
        .boxed()
    }
}

//! Sets up the node's Nostr relay from the settings.

pub(crate) mod mirror;
mod moderation;
mod settings;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use std::time::Instant;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use osier::Osier;
use osier::Topic;
use osier_api::Entry;
use osier_api::Imported;
use osier_api::Item;
use osier_api::RefusedLine;
use osier_daemon::Moderation;
use osier_daemon::Nostr;
use osier_relay::Attached;
use osier_relay::Bridge;
use osier_relay::EventSource;
use osier_relay::Exporter;
use osier_relay::Importer;
use osier_relay::Mirror;
use osier_relay::Moderator;
use osier_relay::RelayError;
use osier_relay::Server;
use osier_relay::Target;
use osier_relay::limit;
use parking_lot::RwLock;
use serde_json::Value;
use serde_json::json;

pub(crate) use self::mirror::mirrors;
pub(crate) use self::settings::settings;
use crate::config::Config;
use crate::config::RelayConfig;
use crate::destination::FIRST_TOPIC;
use crate::destination::{self};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::failure::Result;
use crate::output::Output;
use crate::progress;

/// Creates the event index, which must exist before the node opens its store.
pub(crate) fn prepare(config: &Config) -> Bridge {
    Bridge::new(settings(config))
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
             relay.topic to a name or id (`osier topic ls`), and run `osier reload`",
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
    moderator: Moderator,
    osier: Osier,
    relay: RwLock<RelayConfig>,
}

impl Intake {
    pub(crate) fn of(attached: &Attached, osier: &Osier, config: &Config) -> Arc<Self> {
        Arc::new(Self {
            importer: attached.importer(),
            exporter: attached.exporter(),
            mirror: attached.mirror(),
            moderator: attached.moderator(),
            osier: osier.clone(),
            relay: RwLock::new(config.relay.clone()),
        })
    }

    pub(crate) fn configure(&self, config: &Config) {
        self.relay.write().clone_from(&config.relay);
    }

    /// A routed transfer uses `topic` only as the default.
    fn target(&self, topic: Topic, is_routed: bool) -> Result<Target, String> {
        if !is_routed {
            return Ok(Target::fill(topic));
        }
        routed(&self.osier, &self.relay.read(), Some(topic)).map_err(|failure| failure.to_string())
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

    fn renew_import(&self, topic: &Topic, name: &str) -> Result<Duration, String> {
        let renewed = self.importer.renew_lease(topic.id(), name);
        renewed.map_err(|error| error.to_string())?;
        Ok(limit::IMPORT_LEASE)
    }

    fn end_import(&self, topic: &Topic, name: &str) {
        self.importer.end_lease(topic.id(), name);
    }

    fn moderation(&self) -> &(dyn Moderation + 'static) {
        self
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

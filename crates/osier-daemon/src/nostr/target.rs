//! Builds the relay's [`Target`]: the topic that receives published events, and the routes to others.

use osier::{Osier, Topic, Writing};
use osier_relay::Target;

use super::destination::{self, FIRST_TOPIC};
use crate::{
    DaemonError, Reporter,
    config::{Config, RelayConfig},
    error::Result,
};

/// Resolves the topics that receive published events, and reports any implicit choice.
pub(crate) fn target(reporter: &dyn Reporter, osier: &Osier, config: &Config) -> Result<Target> {
    let relay = &config.relay;
    if !takes_events(config) {
        return Ok(Target::default());
    }
    let topic = default_topic(osier, relay)?;
    match &topic {
        None => reporter.note(
            "no topic is chosen for Nostr events, so only routed ones are accepted: set \
             relay.topic to a name or id (`osier topic ls`), and run `osier reload`",
        ),
        Some(topic) if relay.topic == FIRST_TOPIC && topic.name() != FIRST_TOPIC => {
            let name = topic.name();
            reporter.note(&format!(
                "published events go to {name:?}; relay.topic chooses another"
            ));
        }
        Some(_) => {}
    }
    routed(osier, relay, topic)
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

pub(super) fn default_topic(osier: &Osier, relay: &RelayConfig) -> Result<Option<Topic>> {
    let topics = destination::candidates(osier)?;
    match destination::default_topic(&topics, &relay.topics, &relay.topic) {
        Ok(Some(id)) => {
            let topic = osier.topic(id)?;
            let is_implicit = relay.topic == FIRST_TOPIC;
            Ok((!is_implicit || !belongs_to_an_app(osier, &topic)?).then_some(topic))
        }
        Ok(None) => Ok(None),
        Err(why) => Err(DaemonError::NoTopic {
            key: "relay.topic",
            wanted: relay.topic.clone(),
            why,
        }),
    }
}

/// Strangers' events go into such a topic only if the operator has named it.
fn belongs_to_an_app(osier: &Osier, topic: &Topic) -> Result<bool> {
    let is_fallback = topic.name() != FIRST_TOPIC;
    Ok(is_fallback && topic.ticket()?.writing() == Writing::Granted
        || osier.listed_in(topic.id())?.is_some())
}

/// Adds the configured routes to `default`, and checks that every topic is served.
pub(super) fn routed(osier: &Osier, relay: &RelayConfig, default: Option<Topic>) -> Result<Target> {
    let mut target = default.map_or_default(Target::to);
    for route in &relay.routes {
        let topic = route_topic(osier, relay, &route.topic)?;
        target.route(route.filter.clone(), topic);
    }
    let is_served = |topic: &Topic| relay.topics.is_empty() || relay.topics.contains(&topic.id());
    if let Some(hidden) = target.topics().find(|topic| !is_served(topic)) {
        return Err(DaemonError::TopicNotServed {
            name: hidden.name().to_owned(),
            id: hidden.id(),
        });
    }
    Ok(target)
}

fn route_topic(osier: &Osier, relay: &RelayConfig, wanted: &str) -> Result<Topic> {
    let topics = destination::candidates(osier)?;
    match destination::named(&topics, &relay.topics, wanted) {
        Ok(id) => Ok(osier.topic(id)?),
        Err(why) => Err(DaemonError::NoTopic {
            key: "relay.route's topic",
            wanted: wanted.to_owned(),
            why,
        }),
    }
}

//! Keeps `leave` from deleting this node's own messages before an archive has them.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use osier_api::{Phase, Role, Space, Spaces, TimelineEvent, Topic};

use crate::{
    client::{Client, topic_path},
    failure::{Failure, Result},
    text::one_line,
};

/// How long an archive in reach gets to confirm the messages. After that, leaving is refused.
const CONFIRMATION_WAIT: Duration = Duration::from_secs(10);

const POLL_EVERY: Duration = Duration::from_millis(100);

pub(super) fn require_none(node: &Client, topic: &Topic) -> Result {
    let Some(pending) = describe(topic, count_after_waiting(node, topic)?) else {
        return Ok(());
    };
    let name = one_line(&topic.name);
    let archive = if topic.closed.is_some() {
        "the space's server"
    } else {
        "an archive"
    };
    Err(
        Failure::usage(format!("leaving would delete pending messages in {name}"))
            .because(pending)
            .hint(format!(
                "Let the node sync with {archive} first, or pass --delete-history"
            )),
    )
}

/// Checks the topics that leaving the space deletes: those that no other space lists.
pub(super) fn require_none_in_space(node: &Client, space: &Space) -> Result {
    let Spaces { mut spaces } = node.get("/v1/spaces")?;
    spaces.retain(|other| other.id != space.id);
    for topic in node.topics()?.topics {
        let lists = |space: &Space| {
            space
                .state
                .topics
                .iter()
                .any(|listed| listed.id == topic.id)
        };
        if topic.id == space.id || (lists(space) && !spaces.iter().any(lists)) {
            require_none(node, &topic)?;
        }
    }
    Ok(())
}

pub(super) fn describe(topic: &Topic, count: u64) -> Option<String> {
    let noun = if count == 1 { "message" } else { "messages" };
    let nobody = if topic.closed.is_some() {
        "the space's server has not"
    } else {
        "no archive has"
    };
    (count > 0).then(|| format!("{nobody} confirmed {count} {noun} that this node wrote"))
}

/// A script that publishes and then leaves must not fail only because the confirmation is on its way.
fn count_after_waiting(node: &Client, topic: &Topic) -> Result<u64> {
    let mut pending = topic.status.pending;
    let is_syncing = matches!(topic.phase, Phase::Syncing | Phase::Behind);
    let has_archive = topic
        .providers
        .iter()
        .any(|provider| provider.trusted && provider.connected && provider.role == Role::Archive);
    if pending == 0 || !node.is_running() || !(is_syncing || has_archive) {
        return Ok(pending);
    }
    // While a timeline is open, the node asks for the confirmation within seconds.
    let path = format!("{}/timeline?newest=1", topic_path(topic.id.as_str()));
    let _timeline = node.stream::<TimelineEvent>(&path)?;
    let started = Instant::now();
    while pending > 0 && started.elapsed() < CONFIRMATION_WAIT {
        sleep(POLL_EVERY);
        pending = node.topic(topic.id.as_str())?.status.pending;
    }
    Ok(pending)
}

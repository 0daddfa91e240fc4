//! Declares the topics of a space, or of the whole node, that ask for it.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use osier::{BucketOutcome, ProviderOutcome};
use osier_api::{Hex, NextAction, Phase, Role, Space, Topic, Trust, entries};
use serde_json::{Value, json};

use super::{confirm, declare};
use crate::{
    client::{Client, topic_path},
    command::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
    text::{self, one_line},
};

/// How long topics get to finish syncing, since a node that has just started is still looking for
/// its providers. A topic that takes longer is skipped.
const SYNC_WAIT: Duration = Duration::from_secs(15);

const POLL_EVERY: Duration = Duration::from_millis(250);

pub(super) fn space(out: Output, node: &Client, space: &Space, yes: bool) -> Result {
    let decisions = declare_each(out, node, Some(space), yes)?;
    // Scripts read the fields of the topic that they have named.
    report(out, json!(node.topic(space.id.as_str())?), &decisions)?;
    require_done(
        decisions
            .iter()
            .filter(|decision| decision.topic.id == space.id),
    )
}

pub(super) fn all(context: &Context, node: &Client, yes: bool) -> Result {
    if !node.is_running() {
        let problem = "only a running node knows which topics need a declaration";
        let hint = format!("Start it with {}", context.run_command());
        return Err(Failure::new(Exit::NoNode, problem).hint(hint));
    }
    let decisions = declare_each(context.out, node, None, yes)?;
    report(context.out, json!({}), &decisions)?;
    require_done(&decisions)
}

struct Decision {
    topic: Topic,
    /// `None` if the topic is declared.
    skip: Option<Skip>,
}

enum Skip {
    Complete,
    Fetching,
    Offline,
    NotAsked,
    Refused(Failure),
}

impl Skip {
    fn why(&self) -> String {
        match self {
            Self::Complete => "it is complete already".to_owned(),
            Self::Fetching => "it is still fetching".to_owned(),
            Self::Offline => "the node is not running, so it has not looked for more".to_owned(),
            Self::NotAsked => "its status does not ask for a declaration".to_owned(),
            Self::Refused(failure) => failure.to_string(),
        }
    }
}

fn declare_each(
    out: Output,
    node: &Client,
    space: Option<&Space>,
    yes: bool,
) -> Result<Vec<Decision>> {
    let mut decisions = Vec::new();
    for topic in topics_after_syncing(node, space)? {
        decisions.push(decide(node, topic, space)?);
    }
    let chosen: Vec<_> = decisions
        .iter_mut()
        .filter(|decision| decision.skip.is_none())
        .collect();
    if !yes && !chosen.is_empty() {
        for decision in &chosen {
            out.note(holding(&decision.topic));
        }
        out.note(
            "This node will claim that these are the whole histories, and others will believe it. \
             Do this only if the nodes that held more are gone for good.",
        );
        match space {
            Some(space) => confirm(out, "the space's name", &space.name)?,
            None => confirm(out, "\"all\"", "all")?,
        }
    }
    for decision in chosen {
        // A node may have returned while the prompt was open.
        *decision = decide(node, node.topic(decision.topic.id.as_str())?, space)?;
        if decision.skip.is_none() {
            decision.skip = declare(node, &decision.topic).err().map(Skip::Refused);
        }
    }
    Ok(decisions)
}

fn topics_after_syncing(node: &Client, space: Option<&Space>) -> Result<Vec<Topic>> {
    let started = Instant::now();
    loop {
        let mut topics = node.topics()?.topics;
        if let Some(space) = space {
            let listed = &space.state.topics;
            topics.retain(|topic| {
                topic.id == space.id || listed.iter().any(|other| other.id == topic.id)
            });
        }
        if !topics.iter().any(is_fetching) || started.elapsed() >= SYNC_WAIT {
            return Ok(topics);
        }
        sleep(POLL_EVERY);
    }
}

fn decide(node: &Client, topic: Topic, space: Option<&Space>) -> Result<Decision> {
    let is_named = space.is_some_and(|space| space.id == topic.id);
    let skip = if is_fetching(&topic) {
        Some(Skip::Fetching)
    } else if is_named || asks_for_declaration(node, &topic)? {
        None
    } else if topic.phase == Phase::Offline {
        Some(Skip::Offline)
    } else if topic.status.complete {
        Some(Skip::Complete)
    } else {
        Some(Skip::NotAsked)
    };
    Ok(Decision { topic, skip })
}

/// A topic stays `failed` while it fetches from a member, so the phase alone does not tell.
fn is_fetching(topic: &Topic) -> bool {
    if topic.status.complete && topic.status.completion.next_step.is_none() {
        return false;
    }
    matches!(topic.phase, Phase::Syncing | Phase::Behind)
        || topic
            .providers
            .iter()
            .any(|provider| provider.connected && provider.outcome == ProviderOutcome::Streaming)
        || topic
            .buckets
            .iter()
            .any(|bucket| bucket.outcome == BucketOutcome::Reading)
}

/// Whether the status offers a declaration, as its next step or for nodes that are gone for good.
fn asks_for_declaration(node: &Client, topic: &Topic) -> Result<bool> {
    let step = topic.status.completion.next_step.as_ref();
    match step.map(|step| step.action) {
        Some(NextAction::DeclareComplete | NextAction::ReachMembers) => Ok(true),
        Some(NextAction::ReachArchives) if topic.role == Role::Archive => {
            let me = node.info()?.node;
            let list: Trust = node.get(&format!("{}/trust", topic_path(topic.id.as_str())))?;
            Ok(list
                .trust
                .iter()
                .any(|trust| trust.node == me && trust.role == Some(Role::Archive)))
        }
        _ => Ok(false),
    }
}

/// What a declaration accepts, and whom it stops waiting for.
fn holding(topic: &Topic) -> String {
    let held = format!("{}: {}", title(topic), entries(topic.entries));
    let awaited = topic
        .status
        .completion
        .next_step
        .iter()
        .flat_map(|step| &step.nodes);
    match text::list(awaited.map(Hex::short)) {
        Some(awaited) => format!("{held}, without waiting for {awaited}"),
        None => held,
    }
}

fn title(topic: &Topic) -> String {
    format!("{} ({})", one_line(&topic.name), topic.id.short())
}

fn report(out: Output, mut json: Value, decisions: &[Decision]) -> Result {
    let mut declared = Vec::new();
    let mut skipped = Vec::new();
    let mut lines = Vec::new();
    for Decision { topic, skip } in decisions {
        if let Some(why) = skip.as_ref().map(Skip::why) {
            lines.push(format!("skipped {}: {why}", title(topic)));
            skipped.push(json!({ "id": topic.id, "name": topic.name, "why": why }));
        } else {
            lines.push(format!("declared {}", holding(topic)));
            declared.push(json!({ "id": topic.id, "name": topic.name }));
        }
    }
    json["declared"] = declared.into();
    json["skipped"] = skipped.into();
    out.print(&json, lines.join("\n"))
}

fn require_done<'a>(decisions: impl IntoIterator<Item = &'a Decision>) -> Result {
    for Decision { topic, skip } in decisions {
        match skip {
            Some(Skip::Refused(failure)) => return Err(failure.clone()),
            Some(Skip::Fetching) => {
                let problem = format!("{} is still fetching", title(topic));
                return Err(Failure::new(Exit::Incomplete, problem)
                    .hint("Run this again once it has finished"));
            }
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::response;

    #[test]
    fn a_failed_topic_is_fetching_while_a_member_sends() {
        let fetches = |phase: &str, outcome: &str| {
            let member = json!({ "node": "aa", "trusted": false, "outcome": outcome });
            is_fetching(&response(&json!({ "phase": phase, "providers": [member] })))
        };
        assert!(fetches("failed", "streaming"));
        assert!(fetches("syncing", "unasked"));
        assert!(fetches("behind", "drained"));
        assert!(!fetches("failed", "drained"));
    }
}

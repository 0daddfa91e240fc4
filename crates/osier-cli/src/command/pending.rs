//! This node's own messages that no archive has: showing them, and keeping `leave` from deleting them.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use osier_api::{Left, Leftovers, Phase, Role, Space, Spaces, TimelineEvent, Topic, Undelivered};

use super::Context;
use crate::{
    client::{Client, topic_path},
    failure::{Failure, Result},
    text::one_line,
};

/// How long an archive in reach gets to confirm the messages. After that, leaving is refused.
const CONFIRMATION_WAIT: Duration = Duration::from_secs(10);

const POLL_EVERY: Duration = Duration::from_millis(100);

pub(super) fn require_none(node: &Client, topics: &[Topic]) -> Result {
    let deadline = Instant::now() + CONFIRMATION_WAIT;
    let mut names = Vec::new();
    let mut total = 0;
    // A node of an earlier release deletes what is pending.
    let keeps_leftovers = node.get::<Leftovers>("/v1/leftovers").is_ok();
    for topic in topics {
        // No archive takes these any more, so waiting is no way out.
        if keeps_leftovers && topic.status.undelivered > 0 {
            continue;
        }
        let count = count_after_waiting(node, topic, deadline)?;
        if count > 0 {
            names.push(one_line(&topic.name));
            total += count;
        }
    }
    let Some((topic, pending)) = topics
        .first()
        .and_then(|topic| Some((topic, describe(topic, total)?)))
    else {
        return Ok(());
    };
    let name = names.join(", ");
    let archive = if topic.closed.is_some() {
        "the space's server"
    } else {
        "an archive"
    };
    Err(
        Failure::usage(format!("cannot leave while messages are pending in {name}"))
            .because(pending)
            .hint(format!(
                "Let the node sync with {archive} first, or pass --delete-history. That deletes them, and all other messages here too, which may be the last copies if {archive} is lost"
            )),
    )
}

/// Checks the topics that leaving the space deletes: those that no other space lists.
pub(super) fn require_none_in_space(node: &Client, space: &Space) -> Result {
    let Spaces { mut spaces } = node.get("/v1/spaces")?;
    spaces.retain(|other| other.id != space.id);
    let mut deleted = Vec::new();
    for topic in node.topics()?.topics {
        let lists = |space: &Space| {
            space
                .state
                .topics
                .iter()
                .any(|listed| listed.id == topic.id)
        };
        if topic.id == space.id || (lists(space) && !spaces.iter().any(lists)) {
            deleted.push(topic);
        }
    }
    require_none(node, &deleted)
}

pub(super) fn describe(topic: &Topic, count: u64) -> Option<String> {
    let noun = if count == 1 { "message" } else { "messages" };
    let nobody = if topic.closed.is_some() {
        "the space's server has not"
    } else {
        "no archive has"
    };
    let is_refused = topic.status.warnings.iter().any(|code| code == "refused");
    let cause = if is_refused {
        "; the archive refuses entries, as when it is full or cannot write"
    } else {
        ""
    };
    (count > 0).then(|| format!("{nobody} confirmed {count} {noun} that this node wrote{cause}"))
}

/// A script that publishes and then leaves must not fail only because the confirmation is on its way.
fn count_after_waiting(node: &Client, topic: &Topic, deadline: Instant) -> Result<u64> {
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

    while pending > 0 && Instant::now() < deadline {
        sleep(POLL_EVERY);
        pending = node.topic(topic.id.as_str())?.status.pending;
    }
    Ok(pending)
}

pub(super) fn describe_undelivered(topic: &Topic) -> Option<String> {
    let count = topic.status.undelivered;
    (count > 0).then(|| format!("this node lost write access before an archive had {count} of its messages; `osier topic undelivered {}` prints them", topic.id.short()))
}

pub(super) fn undelivered(context: &Context, topic: &str, discard: bool) -> Result {
    let node = context.connect()?;
    let path = topic_path(topic) + "/undelivered";
    let listed: Undelivered = if discard {
        node.delete(&path)?
    } else {
        node.get(&path)?
    };
    for entry in &listed.entries {
        context
            .out
            .print(entry, crate::text::entry(context.out, entry))?;
    }
    let fate = if discard { "discarded" } else { "undelivered" };
    context
        .out
        .note(format!("{fate}: {}", listed.entries.len()));
    Ok(())
}

pub(super) fn note_leftovers(context: &Context, left: &Left) {
    let leftovers = context.command("topic leftovers");
    if left.kept_entries > 0 {
        context.out.note(format!(
            "entries that may exist nowhere else stay on this node until it joins again: {}; {leftovers} lists them, and --discard erases them",
            left.kept_entries
        ));
    }
    if left.kept_roster {
        context.out.note("the space's roster stays on this node until it joins again, since the server may lack some of it");
    }
    if left.kept_recovery_link {
        context.out.note(format!(
            "your recovery link stays on this node; {leftovers} prints it, and --discard erases it"
        ));
    }
}

/// Completes "its history is".
pub(super) const fn fate_of_history(left: &Left) -> &'static str {
    if left.kept_entries > 0 {
        "no longer shown on this node"
    } else {
        "gone from this node"
    }
}

pub(super) fn leftovers(context: &Context, discard: Option<osier::TopicId>) -> Result {
    let node = context.connect()?;
    let listed: Leftovers = match discard {
        Some(id) => node.delete(&format!("/v1/leftovers/{id}"))?,
        None => node.get("/v1/leftovers")?,
    };
    if let Some(id) = discard {
        context
            .out
            .note(format!("nothing is left of {id}; this remains:"));
    }
    let mut lines = Vec::new();
    for leftover in &listed.leftovers {
        let id = &leftover.id;
        if leftover.entries > 0 {
            lines.push(format!("{id}  entries: {}", leftover.entries));
        }
        if let Some(space) = &leftover.roster_of {
            lines.push(format!("{id}  the roster of space {}; its kept messages need it, and it may have removals that no other node knows", space.short()));
        }
        if let Some(link) = &leftover.recovery_link {
            lines.push(format!("{id}  recovery link: {link}"));
        }
        lines.extend(
            leftover
                .ticket
                .iter()
                .map(|ticket| format!("  ticket: {ticket}")),
        );
    }
    if lines.is_empty() {
        lines.push("this node has kept nothing of what it has left".to_owned());
    }
    context.out.print(&listed, lines.join("\n"))
}

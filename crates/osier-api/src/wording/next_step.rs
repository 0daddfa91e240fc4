//! Describes the next step of a topic, in one sentence.
//!
//! Commands name a topic by its id: a name comes from the ticket and is not safe to paste into a shell.

use osier::{NextStep, NodeId, TopicPhase, TopicState};

use super::{
    HAS_COMMANDS,
    completion::{archives, named},
    provider,
};
use crate::{TopicContext, warning};

pub(super) fn describe(context: &TopicContext, state: &TopicState) -> Option<String> {
    if !HAS_COMMANDS {
        return None;
    }
    if state.phase == TopicPhase::Diverged {
        return Some(
            "If you know which is wrong, stop trusting it with `osier trust rm`.".to_owned(),
        );
    }
    let Some(next_step) = &context.detail.next_step else {
        return without_sequencer(context, state);
    };
    let topic = context.topic.short();
    Some(match next_step {
        NextStep::ReachArchives(nodes) if are_members(state, nodes) => {
            reach(context, state, nodes, context.may_give_up, |nodes| {
                named("node", nodes)
            })
        }
        NextStep::ReachArchives(nodes) => {
            reach(context, state, nodes, context.may_give_up, |nodes| {
                archives(context, nodes)
            })
        }
        // Only an archive that decides for itself is sent to its members.
        NextStep::ReachMembers(nodes) => {
            reach(context, state, nodes, true, |nodes| named("node", nodes))
        }
        NextStep::RepairBucket => {
            format!(
                "Make this node's bucket readable, which `osier archive {topic} --check` tests; \
                 if it is lost, see \"A bucket needs repair\" in docs/troubleshooting.md."
            )
        }
        NextStep::TrustArchive(node) => format!(
            "If you trust {}, which says that it is a complete archive, run \
             `osier trust add {topic} {node} --role archive`.",
            node.short()
        ),
        NextStep::AskArchive(node) => format!(
            "Run `osier status {topic}` on {}, and follow its next step.",
            archives(context, &[*node])
        ),
        NextStep::DeclareComplete => accept(context, state),
        _ => return None,
    })
}

/// An archive that has just started waits for members too, and other nodes pass that on.
fn are_members(state: &TopicState, nodes: &[NodeId]) -> bool {
    let is_member = |provider: &osier::ProviderState| {
        !provider.trusted && provider.role != osier::Role::Archive
    };
    nodes
        .iter()
        .all(|node| provider::find(state, *node).is_some_and(is_member))
}

fn accept(context: &TopicContext, state: &TopicState) -> String {
    let declaration = declaration(context);
    let (whose, step) = if state.role == osier::Role::Peer {
        let step =
            format!("it as it is, join it again with `--role archive`, and then run {declaration}");
        ("its", step)
    } else if context.space.is_some() {
        (
            "its",
            format!("the whole space as it is, run {declaration}"),
        )
    } else if context.detail.is_recovering && state.entries == 0 {
        // An unused topic, such as the lobby, was only restored along with those that matter.
        let step = "all restored topics as they are, run `osier topic declare-complete --all`";
        ("their", step.to_owned())
    } else {
        ("its", format!("it as it is, run {declaration}"))
    };
    // A restored node does not list those, and a write before they are back can fork.
    let late = if context.detail.is_recovering {
        ", even those newer than the backup"
    } else {
        ""
    };
    format!("If all {whose} nodes have connected{late}, waiting will not help; to accept {step}.")
}

/// A second archive keeps the history complete, so nothing else says that the space needs its server.
fn without_sequencer(context: &TopicContext, state: &TopicState) -> Option<String> {
    let sequencer = context.sequencer?;
    let mut away = warning::away(context, Some(state));
    away.any(|node| node == sequencer).then(|| {
        format!(
            "New messages stay pending until the space's server {} is back; only if it is gone for good, have the \
             owner run `osier space replace-server`.",
            sequencer.short()
        )
    })
}

fn reach(
    context: &TopicContext,
    state: &TopicState,
    nodes: &[NodeId],
    may_declare: bool,
    name: impl Fn(&[NodeId]) -> String,
) -> String {
    let (left, stopped): (Vec<NodeId>, Vec<NodeId>) = nodes
        .iter()
        .partition(|node| provider::find(state, **node).is_some_and(provider::has_left));
    // A node that has left holds nothing any more, so the stopped ones come first.
    let nodes = if stopped.is_empty() { &left } else { &stopped };
    let (them, they_are) = match nodes.len() {
        1 => ("it", "it is"),
        _ => ("them", "they are"),
    };
    let who = name(nodes);
    let step = if stopped.is_empty() {
        format!("Join the topic again on {who}")
    } else {
        format!("Start {who} with `osier run`, or make {them} reachable")
    };
    // A closed space gives up an archive in its roster, for all members.
    if context.sequencer.is_some() && context.may_give_up && !are_members(state, nodes) {
        return format!(
            "{step}; only if {they_are} gone for good, have the owner run `osier space replace-server` for the \
             space's server, or `osier space remove-archive` for another archive."
        );
    }
    if context
        .sequencer
        .is_some_and(|server| nodes.contains(&server))
    {
        return format!(
            "{step}; if the space has a new server, run `osier space join TICKET` with a member's present ticket."
        );
    }
    let mut commands = Vec::from_iter(revocation(context, nodes));
    if may_declare {
        commands.push(declaration(context));
    }
    if commands.is_empty() {
        return format!("{step}.");
    }
    let commands = commands.join(" or ");
    format!("{step}; only if {they_are} gone for good, run {commands} here.")
}

fn declaration(context: &TopicContext) -> String {
    let target = context.space.unwrap_or(context.topic).short();
    format!("`osier topic declare-complete {target}`")
}

/// Revokes one of the nodes. The status then names the next.
fn revocation(context: &TopicContext, nodes: &[NodeId]) -> Option<String> {
    // A revocation is a write, which a recovery holds back.
    if context.detail.is_recovering {
        return None;
    }
    let (node, target) = context
        .revocable
        .iter()
        .find(|(node, _)| nodes.contains(node))?;
    Some(format!("`osier revoke {} {node}`", target.short()))
}

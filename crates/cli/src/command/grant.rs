//! `osier grant` and `osier revoke`: what this node says as a topic's owner, for everybody.

use serde_json::json;

use super::Context;
use crate::{
    args::GrantArgs,
    client::{segment, topic_path},
    connection::{Missing, NodeConnection},
    failure::Result,
};

pub(crate) fn grant(context: &Context, args: &GrantArgs) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let GrantArgs {
        topic,
        node,
        rank,
        role,
    } = args;
    let standing = json!({ "rank": rank, "role": role });
    let answer = connection.api.put(&path(topic, node), &standing)?;
    let text = format!("everybody in {topic} may count on {node} as {role} with rank {rank}");
    context.out.print(&answer, &text)
}

pub(crate) fn revoke(context: &Context, topic: &str, node: &str, after: Option<&str>) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let path = match after {
        Some(after) => format!("{}?after={}", path(topic, node), segment(after)),
        None => path(topic, node),
    };
    let answer = connection.api.delete(&path)?;
    let text = format!("{node} does not count in {topic} any more, wherever this is heard");
    context.out.print(&answer, &text)
}

fn path(topic: &str, node: &str) -> String {
    format!("{}/grants/{}", topic_path(topic), segment(node))
}

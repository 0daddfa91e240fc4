//! `osier trust` edits this node's trust list; `grant` and `revoke` edit that of every member.

use osier_api::{Distrusted, NamedBucket, SetTrust, Trust, Trusted};

use super::Context;
use crate::{
    args::{GrantArgs, TrustCommand},
    client::{escape, topic_path},
    failure::Result,
    output::Tone,
    table,
    text::{one_line, or_dash},
};

pub(crate) fn run(context: &Context, command: TrustCommand) -> Result {
    let client = context.connect()?;
    let out = context.out;
    match command {
        TrustCommand::Add {
            topic,
            node,
            rank,
            role,
        } => {
            let trusted: Trusted = client.put(&path(&topic, "trust", &node), &body(rank, &role))?;
            let text = format!("{node} is trusted as {role} with rank {rank} in {topic}");
            out.print(&trusted, text)
        }
        TrustCommand::Rm { topic, node } => {
            let removed: Distrusted = client.delete(&path(&topic, "trust", &node))?;
            out.print(&removed, format!("{node} is no longer trusted in {topic}"))
        }
        TrustCommand::Ls { topic } => {
            let list: Trust = client.get(&format!("{}/trust", topic_path(&topic)))?;
            let headings = ["node", "trusted", "rank", "role", "by"];
            let rows = list.trust.iter().map(|trusted| (Tone::Plain, row(trusted)));
            out.print(&list, table::render(out, headings, rows))
        }
    }
}

pub(crate) fn grant(context: &Context, args: &GrantArgs) -> Result {
    let GrantArgs {
        topic,
        node,
        rank,
        role,
        bucket,
    } = args;
    let client = context.connect()?;
    let request = SetTrust {
        rank: *rank,
        role: Some(role.clone()),
    };
    let granted: Trusted = client.put(&path(topic, "grants", node), &request)?;
    if let Some(url) = bucket {
        let url = Some(url.to_string());
        client.put::<NamedBucket>(&path(topic, "buckets", node), &NamedBucket { url })?;
    }
    let text = match &granted.text {
        // An older node sends no text.
        None => format!("everybody in {topic} may count on {node} as {role}"),
        Some(text) => one_line(text),
    };
    context.out.print(&granted, text)
}

pub(crate) fn revoke(context: &Context, topic: &str, node: &str, after: Option<&str>) -> Result {
    let query = after.map_or_else(String::new, |hash| format!("?after={}", escape(hash)));
    let path = path(topic, "grants", node) + &query;
    let revoked: Distrusted = context.connect()?.delete(&path)?;
    let text = match &revoked.text {
        None => format!("revoked {node} in {topic}; other nodes apply this as they sync"),
        Some(text) => one_line(text),
    };
    context.out.print(&revoked, text)
}

fn path(topic: &str, list: &str, node: &str) -> String {
    format!("{}/{list}/{}", topic_path(topic), escape(node))
}

fn body(rank: u16, role: &str) -> SetTrust {
    SetTrust {
        rank: Some(rank),
        role: Some(role.to_owned()),
    }
}

fn row(entry: &Trusted) -> [String; 5] {
    [
        entry.node.to_string(),
        if entry.trusted { "yes" } else { "no" }.to_owned(),
        or_dash(entry.rank),
        or_dash(entry.role),
        entry.source.clone(),
    ]
}

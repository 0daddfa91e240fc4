//! `osier status`: topics, providers, and how complete history is.

use serde_json::{Value, json};

use super::{Context, topic};
use crate::{
    client::topic_path,
    connection::{Missing, NodeConnection},
    failure::Result,
    table::Table,
    text,
};

pub(crate) fn run(context: &Context, named: Option<&str>) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    if let Some(named) = named {
        let shown = connection.api.get(&topic_path(named))?;
        return context.out.print(&shown, &describe(context, &shown));
    }
    let node = connection.api.get("/v1/node")?;
    let answer = connection.api.get("/v1/topics")?;
    let topics = answer["topics"].as_array().cloned().unwrap_or_default();
    let value = json!({
        "node": node["node"],
        "running": connection.is_running(),
        "addresses": node["addresses"],
        "version": node["version"],
        "data_dir": node["data_dir"],
        "topics": topics,
    });
    context.out.print(&value, &whole(context, &value, &topics))
}

fn whole(context: &Context, node: &Value, topics: &[Value]) -> String {
    let id = node["node"].as_str().unwrap_or_default();
    let place = match node["running"].as_bool() {
        Some(true) => format!("running at {}", text::list(&node["addresses"])),
        _ => "not running".to_owned(),
    };
    let mut parts = vec![format!("node {id}, {place}"), topic::table(context, topics)];
    parts.extend(topics.iter().filter_map(obstacles));
    parts.extend(topics.iter().filter_map(caveats));
    parts.join("\n\n")
}

/// Why a topic is not complete, with the providers that it depends on; none when it is, or
/// no node runs that could say.
fn obstacles(topic: &Value) -> Option<String> {
    if topic["phase"] == "offline" {
        return None;
    }
    let name = topic["name"].as_str().unwrap_or_default();
    let why = format!("{name}: {}", topic["why"].as_str()?);
    let providers = providers(topic);
    if providers.is_empty() {
        return Some(why);
    }
    Some(format!("{why}\n{}", providers.render()))
}

/// What a person should know of a topic that is complete as far as anybody here can know.
fn caveats(topic: &Value) -> Option<String> {
    let name = topic["name"].as_str().unwrap_or_default();
    let away = text::away(&topic["synced"]).map(|away| format!("away: {away}"));
    let forks = text::forks(topic).map(|forks| format!("forked: {forks}"));
    let declared = declared(topic).map(|declared| format!("declared {declared}"));
    let told: Vec<String> = away.into_iter().chain(declared).chain(forks).collect();
    (!told.is_empty()).then(|| format!("{name}: {}", told.join("; ")))
}

fn declared(topic: &Value) -> Option<String> {
    let at = &topic["declared_complete"];
    at.is_u64()
        .then(|| format!("complete by a person, at {}", text::time(at)))
}

/// One topic, a fact a line.
pub(super) fn describe(context: &Context, topic: &Value) -> String {
    let mut lines = vec![
        (
            "topic",
            topic["name"].as_str().unwrap_or_default().to_owned(),
        ),
        ("id", topic["id"].as_str().unwrap_or_default().to_owned()),
        ("owner", owner(topic)),
        ("writing", writing(topic)),
        (
            "role",
            topic["role"].as_str().unwrap_or_default().to_owned(),
        ),
        (
            "rule",
            topic["rule"].as_str().unwrap_or_default().to_owned(),
        ),
        ("phase", text::phase(context.out, &topic["phase"])),
        ("entries", topic["entries"].to_string()),
        ("authors", topic["authors"].to_string()),
        ("holes", topic["holes"].to_string()),
        ("held", text::coverage(&topic["coverage"])),
        (
            "state",
            topic["state_hash"].as_str().unwrap_or_default().to_owned(),
        ),
    ];
    if topic["synced"].is_object() {
        lines.push(("synced", text::synced(&topic["synced"])));
    }
    if let Some(why) = topic["why"].as_str() {
        lines.push(("why", why.to_owned()));
    }
    lines.extend(text::away(&topic["synced"]).map(|away| ("away", away)));
    lines.extend(declared(topic).map(|declared| ("declared", declared)));
    lines.extend(text::forks(topic).map(|forks| ("forks", forks)));
    let lines: Vec<String> = lines
        .into_iter()
        .map(|(name, value)| format!("{name:<8} {value}"))
        .collect();
    let providers = providers(topic);
    if providers.is_empty() {
        return lines.join("\n");
    }
    format!("{}\n\n{}", lines.join("\n"), providers.render())
}

fn writing(topic: &Value) -> String {
    let writing = topic["writing"].as_str().unwrap_or_default();
    let may = match topic["may_write"].as_bool() {
        Some(false) => " (not by this node)",
        _ => "",
    };
    format!("{writing}{may}")
}

fn owner(topic: &Value) -> String {
    let owner = topic["owner"].as_str().unwrap_or_default();
    let own = if topic["owned"].as_bool() == Some(true) {
        " (this node)"
    } else {
        ""
    };
    format!("{owner}{own}")
}

fn providers(topic: &Value) -> Table {
    let headings = [
        "provider", "rank", "role", "link", "received", "deadline", "outcome",
    ];
    let mut table = Table::new(&headings);
    for provider in topic["providers"]
        .as_array()
        .map(Vec::as_slice)
        .unwrap_or_default()
    {
        table.row(provider_row(provider));
    }
    table
}

fn provider_row(provider: &Value) -> Vec<String> {
    let rank = match provider["rank"].as_u64() {
        Some(rank) => rank.to_string(),
        None => "not trusted".to_owned(),
    };
    let link = if provider["connected"].as_bool() == Some(true) {
        "up"
    } else {
        "down"
    };
    let outcome = provider["outcome"].as_str().unwrap_or("-");
    let outcome = match provider["why"].as_str() {
        Some(why) => format!("{outcome}: {why}"),
        None => outcome.to_owned(),
    };
    let received = match provider["expected"].as_u64() {
        Some(expected) => format!("{}/{expected}", provider["received"]),
        None => provider["received"].to_string(),
    };
    let deadline = provider["deadline_ms"].as_u64();
    vec![
        text::short(&provider["node"]),
        rank,
        provider["role"].as_str().unwrap_or("-").to_owned(),
        link.to_owned(),
        received,
        deadline.map_or_else(|| "-".to_owned(), |ms| format!("{ms} ms")),
        outcome,
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_in_the_way_is_reported_and_nothing_else() {
        let mut topic = json!({
            "name": "photos", "why": "No trusted provider could complete it.",
            "providers": [{
                "node": "aabbccddee", "rank": 100, "role": "archive", "connected": false,
                "outcome": "silent", "why": "it said nothing for too long after it was asked",
                "received": 0, "expected": null, "deadline_ms": null,
            }],
        });
        assert_eq!(
            obstacles(&topic).unwrap(),
            "photos: No trusted provider could complete it.\n\
             PROVIDER  RANK  ROLE     LINK  RECEIVED  DEADLINE  OUTCOME\n\
             aabbccdd  100   archive  down  0         -         silent: it said nothing for too \
             long after it was asked"
        );
        topic["why"] = Value::Null;
        assert_eq!(obstacles(&topic), None);
    }
}

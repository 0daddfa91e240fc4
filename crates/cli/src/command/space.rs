//! `osier space`: several topics as one.

use serde_json::{Value, json};

use super::{Context, watch::over};
use crate::{
    args::SpaceCommand,
    client::segment,
    connection::{Missing, NodeConnection},
    exit::Exit,
    failure::{Failure, Result},
    interrupt,
    table::Table,
    text,
};

pub(crate) fn run(context: &Context, command: SpaceCommand) -> Result {
    match command {
        SpaceCommand::New { name } => new(context, &name),
        SpaceCommand::Join { ticket } => join(context, &ticket),
        SpaceCommand::Ls => list(context),
        SpaceCommand::Add { space, topic } => {
            let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
            let answer = connection
                .api
                .put(&topic_path(&space, &topic), &json!({}))?;
            changed(context, &answer, &format!("{topic} is in {space}"))
        }
        SpaceCommand::Rm { space, topic } => {
            let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
            let answer = connection.api.delete(&topic_path(&space, &topic))?;
            changed(context, &answer, &format!("{topic} is not in {space}"))
        }
        SpaceCommand::Show { space } => {
            let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
            let answer = connection.api.get(&path(&space))?;
            context.out.print(&answer, &shown(&answer))
        }
        SpaceCommand::Watch {
            space,
            until_synced,
        } => watch(context, &space, until_synced),
    }
}

fn path(space: &str) -> String {
    format!("/v1/spaces/{}", segment(space))
}

fn topic_path(space: &str, topic: &str) -> String {
    format!("{}/topics/{}", path(space), segment(topic))
}

fn new(context: &Context, name: &str) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Create)?;
    let space = connection
        .api
        .post("/v1/spaces", &json!({ "name": name }))?;
    let id = text::short(&space["id"]);
    context
        .out
        .note(&format!("made space {name} ({id}); its ticket:"));
    let ticket = space["ticket"].as_str().unwrap_or_default();
    context.out.print(&space, ticket)?;
    super::topic::warn_of_missing_address(context, &connection);
    Ok(())
}

fn join(context: &Context, ticket: &str) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Create)?;
    let space = connection
        .api
        .post("/v1/spaces", &json!({ "ticket": ticket }))?;
    let (name, id) = (word(&space["name"]), text::short(&space["id"]));
    context
        .out
        .print(&space, &format!("joined space {name} ({id})"))?;
    if !connection.is_running() {
        let dir = context.config.data_dir.display();
        context
            .out
            .note(&format!("it syncs once `osier run --data-dir {dir}` runs"));
    }
    Ok(())
}

fn changed(context: &Context, answer: &Value, done: &str) -> Result {
    let text = format!("{done}, by version {} of its list", answer["version"]);
    context.out.print(answer, &text)
}

fn list(context: &Context) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let answer = connection.api.get("/v1/spaces")?;
    let spaces = answer["spaces"].as_array().map_or(&[][..], Vec::as_slice);
    if spaces.is_empty() && !context.out.json {
        context
            .out
            .note("no spaces; `osier space new NAME` makes one");
        return Ok(());
    }
    let mut table = Table::new(&["space", "id", "state", "topics", "version"]);
    for space in spaces {
        let topics = space["topics"].as_array().map_or(0, Vec::len);
        table.row(vec![
            word(&space["name"]),
            text::short(&space["id"]),
            word(&space["verdict"]),
            topics.to_string(),
            version(space),
        ]);
    }
    context.out.print(&answer, &table.render())
}

fn shown(space: &Value) -> String {
    let head = format!(
        "{} ({}): {}, version {}, control topic {}",
        word(&space["name"]),
        text::short(&space["id"]),
        word(&space["verdict"]),
        version(space),
        word(&space["control"]),
    );
    let topics = topics(space);
    if topics.is_empty() {
        head
    } else {
        format!("{head}\n{topics}")
    }
}

/// The topics of a space or of a state, one a line.
fn topics(space: &Value) -> String {
    let listed = space["topics"].as_array().map_or(&[][..], Vec::as_slice);
    if listed.is_empty() {
        return String::new();
    }
    let mut table = Table::new(&["topic", "id", "state"]);
    for topic in listed {
        table.row(vec![
            word(&topic["name"]),
            text::short(&topic["id"]),
            word(&topic["state"]),
        ]);
    }
    table.render()
}

fn watch(context: &Context, space: &str, until_synced: bool) -> Result {
    let connection = NodeConnection::running(&context.config)?;
    interrupt::exit_on_ctrl_c();
    for message in connection.api.stream(&format!("{}/events", path(space)))? {
        let message = message.map_err(|error| over(&context.config, Some(&error), None))?;
        let event: Value = serde_json::from_str(&message.data)
            .map_err(|error| Failure::other("the node sent what is no event").because(error))?;
        context.out.print(&event, &told(&event))?;
        if let Some(end) = end(&event, until_synced) {
            return end;
        }
    }
    Err(over(&context.config, None, None))
}

/// How this event ends the stream, if it does.
fn end(event: &Value, until_synced: bool) -> Option<Result> {
    match event["type"].as_str()? {
        "broken" => {
            let failure = Failure::new(Exit::Store, "the stream broke off");
            Some(Err(failure.because(word(&event["error"]))))
        }
        "space_synced" if until_synced => Some(settled(event)),
        "state" if until_synced && event["verdict"] == "control_degraded" => {
            let text = "the space's list of topics could not be synced";
            Some(Err(
                Failure::new(Exit::Incomplete, text).hint("`osier status` says why")
            ))
        }
        _ => None,
    }
}

/// The end of `--until-synced`.
fn settled(event: &Value) -> Result {
    let degraded = event["degraded"].as_array().map_or(0, Vec::len);
    if degraded == 0 {
        return Ok(());
    }
    let text = format!("{degraded} topics of the space could not be synced");
    Err(Failure::new(Exit::Incomplete, text).hint("`osier status` says why"))
}

/// An event for people.
fn told(event: &Value) -> String {
    let count = |key: &str| event[key].as_array().map_or(0, Vec::len);
    match event["type"].as_str().unwrap_or_default() {
        "state" => {
            let synced = |topic: &&Value| topic["state"] == "synced";
            let listed = event["topics"].as_array().map_or(&[][..], Vec::as_slice);
            format!(
                "space is {}: {} of {} topics synced",
                word(&event["verdict"]),
                listed.iter().filter(synced).count(),
                listed.len()
            )
        }
        "space_synced" => format!(
            "SpaceSynced: version {}, {} topics, {} degraded",
            event["version"],
            event["topics"],
            count("degraded")
        ),
        "space_withdrawn" => format!(
            "SpaceWithdrawn: {}, waiting for {} topics",
            word(&event["reason"]),
            count("waiting")
        ),
        _ => word(&event["error"]),
    }
}

fn version(space: &Value) -> String {
    space["version"]
        .as_u64()
        .map_or_else(|| "-".to_owned(), |version| version.to_string())
}

fn word(value: &Value) -> String {
    value.as_str().unwrap_or("-").replace('_', " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_ends_by_what_it_said() {
        let code = |event: &Value, until_synced| {
            let outcome = end(event, until_synced)?;
            Some(outcome.err().map_or(Exit::Ok, |failure| failure.exit))
        };
        let state = |verdict: &str| json!({ "type": "state", "verdict": verdict });
        assert_eq!(code(&state("control_pending"), true), None);
        let away = state("control_degraded");
        assert_eq!(code(&away, true), Some(Exit::Incomplete));
        assert_eq!(code(&away, false), None);
        let synced = json!({ "type": "space_synced", "degraded": [] });
        assert_eq!(code(&synced, true), Some(Exit::Ok));
        let degraded = json!({ "type": "space_synced", "degraded": ["aa"] });
        assert_eq!(code(&degraded, true), Some(Exit::Incomplete));
        let broken = json!({ "type": "broken", "error": "no disk" });
        assert_eq!(code(&broken, false), Some(Exit::Store));
    }
}

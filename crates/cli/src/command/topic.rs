//! `osier topic`: make, join, look at, leave.

use osier::{Ticket, TopicLabel, Writing};
use serde_json::{Value, json};

use super::{Context, declare_complete, status};
use crate::{
    args::TopicCommand,
    client::topic_path,
    connection::{Missing, NodeConnection},
    destination,
    exit::Exit,
    failure::Result,
    table::Table,
    text,
};

pub(crate) fn run(context: &Context, command: TopicCommand) -> Result {
    match command {
        TopicCommand::New { name, writing } => new(context, &name, writing),
        TopicCommand::Join {
            ticket,
            role,
            delete_history,
        } => join(context, &ticket, role, delete_history),
        TopicCommand::Ls => list(context),
        TopicCommand::Show { topic } => show(context, &topic),
        TopicCommand::Ticket { topic } => ticket(context, &topic),
        TopicCommand::Rule { topic, rule } => set_rule(context, &topic, &rule),
        TopicCommand::DeclareComplete { topic, yes } => declare_complete::run(context, &topic, yes),
        TopicCommand::Leave {
            topic,
            delete_history,
        } => leave(context, &topic, delete_history),
    }
}

fn new(context: &Context, name: &str, writing: Writing) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Create)?;
    let made = connection.api.post(
        "/v1/topics",
        &json!({ "name": name, "writing": writing.as_str() }),
    )?;
    let ticket = made["ticket"].as_str().unwrap_or_default();
    context.out.note(&format!(
        "made topic {name} ({}); its ticket:",
        text::short(&made["id"])
    ));
    context.out.print(&made, ticket)?;
    warn_of_missing_address(context, &connection);
    warn_of_duplicate_name(context, &connection, name)
}

/// Owners choose names, so a node can come to have several topics of one name.
fn warn_of_duplicate_name(context: &Context, connection: &NodeConnection, name: &str) -> Result {
    let mut topics = destination::labels(&connection.api.get("/v1/topics")?);
    topics.retain(|topic| topic.name == name);
    if topics.len() < 2 {
        return Ok(());
    }
    let ids: Vec<String> = topics.iter().map(|topic| topic.id.short()).collect();
    let meaning = match TopicLabel::resolve(&topics, name, 1) {
        Ok(meant) => format!(
            "The name means {} while this node's own is empty; `osier topic leave ID` removes one",
            meant.id.short()
        ),
        Err(_) => "Name one by its id, in commands and in relay.topic".to_owned(),
    };
    let ids = ids.join(", ");
    context.out.note(&format!(
        "several topics are called {name} here: {ids}. {meaning}"
    ));
    Ok(())
}

/// Only a running node has addresses for its tickets.
pub(super) fn warn_of_missing_address(context: &Context, connection: &NodeConnection) {
    if !connection.is_running() {
        let dir = context.config.data_dir.display();
        context.out.note(&format!(
            "no node is running, so the ticket holds no address; `osier run --data-dir {dir}`, \
             then `osier topic ticket`, gives one that others can join by"
        ));
    }
}

fn join(context: &Context, ticket: &str, role: Option<String>, delete_history: bool) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Create)?;
    let mut add = json!({ "ticket": ticket, "delete_history": delete_history });
    if let Some(role) = role {
        add["role"] = json!(role);
    } else if !is_known(&connection, ticket)? {
        add["role"] = json!(context.config.role);
    }
    let joined = connection.api.post("/v1/topics", &add)?;
    let name = joined["name"].as_str().unwrap_or_default();
    let role = joined["role"].as_str().unwrap_or_default();
    let id = text::short(&joined["id"]);
    context
        .out
        .print(&joined, &format!("joined topic {name} ({id}) as {role}"))?;
    if !connection.is_running() {
        let dir = context.config.data_dir.display();
        context
            .out
            .note(&format!("it syncs once `osier run --data-dir {dir}` runs"));
    }
    warn_of_duplicate_name(context, &connection, name)
}

/// Whether the node takes part in a ticket's topic already. What is no ticket is told by the API.
fn is_known(connection: &NodeConnection, ticket: &str) -> Result<bool> {
    let Ok(ticket) = ticket.parse::<Ticket>() else {
        return Ok(false);
    };
    match connection.api.get(&topic_path(&ticket.topic().to_string())) {
        Ok(_) => Ok(true),
        Err(failure) if failure.exit == Exit::NotFound => Ok(false),
        Err(failure) => Err(failure),
    }
}

fn list(context: &Context) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let answer = connection.api.get("/v1/topics")?;
    let topics = answer["topics"].as_array().cloned().unwrap_or_default();
    if topics.is_empty() && !context.out.json {
        context
            .out
            .note("no topics; `osier topic new NAME` makes one");
        return Ok(());
    }
    context.out.print(&answer, &table(context, &topics))
}

/// Topics with their phase.
pub(super) fn table(context: &Context, topics: &[Value]) -> String {
    let headings = [
        "topic", "id", "phase", "entries", "authors", "role", "writing", "coverage",
    ];
    let mut table = Table::new(&headings);
    for topic in topics {
        let synced = topic["synced"].is_object();
        let covered = synced.then(|| text::coverage(&topic["synced"]["coverage"]));
        table.row(vec![
            topic["name"].as_str().unwrap_or_default().to_owned(),
            text::short(&topic["id"]),
            text::phase(context.out, &topic["phase"]),
            topic["entries"].to_string(),
            topic["authors"].to_string(),
            topic["role"].as_str().unwrap_or_default().to_owned(),
            topic["writing"].as_str().unwrap_or_default().to_owned(),
            covered.unwrap_or_else(|| "-".to_owned()),
        ]);
    }
    table.render()
}

fn show(context: &Context, topic: &str) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let shown = connection.api.get(&topic_path(topic))?;
    context
        .out
        .print(&shown, &status::describe(context, &shown))
}

fn ticket(context: &Context, topic: &str) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let answer = connection
        .api
        .get(&format!("{}/ticket", topic_path(topic)))?;
    context
        .out
        .print(&answer, answer["ticket"].as_str().unwrap_or_default())?;
    warn_of_missing_address(context, &connection);
    Ok(())
}

fn set_rule(context: &Context, topic: &str, rule: &str) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let path = format!("{}/rule", topic_path(topic));
    let shown = connection.api.post(&path, &json!({ "rule": rule }))?;
    context
        .out
        .print(&shown, &status::describe(context, &shown))
}

fn leave(context: &Context, topic: &str, delete_history: bool) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let path = format!("{}?delete_history={delete_history}", topic_path(topic));
    let answer = connection.api.delete(&path)?;
    let name = answer["name"].as_str().unwrap_or_default();
    context.out.print(
        &answer,
        &format!("left topic {name}; its history is gone from this node"),
    )
}

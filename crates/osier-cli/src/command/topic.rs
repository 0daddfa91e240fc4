//! `osier topic`: create, join, inspect and leave topics.

use osier::{Ticket, TopicLabel, Writing};
use osier_api::{AddTopic, Left, SetRule, Spaces, Topic, TopicTicket, hex};

use super::{Context, declare_complete, pending, status};
use crate::{
    args::TopicCommand,
    client::{Client, topic_path},
    failure::{Failure, Result},
    label,
    output::Output,
    text,
};

pub(super) const TICKET_ADMITS_NOBODY: &str =
    "a ticket admits nobody to a closed space; `osier space invite` prints a link that does";

pub(crate) fn run(context: &Context, command: TopicCommand) -> Result {
    let out = context.out;
    match command {
        TopicCommand::New { name, writing } => new(context, &name, writing),
        TopicCommand::Join {
            ticket,
            role,
            bucket,
            delete_history,
            use_relay,
        } => {
            let mut ticket = parse_ticket(&ticket.concat())?;
            if let Some(url) = bucket {
                ticket = context.home().allow_bucket(&ticket, &url)?;
            }
            join(context, &ticket, role, delete_history, use_relay)
        }
        TopicCommand::Ls => {
            let node = context.connect()?;
            let list = node.topics()?;
            if list.topics.is_empty() && !out.json {
                out.note("no topics; `osier topic new NAME` creates one");
                return Ok(());
            }
            let Spaces { spaces } = node.get("/v1/spaces")?;
            out.print(&list, status::topic_table(out, &list.topics, &spaces))
        }
        TopicCommand::Show { topic } => status::run(context, Some(&topic)),
        TopicCommand::Ticket { topic } => {
            let node = context.connect()?;
            let response: TopicTicket = node.get(&format!("{}/ticket", topic_path(&topic)))?;
            if parse_ticket(&response.ticket).is_ok_and(|ticket| ticket.closed_space().is_some()) {
                out.note(TICKET_ADMITS_NOBODY);
            }
            warn_of_missing_address(context, &node);
            out.print(&response, &response.ticket)
        }
        TopicCommand::Rule { topic, rule } => {
            let path = format!("{}/rule", topic_path(&topic));
            status::show_topic(context, &context.connect()?.post(&path, &SetRule { rule })?)
        }
        TopicCommand::DeclareComplete { topic, yes, .. } => {
            declare_complete::run(context, topic.as_deref(), yes)
        }
        TopicCommand::DismissLoss { topic } => {
            let path = format!("{}/dismiss-loss", topic_path(&topic));
            let topic = context.connect()?.post(&path, &())?;
            out.note("this archive no longer tells members of a loss; what turns up later is still taken");
            status::show_topic(context, &topic)
        }
        TopicCommand::Undelivered { topic, discard } => {
            pending::undelivered(context, &topic, discard)
        }
        TopicCommand::Leftovers { discard } => pending::leftovers(context, discard),
        TopicCommand::Leave {
            topic,
            delete_history,
        } => {
            let path = format!("{}?delete_history={delete_history}", topic_path(&topic));
            let node = context.connect()?;
            let topic = node.topic(&topic)?;
            if !delete_history {
                pending::require_none(&node, std::slice::from_ref(&topic))?;
            }
            let was_archived = topic
                .id
                .as_str()
                .parse()
                .is_ok_and(|id| context.home().has_bucket(id));
            let left: Left = node.delete(&path)?;
            pending::note_leftovers(context, &left);
            if was_archived {
                out.note("its uploads have ended too; after joining again, run `osier archive TOPIC URL`");
            }
            let name = text::one_line(&left.name);
            let text = format!(
                "left topic {name}; its history is {}",
                pending::fate_of_history(&left)
            );
            out.print(&left, text)
        }
    }
}

/// Links and server tokens look like tickets, so the error names the command that takes them.
fn parse_ticket(text: &str) -> Result<Ticket> {
    if text.parse::<osier::SpaceLink>().is_ok() {
        let failure = Failure::usage("this is a link to a closed space");
        return Err(failure.hint("Join it with `osier space join`"));
    }
    if text.parse::<osier::ServerToken>().is_ok() {
        let failure = Failure::usage("this is a server token, which joins nothing");
        return Err(failure.hint(
            "Create a space on that server with `osier space new NAME --closed --server TOKEN`",
        ));
    }
    Ok(text.parse().map_err(osier::Error::from)?)
}

fn new(context: &Context, name: &str, writing: Writing) -> Result {
    let node = context.connect_or_create()?;
    let out = context.out;
    let request = AddTopic {
        name: Some(name.to_owned()),
        writing: Some(writing.to_string()),
        ..AddTopic::default()
    };
    let topic: Topic = node.post("/v1/topics", &request)?;
    let id = topic.id.short();
    out.note(format!("made topic {name} ({id}); its ticket:"));
    out.print(&topic, topic.ticket.as_deref().unwrap_or_default())?;
    warn_of_missing_address(context, &node);
    warn_of_duplicate_name(out, &node, name)
}

fn join(
    context: &Context,
    ticket: &Ticket,
    role: Option<String>,
    delete_history: bool,
    use_relay: bool,
) -> Result {
    let node = context.connect_or_create()?;
    let out = context.out;
    let id = ticket.topic();
    // The configured role applies to new topics only. A known topic keeps its role.
    let is_new = node
        .topics()?
        .topics
        .iter()
        .all(|topic| topic.id != hex(id));
    let request = AddTopic {
        ticket: Some(ticket.to_string()),
        role: role.or(is_new.then(|| context.config.role.to_string())),
        delete_history: Some(delete_history),
        use_relay: use_relay.then_some(true),
        ..AddTopic::default()
    };
    let topic: Topic = node.post("/v1/topics", &request)?;
    let name = text::one_line(&topic.name);
    let id = id.short();
    let role = topic.role.joined_as(topic.light);
    out.print(&topic, format!("joined topic {name} ({id}) as {role}"))?;
    if !node.is_running() {
        out.note(format!("it syncs once {} runs", context.run_command()));
    }
    if use_relay {
        warn_of_missing_relay(out, ticket);
    }
    warn_of_duplicate_name(out, &node, &topic.name)
}

pub(super) fn warn_of_missing_relay(out: Output, ticket: &Ticket) {
    let mut addresses = ticket.bootstrap();
    if !addresses.any(|(_, address)| address.starts_with("http")) {
        out.note(
            "this ticket names no iroh relay; ask for one from a running node that has a relay",
        );
    }
}

/// Owners choose names, so a node can end up with several topics of the same name.
fn warn_of_duplicate_name(out: Output, node: &Client, name: &str) -> Result {
    let mut topics = label::labels(&node.topics()?, &node.get("/v1/spaces")?);
    topics.retain(|topic| topic.name == name);
    if topics.len() < 2 {
        return Ok(());
    }
    let ids = text::or_dash(text::list(topics.iter().map(|topic| topic.id.short())));
    let hint = match TopicLabel::resolve(&topics, name, 1) {
        Ok(meant) => format!(
            "The name means {} while this node's own is empty; `osier topic leave ID` removes one",
            meant.id.short()
        ),
        Err(_) => "Name one by its id, in commands and in relay.topic".to_owned(),
    };
    out.note(format!(
        "several topics are called {name} here: {ids}. {hint}"
    ));
    Ok(())
}

pub(super) fn warn_of_missing_address(context: &Context, node: &Client) {
    if !node.is_running() {
        context.out.note(format!(
            "no node is running, so the ticket has no usable address; {} prints one that has",
            context.run_command()
        ));
    }
}

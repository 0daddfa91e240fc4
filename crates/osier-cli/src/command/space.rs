//! `osier space`: groups of topics that are joined together.

use std::fmt::Display;

use osier::{SpaceLink, Writing};
use osier_api::{
    AddSpace, AddSpaceTopic, IncompleteTopic, Left, Leftovers, Space, SpaceMessage, SpaceStanding,
    SpaceState, SpaceVerdict, SpaceVersion, Spaces, Topic,
};

use super::{Context, closed, pending, topic, watch};
use crate::{
    args::{SpaceCommand, TopicCommand},
    client::escape,
    exit::Exit,
    failure::{Failure, Result},
    output::{Output, Tone},
    table,
    text::{one_line, or_dash},
};

pub(crate) fn run(context: &Context, command: SpaceCommand) -> Result {
    let out = context.out;
    match command {
        SpaceCommand::New {
            name,
            closed: false,
            ..
        } => new(context, name),
        SpaceCommand::New { name, server, .. } => new_closed(context, name, server),
        SpaceCommand::Closed(command) => closed::run(context, command),
        SpaceCommand::Join {
            ticket,
            role,
            delete_history,
            use_relay,
            addresses_of,
            keep_retractions,
        } => {
            let request = AddSpace {
                name: None,
                ticket: Some(closed::read_secret(ticket.concat())?),
                addresses_of,
                role,
                delete_history: delete_history.then_some(true),
                use_relay: use_relay.then_some(true),
                keep_retractions: keep_retractions.then_some(true),
                ..AddSpace::default()
            };
            join(context, &request)
        }
        SpaceCommand::Topic {
            space,
            name,
            writing,
            private,
            reader,
        } => new_topic(context, &space, name, writing, private.then_some(reader)),
        SpaceCommand::ShareGrants { space } => share_grants(context, &space),
        SpaceCommand::Leave {
            space,
            delete_history,
        } => leave(context, &space, delete_history),
        SpaceCommand::Ls => list(out, &context.connect()?.get("/v1/spaces")?),
        SpaceCommand::Add { space, topic } => {
            let node = context.connect()?;
            let version = node.put(&member_path(&space, &topic), &())?;
            show_change(out, &version, &format!("{topic} is in {space}"))?;
            if let Some(limit) = limit_of_grants(&node.get(&path(&space))?) {
                out.note(limit);
            }
            Ok(())
        }
        SpaceCommand::Rm {
            space,
            topic,
            delete_history,
        } => remove_topic(context, &space, &topic, delete_history),
        SpaceCommand::Show { space } => show(out, &context.connect()?.get(&path(&space))?),
        SpaceCommand::Ticket { space } => {
            let space: Space = context.connect()?.get(&path(&space))?;
            let topic = space.id.to_string();
            topic::run(context, TopicCommand::Ticket { topic })
        }
        SpaceCommand::Watch {
            space,
            until_synced,
        } => follow(context, &space, until_synced),
    }
}

fn follow(context: &Context, space: &str, until_synced: bool) -> Result {
    let out = context.out;
    let path = path(space) + "/events";
    let mut shown = String::new();
    let handle = |message: SpaceMessage| {
        let line = one_line(&message.to_string());
        // Many states differ only in what the sentence leaves out.
        if out.json || line != shown {
            out.print(&message, &line)?;
            shown = line;
        }
        is_last(&message, until_synced)
    };
    watch::follow(context, &path, |_| None, handle)
}

pub(super) fn path(space: &str) -> String {
    format!("/v1/spaces/{}", escape(space))
}

fn member_path(space: &str, topic: &str) -> String {
    format!("{}/topics/{}", path(space), escape(topic))
}

fn new(context: &Context, name: String) -> Result {
    let node = context.connect_or_create()?;
    let out = context.out;
    let request = AddSpace {
        name: Some(name),
        ..AddSpace::default()
    };
    let space: Space = node.post("/v1/spaces", &request)?;
    out.note(format!("made space {}; its ticket:", title(&space)));
    out.print(&space, space.ticket.as_deref().unwrap_or_default())?;
    topic::warn_of_missing_address(context, &node);
    Ok(())
}

fn new_closed(context: &Context, name: String, server: Option<String>) -> Result {
    let request = AddSpace {
        name: Some(name),
        closed: Some(true),
        server: server.map(closed::read_secret).transpose()?,
        ..AddSpace::default()
    };
    // The roster names the server's addresses, which only a running node has or can reach.
    let node = context.connect_running()?;
    let space: Space = node.post_slow("/v1/spaces", &request)?;
    let text = format!(
        "made closed space {}; {} prints a link for a new member",
        title(&space),
        context.command(&format!("space invite {}", space.id.short()))
    );
    context.out.print(&space, text)?;
    closed::advise_saving(context, &node, &space);
    Ok(())
}

fn join(context: &Context, request: &AddSpace) -> Result {
    let pasted = request.ticket.as_deref().unwrap_or_default();
    let link = pasted.parse::<SpaceLink>().ok();
    // A link is used at the space's server, so it cannot wait for the next `osier run`.
    let node = match link {
        Some(_) => context.connect_running()?,
        None => context.connect_or_create()?,
    };
    let out = context.out;
    let needless = link.as_ref().filter(|link| closed::is_device(&node, link));
    let space: Space = node.post("/v1/spaces", request)?;
    if space.closed {
        // The node opens the topics for this list. A script may stop it next, and go on offline.
        node.get::<osier_api::Topics>("/v1/topics")?;
    }
    let text = match closed::exclusion(&node, &space) {
        Some(why) => format!("took the addresses of space {}. {why}", title(&space)),
        None if needless.is_some() && request.role.is_none() => format!(
            "this node is in space {} already, so the link was not used",
            title(&space)
        ),
        None => format!(
            "joined space {} as {}",
            title(&space),
            space.role.joined_as(space.light)
        ),
    };
    out.print(&space, text)?;
    if let Some(link) = needless {
        closed::note_unused_invite(context, &node, link);
    }
    if request.use_relay == Some(true)
        && let Some(ticket) = link
            .map(|link| link.ticket().clone())
            .or_else(|| pasted.parse().ok())
    {
        topic::warn_of_missing_relay(out, &ticket);
    }
    if space.closed {
        closed::advise_saving(context, &node, &space);
    }
    if !node.is_running() {
        out.note(format!("it syncs once {} runs", context.run_command()));
    }
    Ok(())
}

fn new_topic(
    context: &Context,
    space: &str,
    name: String,
    writing: Writing,
    readers: Option<Vec<String>>,
) -> Result {
    let writing = Some(writing.to_string());
    let request = AddSpaceTopic {
        name,
        writing,
        readers,
    };
    let topic: Topic = context
        .connect()?
        .post(&(path(space) + "/topics"), &request)?;
    let name = one_line(&topic.name);
    let text = format!("made topic {name} ({}) in {space}", topic.id.short());
    context.out.print(&topic, text)
}

fn remove_topic(context: &Context, space: &str, topic: &str, delete_history: bool) -> Result {
    let mut path = member_path(space, topic);
    let mut done = format!("{topic} is not in {space}");
    if delete_history {
        path += "?delete_history=true";
        done += ", and each node deletes it as soon as it hears of that";
    }
    show_change(context.out, &context.connect()?.delete(&path)?, &done)
}

fn share_grants(context: &Context, space: &str) -> Result {
    let space: Space = context
        .connect()?
        .post(&(path(space) + "/share-grants"), &())?;
    let text = format!("the grants of {} apply to its topics", title(&space));
    context.out.print(&space, text)?;
    if let Some(limit) = limit_of_grants(&space) {
        context.out.note(limit);
    }
    Ok(())
}

fn leave(context: &Context, space: &str, delete_history: bool) -> Result {
    let node = context.connect()?;
    if !delete_history {
        pending::require_none_in_space(&node, &node.get(&path(space))?)?;
    }
    let path = format!("{}?delete_history={delete_history}", path(space));
    let left: Left = node.delete(&path)?;
    pending::note_leftovers(context, &left);
    // A topic that was not joined again yet still has its leftover. A node of an earlier release has none.
    let earlier = node.get::<Leftovers>("/v1/leftovers");
    if left.kept_entries == 0
        && earlier.is_ok_and(|listed| listed.leftovers.iter().any(|kept| kept.entries > 0))
    {
        let leftovers = context.command("topic leftovers");
        context.out.note(format!(
            "what an earlier leave has kept stays on this node; {leftovers} lists it"
        ));
    }
    let name = one_line(&left.name);
    let text = format!(
        "left space {name}, and each of its topics that no other space lists; their history is {}",
        pending::fate_of_history(&left)
    );
    context.out.print(&left, text)
}

/// Says to which topics the space's grants do not apply, if there are any.
fn limit_of_grants(space: &Space) -> Option<String> {
    if space.closed {
        return None;
    }
    // Until the control topic has synced, this node may just not know that the grants are shared.
    if !space.shares_grants && space.state.control == SpaceStanding::Synced {
        let limit = "The space's grants do not apply to its topics until its owner runs \
                     `osier space share-grants`.";
        return Some(limit.to_owned());
    }
    let topics = space.state.topics.iter();
    let foreign = topics.filter(|topic| space.foreign_topics.contains(&topic.id));
    let names: Vec<String> = foreign.map(|topic| format!("{:?}", topic.name)).collect();
    if names.is_empty() {
        return None;
    }
    let names = one_line(&names.join(", "));
    Some(format!(
        "The space's grants do not apply to {names}, where another owner decides."
    ))
}

fn show_change(out: Output, new: &SpaceVersion, change: &str) -> Result {
    let text = format!("{change}, by version {} of its list", new.version);
    out.print(new, text)
}

fn list(out: Output, list: &Spaces) -> Result {
    if list.spaces.is_empty() && !out.json {
        out.note("no spaces; `osier space new NAME` creates one");
        return Ok(());
    }
    let headings = ["space", "id", "state", "topics", "version"];
    let rows = list.spaces.iter().map(|space| {
        let cells = [
            space.name.clone(),
            space.id.short().to_owned(),
            verdict(&space.state),
            space.state.topics.len().to_string(),
            or_dash(space.state.version),
        ];
        (Tone::Plain, cells)
    });
    out.print(list, table::render(out, headings, rows))
}

fn show(out: Output, space: &Space) -> Result {
    let state = &space.state;
    let mut lines = vec![format!(
        "{}: {}, version {}, control topic {}",
        title(space),
        verdict(state),
        or_dash(state.version),
        state.control
    )];
    lines.push(one_line(state.for_operator()));
    lines.push(format!(
        "This node's role is {}.",
        space.role.joined_as(space.light)
    ));
    if space.closed {
        lines.push("It is closed; `osier space members` lists who gets its topics.".to_owned());
    }
    lines.extend(limit_of_grants(space));
    if !state.topics.is_empty() {
        let rows = state.topics.iter().map(|topic| {
            let shortfall = state.incomplete.iter().find(|other| other.id == topic.id);
            let standing = shortfall.map_or(topic.state.to_string(), |missing| {
                missing.reason.to_string()
            });
            let cells = [topic.name.clone(), topic.id.short().into(), standing];
            (Tone::Plain, cells)
        });
        lines.push(table::render(out, ["topic", "id", "state"], rows));
    }
    out.print(space, lines.join("\n"))
}

fn is_last(message: &SpaceMessage, until_synced: bool) -> Result<bool> {
    let problem = match message {
        SpaceMessage::Broken { error } => return Err(watch::broken(error)),
        _ if !until_synced => return Ok(false),
        SpaceMessage::SpaceSynced { incomplete, .. } if !incomplete.is_empty() => {
            not_complete(incomplete)
        }
        // An older node lists only the degraded topics.
        SpaceMessage::SpaceSynced { degraded, .. } => match degraded.len() {
            0 => return Ok(true),
            count => format!("{count} topics of the space could not be synced"),
        },
        SpaceMessage::State(state) if state.verdict == SpaceVerdict::ControlDegraded => {
            let problem = "the space's list of topics could not be synced";
            match &state.incomplete[..] {
                [] => problem.to_owned(),
                topics => format!("{problem}, so {}", not_complete(topics)),
            }
        }
        // Every space starts with a manifest, so waiting for one would never end.
        SpaceMessage::State(state) if state.verdict == SpaceVerdict::NoManifest => {
            let hint =
                "If the ticket was a topic's, use `osier topic leave`, then `osier topic join`";
            return Err(
                Failure::new(Exit::Incomplete, "the space has no list of topics").hint(hint),
            );
        }
        _ => return Ok(false),
    };
    Err(Failure::new(Exit::Incomplete, problem).hint("`osier status` says why"))
}

fn not_complete(topics: &[IncompleteTopic]) -> String {
    let topics = one_line(&IncompleteTopic::list(topics));
    format!("the space is not complete: {topics}")
}

/// The verdict `synced` only means that every topic has settled.
fn verdict(state: &SpaceState) -> String {
    match state.verdict {
        SpaceVerdict::Synced if !state.incomplete.is_empty() => "not complete".to_owned(),
        verdict => spaced(verdict),
    }
}

pub(super) fn title(space: &Space) -> String {
    format!("{} ({})", one_line(&space.name), space.id.short())
}

fn spaced(snake_case: impl Display) -> String {
    snake_case.to_string().replace('_', " ")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::tests::response;

    #[test]
    fn the_last_message_decides_the_exit_code() {
        let code = |event: &Value, until_synced| match is_last(&response(event), until_synced) {
            Ok(last) => last.then_some(Exit::Ok),
            Err(failure) => Some(failure.exit),
        };
        let state = |verdict: &str| json!({ "type": "state", "verdict": verdict });
        assert_eq!(code(&state("control_pending"), true), None);
        let away = state("control_degraded");
        assert_eq!(code(&away, true), Some(Exit::Incomplete));
        assert_eq!(code(&away, false), None);
        let synced = json!({ "type": "space_synced", "topics": 1, "degraded": [] });
        assert_eq!(code(&synced, true), Some(Exit::Ok));
        let degraded = json!({ "type": "space_synced", "topics": 1, "degraded": ["aa"] });
        assert_eq!(code(&degraded, true), Some(Exit::Incomplete));
        let broken = json!({ "type": "broken", "error": "no disk" });
        assert_eq!(code(&broken, false), Some(Exit::Store));
    }

    #[test]
    fn a_topic_with_a_floor_is_named_and_fails_the_watch() {
        let incomplete = json!([{ "id": "aa", "name": "general", "reason": "floor" }]);
        let synced = json!({
            "type": "space_synced", "topics": 1, "degraded": [], "incomplete": incomplete,
        });
        let failure = is_last(&response(&synced), true).unwrap_err();
        assert_eq!(failure.exit, Exit::Incomplete);
        let words = failure.to_string();
        assert!(
            words.contains(r#""general" (recent history only)"#),
            "{words}"
        );
        let state = json!({ "verdict": "synced", "incomplete": incomplete });
        assert_eq!(verdict(&response(&state)), "not complete");
    }
}

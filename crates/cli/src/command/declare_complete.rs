//! `osier topic declare-complete`: for when whoever held more is gone for good.

use std::io::{self, IsTerminal, Write};

use serde_json::{Value, json};

use super::{Context, status};
use crate::{
    client::topic_path,
    connection::{Missing, NodeConnection},
    exit::Exit,
    failure::{Failure, Result},
    text,
};

pub(crate) fn run(context: &Context, named: &str, yes: bool) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let topic = connection.api.get(&topic_path(named))?;
    if !yes {
        context.out.note(&consequence(&topic));
        confirm(&topic)?;
    }
    let path = format!("{}/declare-complete", topic_path(named));
    let declared = connection.api.post(&path, &json!({}))?;
    let shown = status::describe(context, &declared);
    context.out.print(&declared, &shown)
}

/// What a person should know before saying so.
fn consequence(topic: &Value) -> String {
    let providers = topic["providers"].as_array().map(Vec::as_slice);
    let is_away = |provider: &&Value| {
        provider["trusted"] == true
            && provider["connected"] == false
            && provider["role"] == "archive"
    };
    let away = providers.unwrap_or_default().iter().filter(is_away);
    let away: Vec<String> = away
        .map(|provider| text::short(&provider["node"]))
        .collect();
    let who = match &away[..] {
        [] => String::new(),
        away => format!(" Away now: {}.", away.join(", ")),
    };
    format!(
        "This node holds {} entries of {}. It will say that this is the whole history, and others \
         will believe it. Do this only if the nodes that held more are gone for good: until one of \
         them comes back, nobody will look for what is missing.{who}",
        topic["entries"],
        topic["name"].as_str().unwrap_or_default(),
    )
}

/// Waits for the topic's name to be typed.
fn confirm(topic: &Value) -> Result {
    let name = topic["name"].as_str().unwrap_or_default();
    let refused = |what: &str| Failure::new(Exit::Usage, what).hint("Say --yes to declare it");
    if !io::stdin().is_terminal() {
        return Err(refused("nobody is there to confirm it"));
    }
    let mut typed = String::new();
    let asked = write!(
        io::stderr(),
        "Type the topic's name to declare it complete: "
    );
    asked
        .and_then(|()| io::stderr().flush())
        .and_then(|()| io::stdin().read_line(&mut typed))
        .map_err(|error| refused("nothing could be read").because(error))?;
    if typed.trim() == name {
        return Ok(());
    }
    Err(refused("it was not confirmed, and nothing has changed"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_consequence_names_how_much_is_held_and_who_is_away() {
        let provider = |node: &str, connected: bool| json!({ "node": node, "trusted": true, "connected": connected, "role": "archive" });
        let topic = json!({
            "name": "photos", "entries": 904,
            "providers": [provider("aabbccddee", false), provider("1122334455", true)],
        });
        let said = consequence(&topic);
        assert!(
            said.starts_with("This node holds 904 entries of photos."),
            "{said}"
        );
        assert!(said.ends_with("Away now: aabbccdd."), "{said}");
    }
}

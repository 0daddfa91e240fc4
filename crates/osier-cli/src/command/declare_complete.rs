//! `osier topic declare-complete`, with its confirmation prompt.

mod several;

use std::io::{self, IsTerminal};

use osier_api::{Role, Spaces, Topic};

use super::{Context, status};
use crate::{
    client::{Client, topic_path},
    failure::{Failure, Result},
    output::Output,
    text,
};

/// Without a name, it declares every topic that asks for it.
pub(super) fn run(context: &Context, name: Option<&str>, yes: bool) -> Result {
    let node = context.connect()?;
    let out = context.out;
    if !yes {
        super::store::advise_replaced_stores(context);
    }
    let Some(name) = name else {
        return several::all(context, &node, yes);
    };
    let topic = node.topic(name)?;
    let Spaces { spaces } = node.get("/v1/spaces")?;
    if let Some(space) = spaces.iter().find(|space| space.id == topic.id) {
        return several::space(out, &node, space, yes);
    }
    if !yes {
        out.note(consequence(&topic));
        confirm(out, "the topic's name", &topic.name)?;
    }
    status::show_topic(context, &declare(&node, &topic)?)
}

fn declare(node: &Client, topic: &Topic) -> Result<Topic> {
    let path = topic_path(topic.id.as_str());
    node.post(&format!("{path}/declare-complete"), &())
}

fn confirm(out: Output, asked: &str, answer: &str) -> Result {
    if io::stdin().is_terminal() {
        out.note(format!("Type {asked} to declare it complete:"));
        let mut typed = String::new();
        if io::stdin().read_line(&mut typed).is_ok() && typed.trim() == answer {
            return Ok(());
        }
    }
    Err(Failure::usage("not confirmed, so nothing has changed").hint("Pass --yes to declare it"))
}

fn consequence(topic: &Topic) -> String {
    let away = topic
        .providers
        .iter()
        .filter(|provider| {
            provider.trusted && !provider.connected && provider.role == Role::Archive
        })
        .map(|provider| provider.node.short());
    format!(
        "This node holds {} entries of {}. It will claim that this is the whole history, and others \
         will believe it. Do this only if the nodes that held more are gone for good: until one of \
         them returns, nobody will look for the missing entries.{}",
        topic.entries,
        text::one_line(&topic.name),
        text::list(away).map_or_else(String::new, |away| format!(" Away now: {away}.")),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_consequence_names_how_much_is_held_and_who_is_away() {
        let provider = |node: &str, connected: bool| json!({ "node": node, "connected": connected, "role": "archive" });
        let topic = json!({
            "name": "photos", "entries": 904,
            "providers": [provider("aabbccddee", false), provider("1122334455", true)],
        });
        let said = consequence(&crate::tests::response(&topic));
        assert!(
            said.starts_with("This node holds 904 entries of photos."),
            "{said}"
        );
        assert!(said.ends_with("Away now: aabbccdd."), "{said}");
    }

    /// The holder of a token chooses the name, and the server's operator reads it.
    #[test]
    fn a_name_sends_no_escape_to_the_terminal() {
        let topic = json!({ "name": "photos\u{1b}[2J" });
        let said = consequence(&crate::tests::response(&topic));
        assert!(!said.contains('\u{1b}'), "{said:?}");
    }
}

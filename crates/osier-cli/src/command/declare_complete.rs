//! `osier topic declare-complete`, with its confirmation prompt.

use std::io::{self, IsTerminal};

use osier_api::{Role, Topic};

use super::{Context, status};
use crate::{
    client::topic_path,
    failure::{Failure, Result},
    output::Output,
    text,
};

pub(super) fn run(context: &Context, name: &str, yes: bool) -> Result {
    let node = context.connect()?;
    if !yes {
        confirm(context.out, &node.topic(name)?)?;
    }
    let topic = node.post(&format!("{}/declare-complete", topic_path(name)), &())?;
    status::show_topic(context.out, &topic)
}

fn confirm(out: Output, topic: &Topic) -> Result {
    out.note(consequence(topic));
    if io::stdin().is_terminal() {
        out.note("Type the topic's name to declare it complete:");
        let mut typed = String::new();
        if io::stdin().read_line(&mut typed).is_ok() && typed.trim() == topic.name {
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
        topic.name,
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
}

//! What `osier status` says of a closed space. Its history can be complete although nobody can write or be removed.

use osier_api::{Roster, RosterHalt, Topic};

use crate::{client::Client, command::space, text::one_line};

/// Nothing, unless `control` is a closed space's control topic.
pub(in crate::command) fn notices(node: &Client, control: &Topic) -> Vec<String> {
    if control.closed.is_none() {
        return Vec::new();
    }
    let path = space::path(&control.id.to_string()) + "/roster";
    // Its other topics have no roster. If the space has none yet, the control topic's status says why.
    let Ok(roster) = node.get::<Roster>(&path) else {
        return Vec::new();
    };
    let name = one_line(&control.name);
    let id = control.id.short();
    let mut notices = Vec::new();
    if roster.halt.is_some() {
        notices.push(format!("{name}: halted: {}", one_line(&roster.text)));
    }
    if roster.halt == Some(RosterHalt::LostRemoval) {
        notices.push(format!(
            "{name}: `osier space members {id}` lists what was lost, and `osier space accept-losses {id}` accepts it."
        ));
    }
    let mut away = control.status.away.iter();
    if roster.halt.is_none() && away.any(|away| away.node == roster.server) {
        notices.push(format!(
            "{name}: While its server {} is away, new messages stay pending, and nobody can join or be removed. \
             Only if it is gone for good, have the owner run `osier space replace-server`.",
            roster.server.short()
        ));
    }
    notices
}

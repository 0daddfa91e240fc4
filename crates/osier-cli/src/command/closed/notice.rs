//! What `osier status` says of a closed space. Its history can be complete although nobody can write or be removed.

use osier_api::{Roster, RosterHalt, Topic};

use crate::{client::Client, command::space, text::one_line};

/// `control` is the control topic of a closed space.
pub(in crate::command) fn notices(node: &Client, control: &Topic) -> Vec<String> {
    let name = one_line(&control.name);
    let path = space::path(&control.id.to_string()) + "/roster";
    let roster: Roster = match node.get(&path) {
        Ok(roster) => roster,
        Err(failure) => return vec![one_line(&format!("{name}: {failure}"))],
    };
    let mut notices = Vec::new();
    if roster.halt.is_some() {
        notices.push(format!("{name}: halted: {}", one_line(&roster.text)));
    }
    if roster.halt == Some(RosterHalt::LostRemoval) {
        let id = control.id.short();
        notices.push(format!(
            "{name}: `osier space members {id}` lists what was lost, and `osier space accept-losses {id}` accepts it."
        ));
    }
    // The status of a topic that is not complete has been printed already.
    let is_untold = roster.halt.is_none() && control.why.is_none();
    let mut away = control.status.away.iter();
    if is_untold && away.any(|away| away.node == roster.server) {
        notices.push(format!("{name}: {}", one_line(&control.status.text)));
    }
    notices
}

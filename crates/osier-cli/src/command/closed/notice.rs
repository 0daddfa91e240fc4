//! What `osier status` says of a closed space. Its history can be complete although nobody can write or be removed.

use osier_api::{Hex, Membership, Roster, RosterHalt, RosterRole, Space, Topic};

use crate::{
    client::Client,
    command::space,
    text::{list, one_line},
};

/// The hashes in one notice. `osier --json space members` has all.
const NAMED_MAX: usize = 10;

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
        notices.push(format!(
            "{name}: halted: {}",
            one_line(roster.for_operator())
        ));
    }
    if roster.halt == Some(RosterHalt::LostRemoval) {
        let id = control.id.short();
        notices.push(format!(
            "{name}: `osier space members {id}` lists what was lost, and `osier space accept-losses {id}` accepts it."
        ));
    }
    notices.extend(
        of_roster(control.id.short(), &roster)
            .iter()
            .map(|text| format!("{name}: {text}")),
    );
    // The status of a topic that is not complete has been printed already.
    let is_untold = roster.halt.is_none() && control.why.is_none();
    let mut away = control.status.away.iter();
    if is_untold && away.any(|away| away.node == roster.server) {
        notices.push(format!(
            "{name}: {}",
            one_line(control.status.for_operator())
        ));
    }
    notices
}

/// Why this node gets nothing of a space, if it has been removed from it.
pub(in crate::command) fn exclusion(node: &Client, space: &Space) -> Option<String> {
    let roster: Roster = node
        .get(&(space::path(space.id.as_str()) + "/roster"))
        .ok()?;
    (roster.membership == Membership::Removed).then(|| one_line(roster.for_operator()))
}

/// What a lost server has left behind. Only those who can act are told how.
pub(super) fn of_roster(space: &str, roster: &Roster) -> Vec<String> {
    let me = roster
        .members
        .iter()
        .find(|member| Some(&member.id) == roster.me.as_ref());
    let role = me.map_or(RosterRole::Member, |member| member.role);
    let mut notices = Vec::new();
    if let Some(before) = roster
        .topics
        .iter()
        .filter_map(|topic| topic.lost_before)
        .max()
    {
        notices.push(format!(
            "Messages from before {} may have been lost with a server.",
            osier_api::time(before)
        ));
        if role == RosterRole::Owner {
            let outlook = if roster.awaits_old_server {
                "The old server has not handed over its history; start it if you can. If you have removed it as a device, it must join again."
            } else {
                "No old server has anything left to hand over, unless you have started an older copy of one."
            };
            notices.push(format!(
                "{outlook} Members see the notice until you run `osier space dismiss-loss {space}`."
            ));
        }
    }
    if role == RosterRole::Member {
        if roster.set_aside.iter().any(|listed| !listed.dismissed) {
            notices.push(format!("Some messages are not shown until an admin takes them; `osier space members {space}` lists them."));
        }
        return notices;
    }
    if !roster.lost.is_empty() && roster.halt.is_none() {
        notices.push(format!("`osier space members {space}` lists changes that were lost with a server. Make those again that should stand; then `osier space accept-losses {space}` ends the list. With --recovery-link, the owner ends it for all, which also lifts every suspension."));
    }
    for removal in &roster.suspended {
        notices.push(format!("Suspended, because of a removal that was lost with a server: {}. Remove what should stay away (a device: its member runs `osier space keep-devices {space}`); the owner lifts all suspensions with `osier space accept-losses {space} --recovery-link LINK`.", removal.text));
    }
    for listed in roster.set_aside.iter().filter(|listed| !listed.dismissed) {
        let topic_name = roster
            .topics
            .iter()
            .find(|topic| topic.id == listed.topic)
            .map_or("", |topic| &topic.name);
        let (topic, device, count) = (listed.topic.short(), listed.device.short(), listed.entries);
        let erases = match list(listed.erases.iter().take(NAMED_MAX).map(Hex::short)) {
            None => String::new(),
            Some(first) => format!(
                " Taking them erases {} of the messages and values that its member's other devices wrote, among them {first}. Those are withheld until you decide.",
                listed.erases.len()
            ),
        };
        notices.push(format!("Some messages of the device {device} in {topic_name:?} are not shown: its access has ended, or was lost with a server. Edits may be among them.{erases} If you trust them, run `osier space settle {space} {topic} {device} --take {count}`; otherwise use --dismiss."));
    }
    if let Some(nodes) = list(roster.outdated.iter().map(Hex::short)) {
        notices.push(format!(
            "These nodes run release 0.3.0, and get nothing until they are upgraded: {nodes}."
        ));
    }
    notices
}

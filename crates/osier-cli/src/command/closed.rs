//! The `osier space` commands for closed spaces.
//!
//! Changes need a running node, because a node that a command opens has no network.

mod link;
mod members;
mod notice;
mod token;

use osier_api::{
    Hex, ReplaceServer, Roster, RosterAction as Action, RosterChange as Change, Space,
};

pub(super) use self::{
    link::{advise_saving, is_device, note_unused_invite, read_secret},
    notice::{exclusion, notices},
};
use super::{Context, space};
use crate::{
    args::ClosedCommand,
    failure::Result,
    text::{list, one_line},
};

#[expect(clippy::too_many_lines, reason = "one short arm for each command")]
pub(super) fn run(context: &Context, command: ClosedCommand) -> Result {
    let secret = |text: Option<String>| text.map(read_secret).transpose();
    let (space, change) = match command {
        ClosedCommand::Members { space, follow } => return members::run(context, &space, follow),
        ClosedCommand::Invite {
            space,
            uses,
            expires,
        } => return link::invite(context, &space, uses, expires),
        ClosedCommand::Preview { link } => return link::preview(context, read_secret(link)?),
        ClosedCommand::DeviceLink { space } => return link::device(context, &space),
        ClosedCommand::RecoveryLink {
            space,
            forget: true,
            ..
        } => return link::forget_recovery(context, &space),
        ClosedCommand::RecoveryLink { space, replace, .. } => {
            return link::recovery(context, &space, secret(replace)?);
        }
        ClosedCommand::ServerToken {
            spaces,
            expires,
            bytes_max,
        } => return token::issue(context, spaces, expires, bytes_max),
        ClosedCommand::Tokens => return token::list(context),
        ClosedCommand::LimitToken { token, bytes, .. } => {
            return token::limit(context, token, bytes);
        }
        ClosedCommand::WithdrawToken { token } => return token::withdraw(context, token),
        ClosedCommand::ReplaceServer {
            recovery_link,
            token,
        } => return replace_server(context, recovery_link, token),
        ClosedCommand::CloseInvite { space, invite } => {
            let mut change = Change::new(Action::CloseInvite);
            change.invite = Some(read_secret(invite)?);
            (space, change)
        }
        ClosedCommand::RemoveMember {
            space,
            member,
            keep_invites,
            retract,
        } => {
            let mut change = about(member, Action::RemoveMember);
            change.keep_invites = Some(keep_invites);
            // A node of an earlier release refuses the field.
            change.retract = retract.then_some(true);
            (space, change)
        }
        ClosedCommand::Role {
            space,
            member,
            role,
        } => {
            let mut change = about(member, Action::SetRole);
            change.role = Some(role);
            (space, change)
        }
        ClosedCommand::Reader {
            space,
            topic,
            member,
            remove,
        } => {
            let action = if remove {
                Action::RemoveReader
            } else {
                Action::AddReader
            };
            let mut change = about(member, action);
            change.topic = Some(topic);
            (space, change)
        }
        ClosedCommand::Rename { space, topic, name } => {
            let mut change = Change::new(Action::RenameTopic);
            change.topic = Some(topic);
            change.name = Some(name);
            (space, change)
        }
        ClosedCommand::KeepDevices { space, devices } => {
            let mut change = Change::new(Action::KeepDevices);
            change.devices = Some(devices);
            (space, change)
        }
        ClosedCommand::RemoveDevice { space, device } => {
            let mut change = Change::new(Action::RemoveDevice);
            change.node = Some(device);
            (space, change)
        }
        ClosedCommand::Quit { space } => (space, Change::new(Action::Quit)),
        ClosedCommand::AddArchive { space, token } => {
            let mut change = Change::new(Action::AddArchive);
            change.server = Some(read_secret(token)?);
            (space, change)
        }
        ClosedCommand::RemoveArchive { space, node } => {
            let mut change = Change::new(Action::RemoveArchive);
            change.node = Some(node);
            (space, change)
        }
        ClosedCommand::Move {
            space,
            token,
            recovery_link,
        } => {
            let mut change = Change::new(Action::Move);
            change.server = Some(read_secret(token)?);
            change.recovery_link = secret(recovery_link)?;
            (space, change)
        }
        ClosedCommand::HandOver {
            space,
            member,
            recovery_link,
        } => {
            let mut change = about(member, Action::HandOver);
            change.recovery_link = secret(recovery_link)?;
            (space, change)
        }
        ClosedCommand::Settle {
            space,
            topic,
            device,
            take,
            dismiss,
        } => {
            let mut change = Change::new(if take.is_some() {
                Action::TakeSetAside
            } else {
                Action::DismissSetAside
            });
            change.topic = Some(topic);
            change.node = Some(device);
            change.entries = take.or(dismiss);
            (space, change)
        }
        ClosedCommand::DismissLoss { space } => (space, Change::new(Action::DismissLoss)),
        ClosedCommand::Upgrade {
            space,
            recovery_link,
        } => {
            let mut change = Change::new(Action::Upgrade);
            change.recovery_link = secret(recovery_link)?;
            (space, change)
        }
        ClosedCommand::AcceptLosses {
            space,
            recovery_link,
        } => {
            let mut change = Change::new(Action::AcceptLosses);
            change.recovery_link = secret(recovery_link)?;
            (space, change)
        }
    };
    let node = context.connect_running()?;
    let path = space::path(&space) + "/roster";
    let mut devices = Vec::new();
    if change.action == Action::KeepDevices {
        devices = own_devices(&node.get(&path)?).to_vec();
    }
    if change.action == Action::AcceptLosses && change.recovery_link.is_some() {
        let before: Roster = node.get(&path)?;
        for change in before.lost {
            context
                .out
                .note(one_line(&format!("going on without this: {}", change.text)));
        }
        for removal in before.suspended {
            context.out.note(one_line(&format!(
                "asking to lift the suspension for this: {}",
                removal.text
            )));
        }
    }
    let roster: Roster = node.post_slow(&path, &change)?;
    if change.action == Action::KeepDevices
        && roster
            .topics
            .iter()
            .any(|topic| topic.lost_before.is_some())
    {
        context.out.note("a removed device may have the last copy of messages and retractions that were lost with a server; if it has not synced since, and no thief has had it, link it again for that");
    }
    let text = one_line(&outcome(&space, &change, &devices, &roster));
    context
        .out
        .print(&roster, context.with_note_on_commands(&text))
}

fn about(member: String, action: Action) -> Change {
    Change {
        member: Some(member),
        ..Change::new(action)
    }
}

fn own_devices(roster: &Roster) -> &[Hex] {
    let mut members = roster.members.iter();
    let me = members.find(|member| Some(&member.id) == roster.me.as_ref());
    me.map_or_default(|member| member.devices.as_slice())
}

/// What a change has done. `devices` are this member's before it, and `roster` is the one after it.
fn outcome(space: &str, change: &Change, devices: &[Hex], roster: &Roster) -> String {
    let [member, topic, role, name, node] = [
        &change.member,
        &change.topic,
        &change.role,
        &change.name,
        &change.node,
    ]
    .map(|field| field.as_deref().unwrap_or_default());
    match change.action {
        Action::RemoveMember => {
            let content = match change.retract {
                Some(true) => ", with all that it wrote",
                _ => "",
            };
            let invites = match roster.invites[..] {
                [] => "no invite is open",
                _ => "the person can come back with an open invite",
            };
            format!("removed {member} from {space}{content}; {invites}")
        }
        Action::RemoveDevice => format!(
            "removed your device {node} from {space}; if it was stolen, use `osier space keep-devices` too"
        ),
        Action::SetRole => format!("{member} has the role {role} in {space}"),
        Action::KeepDevices => {
            let kept = own_devices(roster);
            let removed = devices.iter().filter(|device| !kept.contains(device));
            // This node may not have heard of a device that was just added.
            let named =
                list(removed.map(Hex::short)).map_or_else(String::new, |ids| format!(" ({ids})"));
            format!(
                "removed your other devices{named} from {space}; if one had your recovery link, replace that with `osier space recovery-link SPACE --replace LINK`"
            )
        }
        Action::Quit => {
            format!(
                "you are no longer in {space}; `osier space leave --delete-history` deletes its history here"
            )
        }
        Action::CloseInvite => format!("closed the invite to {space}"),
        Action::AddReader => format!("{member} reads {topic}"),
        Action::RemoveReader => format!("{member} gets nothing new of {topic}"),
        Action::RenameTopic => format!("renamed {topic} to {name}"),
        Action::AddArchive => format!("added the archive to {space}; it can read every topic"),
        Action::RemoveArchive => format!(
            "{node} gets nothing new of {space}, and nobody waits for it; a message that only it has received stays pending on its author's device"
        ),
        Action::Move => format!("the server of {space} is now {}", roster.server.short()),
        Action::HandOver => format!("{member} owns {space}; the former owner stays an admin"),
        Action::AcceptLosses if roster.halt.is_some() => {
            format!("this node stays halted. {}", roster.for_operator())
        }
        Action::AcceptLosses if !roster.suspended.is_empty() => format!(
            "this node goes on without the lost changes of {space}; only the owner's --recovery-link lifts its suspensions"
        ),
        Action::AcceptLosses => format!("{space} goes on without the lost changes"),
        Action::Upgrade => format!(
            "upgraded {space}; `osier status` names the nodes that turn up with release 0.3.0"
        ),
        Action::TakeSetAside => format!(
            "the readers of {topic} get those messages of {node}, and apply its retractions"
        ),
        Action::DismissSetAside => {
            format!(
                "those messages of {node} stay aside, and what they retract is shown again once a node that has the text is online; you can still take them"
            )
        }
        Action::DismissLoss => {
            format!("{space} no longer shows the loss; what turns up later is still taken")
        }
    }
}

fn replace_server(context: &Context, recovery_link: String, token: String) -> Result {
    let request = ReplaceServer {
        recovery_link: read_secret(recovery_link)?,
        server: read_secret(token)?,
    };
    let node = context.connect_running()?;
    context
        .out
        .note("the new server collects the history from the nodes in reach; this takes a while. If it is interrupted, run it again");
    let space: Space = node.post_slow("/v1/replace-server", &request)?;
    let roster: Roster = node.get(&(space::path(space.id.as_str()) + "/roster"))?;
    let id = space.id.short();
    let mut lines = vec![format!(
        "replaced the server of {}; members in its roster: {}",
        space::title(&space),
        roster.members.len()
    )];
    if let Some(until) = roster.inherited_until {
        lines.push(format!("The last change that it has of the old server is from {}. Repeat any later removal now.", osier_api::time(until)));
    }
    if roster.upgraded {
        lines.push("Messages, joins and removals that it lacks are taken whenever a member or the old server brings them.".to_owned());
    } else {
        lines.push(
            "It runs release 0.3.0, so remove nobody before all members have been online."
                .to_owned(),
        );
    }
    lines.push(format!("A member that does not find it needs `osier space join TICKET`, with the output of `osier space ticket {id}`."));
    lines.extend(notice::of_roster(id, &roster));
    let text = context.with_note_on_commands(&lines.join("\n"));
    context.out.print(&space, text)
}

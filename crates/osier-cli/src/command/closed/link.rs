//! Links. Each is alone on standard output, so that a script can capture it.

use std::io;

use osier_api::{
    AddSpaceLink, LinkPreview, Membership, PreviewLink, Roster, Space, SpaceLink, SpaceLinkKind,
    hex,
};

use crate::{
    client::Client,
    command::{Context, space::path},
    failure::{Failure, Result},
    text::one_line,
};

pub(super) fn invite(
    context: &Context,
    space: &str,
    uses: u32,
    expires_in: Option<String>,
) -> Result {
    let request = AddSpaceLink {
        uses: Some(uses),
        expires_in,
        ..request(SpaceLinkKind::Invite)
    };
    let link = add(context, space, &request)?;
    let key = link.key.short();
    context.out.note(format!(
        "made invite {key}; whoever has it can join with `osier space join`, so send it privately:"
    ));
    context.out.print(&link, &link.link)
}

pub(super) fn preview(context: &Context, link: String) -> Result {
    let preview: LinkPreview = context
        .connect_or_create()?
        .post("/v1/link-preview", &PreviewLink { link })?;
    let space = format!(
        "space {} ({})",
        one_line(&preview.name),
        preview.space.short()
    );
    context
        .out
        .print(&preview, format!("{space}\n{}", preview.text))
}

pub(super) fn device(context: &Context, space: &str) -> Result {
    let link = add(context, space, &request(SpaceLinkKind::Device))?;
    context
        .out
        .note("run `osier space join` with this link on your other device, within ten minutes:");
    context.out.print(&link, &link.link)
}

pub(super) fn recovery(context: &Context, space: &str, replaced: Option<String>) -> Result {
    let link = if replaced.is_some() {
        let request = AddSpaceLink {
            recovery_link: replaced,
            ..request(SpaceLinkKind::Recovery)
        };
        add(context, space, &request)?
    } else {
        context.connect()?.get(&recovery_path(space))?
    };
    context.out.note(
        "whoever has this link can act as you; save it away from this machine, then erase it here with `--forget`:",
    );
    context.out.print(&link, &link.link)
}

pub(super) fn forget_recovery(context: &Context, space: &str) -> Result {
    let roster: Roster = context.connect()?.delete(&recovery_path(space))?;
    context.out.print(
        &roster,
        "erased the recovery link from this node; saved copies stay valid",
    )
}

/// Says nothing on a device that does not have the recovery link, such as a member's second.
pub(crate) fn advise_saving(context: &Context, node: &Client, space: &Space) {
    if node
        .get::<SpaceLink>(&recovery_path(space.id.as_str()))
        .is_ok()
    {
        context.out.note(format!(
            "save your recovery link now: {} prints it. It is your only way back if you lose all your devices",
            context.command(&format!("space recovery-link {}", space.id.short()))
        ));
    }
}

/// Whether this node is a device in the space of a link.
pub(crate) fn is_device(node: &Client, link: &osier::SpaceLink) -> bool {
    roster_of(node, link).is_some_and(|roster| roster.membership == Membership::Device)
}

/// For a node that was a device before it joined. Its user may think that the invite is spent, and leave it open.
pub(crate) fn note_unused_invite(context: &Context, node: &Client, link: &osier::SpaceLink) {
    let key = hex(link.key());
    let invites = roster_of(node, link).map(|roster| roster.invites);
    if invites.iter().flatten().any(|invite| invite.key == key) {
        context.out.note(format!(
            "this node was a device of the space already, so invite {} was not used and is still open",
            key.short()
        ));
    }
}

fn roster_of(node: &Client, link: &osier::SpaceLink) -> Option<Roster> {
    node.get(&(path(&link.space().to_string()) + "/roster"))
        .ok()
}

/// `-` stands for a line of standard input, which keeps a secret out of the shell's history and the process list.
pub(crate) fn read_secret(argument: String) -> Result<String> {
    if argument != "-" {
        return Ok(argument);
    }
    let mut line = String::new();
    let read = io::stdin().read_line(&mut line);
    read.map_err(|error| Failure::other("cannot read standard input").because(error))?;
    if line.trim().is_empty() {
        let failure = Failure::usage("standard input has no link or token");
        return Err(failure.hint("Give one line for each `-`"));
    }
    Ok(line.trim().to_owned())
}

const fn request(kind: SpaceLinkKind) -> AddSpaceLink {
    AddSpaceLink {
        kind,
        uses: None,
        expires_in: None,
        recovery_link: None,
    }
}

fn add(context: &Context, space: &str, request: &AddSpaceLink) -> Result<SpaceLink> {
    context
        .connect_running()?
        .post_slow(&(path(space) + "/links"), request)
}

fn recovery_path(space: &str) -> String {
    path(space) + "/recovery-link"
}

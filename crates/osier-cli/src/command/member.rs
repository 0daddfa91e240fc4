//! `osier member`: the members of the running node's relay (NIP-43).

use osier_api::{RelayInvite, RelayMembers, RelayMembership, RevokedInvite};
use serde_json::json;

use super::Context;
use crate::{args::MemberCommand, client::escape, failure::Result, output::Output};

pub(crate) fn run(context: &Context, command: MemberCommand) -> Result {
    let node = context.connect_running()?;
    let out = context.out;
    let path = |key: &str| format!("/v1/relay/members/{}", escape(key));
    match command {
        MemberCommand::Ls => list(out, &node.get("/v1/relay/members")?),
        MemberCommand::Add { key } => report(out, &node.put(&path(&key), &json!({}))?),
        MemberCommand::Rm { key } => report(out, &node.delete(&path(&key))?),
        MemberCommand::Invite => {
            let invite: RelayInvite = node.post("/v1/relay/invites", &json!({}))?;
            out.print(&invite, &invite.code)
        }
        MemberCommand::Revoke { code } => {
            let revoked: RevokedInvite =
                node.delete(&format!("/v1/relay/invites/{}", escape(&code)))?;
            let state = if revoked.changed {
                "is revoked"
            } else {
                "was revoked before"
            };
            out.print(&revoked, format!("the invite {state}"))
        }
    }
}

fn list(out: Output, list: &RelayMembers) -> Result {
    if out.json {
        return out.json_line(list);
    }
    if list.members.is_empty() {
        out.note("no members yet; `osier member invite` makes an invite code");
    }
    list.members.iter().try_for_each(|key| out.line(key))
}

fn report(out: Output, membership: &RelayMembership) -> Result {
    let state = match (membership.member, membership.changed) {
        (true, true) => "is a member now",
        (true, false) => "is a member already",
        (false, true) => "is no longer a member",
        (false, false) => "was not a member",
    };
    out.print(membership, format!("{} {state}", membership.key))
}

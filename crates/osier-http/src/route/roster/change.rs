//! Checks a [`RosterChange`], and makes the library call that it stands for.

use osier::Space;
use osier_api::{RosterAction, RosterChange};

use crate::{
    error::{ApiError, ApiResult},
    pasted, resolve,
    route::topic::check_name,
};

pub(super) async fn apply(space: &Space, change: &RosterChange) -> ApiResult<()> {
    check_fields(change)?;
    let roster = space.roster()?;
    let action = change.action;
    let member = || resolve::roster::member(&roster, text(change.member.as_ref()));
    let topic = || resolve::roster::topic(&roster, text(change.topic.as_ref()));
    let server = || pasted::server_token(text(change.server.as_ref()));
    let recovery = change.recovery_link.as_deref();
    let recovery = recovery.map(pasted::recovery_link).transpose()?;
    let done = match action {
        RosterAction::RemoveMember if change.retract == Some(true) => {
            let member = resolve::roster::author(space, text(change.member.as_ref()))?;
            let is_listed = roster.members.iter().any(|listed| listed.id == member);
            if is_listed && change.keep_invites == Some(true) {
                space.remove_member_keeping_invites(member).await?;
            }
            space.retract_member(member).await
        }
        RosterAction::RemoveMember if change.keep_invites == Some(true) => {
            space.remove_member_keeping_invites(member()?).await
        }
        RosterAction::RemoveMember => space.remove_member(member()?).await,
        RosterAction::SetRole => {
            space
                .set_admin(member()?, is_admin(text(change.role.as_ref()))?)
                .await
        }
        RosterAction::KeepDevices => {
            let named = change.devices.iter().flatten();
            let kept = named.map(|named| resolve::roster::own_device(&roster, named));
            let kept: Vec<_> = kept.collect::<ApiResult<_>>()?;
            space.keep_devices(&kept).await
        }
        RosterAction::RemoveDevice => {
            let device = resolve::roster::own_device(&roster, text(change.node.as_ref()))?;
            space.remove_device(device).await
        }
        RosterAction::Quit => space.end_membership().await,
        RosterAction::CloseInvite => {
            let key = resolve::roster::invite(&roster, text(change.invite.as_ref()))?;
            space.close_invite(key).await
        }
        RosterAction::AddReader => space.set_reader(topic()?, member()?, true).await,
        RosterAction::RemoveReader => space.set_reader(topic()?, member()?, false).await,
        RosterAction::RenameTopic => {
            let name = text(change.name.as_ref());
            check_name(name)?;
            space.rename_topic(topic()?, name).await
        }
        RosterAction::AddArchive => space.add_archive(&server()?).await,
        RosterAction::RemoveArchive => {
            let node = resolve::roster::archive(&roster, text(change.node.as_ref()))?;
            space.remove_archive(node).await
        }
        RosterAction::Move => space.move_to(&server()?, recovery.as_ref()).await,
        RosterAction::HandOver => space.hand_over(member()?, recovery.as_ref()).await,
        RosterAction::Upgrade => space.upgrade(recovery.as_ref()).await,
        RosterAction::TakeSetAside | RosterAction::DismissSetAside => {
            let mut set_aside =
                resolve::roster::set_aside(&roster, topic()?, text(change.node.as_ref()))?;
            set_aside.entries = change.entries.unwrap_or_default();
            space
                .settle(&set_aside, action == RosterAction::TakeSetAside)
                .await
        }
        RosterAction::DismissLoss => space.dismiss_loss().await,
        RosterAction::AcceptLosses => space.accept_losses(recovery.as_ref()).await,
    };
    Ok(done?)
}

/// The fields that an action needs, and those that it may have.
const fn fields_of(action: RosterAction) -> (&'static [&'static str], &'static [&'static str]) {
    match action {
        RosterAction::RemoveMember => (&["member"], &["keep_invites", "retract"]),
        RosterAction::SetRole => (&["member", "role"], &[]),
        RosterAction::KeepDevices => (&["devices"], &[]),
        RosterAction::Quit | RosterAction::DismissLoss => (&[], &[]),
        RosterAction::CloseInvite => (&["invite"], &[]),
        RosterAction::AddReader | RosterAction::RemoveReader => (&["topic", "member"], &[]),
        RosterAction::RenameTopic => (&["topic", "name"], &[]),
        RosterAction::AddArchive => (&["server"], &[]),
        RosterAction::RemoveArchive | RosterAction::RemoveDevice => (&["node"], &[]),
        RosterAction::Move => (&["server"], &["recovery_link"]),
        RosterAction::HandOver => (&["member"], &["recovery_link"]),
        RosterAction::TakeSetAside | RosterAction::DismissSetAside => {
            (&["topic", "node", "entries"], &[])
        }
        RosterAction::AcceptLosses | RosterAction::Upgrade => (&[], &["recovery_link"]),
    }
}

/// A stray field is refused, because `quit` with a `member` was probably meant to remove somebody else.
fn check_fields(change: &RosterChange) -> ApiResult<()> {
    let action = change.action;
    let (needed, optional) = fields_of(action);
    for (field, is_given) in [
        ("member", change.member.is_some()),
        ("keep_invites", change.keep_invites.is_some()),
        ("retract", change.retract.is_some()),
        ("role", change.role.is_some()),
        ("devices", change.devices.is_some()),
        ("invite", change.invite.is_some()),
        ("topic", change.topic.is_some()),
        ("name", change.name.is_some()),
        ("server", change.server.is_some()),
        ("node", change.node.is_some()),
        ("entries", change.entries.is_some()),
        ("recovery_link", change.recovery_link.is_some()),
    ] {
        let is_needed = needed.contains(&field);
        if is_needed && !is_given {
            return Err(ApiError::bad(
                format!("the action {action} needs `{field}`"),
                "add it",
            ));
        }
        if is_given && !is_needed && !optional.contains(&field) {
            let error = format!("the action {action} does not take `{field}`");
            return Err(ApiError::bad(
                error,
                "leave it out, or choose another action",
            ));
        }
    }
    Ok(())
}

/// A field that [`check_fields`] has found present.
fn text(field: Option<&String>) -> &str {
    field.map_or("", String::as_str)
}

fn is_admin(role: &str) -> ApiResult<bool> {
    match role {
        "admin" => Ok(true),
        "member" => Ok(false),
        _ => Err(ApiError::bad(
            format!("a member cannot be given the role {role:?}"),
            "use `admin` or `member`; the action hand_over names a new owner",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_action_takes_its_own_fields_and_no_others() {
        let with_member = |action| RosterChange {
            member: Some("abcd".to_owned()),
            ..RosterChange::new(action)
        };
        let refusal = |action| format!("{:?}", check_fields(&with_member(action)).unwrap_err());
        assert_eq!(
            check_fields(&with_member(RosterAction::RemoveMember)),
            Ok(())
        );
        assert!(refusal(RosterAction::Quit).contains("quit does not take `member`"));
        assert!(refusal(RosterAction::SetRole).contains("set_role needs `role`"));
    }
}

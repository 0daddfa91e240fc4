//! Invites, device links and recovery links of a closed space.

use axum::{Json, extract::State, http::StatusCode};
use osier::Membership;
use osier_api::{AddSpaceLink, LinkPreview, PreviewLink, Roster, SpaceLink, SpaceLinkKind};

use crate::{
    error::{ApiError, ApiResult, invalid},
    extract::{Body, SpaceParam},
    pasted,
    shared::Shared,
    span,
};

/// Makes an invite or a device link, or replaces this member's recovery link.
#[utoipa::path(post, path = "/v1/spaces/{s}/links", tag = "spaces", request_body = AddSpaceLink,
    responses((status = 201, body = SpaceLink)))]
pub(crate) async fn add(
    SpaceParam(space): SpaceParam,
    Body(add): Body<AddSpaceLink>,
) -> ApiResult<(StatusCode, Json<SpaceLink>)> {
    if add.kind != SpaceLinkKind::Invite && (add.uses.is_some() || add.expires_in.is_some()) {
        return Err(ApiError::bad(
            "only an invite takes `uses` and `expires_in`",
            "leave them out",
        ));
    }
    let link = match (add.kind, add.recovery_link) {
        (SpaceLinkKind::Invite, None) => {
            let lifetime = add.expires_in.as_deref().map(span::parse).transpose()?;
            space.invite(add.uses.unwrap_or(1), lifetime).await?
        }
        (SpaceLinkKind::Device, None) => space.device_link().await?,
        (SpaceLinkKind::Recovery, Some(old)) => {
            space
                .replace_recovery_link(&pasted::recovery_link(&old)?)
                .await?
        }
        (SpaceLinkKind::Recovery, None) => {
            let error = "a new recovery link replaces the present one";
            return Err(ApiError::bad(error, "give that as `recovery_link`"));
        }
        (_, Some(_)) => {
            return Err(ApiError::bad(
                "only the kind `recovery` takes `recovery_link`",
                "leave it out",
            ));
        }
    };
    Ok((StatusCode::CREATED, Json(SpaceLink::from(&link))))
}

/// Says what a link would do, without using it and without the network.
#[utoipa::path(post, path = "/v1/link-preview", tag = "spaces", request_body = PreviewLink,
    responses((status = 200, body = LinkPreview)))]
pub(crate) async fn preview(
    State(shared): State<Shared>,
    Body(asked): Body<PreviewLink>,
) -> ApiResult<Json<LinkPreview>> {
    let link: osier::SpaceLink = asked.link.parse().map_err(invalid("give the whole link"))?;
    let roster = shared
        .osier
        .space(link.space())
        .and_then(|space| space.roster());
    let joined = roster.is_ok_and(|roster| roster.membership == Membership::Device);
    Ok(Json(LinkPreview::new(&link, joined)))
}

/// This member's recovery link. Only the device that has made it has it, until it is erased.
#[utoipa::path(get, path = "/v1/spaces/{s}/recovery-link", tag = "spaces",
    responses((status = 200, body = SpaceLink)))]
pub(crate) async fn recovery(SpaceParam(space): SpaceParam) -> ApiResult<Json<SpaceLink>> {
    let link = space.recovery_link()?.ok_or_else(|| {
        let error = "this node has no recovery link of the space: it was erased here, or made on another device";
        ApiError::not_found(error, "use the copy that was saved")
    })?;
    Ok(Json(SpaceLink::from(&link)))
}

/// Erases the recovery link from this node. Saved copies stay valid.
#[utoipa::path(delete, path = "/v1/spaces/{s}/recovery-link", tag = "spaces",
    responses((status = 200, body = Roster)))]
pub(crate) async fn forget_recovery(SpaceParam(space): SpaceParam) -> ApiResult<Json<Roster>> {
    // Read first, so that an error never hides that the link is gone.
    let roster = Roster::from(&space.roster()?);
    space.forget_recovery_link().await?;
    Ok(Json(roster))
}

//! The servers of closed spaces: becoming one, and replacing one that is gone.

use axum::{Json, extract::State, http::StatusCode};
use osier_api::{AddServerToken, ReplaceServer, ServerToken, Space};

use crate::{error::ApiResult, extract::Body, pasted, shared::Shared, span};

/// Issues a token with which somebody can put closed spaces on this node.
#[utoipa::path(post, path = "/v1/server-tokens", tag = "spaces", request_body = AddServerToken,
    responses((status = 201, body = ServerToken)))]
pub(crate) async fn token(
    State(shared): State<Shared>,
    Body(add): Body<AddServerToken>,
) -> ApiResult<(StatusCode, Json<ServerToken>)> {
    let lifetime = add.expires_in.as_deref().map(span::parse).transpose()?;
    let token = shared
        .osier
        .server_token(add.spaces.unwrap_or(1), lifetime)?
        .to_string();
    Ok((StatusCode::CREATED, Json(ServerToken { token })))
}

/// Gives a closed space a new server without the old one. What no node in reach has is declared lost.
#[utoipa::path(post, path = "/v1/replace-server", tag = "spaces", request_body = ReplaceServer,
    responses((status = 200, body = Space)))]
pub(crate) async fn replace(
    State(shared): State<Shared>,
    Body(replace): Body<ReplaceServer>,
) -> ApiResult<Json<Space>> {
    let recovery = pasted::recovery_link(&replace.recovery_link)?;
    let token = pasted::server_token(&replace.server)?;
    let space = shared.osier.replace_server(&recovery, &token).await?;
    // The space may be new on this node.
    if shared.osier.is_running() {
        space.follow().await?;
    }
    Ok(Json(Space::read(&space).await?))
}

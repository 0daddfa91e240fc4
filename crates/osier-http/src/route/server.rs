//! The servers of closed spaces: becoming one, and replacing one that is gone.

use axum::{
    Json,
    extract::{Path, State},
    http::StatusCode,
};
use osier::TokenId;
use osier_api::{
    AddServerToken, IssuedToken, IssuedTokens, LimitServerToken, ReplaceServer, ServerToken, Space,
    hex,
};

use crate::{
    error::{ApiError, ApiResult},
    extract::Body,
    pasted, resolve,
    shared::Shared,
    span,
};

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
        .server_token(add.spaces.unwrap_or(1), lifetime)?;
    let id = token.id();
    if let Some(id) = id.filter(|_| add.bytes_max.is_some()) {
        shared.osier.limit_server_token(id, add.bytes_max).await?;
    }
    let token = ServerToken {
        token: token.to_string(),
        id: id.map(hex),
    };
    Ok((StatusCode::CREATED, Json(token)))
}

/// The tokens that this node has issued, with their spaces.
#[utoipa::path(get, path = "/v1/server-tokens", tag = "spaces",
    responses((status = 200, body = IssuedTokens)))]
pub(crate) async fn tokens(State(shared): State<Shared>) -> ApiResult<Json<IssuedTokens>> {
    let issued = shared.osier.server_tokens().await?;
    let tokens = issued.iter().map(IssuedToken::from).collect();
    Ok(Json(IssuedTokens { tokens }))
}

/// Limits the bytes that a token's spaces take together, or lifts the limit.
#[utoipa::path(put, path = "/v1/server-tokens/{id}", tag = "spaces", request_body = LimitServerToken,
    responses((status = 200, body = IssuedToken)))]
pub(crate) async fn limit_token(
    State(shared): State<Shared>,
    Path(named): Path<String>,
    Body(limit): Body<LimitServerToken>,
) -> ApiResult<Json<IssuedToken>> {
    let id = resolve::roster::token(&shared.osier.server_tokens().await?, &named)?;
    shared.osier.limit_server_token(id, limit.bytes_max).await?;
    listed(&shared, id).await
}

/// Takes no further space with a token. Those that it has brought stay.
#[utoipa::path(delete, path = "/v1/server-tokens/{id}", tag = "spaces",
    responses((status = 200, body = IssuedToken)))]
pub(crate) async fn withdraw_token(
    State(shared): State<Shared>,
    Path(named): Path<String>,
) -> ApiResult<Json<IssuedToken>> {
    let id = resolve::roster::token(&shared.osier.server_tokens().await?, &named)?;
    shared.osier.withdraw_server_token(id).await?;
    listed(&shared, id).await
}

async fn listed(shared: &Shared, id: TokenId) -> ApiResult<Json<IssuedToken>> {
    let tokens = shared.osier.server_tokens().await?;
    let token = tokens.iter().find(|token| token.id == id);
    let token = token.ok_or_else(|| ApiError::not_found("the token is no longer listed", ""))?;
    Ok(Json(token.into()))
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

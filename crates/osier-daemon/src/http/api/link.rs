//! `/v1/links`: one-time links to the dashboard.

use axum::{Json, extract::State, http::StatusCode};
use osier_api::{Link, Token, UseLink};
use osier_http::{ApiError, ApiResult, Body};

use crate::http::{limit, server::Shared};

/// Makes a link that opens the dashboard once.
#[utoipa::path(post, path = "/v1/links", tag = "dashboard",
    responses((status = 201, body = Link)))]
pub(crate) async fn make(State(shared): State<Shared>) -> ApiResult<(StatusCode, Json<Link>)> {
    let link = shared.login_links.link()?;
    let expires_s = limit::LINK_LIFETIME_S;
    Ok((StatusCode::CREATED, Json(Link { link, expires_s })))
}

/// Exchanges an unused link's code for the token.
#[utoipa::path(post, path = "/v1/links/use", tag = "dashboard", security(()),
    request_body = UseLink, responses((status = 200, body = Token)))]
pub(crate) async fn redeem(
    State(shared): State<Shared>,
    Body(used): Body<UseLink>,
) -> ApiResult<Json<Token>> {
    if shared.login_links.redeem(&used.code) {
        let token = shared.login_links.token().to_owned();
        return Ok(Json(Token { token }));
    }
    let error = "this link was used, has expired, or is from before the node restarted";
    let hint = "print another with `osier dashboard`";
    Err(ApiError::new(StatusCode::UNAUTHORIZED, error, hint))
}

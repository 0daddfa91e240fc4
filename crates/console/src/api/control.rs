//! Reloading settings, and the relay's members.

use axum::{
    Json,
    extract::{Path, State},
    http::StatusCode,
};
use futures_util::future::BoxFuture;
use osier_api::{RelayInvite, RelayMembers, RelayMembership, Reloaded};

use crate::{
    error::{ApiError, ApiResult},
    server::Shared,
};

/// Operations on a running node, supplied by the binary. Errors are shown to the user.
pub trait Control: Send + Sync {
    fn reload(&self) -> Result<Reloaded, String>;
    fn members(&self) -> Result<RelayMembers, String>;
    fn set_member(
        &self,
        key: String,
        member: bool,
    ) -> BoxFuture<'_, Result<RelayMembership, String>>;
    fn invite(&self) -> Result<RelayInvite, String>;
}

/// Reads the node's settings again. If any is invalid, none changes.
#[utoipa::path(post, path = "/v1/reload", tag = "node",
    responses((status = 200, body = Reloaded)))]
pub(crate) async fn reload(State(shared): State<Shared>) -> ApiResult<Json<Reloaded>> {
    answer(control(&shared)?.reload())
}

/// Lists the relay's members.
#[utoipa::path(get, path = "/v1/relay/members", tag = "node",
    responses((status = 200, body = RelayMembers)))]
pub(crate) async fn members(State(shared): State<Shared>) -> ApiResult<Json<RelayMembers>> {
    answer(control(&shared)?.members())
}

/// Makes a key a member of the relay.
#[utoipa::path(put, path = "/v1/relay/members/{key}", tag = "node",
    params(("key" = String, Path, description = "A Nostr public key, in hex or as npub.")),
    responses((status = 200, body = RelayMembership)))]
pub(crate) async fn add(
    State(shared): State<Shared>,
    Path(key): Path<String>,
) -> ApiResult<Json<RelayMembership>> {
    answer(control(&shared)?.set_member(key, true).await)
}

/// Ends a membership.
#[utoipa::path(delete, path = "/v1/relay/members/{key}", tag = "node",
    params(("key" = String, Path, description = "A Nostr public key, in hex or as npub.")),
    responses((status = 200, body = RelayMembership)))]
pub(crate) async fn remove(
    State(shared): State<Shared>,
    Path(key): Path<String>,
) -> ApiResult<Json<RelayMembership>> {
    answer(control(&shared)?.set_member(key, false).await)
}

/// Makes an invite code.
#[utoipa::path(post, path = "/v1/relay/invites", tag = "node",
    responses((status = 200, body = RelayInvite)))]
pub(crate) async fn invite(State(shared): State<Shared>) -> ApiResult<Json<RelayInvite>> {
    answer(control(&shared)?.invite())
}

fn answer<T>(result: Result<T, String>) -> ApiResult<Json<T>> {
    result.map(Json).map_err(|error| ApiError::bad(error, ""))
}

fn control(shared: &Shared) -> ApiResult<&dyn Control> {
    shared.control.as_deref().ok_or_else(|| {
        let error = "this node has no settings file and no relay";
        ApiError::new(
            StatusCode::NOT_IMPLEMENTED,
            error,
            "ask a node started by `osier run`",
        )
    })
}

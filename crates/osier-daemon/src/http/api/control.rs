//! Reloading settings, and the relay's members and groups.

use axum::Json;
use axum::extract::Path;
use axum::extract::State;
use axum::http::StatusCode;
use futures_util::future::BoxFuture;
use osier_api::GroupDecider;
use osier_api::RelayInvite;
use osier_api::RelayMembers;
use osier_api::RelayMembership;
use osier_api::Reloaded;
use osier_api::RemovedGroup;
use osier_api::RevokedInvite;

use crate::http::error::ApiError;
use crate::http::error::ApiResult;
use crate::http::server::Shared;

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
    fn revoke_invite(&self, code: String) -> BoxFuture<'_, Result<RevokedInvite, String>>;
    fn decider(&self) -> Result<GroupDecider, String>;
    fn take_over(&self) -> BoxFuture<'_, Result<GroupDecider, String>>;
    fn remove_group(&self, id: String) -> BoxFuture<'_, Result<RemovedGroup, String>>;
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

/// Makes an invite code invalid on all nodes of the relay.
#[utoipa::path(delete, path = "/v1/relay/invites/{code}", tag = "node",
    params(("code" = String, Path, description = "The invite code.")),
    responses((status = 200, body = RevokedInvite)))]
pub(crate) async fn revoke_invite(
    State(shared): State<Shared>,
    Path(code): Path<String>,
) -> ApiResult<Json<RevokedInvite>> {
    answer(control(&shared)?.revoke_invite(code).await)
}

/// Names the node that decides changes to groups.
#[utoipa::path(get, path = "/v1/relay/decider", tag = "node",
    responses((status = 200, body = GroupDecider)))]
pub(crate) async fn decider(State(shared): State<Shared>) -> ApiResult<Json<GroupDecider>> {
    answer(control(&shared)?.decider())
}

/// Makes this node decide changes to groups.
#[utoipa::path(put, path = "/v1/relay/decider", tag = "node",
    responses((status = 200, body = GroupDecider)))]
pub(crate) async fn take_over(State(shared): State<Shared>) -> ApiResult<Json<GroupDecider>> {
    answer(control(&shared)?.take_over().await)
}

/// Deletes a group and its events on all nodes of the relay.
#[utoipa::path(delete, path = "/v1/relay/groups/{id}", tag = "moderation",
    params(("id" = String, Path, description = "The group's id, as in its `h` tag.")),
    responses((status = 200, body = RemovedGroup)))]
pub(crate) async fn remove_group(
    State(shared): State<Shared>,
    Path(id): Path<String>,
) -> ApiResult<Json<RemovedGroup>> {
    answer(control(&shared)?.remove_group(id).await)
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

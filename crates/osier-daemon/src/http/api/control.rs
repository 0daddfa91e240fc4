//! Reloading settings, and the relay's members and groups.

use axum::{
    Json,
    extract::{Path, State},
    http::StatusCode,
};
use osier_api::{
    GroupDecider, RelayInvite, RelayMembers, RelayMembership, Reloaded, RemovedGroup,
    RevokedInvite, hex,
};
use osier_http::{ApiError, ApiResult};
use osier_relay::{Handle, PublicKey, Reason};

use crate::{Running, config::NOT_A_KEY, http::server::Shared};

/// Reads the node's settings again. If any is invalid, none changes.
#[utoipa::path(post, path = "/v1/reload", tag = "node",
    responses((status = 200, body = Reloaded)))]
pub(crate) async fn reload(State(shared): State<Shared>) -> ApiResult<Json<Reloaded>> {
    match running(&shared)?.reload() {
        Ok(report) => Ok(Json(report)),
        Err(error) => Err(ApiError::bad(error.to_string(), "")),
    }
}

/// Lists the relay's members.
#[utoipa::path(get, path = "/v1/relay/members", tag = "node",
    responses((status = 200, body = RelayMembers)))]
pub(crate) async fn members(State(shared): State<Shared>) -> ApiResult<Json<RelayMembers>> {
    let members = relay_with_members(&shared)?.members();
    let members = members.into_iter().map(hex).collect();
    Ok(Json(RelayMembers { members }))
}

/// Makes a key a member of the relay.
#[utoipa::path(put, path = "/v1/relay/members/{key}", tag = "node",
    params(("key" = String, Path, description = "A Nostr public key, in hex or as npub.")),
    responses((status = 200, body = RelayMembership)))]
pub(crate) async fn add(
    State(shared): State<Shared>,
    Path(key): Path<String>,
) -> ApiResult<Json<RelayMembership>> {
    set_member(&shared, &key, true).await
}

/// Ends a membership.
#[utoipa::path(delete, path = "/v1/relay/members/{key}", tag = "node",
    params(("key" = String, Path, description = "A Nostr public key, in hex or as npub.")),
    responses((status = 200, body = RelayMembership)))]
pub(crate) async fn remove(
    State(shared): State<Shared>,
    Path(key): Path<String>,
) -> ApiResult<Json<RelayMembership>> {
    set_member(&shared, &key, false).await
}

/// Makes an invite code.
#[utoipa::path(post, path = "/v1/relay/invites", tag = "node",
    responses((status = 200, body = RelayInvite)))]
pub(crate) async fn invite(State(shared): State<Shared>) -> ApiResult<Json<RelayInvite>> {
    let code = relay_with_members(&shared)?.invite().map_err(refused)?;
    Ok(Json(RelayInvite { code }))
}

/// Makes an invite code invalid on all nodes of the relay.
#[utoipa::path(delete, path = "/v1/relay/invites/{code}", tag = "node",
    params(("code" = String, Path, description = "The invite code.")),
    responses((status = 200, body = RevokedInvite)))]
pub(crate) async fn revoke_invite(
    State(shared): State<Shared>,
    Path(code): Path<String>,
) -> ApiResult<Json<RevokedInvite>> {
    let changed = relay_with_members(&shared)?
        .revoke_invite(&code)
        .await
        .map_err(refused)?;
    Ok(Json(RevokedInvite { changed }))
}

/// Names the node that decides changes to groups.
#[utoipa::path(get, path = "/v1/relay/decider", tag = "node",
    responses((status = 200, body = GroupDecider)))]
pub(crate) async fn decider(State(shared): State<Shared>) -> ApiResult<Json<GroupDecider>> {
    let node = relay(&shared)?.decider().map_err(refused)?;
    Ok(Json(GroupDecider {
        is_this_node: node == Some(shared.osier.id()),
        node: node.map(hex),
    }))
}

/// Makes this node decide changes to groups.
#[utoipa::path(put, path = "/v1/relay/decider", tag = "node",
    responses((status = 200, body = GroupDecider)))]
pub(crate) async fn take_over(State(shared): State<Shared>) -> ApiResult<Json<GroupDecider>> {
    relay(&shared)?.take_over().await.map_err(refused)?;
    decider(State(shared)).await
}

/// Deletes a group and its events on all nodes of the relay.
#[utoipa::path(delete, path = "/v1/relay/groups/{id}", tag = "moderation",
    params(("id" = String, Path, description = "The group's id, as in its `h` tag.")),
    responses((status = 200, body = RemovedGroup)))]
pub(crate) async fn remove_group(
    State(shared): State<Shared>,
    Path(id): Path<String>,
) -> ApiResult<Json<RemovedGroup>> {
    let changed = relay(&shared)?.remove_group(&id).await.map_err(refused)?;
    Ok(Json(RemovedGroup { group: id, changed }))
}

async fn set_member(shared: &Shared, key: &str, member: bool) -> ApiResult<Json<RelayMembership>> {
    let Some(key) = PublicKey::parse(key) else {
        return Err(ApiError::bad(format!("not a public key: {NOT_A_KEY}"), ""));
    };
    let changed = relay_with_members(shared)?
        .set_member(key, member)
        .await
        .map_err(refused)?;
    Ok(Json(RelayMembership {
        key: hex(key),
        member,
        changed,
    }))
}

/// The relay's refusal, without the prefix that is meant for Nostr clients.
#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn refused(reason: Reason) -> ApiError {
    match reason.text().split_once(": ") {
        Some((_, sentence)) => ApiError::bad(sentence, ""),
        None => ApiError::bad(reason.text(), ""),
    }
}

fn relay_with_members(shared: &Shared) -> ApiResult<&Handle> {
    let relay = relay(shared)?;
    if !relay.has_members() {
        let error = "this relay has no members; set relay.write or relay.read to \"members\", and \
                     run `osier reload`";
        return Err(ApiError::bad(error, ""));
    }
    Ok(relay)
}

fn relay(shared: &Shared) -> ApiResult<&Handle> {
    let relay = running(shared)?.relay();
    relay.ok_or_else(|| ApiError::bad("this node runs no relay; set listen_relay", ""))
}

fn running(shared: &Shared) -> ApiResult<&Running> {
    shared.running.as_deref().ok_or_else(|| {
        let error = "this node has no settings file and no relay";
        ApiError::new(
            StatusCode::NOT_IMPLEMENTED,
            error,
            "ask a node started by `osier run`",
        )
    })
}

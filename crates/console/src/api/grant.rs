//! `/v1/topics/{t}/grants/{node}`: what the topic's owner says of whose word counts, for everybody.

use axum::{
    Json,
    extract::{Path, State},
};
use osier_api::{Distrusted, RevokeQuery, SetTrust, Trusted, hex};

use super::{
    Body, Params, resolve,
    trust::{parse_node, read_standing},
};
use crate::{
    error::{ApiError, ApiResult},
    server::Shared,
};

/// Lets a node's word count for everybody in a topic that this node owns.
#[utoipa::path(put, path = "/v1/topics/{t}/grants/{node}", tag = "trust",
    params(("t" = String, Path, description = "A topic: its id, the start of one, or its name"),
        ("node" = String, Path, description = "A node id")),
    request_body = SetTrust, responses((status = 200, body = Trusted)))]
pub(crate) async fn add(
    State(shared): State<Shared>,
    Path((named, node)): Path<(String, String)>,
    Body(standing): Body<SetTrust>,
) -> ApiResult<Json<Trusted>> {
    let topic = resolve::topic(&shared.osier, &named)?;
    let node = parse_node(&node)?;
    let (rank, role) = read_standing(&standing)?;
    topic.grant(node, rank, role).await?;
    Ok(Json(Trusted::new(&osier::Trusted {
        node,
        rank: Some(rank),
        role: Some(role),
        source: "grant",
    })))
}

/// Takes a grant back, for everybody. In a granted topic the node may write no more, and what it
/// wrote after the entry named leaves the history.
#[utoipa::path(delete, path = "/v1/topics/{t}/grants/{node}", tag = "trust",
    params(("t" = String, Path, description = "A topic: its id, the start of one, or its name"),
        ("node" = String, Path, description = "A node id"), RevokeQuery),
    responses((status = 200, body = Distrusted)))]
pub(crate) async fn remove(
    State(shared): State<Shared>,
    Path((named, node)): Path<(String, String)>,
    Params(revocation): Params<RevokeQuery>,
) -> ApiResult<Json<Distrusted>> {
    let topic = resolve::topic(&shared.osier, &named)?;
    let node = parse_node(&node)?;
    match revocation.after.as_deref() {
        None => topic.revoke(node).await?,
        Some("none") => topic.revoke_after(node, None).await?,
        Some(hash) => {
            let hash = hash.parse().map_err(|error: osier::IdTextInvalid| {
                ApiError::bad(error.to_string(), "`osier log TOPIC --json` shows hashes")
            })?;
            topic.revoke_after(node, Some(hash)).await?
        }
    };
    Ok(Json(Distrusted {
        node: hex(node),
        trusted: false,
    }))
}

//! This node's own trust list.

use axum::Json;
use osier::{Rank, Role};
use osier_api::{Distrusted, SetTrust, Trust, Trusted, hex};

use super::topic::parse_role;
use crate::{
    error::{ApiError, ApiResult},
    extract::{Body, NodeParam, TopicParam},
};

/// A topic's trust list.
#[utoipa::path(get, path = "/v1/topics/{t}/trust", tag = "trust",
    responses((status = 200, body = Trust)))]
pub(crate) async fn list(TopicParam(topic): TopicParam) -> ApiResult<Json<Trust>> {
    let trust = topic.trust_list()?.iter().map(Trusted::new).collect();
    let topic = hex(topic.id());
    Ok(Json(Trust { topic, trust }))
}

/// One row of the trust list.
#[utoipa::path(get, path = "/v1/topics/{t}/trust/{node}", tag = "trust",
    responses((status = 200, body = Trusted)))]
pub(crate) async fn show(
    TopicParam(topic): TopicParam,
    NodeParam(node): NodeParam,
) -> ApiResult<Json<Trusted>> {
    let found = topic
        .trust_list()?
        .into_iter()
        .find(|trusted| trusted.node == node);
    let absent = || ApiError::not_found("this node is not on the trust list", "PUT it there");
    Ok(Json(Trusted::new(&found.ok_or_else(absent)?)))
}

/// Trusts a provider, on this node only.
#[utoipa::path(put, path = "/v1/topics/{t}/trust/{node}", tag = "trust",
    request_body = SetTrust, responses((status = 200, body = Trusted)))]
pub(crate) async fn add(
    TopicParam(topic): TopicParam,
    NodeParam(node): NodeParam,
    Body(request): Body<SetTrust>,
) -> ApiResult<Json<Trusted>> {
    let (rank, role) = rank_and_role(&request)?;
    topic.trust(node, rank, role).await?;
    Ok(Json(Trusted::new(&osier::Trusted {
        node,
        rank: Some(rank),
        role: Some(role),
        source: "own",
    })))
}

/// Distrusts a provider, on this node only.
#[utoipa::path(delete, path = "/v1/topics/{t}/trust/{node}", tag = "trust",
    responses((status = 200, body = Distrusted)))]
pub(crate) async fn remove(
    TopicParam(topic): TopicParam,
    NodeParam(node): NodeParam,
) -> ApiResult<Json<Distrusted>> {
    topic.distrust(node).await?;
    let node = hex(node);
    Ok(Json(Distrusted {
        node,
        trusted: false,
        text: None,
    }))
}

fn rank_and_role(request: &SetTrust) -> ApiResult<(Rank, Role)> {
    let rank = request.rank.map_or(Rank::DEFAULT, Rank::new);
    let role = request.role.as_deref().map(parse_role).transpose()?;
    Ok((rank, role.unwrap_or(Role::Archive)))
}

//! This node's messages that no archive will take.

use axum::{Json, extract::State};
use osier_api::Undelivered;

use crate::{error::ApiResult, extract::TopicParam, shared::Shared, visible};

/// Lists this node's messages and values that no archive had when it lost write access.
#[utoipa::path(get, path = "/v1/topics/{t}/undelivered", tag = "messages",
    responses((status = 200, body = Undelivered)))]
pub(crate) async fn list(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
) -> ApiResult<Json<Undelivered>> {
    let mut entries = Vec::new();
    for entry in topic.undelivered().await? {
        entries.push(visible::show(&shared, &topic, &entry, None)?);
    }
    Ok(Json(Undelivered { entries }))
}

/// Erases them on this node, and returns them for the last time.
#[utoipa::path(delete, path = "/v1/topics/{t}/undelivered", tag = "messages",
    responses((status = 200, body = Undelivered)))]
pub(crate) async fn discard(
    shared: State<Shared>,
    TopicParam(topic): TopicParam,
) -> ApiResult<Json<Undelivered>> {
    let discarded = list(shared, TopicParam(topic.clone())).await?;
    topic.discard_undelivered().await?;
    Ok(discarded)
}

//! `/v1/providers` and `/v1/sessions`.

use axum::{Json, extract::State};
use osier_api::{Providers, Sessions, TopicProvider};

use crate::{error::ApiResult, shared::Shared};

/// Every provider of every topic: role, rank, outcome, deadline.
#[utoipa::path(get, path = "/v1/providers", tag = "providers",
    responses((status = 200, body = Providers)))]
pub(crate) async fn providers(State(shared): State<Shared>) -> ApiResult<Json<Providers>> {
    let providers = rows(&shared).await?;
    Ok(Json(Providers { providers }))
}

/// The providers with a session, present or past.
#[utoipa::path(get, path = "/v1/sessions", tag = "providers",
    responses((status = 200, body = Sessions)))]
pub(crate) async fn sessions(State(shared): State<Shared>) -> ApiResult<Json<Sessions>> {
    let mut sessions = rows(&shared).await?;
    sessions.retain(|row| row.provider.session.is_some());
    Ok(Json(Sessions { sessions }))
}

async fn rows(shared: &Shared) -> ApiResult<Vec<TopicProvider>> {
    let mut rows = Vec::new();
    for topic in shared.topics().await? {
        for provider in topic.providers {
            rows.push(TopicProvider {
                topic: topic.id.clone(),
                name: topic.name.clone(),
                provider,
            });
        }
    }
    Ok(rows)
}

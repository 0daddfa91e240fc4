//! Moderating the Nostr relay.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use futures_util::future::BoxFuture;
use osier_api::Moderated;
use osier_api::ModerationLog;
use osier_api::ModerationLogQuery;
use osier_api::ModerationRequest;
use osier_api::ModerationRules;
use osier_api::Reports;

use super::Body;
use super::Params;
use super::nostr::bridge;
use crate::http::error::ApiError;
use crate::http::error::ApiResult;
use crate::http::server::Shared;

/// The moderation operations, supplied by the binary. The reads block on the disk.
pub trait Moderation: Send + Sync {
    fn act(&self, request: ModerationRequest) -> BoxFuture<'_, Result<Moderated, ModerationError>>;
    fn rules(&self) -> Result<ModerationRules, ModerationError>;
    fn log(&self, after: Option<&str>) -> Result<ModerationLog, ModerationError>;
    fn reports(&self) -> Result<Reports, ModerationError>;
}

#[derive(Debug)]
pub enum ModerationError {
    /// The request is wrong, and nothing was done.
    Invalid(String),
    Failed(String),
}

impl From<ModerationError> for ApiError {
    fn from(error: ModerationError) -> Self {
        match error {
            ModerationError::Invalid(error) => Self::bad(error, "nothing was changed"),
            ModerationError::Failed(error) => {
                let hint = "try again: repeating an action is harmless";
                Self::new(StatusCode::INTERNAL_SERVER_ERROR, error, hint)
            }
        }
    }
}

/// Takes a moderation action, and shares it with the nodes that follow this one.
#[utoipa::path(post, path = "/v1/moderation", tag = "moderation",
    request_body = ModerationRequest, responses((status = 200, body = Moderated)))]
pub(crate) async fn act(
    State(shared): State<Shared>,
    Body(request): Body<ModerationRequest>,
) -> ApiResult<Json<Moderated>> {
    let _writing = shared.writes.read().await;
    Ok(Json(bridge(&shared)?.moderation().act(request).await?))
}

/// The bans, allows and followed nodes in force.
#[utoipa::path(get, path = "/v1/moderation", tag = "moderation",
    responses((status = 200, body = ModerationRules)))]
pub(crate) async fn rules(State(shared): State<Shared>) -> ApiResult<Json<ModerationRules>> {
    read(&shared, Moderation::rules).await
}

/// Every action of this node and of the nodes it follows, 100 per page.
#[utoipa::path(get, path = "/v1/moderation/log", tag = "moderation",
    params(ModerationLogQuery), responses((status = 200, body = ModerationLog)))]
pub(crate) async fn log(
    State(shared): State<Shared>,
    Params(query): Params<ModerationLogQuery>,
) -> ApiResult<Json<ModerationLog>> {
    read(&shared, move |it| it.log(query.after.as_deref())).await
}

/// Events and keys with open reports (kind 1984).
#[utoipa::path(get, path = "/v1/moderation/reports", tag = "moderation",
    responses((status = 200, body = Reports)))]
pub(crate) async fn reports(State(shared): State<Shared>) -> ApiResult<Json<Reports>> {
    read(&shared, Moderation::reports).await
}

async fn read<T: Send + 'static>(
    shared: &Shared,
    read: impl FnOnce(&(dyn Moderation + 'static)) -> Result<T, ModerationError> + Send + 'static,
) -> ApiResult<Json<T>> {
    let bridge = Arc::clone(bridge(shared)?);
    let task = tokio::task::spawn_blocking(move || read(bridge.moderation()));
    let outcome = task
        .await
        .map_err(|error| ModerationError::Failed(error.to_string()))?;
    Ok(Json(outcome?))
}

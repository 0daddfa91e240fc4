//! Importing Nostr events and mirroring other relays.

use std::sync::Arc;

use axum::Json;
use axum::extract::Path;
use axum::extract::State;
use axum::http::StatusCode;
use bytes::Bytes;
use osier_api::ImportLease;
use osier_api::Imported;
use osier_api::MirrorReport;
use osier_api::MirrorRequest;
use serde::Deserialize;
use serde_json::Value;

use super::Body;
use super::TopicParam;
use crate::http::error::ApiError;
use crate::http::error::ApiResult;
use crate::http::server::Nostr;
use crate::http::server::Shared;

/// Verifies Nostr events, one per line, and appends the new ones.
#[utoipa::path(post, path = "/v1/topics/{t}/nostr", tag = "entries",
    request_body(content = String, content_type = "application/x-ndjson"),
    responses((status = 200, body = Imported)))]
pub(crate) async fn import(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    lines: Bytes,
) -> ApiResult<Json<Imported>> {
    let bridge = bridge(&shared)?;
    let _writing = shared.writes.read().await;
    let imported = bridge.import(topic, lines).await;
    imported.map(Json).map_err(|error| {
        let hint = "send the lines again: known events are skipped";
        ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error, hint)
    })
}

#[derive(Deserialize)]
pub(crate) struct ImportPath {
    name: String,
}

/// Announces an import of many requests, or renews the announcement.
///
/// While it lasts, the relay does not say `finish`.
#[utoipa::path(put, path = "/v1/topics/{t}/nostr/imports/{name}", tag = "entries",
    params(("name" = String, Path, description = "Chosen by the importer; up to 64 bytes")),
    responses((status = 200, body = ImportLease)))]
pub(crate) async fn renew_import(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Path(path): Path<ImportPath>,
) -> ApiResult<Json<ImportLease>> {
    let lease = bridge(&shared)?.renew_import(&topic, &path.name);
    let hint = "use a shorter name, or wait until another import has ended";
    let lease = lease.map_err(|error| ApiError::bad(error, hint))?;
    let lease_ms = u64::try_from(lease.as_millis()).unwrap_or(u64::MAX);
    Ok(Json(ImportLease { lease_ms }))
}

/// Ends an announced import.
#[utoipa::path(delete, path = "/v1/topics/{t}/nostr/imports/{name}", tag = "entries",
    params(("name" = String, Path, description = "The name that it was announced with")),
    responses((status = 200, body = ImportLease)))]
pub(crate) async fn end_import(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Path(path): Path<ImportPath>,
) -> ApiResult<Json<ImportLease>> {
    bridge(&shared)?.end_import(&topic, &path.name);
    Ok(Json(ImportLease { lease_ms: 0 }))
}

/// Pulls events from another relay, pushes them there, or both.
///
/// Runs until it is done or the client disconnects.
#[utoipa::path(post, path = "/v1/topics/{t}/nostr/mirror", tag = "entries",
    request_body = MirrorRequest, responses((status = 200, body = MirrorReport)))]
pub(crate) async fn mirror(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Body(request): Body<Value>,
) -> ApiResult<Json<Value>> {
    let mirrored = bridge(&shared)?.mirror(topic, request);
    let ended = tokio::select! {
        ended = mirrored => ended,
        () = shared.shutdown.cancelled() => Err("the node stops".to_owned()),
    };
    ended.map(Json).map_err(|error| {
        let hint = "what was transferred before is kept; run it again to go on";
        ApiError::new(StatusCode::BAD_GATEWAY, error, hint)
    })
}

pub(super) fn bridge(shared: &Shared) -> ApiResult<&Arc<dyn Nostr>> {
    shared.nostr.as_ref().ok_or_else(|| {
        let error = "this node keeps no index of Nostr events";
        let hint = "ask a node of the `osier` command";
        ApiError::new(StatusCode::NOT_IMPLEMENTED, error, hint)
    })
}

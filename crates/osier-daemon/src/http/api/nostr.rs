//! Importing Nostr events and mirroring other relays.

use axum::{
    Json,
    extract::{Path, State},
    http::StatusCode,
};
use bytes::Bytes;
use osier_api::{ImportLease, ImportQuery, Imported, MirrorReport, MirrorRequest, RefusedLine};
use osier_http::{ApiError, ApiResult, Body, Params, TopicParam, invalid};
use osier_relay::{EventSource, ImportInput, RelayError, Target, limit};
use serde::Deserialize;

use crate::{
    http::server::Shared,
    nostr::{InvalidTransfer, NostrService, api_report, transfer_options, warning_about_groups},
};

/// Verifies Nostr events, one per line, and appends the new ones.
#[utoipa::path(post, path = "/v1/topics/{t}/nostr", tag = "entries",
    request_body(content = String, content_type = "application/x-ndjson"),
    responses((status = 200, body = Imported)))]
pub(crate) async fn import(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    lines: Bytes,
) -> ApiResult<Json<Imported>> {
    let importer = &service(&shared)?.importer;
    let _writing = shared.common.writes.read().await;
    let target = Target::fill(topic);
    let imported = importer
        .import(&target, &lines, EventSource::Operator)
        .await;
    let imported = imported.map_err(|error| {
        let hint = "once that is mended, send the lines again: known events are skipped";
        ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string(), hint)
    })?;
    let reasons = imported.reasons.into_iter();
    Ok(Json(Imported {
        stored: imported.stored,
        held: imported.held,
        refused: imported.refused,
        reasons: reasons
            .map(|(line, why)| RefusedLine { line, why })
            .collect(),
        warning: imported.unhosted_groups.map(warning_about_groups),
    }))
}

#[derive(Deserialize)]
pub(crate) struct ImportPath {
    name: String,
}

/// Announces an import of many requests, or renews the announcement.
///
/// Until it is ended, no relay of the topic says `finish`.
#[utoipa::path(put, path = "/v1/topics/{t}/nostr/imports/{name}", tag = "entries",
    params(("name" = String, Path, description = "Chosen by the importer; up to 64 bytes"), ImportQuery),
    responses((status = 200, body = ImportLease)))]
pub(crate) async fn renew_import(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Path(path): Path<ImportPath>,
    Params(ImportQuery { first, bytes }): Params<ImportQuery>,
) -> ApiResult<Json<ImportLease>> {
    let _writing = shared.common.writes.read().await;
    let input = ImportInput { first, bytes };
    service(&shared)?
        .importer
        .announce(&topic, &path.name, &input)
        .await
        .map_err(unrecorded)?;
    let lease_ms = u64::try_from(limit::IMPORT_LEASE.as_millis()).unwrap_or(u64::MAX);
    Ok(Json(ImportLease { lease_ms, ended: 0 }))
}

/// Ends an announced import.
#[utoipa::path(delete, path = "/v1/topics/{t}/nostr/imports/{name}", tag = "entries",
    params(("name" = String, Path, description = "The name that it was announced with, or the id that the status shows"), ImportQuery),
    responses((status = 200, body = ImportLease)))]
pub(crate) async fn end_import(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Path(path): Path<ImportPath>,
    Params(ImportQuery { first, bytes }): Params<ImportQuery>,
) -> ApiResult<Json<ImportLease>> {
    let _writing = shared.common.writes.read().await;
    let input = ImportInput { first, bytes };
    let ended = service(&shared)?
        .importer
        .end(&topic, &path.name, &input)
        .await
        .map_err(unrecorded)?;
    Ok(Json(ImportLease { lease_ms: 0, ended }))
}

fn unrecorded(error: RelayError) -> ApiError {
    match error {
        RelayError::Node(error) => error.into(),
        other => invalid("use a shorter name, or wait until another import has ended")(other),
    }
}

/// Pulls events from another relay, pushes them there, or both.
///
/// Runs until it is done or the client disconnects.
#[utoipa::path(post, path = "/v1/topics/{t}/nostr/mirror", tag = "entries",
    request_body = MirrorRequest, responses((status = 200, body = MirrorReport)))]
pub(crate) async fn mirror(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Body(request): Body<MirrorRequest>,
) -> ApiResult<Json<MirrorReport>> {
    let nostr = service(&shared)?;
    let target = if request.routed == Some(true) {
        let routed = nostr.routed_target(topic);
        routed.map_err(|error| ApiError::bad(error.to_string(), error.hint()))?
    } else {
        Target::fill(topic)
    };
    let follows = request.follow == Some(true);
    let options = transfer_options(request)?;
    let transfer = async {
        if follows {
            let Err(error) = nostr.mirror.follow(&target, &options).await;
            return Err(error);
        }
        nostr.mirror.run(&target, &options).await
    };
    let cause = tokio::select! {
        ended = transfer => match ended {
            Ok(report) => return Ok(Json(api_report(report))),
            Err(error) => error.to_string(),
        },
        () = shared.common.shutdown.cancelled() => "the node is shutting down".to_owned(),
    };
    let hint = "what was transferred before is kept; run it again to go on";
    Err(ApiError::new(StatusCode::BAD_GATEWAY, cause, hint))
}

impl From<InvalidTransfer> for ApiError {
    fn from(error: InvalidTransfer) -> Self {
        Self::bad(error.to_string(), "nothing was transferred")
    }
}

pub(super) fn service(shared: &Shared) -> ApiResult<&NostrService> {
    shared.nostr.as_deref().ok_or_else(|| {
        let error = "this node keeps no index of Nostr events";
        let hint = "ask a node of the `osier` command";
        ApiError::new(StatusCode::NOT_IMPLEMENTED, error, hint)
    })
}

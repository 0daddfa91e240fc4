//! The node itself: health, metrics, check and backup.

use std::collections::BTreeSet;

use axum::{
    Json,
    extract::State,
    http::{StatusCode, header},
    response::IntoResponse,
};
use osier_api::{Backup, BackupMade, CheckReport, IrohRelayNumbers, Relay};
use osier_http::{ApiError, ApiResult, Body};

use crate::http::{
    metric::{self, Scrape},
    server::{RelayFigures, Shared},
};

/// Liveness probe.
#[utoipa::path(get, path = "/healthz", tag = "health", security(()),
    responses((status = 200, body = String, content_type = "text/plain")))]
pub(crate) async fn alive() -> &'static str {
    "ok\n"
}

/// The store is open, the listeners are bound, the topics' states are loaded, and the node has no
/// serious problem.
#[utoipa::path(get, path = "/readyz", tag = "health", security(()),
    responses((status = 200, body = String, content_type = "text/plain")))]
pub(crate) async fn ready(State(shared): State<Shared>) -> ApiResult<&'static str> {
    shared.common.topics().await?;
    // This route needs no token, so it names no topic, path or URL.
    let serious = shared
        .osier
        .problems()
        .into_iter()
        .filter(|problem| problem.is_serious);
    let parts: BTreeSet<&str> = serious.map(|problem| problem.part).collect();
    if parts.is_empty() {
        return Ok("ready\n");
    }
    // Commands find a node by the files in its data directory.
    let hint = if parts.contains("store") {
        "the store has been deleted; do not restart the node before you have read \"A node's data \
         directory is lost\" in docs/troubleshooting.md"
    } else {
        "`osier status` says why"
    };
    let error = format!("this keeps failing: {}", Vec::from_iter(parts).join(", "));
    Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, error, hint))
}

/// Verifies the whole store: every signature, every derived table.
#[utoipa::path(post, path = "/v1/check", tag = "node",
    responses((status = 200, body = CheckReport)))]
pub(crate) async fn check(State(shared): State<Shared>) -> ApiResult<Json<CheckReport>> {
    let report = shared.osier.check().await?;
    Ok(Json(CheckReport {
        entries: report.entries,
        topics: report.topics,
        faults: report.faults,
    }))
}

/// Copies the store to a new file, as of now.
#[utoipa::path(post, path = "/v1/backup", tag = "node", request_body = Backup,
    responses((status = 200, body = BackupMade)))]
pub(crate) async fn backup(
    State(shared): State<Shared>,
    Body(backup): Body<Backup>,
) -> ApiResult<Json<BackupMade>> {
    if !backup.path.is_absolute() {
        let error = format!("{} is not an absolute path", backup.path.display());
        let hint = "the node has its own working directory";
        return Err(ApiError::bad(error, hint));
    }
    let bytes = shared.osier.backup(&backup.path).await?;
    let path = backup.path.display().to_string();
    Ok(Json(BackupMade { path, bytes }))
}

/// The counters of the Nostr relay and the iroh relay; null for one that is off.
#[utoipa::path(get, path = "/v1/relay", tag = "node", responses((status = 200, body = Relay)))]
pub(crate) async fn relay(State(shared): State<Shared>) -> Json<Relay> {
    let relay = shared.relay.as_ref().map(RelayFigures::read);
    let iroh_relay = iroh_relay_numbers(&shared);
    Json(Relay { relay, iroh_relay })
}

fn iroh_relay_numbers(shared: &Shared) -> Option<IrohRelayNumbers> {
    Some(shared.running.as_ref()?.iroh_relay()?.numbers())
}

/// Prometheus metrics.
#[utoipa::path(get, path = "/metrics", tag = "health",
    responses((status = 200, body = String, content_type = "application/openmetrics-text")))]
pub(crate) async fn metrics(State(shared): State<Shared>) -> ApiResult<impl IntoResponse> {
    let scrape = Scrape {
        topics: &shared.common.topics().await?,
        problems: &shared.osier.problems(),
        streams: shared.common.open_streams(),
        node: shared.osier.metrics(),
        relay: shared.relay.as_ref().map(RelayFigures::read),
        iroh_relay: iroh_relay_numbers(&shared),
    };
    let page = shared.metrics.render(&scrape);
    Ok(([(header::CONTENT_TYPE, metric::TEXT)], page))
}

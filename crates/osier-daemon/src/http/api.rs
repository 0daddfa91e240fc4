//! The routing table. Routes come from annotated handlers, so `/openapi.json` lists them all.
//!
//! Those that need only a node are in `osier_http`.

mod bucket;
mod control;
mod health;
mod link;
mod moderation;
mod nostr;
mod page;
mod ticket_qr;

use axum::http::{StatusCode, Uri};
use osier_http::ApiError;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::http::{openapi, server::Shared};

/// Paths that need no token.
pub(crate) fn open() -> OpenApiRouter<Shared> {
    OpenApiRouter::new()
        .routes(routes!(page::dashboard))
        .routes(routes!(page::file))
        .routes(routes!(health::alive))
        .routes(routes!(health::ready))
        .routes(routes!(openapi::document))
        .routes(routes!(link::redeem))
}

/// Paths that need the token.
pub(crate) fn guarded(shared: &Shared) -> OpenApiRouter<Shared> {
    osier_http::routes()
        .with_state(shared.common.clone())
        .routes(routes!(health::metrics))
        .routes(routes!(link::make))
        .routes(routes!(health::check))
        .routes(routes!(health::backup))
        .routes(routes!(health::relay))
        .routes(routes!(control::reload))
        .routes(routes!(control::members))
        .routes(routes!(control::add, control::remove))
        .routes(routes!(control::invite))
        .routes(routes!(control::revoke_invite))
        .routes(routes!(control::decider, control::take_over))
        .routes(routes!(control::remove_group))
        .routes(routes!(ticket_qr::ticket_qr))
        .routes(routes!(bucket::archive, bucket::stop_archiving))
        .routes(routes!(bucket::name_bucket))
        .routes(routes!(nostr::import))
        .routes(routes!(nostr::renew_import, nostr::end_import))
        .routes(routes!(moderation::rules, moderation::act))
        .routes(routes!(moderation::log))
        .routes(routes!(moderation::reports))
        .layer(axum::middleware::from_fn(osier_http::finish_changes))
        // These can take hours and be repeated at any point, so they end with their clients.
        .routes(routes!(nostr::mirror))
        .routes(routes!(bucket::check_archive))
}

pub(crate) async fn not_found(uri: Uri) -> ApiError {
    let path = uri.path();
    ApiError::not_found(
        format!("there is no {path}"),
        "the API is described at /openapi.json",
    )
}

pub(crate) async fn wrong_method(uri: Uri) -> ApiError {
    let error = format!("{} does not serve this method", uri.path());
    let hint = "/openapi.json lists the methods of each path";
    ApiError::new(StatusCode::METHOD_NOT_ALLOWED, error, hint)
}

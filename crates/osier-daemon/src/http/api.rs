//! The routing table. Routes come from annotated handlers, so `/openapi.json` lists them all.

mod bucket;
mod control;
mod entry;
mod ephemeral;
mod event;
mod extract;
mod grant;
mod health;
mod link;
mod message;
mod moderation;
mod nostr;
mod page;
mod provider;
mod resolve;
mod space;
mod ticket_qr;
mod timeline;
mod topic;
mod trust;
mod visible;

use axum::http::{StatusCode, Uri};
use utoipa_axum::{router::OpenApiRouter, routes};

use self::extract::{Body, NodeParam, Params, TopicParam};
pub(crate) use self::timeline::Pagers;
use crate::http::{error::ApiError, openapi, server::Shared};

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
pub(crate) fn guarded() -> OpenApiRouter<Shared> {
    OpenApiRouter::new()
        .routes(routes!(health::metrics))
        .routes(routes!(link::make))
        .routes(routes!(health::node))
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
        .routes(routes!(topic::list, topic::add))
        .routes(routes!(topic::show, topic::leave))
        .routes(routes!(topic::ticket))
        .routes(routes!(ticket_qr::ticket_qr))
        .routes(routes!(topic::rule))
        .routes(routes!(topic::declare_complete))
        .routes(routes!(bucket::archive, bucket::stop_archiving))
        .routes(routes!(bucket::check_archive))
        .routes(routes!(bucket::name_bucket))
        .routes(routes!(entry::page, entry::publish))
        .routes(routes!(event::stream))
        .routes(routes!(message::page))
        .routes(routes!(message::entry))
        .routes(routes!(message::retract))
        .routes(routes!(timeline::stream))
        .routes(routes!(timeline::older))
        .routes(routes!(timeline::newer))
        .routes(routes!(nostr::import))
        .routes(routes!(nostr::renew_import, nostr::end_import))
        .routes(routes!(nostr::mirror))
        .routes(routes!(moderation::rules, moderation::act))
        .routes(routes!(moderation::log))
        .routes(routes!(moderation::reports))
        .routes(routes!(trust::list))
        .routes(routes!(trust::add, trust::show, trust::remove))
        .routes(routes!(grant::grant, grant::revoke))
        .routes(routes!(grant::grant_in_space, grant::revoke_in_space))
        .routes(routes!(ephemeral::send, ephemeral::stream))
        .routes(routes!(space::list, space::add))
        .routes(routes!(space::show, space::leave))
        .routes(routes!(space::ticket))
        .routes(routes!(space::share_grants))
        .routes(routes!(space::create_topic))
        .routes(routes!(space::put, space::remove))
        .routes(routes!(space::stream))
        .routes(routes!(provider::providers))
        .routes(routes!(provider::sessions))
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

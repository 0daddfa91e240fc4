//! `/v1/spaces/{s}/roster`: who may do what in a closed space.

mod change;

use axum::{
    Json,
    extract::State,
    response::{Response, sse},
};
use futures_util::stream::unfold;
use osier_api::{Roster, RosterChange};

use super::event;
use crate::{
    error::ApiResult,
    extract::{Body, SpaceParam},
    shared::Shared,
};

/// The members, invites, topics and archives of a closed space.
#[utoipa::path(get, path = "/v1/spaces/{s}/roster", tag = "spaces",
    responses((status = 200, body = Roster)))]
pub(crate) async fn show(SpaceParam(space): SpaceParam) -> ApiResult<Json<Roster>> {
    Ok(Json(Roster::from(&space.roster()?)))
}

/// Changes the roster of a closed space, and returns the new one. The space's server must be in reach.
#[utoipa::path(post, path = "/v1/spaces/{s}/roster", tag = "spaces", request_body = RosterChange,
    responses((status = 200, body = Roster)))]
pub(crate) async fn update(
    SpaceParam(space): SpaceParam,
    Body(request): Body<RosterChange>,
) -> ApiResult<Json<Roster>> {
    change::apply(&space, &request).await?;
    Ok(Json(Roster::from(&space.roster()?)))
}

/// Streams the whole roster of a closed space, at first and after each change.
#[utoipa::path(get, path = "/v1/spaces/{s}/roster/events", tag = "spaces",
    responses((status = 200, body = Roster, content_type = "text/event-stream")))]
pub(crate) async fn stream(
    State(shared): State<Shared>,
    SpaceParam(space): SpaceParam,
) -> ApiResult<Response> {
    let events = unfold(space.watch_roster()?, |mut watch| async move {
        let roster = Roster::from(&watch.next().await?);
        Some((sse::Event::default().json_data(roster), watch))
    });
    event::respond(&shared, events)
}

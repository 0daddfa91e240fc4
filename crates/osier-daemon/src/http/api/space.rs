//! `/v1/spaces`: groups of topics.

use axum::{
    Json,
    extract::{Path, State},
    http::StatusCode,
    response::{Response, sse},
};
use futures_util::stream::unfold;
use osier::{Space, Ticket, TicketKind};
use osier_api::{AddSpace, SpaceMessage, SpaceVersion, Spaces, hex};

use super::{Body, event, resolve, topic::check_name};
use crate::http::{
    error::{ApiError, ApiResult, invalid},
    server::Shared,
};

/// All spaces with their present state.
#[utoipa::path(get, path = "/v1/spaces", tag = "spaces",
    responses((status = 200, body = Spaces)))]
pub(crate) async fn list(State(shared): State<Shared>) -> ApiResult<Json<Spaces>> {
    let mut spaces = Vec::new();
    for space in shared.osier.spaces()? {
        spaces.push(describe(&space).await?);
    }
    Ok(Json(Spaces { spaces }))
}

/// Makes a space that this node owns, or joins one by its ticket, with all its topics.
#[utoipa::path(post, path = "/v1/spaces", tag = "spaces", request_body = AddSpace,
    responses((status = 201, body = osier_api::Space)))]
pub(crate) async fn add(
    State(shared): State<Shared>,
    Body(add): Body<AddSpace>,
) -> ApiResult<(StatusCode, Json<osier_api::Space>)> {
    let space = match (add.name, add.ticket) {
        (Some(name), None) => {
            check_name(&name)?;
            shared.osier.create_space(&name).await?
        }
        (None, Some(ticket)) => {
            let ticket: Ticket = ticket.parse().map_err(invalid(""))?;
            if ticket.kind() == Some(TicketKind::Topic) {
                let error = format!("this ticket is for the topic {:?}", ticket.name());
                let hint = "join it with `osier topic join` (POST /v1/topics)";
                return Err(ApiError::bad(error, hint));
            }
            shared.osier.join_space(&ticket).await?
        }
        _ => {
            let hint = "send {\"name\": ...} for a new space or {\"ticket\": ...} to join one";
            return Err(ApiError::bad("a space is either made or joined", hint));
        }
    };
    // If offline, the next `osier run` follows it.
    if shared.osier.is_running() {
        space.follow().await?;
    }
    let mut described = describe(&space).await?;
    described.ticket = Some(space.ticket()?.to_string());
    Ok((StatusCode::CREATED, Json(described)))
}

/// One space with its present state.
#[utoipa::path(get, path = "/v1/spaces/{s}", tag = "spaces",
    responses((status = 200, body = osier_api::Space)))]
pub(crate) async fn show(
    State(shared): State<Shared>,
    Path(named): Path<String>,
) -> ApiResult<Json<osier_api::Space>> {
    Ok(Json(describe(&space(&shared, &named)?).await?))
}

/// Adds a topic of this node to a space that it owns.
#[utoipa::path(put, path = "/v1/spaces/{s}/topics/{t}", tag = "spaces",
    responses((status = 200, body = SpaceVersion)))]
pub(crate) async fn put(
    State(shared): State<Shared>,
    Path((named, topic)): Path<(String, String)>,
) -> ApiResult<Json<SpaceVersion>> {
    let space = space(&shared, &named)?;
    let topic = resolve::topic(&shared.osier, &topic)?;
    let version = space.add(&topic).await?;
    let space = hex(space.id());
    Ok(Json(SpaceVersion { space, version }))
}

/// Takes a topic off the list of a space that this node owns.
#[utoipa::path(delete, path = "/v1/spaces/{s}/topics/{t}", tag = "spaces",
    responses((status = 200, body = SpaceVersion)))]
pub(crate) async fn remove(
    State(shared): State<Shared>,
    Path((named, topic)): Path<(String, String)>,
) -> ApiResult<Json<SpaceVersion>> {
    let space = space(&shared, &named)?;
    // Resolve against the list, because this node may have left the topic.
    let listed = space.state().await?.topics.into_iter();
    let listed: Vec<_> = listed
        .map(|topic| osier::TopicLabel {
            id: topic.id,
            name: topic.name,
            owned: false,
            yields: false,
        })
        .collect();
    let version = space.remove(resolve::among(&listed, &topic)?).await?;
    let space = hex(space.id());
    Ok(Json(SpaceVersion { space, version }))
}

/// Streams a space's state and sync events, one message per `data:`.
#[utoipa::path(get, path = "/v1/spaces/{s}/events", tag = "spaces",
    responses((status = 200, body = SpaceMessage, content_type = "text/event-stream")))]
pub(crate) async fn stream(
    State(shared): State<Shared>,
    Path(named): Path<String>,
) -> ApiResult<Response> {
    let space = space(&shared, &named)?;
    let events = unfold(space.watch().await?, |mut watch| async move {
        let event = watch.next().await?;
        let message = SpaceMessage::new(&event, watch.completion());
        Some((sse::Event::default().json_data(message), watch))
    });
    event::respond(&shared, events)
}

fn space(shared: &Shared, named: &str) -> ApiResult<Space> {
    let control = resolve::topic(&shared.osier, named)?;
    Ok(shared.osier.space(control.id())?)
}

async fn describe(space: &Space) -> ApiResult<osier_api::Space> {
    let (state, completion) = space.state_with_completion().await?;
    Ok(osier_api::Space::new(space, &state, &completion))
}

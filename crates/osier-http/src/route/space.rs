//! `/v1/spaces`: groups of topics.

use axum::{
    Json,
    extract::{Path, State},
    http::StatusCode,
    response::{Response, sse},
};
use futures_util::stream::unfold;
use osier::{
    CommandError, JoinOptions, NodeError, Role, RosterError, Space, SpaceLink, SpaceMessageWatch,
    SpaceUpdate, TicketKind, internal::session::Members,
};
use osier_api::{
    AddSpace, AddSpaceTopic, LeaveQuery, Left, RemoveTopicQuery, SpaceMessage, SpaceStreamQuery,
    SpaceVersion, Spaces, TopicTicket, hex,
};

use super::{
    event,
    topic::{check_deletion, check_name, last_copies, parse_join_role, parse_writing, ticket_of},
};
use crate::{
    advice::by_platform,
    error::{ApiError, ApiResult, invalid},
    extract::{Body, Params, SpaceParam, TopicParam},
    pasted, resolve,
    shared::Shared,
    visible::{self, Hide},
};

/// All spaces with their present state.
#[utoipa::path(get, path = "/v1/spaces", tag = "spaces",
    responses((status = 200, body = Spaces)))]
pub(crate) async fn list(State(shared): State<Shared>) -> ApiResult<Json<Spaces>> {
    let mut spaces = Vec::new();
    for space in shared.osier.spaces()? {
        spaces.push(osier_api::Space::read(&space).await?);
    }
    Ok(Json(Spaces { spaces }))
}

/// Makes a space that this node owns, or joins one by its ticket or a link, with all its topics.
#[utoipa::path(post, path = "/v1/spaces", tag = "spaces", request_body = AddSpace,
    responses((status = 201, body = osier_api::Space)))]
pub(crate) async fn add(
    State(shared): State<Shared>,
    Body(add): Body<AddSpace>,
) -> ApiResult<(StatusCode, Json<osier_api::Space>)> {
    check_closed(&add)?;
    let space = match (add.name.clone(), add.ticket.clone()) {
        (Some(name), None) => {
            check_name(&name)?;
            if add.role.is_some_and(|role| role != "archive") {
                let error = "the owner of a new space is its archive";
                return Err(ApiError::bad(error, "leave `role` out"));
            }
            if add.closed == Some(true) {
                let server = add
                    .server
                    .as_deref()
                    .map(pasted::server_token)
                    .transpose()?;
                shared
                    .osier
                    .create_closed_space(&name, server.as_ref())
                    .await?
            } else {
                shared.osier.create_space(&name).await?
            }
        }
        (None, Some(ticket)) => {
            let ticket = match &add.addresses_of {
                Some(present) => with_addresses_of(&ticket, present)?,
                None => ticket,
            };
            join(&shared, &ticket, &add).await?
        }
        _ => {
            let hint = "send {\"name\": ...} for a new space or {\"ticket\": ...} to join one";
            return Err(ApiError::bad("a space is either made or joined", hint));
        }
    };
    // If offline, the next `osier run` follows it. A node follows its closed spaces by itself.
    if shared.osier.is_running() && !space.is_closed() {
        space.follow().await?;
    }
    let mut described = osier_api::Space::read(&space).await?;
    described.ticket = Some(space.ticket()?.to_string());
    Ok((StatusCode::CREATED, Json(described)))
}

fn check_closed(add: &AddSpace) -> ApiResult<()> {
    let is_closed = add.closed == Some(true);
    let has_server = add.server.is_some();
    let (error, hint) = if add.ticket.is_some() && (is_closed || has_server) {
        (
            "`closed` and `server` are for a new space",
            "leave them out; a link is enough to join a closed space",
        )
    } else if add.ticket.is_none() && add.addresses_of.is_some() {
        ("`addresses_of` is for joining with a link", "leave it out")
    } else if has_server && !is_closed {
        (
            "only a closed space has a server",
            "add \"closed\": true, or leave `server` out",
        )
    } else if has_server && add.role.is_some() {
        (
            "the server of a new closed space is its archive",
            "leave `role` out",
        )
    } else {
        return Ok(());
    };
    Err(ApiError::bad(error, hint))
}

fn with_addresses_of(link: &str, ticket: &str) -> ApiResult<String> {
    let link: SpaceLink = link
        .parse()
        .map_err(invalid("only a link takes the addresses of a ticket"))?;
    let link = link.with_addresses_of(&pasted::ticket(ticket)?);
    Ok(link
        .map_err(invalid("ask a member for the space's ticket"))?
        .to_string())
}

async fn join(shared: &Shared, ticket: &str, add: &AddSpace) -> ApiResult<Space> {
    let link = ticket.parse::<SpaceLink>().ok();
    let ticket = match &link {
        Some(link) => link.ticket().clone(),
        None => pasted::ticket(ticket)?,
    };
    if ticket.kind() == Some(TicketKind::Topic) {
        let error = format!("this ticket is for the topic {:?}", ticket.name());
        let hint = by_platform(
            "join it with `osier topic join` (POST /v1/topics)",
            "join it with `joinTopic`",
        );
        return Err(ApiError::bad(error, hint).with_route("/v1/topics"));
    }
    let role = add.role.as_deref().map(parse_join_role).transpose()?;
    if let Some(role) = role.filter(|role| role.reported() == Role::Replay)
        && add.delete_history != Some(true)
        && let Ok(known) = shared.osier.space(ticket.topic())
    {
        let mut changing = known.topics_in_its_role()?;
        changing.insert(0, known.control().clone());
        for topic in changing.iter().filter(|topic| topic.role() != Role::Replay) {
            check_deletion(
                &topic.info().await?,
                &format!("joining the space as {role}"),
            )?;
        }
    }
    let osier = &shared.osier;
    let mut options = JoinOptions::of(role, add.use_relay == Some(true));
    if add.keep_retractions == Some(true) {
        options = options.keep_retractions();
    }
    Ok(match link {
        Some(link) => {
            let joined = osier.join_link_with(&link, options).await;
            joined.map_err(join_error)?
        }
        None => osier.join_space_with(&ticket, options).await?,
    })
}

/// A saved link outlives the server whose address it has.
fn join_error(error: osier::Error) -> ApiError {
    let osier::Error::Node(NodeError::Command(CommandError::Roster(
        RosterError::SequencerUnreachable(_),
    ))) = &error
    else {
        return error.into();
    };
    ApiError::from(error).with_hint(by_platform(
        "if the space has a new server, add --addresses-of with the ticket that `osier space ticket` prints on a member",
        "if the space has a new server, ask for a new link, or have the app add a member's present ticket as `addressesOf`",
    ))
}

/// One space with its present state.
#[utoipa::path(get, path = "/v1/spaces/{s}", tag = "spaces",
    responses((status = 200, body = osier_api::Space)))]
pub(crate) async fn show(SpaceParam(space): SpaceParam) -> ApiResult<Json<osier_api::Space>> {
    Ok(Json(osier_api::Space::read(&space).await?))
}

/// Leaves a space and its topics, and removes their history from this node.
#[utoipa::path(delete, path = "/v1/spaces/{s}", tag = "spaces",
    params(LeaveQuery),
    responses((status = 200, body = Left)))]
pub(crate) async fn leave(
    State(shared): State<Shared>,
    SpaceParam(space): SpaceParam,
    Params(leave): Params<LeaveQuery>,
) -> ApiResult<Json<Left>> {
    let mut leaving = space.topics_only_here()?;
    leaving.insert(0, space.control().clone());
    if !leave.delete_history {
        for topic in &leaving {
            check_deletion(&topic.info().await?, "leaving the space")?;
        }
    }
    space.leave_and(last_copies(&leave)).await?;
    Ok(Json(Left::new(
        &shared.osier,
        (space.id(), space.name()),
        &leaving,
    )?))
}

/// A space's ticket, with the addresses of this node and the archives. It opens all the space's topics,
/// unless the space is closed.
#[utoipa::path(get, path = "/v1/spaces/{s}/ticket", tag = "spaces",
    responses((status = 200, body = TopicTicket)))]
pub(crate) async fn ticket(SpaceParam(space): SpaceParam) -> ApiResult<Json<TopicTicket>> {
    Ok(Json(ticket_of(space.control())?))
}

/// Makes the grants of a space that this node owns apply to its topics. New spaces do so anyway.
#[utoipa::path(post, path = "/v1/spaces/{s}/share-grants", tag = "spaces",
    responses((status = 200, body = osier_api::Space)))]
pub(crate) async fn share_grants(
    SpaceParam(space): SpaceParam,
) -> ApiResult<Json<osier_api::Space>> {
    space.share_grants().await?;
    Ok(Json(osier_api::Space::read(&space).await?))
}

/// Makes a topic in a space that this node owns, and lists it.
#[utoipa::path(post, path = "/v1/spaces/{s}/topics", tag = "spaces", request_body = AddSpaceTopic,
    responses((status = 201, body = osier_api::Topic)))]
pub(crate) async fn create_topic(
    State(shared): State<Shared>,
    SpaceParam(space): SpaceParam,
    Body(add): Body<AddSpaceTopic>,
) -> ApiResult<(StatusCode, Json<osier_api::Topic>)> {
    let writing = parse_writing(add.writing.as_deref())?;
    check_name(&add.name)?;
    let topic = match &add.readers {
        None => space.create_topic(writing, &add.name).await?,
        Some(_) if !space.is_closed() => {
            let error = "only a closed space has private topics";
            return Err(ApiError::bad(
                error,
                "name no readers, or create a closed space",
            ));
        }
        Some(readers) => {
            let roster = space.roster()?;
            let readers = readers
                .iter()
                .map(|named| resolve::roster::member(&roster, named));
            let readers: Vec<_> = readers.collect::<ApiResult<_>>()?;
            space
                .create_private_topic(writing, &add.name, &readers)
                .await?
        }
    };
    let mut described = osier_api::Topic::read(&topic, shared.osier.id()).await?;
    described.ticket = Some(topic.ticket()?.to_string());
    Ok((StatusCode::CREATED, Json(described)))
}

/// Adds a topic of this node to a space that it owns.
#[utoipa::path(put, path = "/v1/spaces/{s}/topics/{t}", tag = "spaces",
    responses((status = 200, body = SpaceVersion)))]
pub(crate) async fn put(
    SpaceParam(space): SpaceParam,
    TopicParam(topic): TopicParam,
) -> ApiResult<Json<SpaceVersion>> {
    let version = space.add(&topic).await?;
    let space = hex(space.id());
    Ok(Json(SpaceVersion { space, version }))
}

/// Takes a topic off the list of a space that this node owns.
#[utoipa::path(delete, path = "/v1/spaces/{s}/topics/{t}", tag = "spaces",
    params(RemoveTopicQuery),
    responses((status = 200, body = SpaceVersion)))]
pub(crate) async fn remove(
    State(shared): State<Shared>,
    Path((named, topic)): Path<(String, String)>,
    Params(query): Params<RemoveTopicQuery>,
) -> ApiResult<Json<SpaceVersion>> {
    let space = resolve::space(&shared.osier, &named)?;
    let version = if query.delete_history {
        space
            .delete_topic(resolve::roster::topic_ever(&shared.osier, &space, &topic)?)
            .await?
    } else {
        space.remove(listed_topic(&space, &topic).await?).await?
    };
    let space = hex(space.id());
    Ok(Json(SpaceVersion { space, version }))
}

/// Resolves against the space's list, because this node may have left the topic, or may not read it.
async fn listed_topic(space: &Space, named: &str) -> ApiResult<osier::TopicId> {
    if space.is_closed() {
        return resolve::roster::topic(&space.roster()?, named);
    }
    let listed = space.state().await?.topics.into_iter();
    let listed: Vec<_> = listed
        .map(|topic| osier::TopicLabel {
            id: topic.id,
            name: topic.name,
            owned: false,
            yields: false,
        })
        .collect();
    resolve::among(&listed, named)
}

/// Streams a space's state and sync events, and optionally its messages, one per `data:`.
#[utoipa::path(get, path = "/v1/spaces/{s}/events", tag = "spaces",
    params(SpaceStreamQuery),
    responses((status = 200, body = SpaceMessage, content_type = "text/event-stream")))]
pub(crate) async fn stream(
    State(shared): State<Shared>,
    SpaceParam(space): SpaceParam,
    Params(query): Params<SpaceStreamQuery>,
) -> ApiResult<Response> {
    if query.messages {
        return stream_with_messages(&shared, &space, query.from.as_deref()).await;
    }
    if query.from.is_some() {
        return Err(ApiError::bad(
            "only a stream with messages can be resumed",
            "add messages=true",
        ));
    }
    let events = unfold(
        (space.watch().await?, space),
        |(mut watch, space)| async move {
            let event = watch.next().await?;
            let message = SpaceMessage::of(&space, &event, watch.completion());
            Some((sse::Event::default().json_data(message), (watch, space)))
        },
    );
    event::respond(&shared, events)
}

async fn stream_with_messages(
    shared: &Shared,
    space: &Space,
    from: Option<&str>,
) -> ApiResult<Response> {
    let watch = match from {
        Some(from) => {
            space
                .resume_messages(from.parse().map_err(invalid("leave it out to begin now"))?)
                .await?
        }
        None => space.watch_messages().await?,
    };
    let events = unfold(
        Some((shared.clone(), space.clone(), watch)),
        |state| async move {
            let (shared, space, mut watch) = state?;
            let message = next_message(&shared, &space, &mut watch).await?;
            let is_last = matches!(message, SpaceMessage::Broken { .. });
            let state = (!is_last).then_some((shared, space, watch));
            Some((sse::Event::default().json_data(message), state))
        },
    );
    event::respond(shared, events)
}

async fn next_message(
    shared: &Shared,
    space: &Space,
    watch: &mut SpaceMessageWatch,
) -> Option<SpaceMessage> {
    let (message, cursor) = loop {
        let update = watch.next().await?;
        let cursor = watch.cursor().to_string();
        match update {
            SpaceUpdate::Event(event) => {
                let mut message = SpaceMessage::of(space, &event, watch.completion());
                if let SpaceMessage::State(state) = &mut message {
                    state.cursor = Some(cursor);
                }
                return Some(message);
            }
            SpaceUpdate::Retracted(topic, hash) => {
                return Some(SpaceMessage::Retracted {
                    topic: hex(topic.id()),
                    name: topic.name().to_owned(),
                    hash: hex(hash),
                    cursor,
                });
            }
            SpaceUpdate::Gap(topic) => {
                return Some(SpaceMessage::Gap {
                    topic: hex(topic.id()),
                    name: topic.name().to_owned(),
                    cursor,
                });
            }
            SpaceUpdate::Message(message) => break (message, cursor),
            _ => {}
        }
    };
    let shown = message.topic.authors().and_then(|authors| {
        let own = authors.are_one_member(message.entry.signer(), shared.osier.id());
        let at = Some(message.position);
        Ok((
            own,
            visible::show_logged(shared, &message.entry, &authors, at, Hide::Deleted)?,
        ))
    });
    match shown {
        Ok((own, entry)) => Some(SpaceMessage::Entry {
            own,
            topic: hex(message.topic.id()),
            name: message.topic.name().to_owned(),
            phase: message.phase,
            entry,
            cursor,
        }),
        Err(osier::Error::Stopped) => None,
        Err(error) => Some(SpaceMessage::Broken {
            error: error.to_string(),
        }),
    }
}

//! `/v1/topics`: list, create, join, inspect and leave.

use axum::{Json, extract::State, http::StatusCode};
use osier::{
    JoinOptions, Role, TicketKind, Topic, TopicInfo, Writing,
    internal::{JoinRole, LastCopies},
};
use osier_api::{AddTopic, LeaveQuery, Left, SetRule, TopicTicket, Topics, hex};

use crate::{
    advice::by_platform,
    error::{ApiError, ApiResult, invalid},
    extract::{Body, Params, TopicParam},
    pasted,
    shared::Shared,
};

/// All topics with their present state.
#[utoipa::path(get, path = "/v1/topics", tag = "topics",
    responses((status = 200, body = Topics)))]
pub(crate) async fn list(State(shared): State<Shared>) -> ApiResult<Json<Topics>> {
    shared.osier.join_listed(None).await;
    let topics = shared.topics().await?;
    Ok(Json(Topics { topics }))
}

/// Makes a topic that this node owns, or joins one by its ticket.
#[utoipa::path(post, path = "/v1/topics", tag = "topics", request_body = AddTopic,
    responses((status = 201, body = osier_api::Topic)))]
pub(crate) async fn add(
    State(shared): State<Shared>,
    Body(add): Body<AddTopic>,
) -> ApiResult<(StatusCode, Json<osier_api::Topic>)> {
    let topic = match (add.name, add.ticket) {
        (Some(name), None) => {
            let writing = parse_writing(add.writing.as_deref())?;
            check_name(&name)?;
            shared.osier.create_topic_for(writing, &name).await?
        }
        (None, Some(ticket)) => {
            let may_delete = add.delete_history == Some(true);
            let uses_relay = add.use_relay == Some(true);
            join(
                &shared,
                &ticket,
                add.role.as_deref(),
                may_delete,
                uses_relay,
            )
            .await?
        }
        _ => {
            let hint = "send {\"name\": ...} for a new topic or {\"ticket\": ...} to join one";
            return Err(ApiError::bad("a topic is either made or joined", hint));
        }
    };
    let mut described = describe(&shared, &topic).await?;
    described.ticket = Some(topic.ticket()?.to_string());
    Ok((StatusCode::CREATED, Json(described)))
}

/// ENT-22
pub(super) fn check_name(name: &str) -> ApiResult<()> {
    let error = if !(1..=128).contains(&name.len()) {
        format!("a name has 1 to 128 bytes, not {}", name.len())
    } else if name.chars().all(is_invisible) {
        "this name has no visible character".to_owned()
    } else if matches!(name, "." | "..") {
        format!("{name:?} cannot be a name, because URLs give it another meaning")
    } else {
        return Ok(());
    };
    Err(ApiError::bad(error, "choose another"))
}

/// Blanks, control characters, and the common marks of zero width.
fn is_invisible(letter: char) -> bool {
    let has_no_width = matches!(letter, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{206f}' | '\u{ad}' | '\u{feff}');
    letter.is_whitespace() || letter.is_control() || has_no_width
}

pub(super) fn parse_writing(writing: Option<&str>) -> ApiResult<Writing> {
    match writing {
        Some(text) => text
            .parse()
            .map_err(invalid("leave it out for an open topic")),
        None => Ok(Writing::Open),
    }
}

async fn join(
    shared: &Shared,
    ticket: &str,
    role: Option<&str>,
    may_delete: bool,
    uses_relay: bool,
) -> ApiResult<Topic> {
    let ticket = pasted::ticket(ticket)?;
    // A member of the space may rejoin its control topic, to change its role there.
    if ticket.kind() == Some(TicketKind::Space) && shared.osier.space(ticket.topic()).is_err() {
        let error = format!("this ticket is for the space {:?}", ticket.name());
        return Err(pasted::is_for_a_space(error));
    }
    let role = role.map(parse_join_role).transpose()?;
    if let Some(role) = role.filter(|role| role.reported() == Role::Replay)
        && !may_delete
        && let Ok(known) = shared.osier.topic(ticket.topic())
    {
        let info = known.info().await?;
        if info.role != Role::Replay {
            check_deletion(&info, &format!("joining it as {role}"))?;
        }
    }
    Ok(shared
        .osier
        .join_with(&ticket, JoinOptions::of(role, uses_relay))
        .await?)
}

/// Deleting history that others rely on needs explicit consent.
pub(super) fn check_deletion(info: &TopicInfo, doing: &str) -> ApiResult<()> {
    let kept_for_others = info.owned || info.role == Role::Archive;
    if !kept_for_others || info.entries == 0 {
        return Ok(());
    }
    let name = &info.name;
    let error = format!("this node archives {name:?}, and {doing} would delete history");
    let hint = by_platform(
        "say so with --delete-history (delete_history=true), after `osier backup`",
        "say so with the option `deleteHistory`",
    );
    Err(ApiError::bad(error, hint))
}

pub(super) fn parse_join_role(role: &str) -> ApiResult<JoinRole> {
    role.parse()
        .map_err(invalid("a role says what a node keeps"))
}

pub(crate) fn parse_role(role: &str) -> ApiResult<Role> {
    role.parse()
        .map_err(invalid("a role says what a node keeps"))
}

/// One topic with its present state.
#[utoipa::path(get, path = "/v1/topics/{t}", tag = "topics",
    responses((status = 200, body = osier_api::Topic)))]
pub(crate) async fn show(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
) -> ApiResult<Json<osier_api::Topic>> {
    Ok(Json(describe(&shared, &topic).await?))
}

/// A topic's ticket, with this node's present addresses. Whoever has it can read the topic.
#[utoipa::path(get, path = "/v1/topics/{t}/ticket", tag = "topics",
    responses((status = 200, body = TopicTicket)))]
pub(crate) async fn ticket(TopicParam(topic): TopicParam) -> ApiResult<Json<TopicTicket>> {
    Ok(Json(ticket_of(&topic)?))
}

pub(super) fn ticket_of(topic: &Topic) -> ApiResult<TopicTicket> {
    Ok(TopicTicket {
        topic: hex(topic.id()),
        name: topic.name().to_owned(),
        ticket: topic.ticket()?.to_string(),
    })
}

/// Chooses when a topic's history counts as complete.
#[utoipa::path(post, path = "/v1/topics/{t}/rule", tag = "topics",
    request_body = SetRule, responses((status = 200, body = osier_api::Topic)))]
pub(crate) async fn rule(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Body(set): Body<SetRule>,
) -> ApiResult<Json<osier_api::Topic>> {
    let rule = set
        .rule
        .parse()
        .map_err(invalid("the default is storage-first"))?;
    topic.set_rule(rule).await?;
    // Reload: an offline handle still has the old rule.
    Ok(Json(
        describe(&shared, &shared.osier.topic(topic.id())?).await?,
    ))
}

/// Ends `lost_before` for all members, on the archive whose history was declared complete. A space includes its topics.
#[utoipa::path(post, path = "/v1/topics/{t}/dismiss-loss", tag = "topics",
    responses((status = 200, body = osier_api::Topic)))]
pub(crate) async fn dismiss_loss(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
) -> ApiResult<Json<osier_api::Topic>> {
    topic.dismiss_loss().await?;
    Ok(Json(describe(&shared, &topic).await?))
}

/// Declares the local history complete after other copies were lost. Other nodes will believe it.
#[utoipa::path(post, path = "/v1/topics/{t}/declare-complete", tag = "topics",
    responses((status = 200, body = osier_api::Topic)))]
pub(crate) async fn declare_complete(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
) -> ApiResult<Json<osier_api::Topic>> {
    topic.declare_complete().await?;
    Ok(Json(describe(&shared, &topic).await?))
}

/// Leaves a topic and removes its history from this node.
#[utoipa::path(delete, path = "/v1/topics/{t}", tag = "topics",
    params(LeaveQuery),
    responses((status = 200, body = Left)))]
pub(crate) async fn leave(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Params(leave): Params<LeaveQuery>,
) -> ApiResult<Json<Left>> {
    let id = topic.id();
    let name = topic.name().to_owned();
    if !leave.delete_history {
        check_deletion(&topic.info().await?, "leaving it")?;
    }
    shared.osier.leave_and(id, last_copies(&leave)).await?;
    Ok(Json(Left::new(&shared.osier, (id, &name), &[topic])?))
}

pub(super) const fn last_copies(leave: &LeaveQuery) -> LastCopies {
    if leave.delete_history {
        LastCopies::Delete
    } else {
        LastCopies::Keep
    }
}

async fn describe(shared: &Shared, topic: &Topic) -> ApiResult<osier_api::Topic> {
    Ok(osier_api::Topic::read(topic, shared.osier.id()).await?)
}

//! Single messages and single pages of them: `/v1/topics/{t}/messages`, and entries by hash.

use axum::{Json, extract::State, http::StatusCode};
use osier::{Message, Place, Topic, Unproven, Window};
use osier_api::{Entry, MessagePage, MessagesQuery, TimelineMessage, TimelineStatus, Written, hex};

use crate::{
    error::{ApiError, ApiResult, invalid},
    extract::{AuthorParam, HashParam, Params, TargetParam, TopicParam},
    limit,
    shared::Shared,
    visible,
};

/// One page of messages in timeline order: the newest, or those before or after a message.
///
/// Answers once the page is proven, or the node has found that it cannot prove it now.
#[utoipa::path(get, path = "/v1/topics/{t}/messages", tag = "messages",
    params(MessagesQuery),
    responses((status = 200, body = MessagePage)))]
pub(crate) async fn page(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Params(query): Params<MessagesQuery>,
) -> ApiResult<Json<MessagePage>> {
    let limit = query.limit.unwrap_or(limit::MESSAGES_DEFAULT);
    let window = match (&query.before, &query.after) {
        _ if limit == 0 => return Err(ApiError::bad("`limit` is 0", "ask for a message or more")),
        (None, None) => Window::newest(limit),
        (Some(before), None) => Window::around(place(before)?, limit, 0),
        (None, Some(after)) => Window::around(place(after)?, 0, limit.saturating_add(1)),
        (Some(_), Some(_)) => {
            let error = "`before` and `after` are both given";
            return Err(ApiError::bad(error, "use one of them"));
        }
    };
    let (window, with_values) = with_options(window, query.values, query.thread.as_deref())?;
    let mut timeline = topic.timeline(window).await?;
    let update = if query.local == Some(true) {
        timeline.next().await.ok_or(osier::Error::Stopped)??
    } else {
        timeline.loaded().await?
    };
    let mut status = status(&shared, &topic, &update.status).await?;
    if update.status.unproven == Some(Unproven::NoSuchMessage) {
        let error = "the topic has no message with this hash";
        return Err(ApiError::not_found(
            error,
            "use the hash or the mark of a message",
        ));
    }
    // The window includes the message that the query names, and the page does not.
    let mut found = update.messages.to_vec();
    if let Some(place) = update.place {
        let named = found.iter().any(|message| message.mark == place);
        found.retain(|message| message.mark != place);
        if query.after.is_some() {
            status.has_older |= named;
            status.has_newer |= found.len() > limit as usize;
            found.truncate(limit as usize);
        } else {
            status.has_newer |= named;
        }
    }
    let mut messages = Vec::new();
    for message in &found {
        messages.push(show(&shared, message, with_values)?);
    }
    let read_mark = update.read_mark.to_string();
    Ok(Json(MessagePage {
        messages,
        status,
        read_mark,
    }))
}

/// One entry. A node that lacks part of the history asks the archives for it, if it is a message.
#[utoipa::path(get, path = "/v1/topics/{t}/entries/{hash}", tag = "entries",
    params(("hash" = String, Path, description = "The entry's hash")),
    responses((status = 200, body = Entry)))]
pub(crate) async fn entry(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    HashParam(hash): HashParam,
) -> ApiResult<Json<Entry>> {
    let found = topic.entry(hash).await?;
    let found = found.ok_or(osier::Error::UnknownEntry(hash))?;
    Ok(Json(visible::show(&shared, &topic, &found, None)?))
}

/// Removes the content of a message and its values, or of one value, on every node. Only its author and the topic's
/// owner can.
#[utoipa::path(post, path = "/v1/topics/{t}/entries/{hash}/retract", tag = "entries",
    params(("hash" = String, Path, description = "The entry's hash. A value that the node does not store needs its mark.")),
    responses((status = 201, body = Written)))]
pub(crate) async fn retract(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    target: TargetParam,
) -> ApiResult<(StatusCode, Json<Written>)> {
    // The record counts towards `own_seq`, so it must not slip between a check and its write.
    let _guard = shared.writes.read().await;
    let record = match target {
        TargetParam::Hash(hash) => topic.retract(hash).await?,
        TargetParam::Mark(mark) => topic.retract_at(mark).await?,
    };
    let hashes = vec![hex(record)];
    Ok((StatusCode::CREATED, Json(Written::Hashes { hashes })))
}

/// Retracts all messages and values that one author has written so far. Only that author and the topic's owner can.
///
/// The author `me` is this node, and in a closed space every device of its member.
#[utoipa::path(post, path = "/v1/topics/{t}/authors/{node}/retract", tag = "entries",
    responses((status = 201, body = Written)))]
pub(crate) async fn retract_all(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    AuthorParam(author): AuthorParam,
) -> ApiResult<(StatusCode, Json<Written>)> {
    let _guard = shared.writes.read().await;
    let records = match author {
        Some(author) => topic.retract_all(author).await?,
        None => topic.retract_own().await?,
    };
    let hashes = records.iter().map(hex).collect();
    Ok((StatusCode::CREATED, Json(Written::Hashes { hashes })))
}

pub(super) fn place(text: &str) -> ApiResult<Place> {
    text.parse().map_err(invalid("a message's hash works too"))
}

/// Also returns whether its messages have values.
pub(super) fn with_options(
    window: Window,
    values: Option<bool>,
    thread: Option<&str>,
) -> ApiResult<(Window, bool)> {
    Ok(match (thread, values) {
        (Some(parent), _) => (window.in_thread(place(parent)?), true),
        (None, Some(true)) => (window.with_values(), true),
        (None, _) => (window, false),
    })
}

pub(super) fn show(
    shared: &Shared,
    message: &Message,
    with_values: bool,
) -> osier::Result<TimelineMessage> {
    let entry = visible::show_without(
        shared,
        &message.entry,
        message.member,
        None,
        visible::Hide::Deleted,
    )?;
    let mut shown = TimelineMessage::new(message, entry);
    if with_values {
        shown.add_values(&message.values);
    }
    Ok(shown)
}

pub(super) async fn status(
    shared: &Shared,
    topic: &Topic,
    status: &osier::TimelineStatus,
) -> osier::Result<TimelineStatus> {
    let relays = topic.relay_use();
    if status.is_topic_complete {
        return Ok(TimelineStatus::new(status, None, &relays));
    }
    let topic = osier_api::Topic::read(topic, shared.osier.id()).await?;
    Ok(TimelineStatus::new(status, Some(&topic), &relays))
}

//! Read marks, and the unread counts of one topic or of a whole space.

use std::collections::BTreeMap;

use axum::{Json, extract::State, response::Response};
use osier::{ReadMark, TopicId, UnreadTopic, UnreadUpdate, UnreadWatch};
use osier_api::{
    LiveUnreadQuery, MarkRead, MarkedRead, ReadMarks, Unread, UnreadEvent, UnreadQuery,
    UnreadStatus, UnreadTopics, hex,
};

use super::event::{self, Follow};
use crate::{
    error::{ApiResult, invalid},
    extract::{Body, Params, SpaceParam, TopicParam},
    limit,
    shared::Shared,
};

/// Counts the messages that have arrived since a read mark, without downloading them.
///
/// Answers once the count is proven, or the node has found that it cannot prove it now.
#[utoipa::path(get, path = "/v1/topics/{t}/unread", tag = "messages",
    params(UnreadQuery),
    responses((status = 200, body = Unread)))]
pub(crate) async fn in_topic(
    TopicParam(topic): TopicParam,
    Params(query): Params<UnreadQuery>,
) -> ApiResult<Json<Unread>> {
    let since = match &query.since {
        Some(text) => read_mark(text)?,
        None => topic.read_mark().await?,
    };
    let limit = query.limit.unwrap_or(limit::UNREAD_DEFAULT);
    let unread = topic.unread(&since, limit).await?;
    Ok(Json(Unread::new(topic.id(), topic.name(), &unread)))
}

/// Counts the unread messages in every topic of a space. It changes nothing.
#[utoipa::path(post, path = "/v1/spaces/{s}/unread", tag = "spaces",
    request_body = ReadMarks,
    responses((status = 200, body = UnreadTopics)))]
pub(crate) async fn in_space(
    SpaceParam(space): SpaceParam,
    Body(read): Body<ReadMarks>,
) -> ApiResult<Json<UnreadTopics>> {
    let mut marks: BTreeMap<TopicId, ReadMark> = BTreeMap::new();
    for (topic, mark) in &read.marks {
        let hint = "`marks` goes by the ids of the topics, not by their names";
        marks.insert(topic.parse().map_err(invalid(hint))?, read_mark(mark)?);
    }
    let limit = read.limit.unwrap_or(limit::UNREAD_DEFAULT);
    let mut topics = Vec::new();
    for (topic, unread) in space.unread(&marks, limit).await? {
        topics.push(Unread::new(topic.id(), topic.name(), &unread));
    }
    Ok(Json(UnreadTopics { topics }))
}

/// Streams the unread counts of every topic of a space, from the saved read marks.
#[utoipa::path(get, path = "/v1/spaces/{s}/unread/live", tag = "spaces",
    params(LiveUnreadQuery),
    responses((status = 200, body = UnreadEvent, content_type = "text/event-stream")))]
pub(crate) async fn stream(
    State(shared): State<Shared>,
    SpaceParam(space): SpaceParam,
    Params(query): Params<LiveUnreadQuery>,
) -> ApiResult<Response> {
    let limit = query.limit.unwrap_or(limit::UNREAD_DEFAULT);
    let follower = Follower {
        watch: space.watch_unread(limit).await?,
        sent: Vec::new(),
    };
    Ok(event::follow(&shared, follower))
}

/// Saves how far the person has read a topic. The saved mark never moves back.
///
/// Repeating the request does no harm.
#[utoipa::path(post, path = "/v1/topics/{t}/read", tag = "messages",
    request_body = MarkRead,
    responses((status = 200, body = MarkedRead)))]
pub(crate) async fn mark_read(
    TopicParam(topic): TopicParam,
    Body(read): Body<MarkRead>,
) -> ApiResult<Json<MarkedRead>> {
    let mark = read
        .read_mark
        .parse()
        .map_err(invalid("pass it unchanged"))?;
    let read_mark = topic.mark_read(&mark).await?.to_string();
    Ok(Json(MarkedRead { read_mark }))
}

/// Turns a view's updates into changes.
struct Follower {
    watch: UnreadWatch,
    /// The client's counts, by id.
    sent: Vec<UnreadTopic>,
}

impl Follow for Follower {
    type Event = UnreadEvent;

    async fn next(&mut self) -> osier::Result<Option<UnreadEvent>> {
        let update = self.watch.next().await.transpose()?;
        Ok(update.map(|update| self.changes(update)))
    }

    fn broken(error: String) -> UnreadEvent {
        UnreadEvent::Broken { error }
    }
}

impl Follower {
    fn changes(&mut self, update: UnreadUpdate) -> UnreadEvent {
        let before = std::mem::replace(&mut self.sent, update.topics);
        let mut put = Vec::new();
        for topic in &self.sent {
            if find(&before, topic.id) != Some(topic) {
                put.push(Unread::new(topic.id, &topic.name, &topic.unread));
            }
        }
        let gone = before
            .iter()
            .filter(|old| find(&self.sent, old.id).is_none());
        UnreadEvent::Unread {
            put,
            drop: gone.map(|topic| hex(topic.id)).collect(),
            status: UnreadStatus::new(update.unproven.as_ref()),
        }
    }
}

fn find(by_id: &[UnreadTopic], id: TopicId) -> Option<&UnreadTopic> {
    by_id.get(by_id.binary_search_by_key(&id, |topic| topic.id).ok()?)
}

fn read_mark(text: &str) -> ApiResult<ReadMark> {
    text.parse().map_err(invalid(
        "leave it out to count from the saved one, or else from the start",
    ))
}

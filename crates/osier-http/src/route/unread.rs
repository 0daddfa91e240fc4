//! Unread counts, of one topic or of a whole space.

use std::collections::BTreeMap;

use axum::Json;
use osier::{ReadMark, TopicId};
use osier_api::{ReadMarks, Unread, UnreadQuery, UnreadTopics};

use crate::{
    error::{ApiResult, invalid},
    extract::{Body, Params, SpaceParam, TopicParam},
    limit,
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
    let since = query.since.as_deref().map(read_mark).transpose()?;
    let limit = query.limit.unwrap_or(limit::UNREAD_DEFAULT);
    let unread = topic.unread(&since.unwrap_or_default(), limit).await?;
    Ok(Json(Unread::new(&topic, &unread)))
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
        topics.push(Unread::new(&topic, &unread));
    }
    Ok(Json(UnreadTopics { topics }))
}

fn read_mark(text: &str) -> ApiResult<ReadMark> {
    text.parse()
        .map_err(invalid("leave it out to count from the start"))
}

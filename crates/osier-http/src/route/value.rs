//! `/v1/topics/{t}/values`: setting a value, and reading those of a subject once or live.

use std::collections::BTreeMap;

use axum::{Json, extract::State, http::StatusCode, response::Response};
use osier::{Mark, NodeId, Selection, Topic, ValueUpdate, ValueView};
use osier_api::{
    SetValue, SetValueQuery, Value, ValueEvent, ValuePage, ValueStatus, ValueTotals, ValuesQuery,
    Written, hex,
};

use super::{
    entry,
    event::{self, Follow},
};
use crate::{
    error::{ApiResult, invalid},
    extract::{Body, Params, TopicParam},
    shared::Shared,
};

/// Sets or clears this node's own value for a subject and a key, and responds once that is durable.
///
/// Repeating the request does no harm.
#[utoipa::path(post, path = "/v1/topics/{t}/values", tag = "values",
    params(SetValueQuery),
    request_body = SetValue,
    responses((status = 201, body = Written)))]
pub(crate) async fn set(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Params(query): Params<SetValueQuery>,
    Body(write): Body<SetValue>,
) -> ApiResult<(StatusCode, Json<Written>)> {
    let bytes = write.value.map(entry::decode).transpose()?;
    if query.force == Some(true) {
        topic.allow_writes().await?;
    }
    // The entry counts towards `own_seq`, so it must not slip between a check and its write.
    let _guard = shared.writes.read().await;
    let subject = write.subject.as_str();
    let hash = match bytes {
        Some(bytes) => topic.set(subject, &write.key, bytes).await?,
        None => topic.unset(subject, &write.key).await?,
    };
    let hashes = vec![hex(hash)];
    Ok((StatusCode::CREATED, Json(Written::Hashes { hashes })))
}

/// The current values of a subject.
///
/// Answers once they are proven, or the node has found that it cannot prove them now.
#[utoipa::path(get, path = "/v1/topics/{t}/values", tag = "values",
    params(ValuesQuery),
    responses((status = 200, body = ValuePage)))]
pub(crate) async fn page(
    TopicParam(topic): TopicParam,
    Params(query): Params<ValuesQuery>,
) -> ApiResult<Json<ValuePage>> {
    let update = topic.values(selection(&query)?).await?.loaded().await?;
    Ok(Json(ValuePage {
        values: update.values.list.iter().map(Value::new).collect(),
        totals: ValueTotals::new(&update.values),
        status: ValueStatus::new(&update, &topic.relay_use()),
    }))
}

/// Streams the values of a subject, with what is proven about them.
///
/// The first message has what the node holds, and does not wait for the network.
#[utoipa::path(get, path = "/v1/topics/{t}/values/live", tag = "values",
    params(ValuesQuery),
    responses((status = 200, body = ValueEvent, content_type = "text/event-stream")))]
pub(crate) async fn stream(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Params(query): Params<ValuesQuery>,
) -> ApiResult<Response> {
    let follower = Follower {
        view: topic.values(selection(&query)?).await?,
        topic,
        sent: BTreeMap::new(),
    };
    Ok(event::follow(&shared, follower))
}

fn selection(query: &ValuesQuery) -> ApiResult<Selection> {
    let mut selection = Selection::of(query.subject.as_str());
    if let Some(members) = &query.members {
        let mut ids: Vec<NodeId> = Vec::new();
        for id in members.split_terminator(',') {
            let hint = "`members` has node ids of 64 hex digits, separated by commas";
            ids.push(id.trim().parse().map_err(invalid(hint))?);
        }
        selection = selection.members(ids);
    }
    if let Some(limit) = query.limit {
        selection = selection.limit(limit);
    }
    if let Some(upto) = &query.upto {
        let hint = "`upto` takes the `older` of the page before";
        selection = selection.upto(upto.parse().map_err(invalid(hint))?);
    }
    Ok(selection)
}

/// Turns a view's updates into changes.
struct Follower {
    topic: Topic,
    view: ValueView,
    /// The client's values, and whether each was pending.
    sent: BTreeMap<Mark, bool>,
}

impl Follow for Follower {
    type Event = ValueEvent;

    async fn next(&mut self) -> osier::Result<Option<ValueEvent>> {
        let update = self.view.next().await.transpose()?;
        Ok(update.map(|update| self.changes(&update)))
    }

    fn broken(error: String) -> ValueEvent {
        ValueEvent::Broken { error }
    }
}

impl Follower {
    fn changes(&mut self, update: &ValueUpdate) -> ValueEvent {
        let mut before = std::mem::take(&mut self.sent);
        let mut put = Vec::new();
        for value in update.values.list.iter() {
            if before.remove(&value.mark) != Some(value.is_pending) {
                put.push(Value::new(value));
            }
            self.sent.insert(value.mark, value.is_pending);
        }
        ValueEvent::Values {
            put,
            drop: before.keys().map(|mark| hex(mark.hash())).collect(),
            totals: ValueTotals::new(&update.values),
            status: ValueStatus::new(update, &self.topic.relay_use()),
        }
    }
}

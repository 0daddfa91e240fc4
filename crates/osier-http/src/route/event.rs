//! Server-sent event streams.

use axum::{
    extract::State,
    http::{HeaderMap, StatusCode},
    response::{
        IntoResponse, Response,
        sse::{self, Sse},
    },
};
use futures_util::{
    Stream, StreamExt,
    stream::{iter, unfold},
};
use osier::{Position, Topic, Watch};
use osier_api::{Event, Message, StreamQuery, hex};
use serde::Serialize;

use crate::{
    error::{ApiError, ApiResult, invalid},
    extract::{Params, TopicParam},
    shared::Shared,
    visible,
};

/// Streams the current state, then entries and sync events.
///
/// Each `data:` is one message and each `id:` its position. Send the last message's `cursor` as
/// `Last-Event-ID` to resume without gaps or duplicates, or to learn that you must start over.
#[utoipa::path(get, path = "/v1/topics/{t}/events", tag = "entries",
    params(StreamQuery,
        ("Last-Event-ID" = Option<String>, Header, description = "The last cursor or position seen")),
    responses((status = 200, body = Message, content_type = "text/event-stream")))]
pub(crate) async fn stream(
    State(shared): State<Shared>,
    TopicParam(mut topic): TopicParam,
    Params(from): Params<StreamQuery>,
    headers: HeaderMap,
) -> ApiResult<Response> {
    let last = headers
        .get("last-event-id")
        .and_then(|value| value.to_str().ok());
    let is_whole = from.whole == Some(true);
    let is_resumed = last
        .or(from.from.as_deref())
        .is_some_and(|from| from != "now");
    let from = position(&topic, last, &from).await?;
    if is_whole {
        topic = topic.kept_whole().await?;
    }
    let watch = if is_resumed {
        topic.watch_resumed(from).await?
    } else {
        topic.watch(from).await?
    };
    let events = unfold(Some((shared.clone(), topic, watch)), |state| async move {
        let (shared, topic, mut watch) = state?;
        let before = watch.cursor();
        let message = next_message(&shared, &topic, &mut watch).await?;
        let is_last = matches!(message.event, Event::Broken { .. });
        let gap = watch
            .follows_gap()
            .then(|| Message::of(topic.id(), before, Event::Gap));
        let state = (!is_last).then_some((shared, topic, watch));
        Some((iter(gap.into_iter().chain([message])), state))
    });
    let events = events.flatten().map(|message| {
        sse::Event::default()
            .id(&message.position)
            .json_data(message)
    });
    respond(&shared, events)
}

async fn next_message(shared: &Shared, topic: &Topic, watch: &mut Watch) -> Option<Message> {
    let me = shared.osier.id();
    let before = watch.cursor();
    let event = watch.next().await?;
    if let Some(hash) = watch.retracted().map(hex) {
        return Some(Message::of(
            topic.id(),
            watch.cursor(),
            Event::Retracted { hash },
        ));
    }
    let mut message = Message::read(topic, me, watch.cursor(), watch.completion(), &event).await;
    let (osier::Event::Entry { entry, .. }, Event::Entry { entry: shown, .. }) =
        (&event, &mut message.event)
    else {
        return Some(message);
    };
    match visible::show(shared, topic, entry, None) {
        Ok(visible) => **shown = visible,
        Err(osier::Error::Stopped) => return None,
        // The entry is not delivered, so the client must resume before it.
        Err(error) => {
            let broken = osier::Event::Broken(error);
            message = Message::read(topic, me, before, watch.completion(), &broken).await;
        }
    }
    Some(message)
}

/// Serves `events` until the server shuts down.
pub(super) fn respond(
    shared: &Shared,
    events: impl Stream<Item = Result<sse::Event, axum::Error>> + Send + 'static,
) -> ApiResult<Response> {
    let permit = shared.streams.clone().try_acquire_owned().map_err(|_| {
        let error = "too many event streams are open";
        let hint = "close one, or raise limits.streams_max in osier.toml";
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, error, hint)
    })?;
    // The permit is released when the client disconnects and the stream is dropped.
    let events = events.map(move |event| {
        let _held = &permit;
        event
    });
    Ok(until_shutdown(shared, events))
}

/// Turns the updates of a live view into events.
pub(super) trait Follow: Send + 'static {
    type Event: Serialize + Send;

    /// `None` when the view has ended.
    fn next(&mut self) -> impl Future<Output = osier::Result<Option<Self::Event>>> + Send;

    /// The last event of a stream that has failed.
    fn broken(error: String) -> Self::Event;
}

/// Serves a live view. The node limits their number.
pub(super) fn follow<F: Follow>(shared: &Shared, follower: F) -> Response {
    let events = unfold(Some(follower), |follower| async move {
        let mut follower = follower?;
        let (event, rest) = match follower.next().await {
            Ok(event) => (event?, Some(follower)),
            Err(osier::Error::Stopped) => return None,
            Err(error) => (F::broken(error.to_string()), None),
        };
        Some((sse::Event::default().json_data(event), rest))
    });
    until_shutdown(shared, events)
}

fn until_shutdown(
    shared: &Shared,
    events: impl Stream<Item = Result<sse::Event, axum::Error>> + Send + 'static,
) -> Response {
    let events = events.take_until(shared.shutdown.clone().cancelled_owned());
    let stream = Sse::new(events);
    // A worker's messages cross no connection that could die unnoticed.
    #[cfg(not(target_family = "wasm"))]
    let stream = stream.keep_alive(sse::KeepAlive::new().interval(crate::limit::KEEP_ALIVE_EVERY));
    stream.into_response()
}

async fn position(topic: &Topic, last: Option<&str>, from: &StreamQuery) -> ApiResult<Position> {
    if let (None, Some(entries)) = (last, from.tail) {
        if from.from.is_some() {
            let hint = "use one of them";
            return Err(ApiError::bad("`from` and `tail` are both given", hint));
        }
        return Ok(topic.before_last(entries).await?);
    }
    match last.or(from.from.as_deref()) {
        None => Ok(Position::START),
        Some("now") => Ok(topic.info().await?.end),
        Some(text) => resume(topic, text, "leave it out to begin at the first entry").await,
    }
}

/// Reads a cursor, or a bare position, which is taken on trust.
pub(super) async fn resume(topic: &Topic, text: &str, hint: &'static str) -> ApiResult<Position> {
    match text.parse() {
        Ok(cursor) => Ok(topic.resume(cursor).await?),
        Err(_) => text.parse().map_err(invalid(hint)),
    }
}

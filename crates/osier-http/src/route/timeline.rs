//! `/v1/topics/{t}/timeline`: a live window on a topic's messages, and the routes that widen it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Path, State},
    response::Response,
};
use osier::{EntryHash, Kind, Message, Osier, Pager, TimelineUpdate, Topic, TopicPhase, Window};
use osier_api::{Item, TimelineEvent, TimelineMessage, TimelineQuery, Widen, Widened, hex};
use osier_task::sleep;
use parking_lot::Mutex;

use super::{
    event::{self, Follow},
    message::{place, show, status, with_options},
};
use crate::{
    error::{ApiError, ApiResult},
    extract::{Body, Params, TopicParam},
    limit,
    shared::Shared,
};

/// The pagers of the open timelines, by id. The node limits their number.
pub(crate) type Pagers = Arc<Mutex<BTreeMap<String, Pager>>>;

/// Streams a window on the topic's messages, with what is proven about it.
///
/// The node fetches the window before the rest of the history. The timeline ends with the stream.
#[utoipa::path(get, path = "/v1/topics/{t}/timeline", tag = "messages",
    params(TimelineQuery),
    responses((status = 200, body = TimelineEvent, content_type = "text/event-stream")))]
pub(crate) async fn stream(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Params(query): Params<TimelineQuery>,
) -> ApiResult<Response> {
    let (window, with_values) =
        with_options(window(&query)?, query.values, query.thread.as_deref())?;
    let timeline = topic.timeline(window).await?;
    let id = Osier::random_text()?;
    shared.pagers.lock().insert(id.clone(), timeline.pager());
    let follower = Follower {
        shared: shared.clone(),
        topic,
        timeline,
        id,
        with_values,
        sent: BTreeMap::new(),
        last: None,
    };
    Ok(event::follow(&shared, follower))
}

fn window(query: &TimelineQuery) -> ApiResult<Window> {
    let default = limit::MESSAGES_DEFAULT;
    match (query.newest, &query.around, query.size) {
        (newest, None, None) => Ok(Window::newest(newest.unwrap_or(default))),
        (None, Some(around), size) => {
            let size = size.unwrap_or(default);
            Ok(Window::around(place(around)?, size, size.saturating_add(1)))
        }
        _ => Err(ApiError::bad(
            "these parameters do not go together",
            "use `newest`, or `around` with `size`",
        )),
    }
}

/// Adds older messages to an open timeline. They arrive in its stream.
#[utoipa::path(post, path = "/v1/timelines/{id}/older", tag = "messages",
    params(("id" = String, Path, description = "The `id` in the timeline's stream")),
    request_body = Widen,
    responses((status = 200, body = Widened)))]
pub(crate) async fn older(
    State(shared): State<Shared>,
    Path(id): Path<String>,
    Body(page): Body<Widen>,
) -> ApiResult<Json<Widened>> {
    let revision = pager(&shared, &id)?.older(page.count)?;
    Ok(Json(Widened { revision }))
}

/// Adds newer messages to an open timeline. They arrive in its stream.
#[utoipa::path(post, path = "/v1/timelines/{id}/newer", tag = "messages",
    params(("id" = String, Path, description = "The `id` in the timeline's stream")),
    request_body = Widen,
    responses((status = 200, body = Widened)))]
pub(crate) async fn newer(
    State(shared): State<Shared>,
    Path(id): Path<String>,
    Body(page): Body<Widen>,
) -> ApiResult<Json<Widened>> {
    let revision = pager(&shared, &id)?.newer(page.count)?;
    Ok(Json(Widened { revision }))
}

fn pager(shared: &Shared, id: &str) -> ApiResult<Pager> {
    let found = shared.pagers.lock().get(id).cloned();
    found.ok_or_else(|| {
        let hint = "a timeline ends with its stream; open another";
        ApiError::not_found("no timeline with this id is open", hint)
    })
}

/// Turns a timeline's updates into changes.
struct Follower {
    shared: Shared,
    topic: Topic,
    timeline: osier::Timeline,
    id: String,
    with_values: bool,
    /// The client's window, with the number of items that it was shown of each message.
    sent: BTreeMap<EntryHash, (Message, usize)>,
    /// The last update, and the reason that was given for the topic.
    last: Option<(TimelineUpdate, Option<String>)>,
}

impl Follow for Follower {
    type Event = TimelineEvent;

    async fn next(&mut self) -> osier::Result<Option<TimelineEvent>> {
        loop {
            // The reason counts entries and names providers, which change while the window does not.
            let is_unsettled = self
                .last
                .as_ref()
                .is_some_and(|(last, _)| last.status.topic_phase != Some(TopicPhase::Synced));
            let pause = Duration::from_millis(limit::TIMELINE_STATUS_EVERY_MS);
            let (mut update, old_reason) = tokio::select! {
                update = self.timeline.next() => match update {
                    Some(update) => (update?, None),
                    None => return Ok(None),
                },
                () = sleep(pause), if is_unsettled => match self.last.take() {
                    Some((last, reason)) => (last, Some(reason)),
                    None => continue,
                },
            };
            let status = status(&self.shared, &self.topic, &update.status).await?;
            let reason = status.incomplete_reason.clone();
            if old_reason.as_ref() == Some(&reason) {
                self.last = Some((update, reason));
                continue;
            }
            let (put, drop) = self.changes(&update)?;
            let mut live = Vec::new();
            for message in std::mem::take(&mut update.live) {
                live.push(show(&self.shared, &message, self.with_values)?);
            }
            let event = TimelineEvent::Timeline {
                id: self.id.clone(),
                revision: update.revision,
                put,
                drop,
                live,
                status,
                read_mark: update.read_mark.to_string(),
            };
            self.last = Some((update, reason));
            return Ok(Some(event));
        }
    }

    fn broken(error: String) -> TimelineEvent {
        TimelineEvent::Broken { error }
    }
}

impl Follower {
    fn changes(
        &mut self,
        update: &TimelineUpdate,
    ) -> osier::Result<(Vec<TimelineMessage>, Vec<osier_api::Hex>)> {
        let mut before = std::mem::take(&mut self.sent);
        let mut put = Vec::new();
        for message in update.messages.iter() {
            let known = before.remove(&message.hash());
            let unchanged = known.filter(|(known, _)| known == message);
            let mut items = unchanged.map(|(_, items)| items);
            // A Nostr deletion hides events without changing their entry.
            if items.is_none() || message.entry.header().kind() == Kind::NOSTR {
                let shown = show(&self.shared, message, self.with_values)?;
                let has_content = |item: &&Item| matches!(item, Item::Text(_) | Item::Base64(_));
                let left = shown.items.iter().filter(has_content).count();
                if items.is_none_or(|items| left < items) {
                    items = Some(left);
                    put.push(shown);
                }
            }
            let sent = (message.clone(), items.unwrap_or(0));
            self.sent.insert(message.hash(), sent);
        }
        Ok((put, before.into_keys().map(hex).collect()))
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.shared.pagers.lock().remove(&self.id);
    }
}

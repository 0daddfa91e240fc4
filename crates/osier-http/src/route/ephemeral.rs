//! `/v1/topics/{t}/ephemeral`: items that are passed on and never stored, such as "is typing".

use axum::{
    Json,
    extract::State,
    response::{Response, sse},
};
use futures_util::{
    StreamExt,
    stream::{iter, unfold},
};
use osier::{Kind, PassedOn};
use osier_api::{Draft, EphemeralMessage, EphemeralSent, Item};

use super::event;
use crate::{
    error::{ApiError, ApiResult},
    extract::{Body, TopicParam},
    shared::Shared,
};

/// Sends an item of at most 3,840 bytes to the members that are connected. It may be lost or duplicated.
#[utoipa::path(post, path = "/v1/topics/{t}/ephemeral", tag = "entries",
    request_body = Draft, responses((status = 200, body = EphemeralSent)))]
pub(crate) async fn send(
    TopicParam(topic): TopicParam,
    Body(draft): Body<Draft>,
) -> ApiResult<Json<EphemeralSent>> {
    let bytes = match draft {
        Draft::Plain(text) | Draft::Text { text } => text.into_bytes(),
        Draft::Base64 { base64 } => {
            data_encoding::BASE64
                .decode(base64.as_bytes())
                .map_err(|error| {
                    ApiError::bad(format!("the item is not base64: {error}"), "use `text`")
                })?
        }
    };
    let size = bytes.len();
    let sent = match topic.pass_on(Kind::APPLICATION, bytes).await? {
        PassedOn::Sent => true,
        PassedOn::Alone | PassedOn::TooMany => false,
        PassedOn::TooLarge => {
            let error = format!("an ephemeral item has at most 3,840 bytes, not {size}");
            return Err(ApiError::bad(error, "send less, or publish it as an entry"));
        }
    };
    Ok(Json(EphemeralSent { sent }))
}

/// Streams the ephemeral items that other nodes send from now on, one message per `data:`.
#[utoipa::path(get, path = "/v1/topics/{t}/ephemeral", tag = "entries",
    responses((status = 200, body = EphemeralMessage, content_type = "text/event-stream")))]
pub(crate) async fn stream(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
) -> ApiResult<Response> {
    let items = unfold(topic.ephemeral().await?, |mut items| async move {
        loop {
            let (kind, bytes) = items.next().await?;
            // Ephemeral Nostr events are the relay's, which checks them and decides who may see them.
            if kind == Kind::APPLICATION {
                let item = Item::of_bytes(&bytes);
                return Some((EphemeralMessage::Ephemeral { item }, items));
            }
        }
    });
    let messages = iter([EphemeralMessage::Listening]).chain(items);
    let events = messages.map(|message| sse::Event::default().json_data(message));
    event::respond(&shared, events)
}

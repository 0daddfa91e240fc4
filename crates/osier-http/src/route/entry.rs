//! `/v1/topics/{t}/entries`: read pages, append.

mod lines;

use axum::{
    Json, RequestExt, body,
    extract::{FromRequest, Request, State},
    http::StatusCode,
};
use bytes::Bytes;
use osier::{CausalMark, Order, Place, TimeMark, Topic};
use osier_api::{Draft, EntryPage, PageQuery, Publish, PublishQuery, Written, hex};
use tokio::sync::{RwLock, RwLockReadGuard};

use super::{event, message::place};
use crate::{
    code,
    error::{ApiError, ApiResult, invalid},
    extract::{Body, Params, TopicParam},
    limit,
    media_type::{content_type, has_lines},
    shared::Shared,
    visible::{self, Hide},
};

pub(super) fn decode(draft: Draft) -> ApiResult<Bytes> {
    match draft {
        Draft::Plain(text) | Draft::Text { text } => Ok(text.into()),
        Draft::Base64 { base64 } => data_encoding::BASE64
            .decode(base64.as_bytes())
            .map(Bytes::from)
            .map_err(|error| {
                ApiError::bad(format!("an entry is not base64: {error}"), "use `text`")
            }),
    }
}

/// A page of history.
#[utoipa::path(get, path = "/v1/topics/{t}/entries", tag = "entries",
    params(PageQuery),
    responses((status = 200, body = EntryPage)))]
pub(crate) async fn page(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Params(page): Params<PageQuery>,
) -> ApiResult<Json<EntryPage>> {
    let order = order(&topic, page.order.as_deref(), page.after.as_deref()).await?;
    let limit = page.limit.unwrap_or(limit::PAGE_ENTRIES_DEFAULT);
    let limit = limit.clamp(1, limit::PAGE_ENTRIES_MAX);
    let found = topic.page(order, limit).await?;
    let hide = match page.visible {
        Some(true) => Hide::Unserved,
        Some(false) | None => Hide::Nothing,
    };
    let mut entries = Vec::with_capacity(found.entries.len());
    let authors = topic.authors()?;
    for (at, entry) in &found.entries {
        entries.push(visible::show_logged(&shared, entry, &authors, *at, hide)?);
    }
    let next = match found.next {
        Order::Arrival { after } => after.to_string(),
        Order::Time { after } => after.to_string(),
        Order::Causal { after } => after.to_string(),
    };
    let cursor = match found.next {
        Order::Arrival { after } => Some(topic.cursor(after).await?.to_string()),
        Order::Time { .. } | Order::Causal { .. } => None,
    };
    Ok(Json(EntryPage {
        entries,
        next,
        cursor,
        done: found.done,
    }))
}

const AFTER_HINT: &str = "use the `next` of the page before, or leave it out";

async fn order(topic: &Topic, order: Option<&str>, after: Option<&str>) -> ApiResult<Order> {
    match order.unwrap_or("arrival") {
        "arrival" => Ok(Order::Arrival {
            after: event::resume(topic, after.unwrap_or("start"), AFTER_HINT).await?,
        }),
        "time" => Ok(Order::Time {
            after: mark(after, TimeMark::START)?,
        }),
        "causal" => Ok(Order::Causal {
            after: mark(after, CausalMark::START)?,
        }),
        other => Err(ApiError::bad(
            format!("{other:?} is not an order"),
            "use order=arrival, order=time or order=causal",
        )),
    }
}

fn mark<T>(text: Option<&str>, start: T) -> ApiResult<T>
where
    T: std::str::FromStr<Err: std::fmt::Display>,
{
    match text {
        Some(text) => text.parse().map_err(invalid(AFTER_HINT)),
        None => Ok(start),
    }
}

/// Appends entries, and responds once they are durable.
///
/// A `key` makes the write safe to retry, and `own_seq` conditional. A node that is recovering
/// lost entries waits up to ten seconds, and then answers 503 with the code `recovering`.
#[utoipa::path(post, path = "/v1/topics/{t}/entries", tag = "entries",
    params(PublishQuery),
    request_body(content((Publish = "application/json"), (String = "application/x-ndjson"),
        (String = "text/plain"), (Binary = "application/octet-stream"))),
    responses((status = 201, body = Written)))]
pub(crate) async fn publish(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    Params(query): Params<PublishQuery>,
    request: Request,
) -> ApiResult<(StatusCode, Json<Written>)> {
    let written = write(shared, topic, query, request).await?;
    Ok((StatusCode::CREATED, Json(written)))
}

async fn write(
    shared: Shared,
    topic: Topic,
    query: PublishQuery,
    request: Request,
) -> ApiResult<Written> {
    // Read the body before locking, so that a slow client cannot block other writers.
    let content = Content::of(request).await?;
    let parent = query.reply_to.as_deref().map(place).transpose()?;
    if query.force == Some(true) {
        topic.allow_writes().await?;
    }
    let Some(expected) = query.own_seq else {
        return append(&topic, (content, parent), Some(&shared.writes)).await;
    };
    let content = content.buffered().await?;
    let _writing = shared.writes.write().await;
    let found = topic.info().await?.own_seq;
    if found == expected {
        return append(&topic, (content, parent), None).await;
    }
    let error = format!("this node has written {found} entries to the topic, not {expected}");
    let hint = "read what it wrote since, and send what is missing";
    Err(ApiError::new(StatusCode::CONFLICT, error, hint))
}

/// `writes` is `None` if the caller already holds the lock.
async fn append(
    topic: &Topic,
    (content, parent): (Content, Option<Place>),
    writes: Option<&RwLock<()>>,
) -> ApiResult<Written> {
    let (entries, key) = match content {
        Content::Lines(_) if parent.is_some() => {
            let hint = "send it as application/json or application/octet-stream";
            return Err(ApiError::bad("a body of lines cannot be a reply", hint));
        }
        Content::Lines(body) => return lines::append(topic, body, writes).await,
        Content::Entries(entries, key) => (entries, key),
    };
    check_sizes(&entries)?;
    let _writing = read_lock(writes).await;
    let hashes = match (parent, key) {
        (Some(parent), key) => topic.reply_many(parent, entries, key.as_deref()).await?,
        (None, Some(key)) => topic.publish_once(&key, entries).await?,
        (None, None) => topic.publish_many(entries).await?,
    };
    Ok(Written::Hashes {
        hashes: hashes.iter().map(hex).collect(),
    })
}

fn check_sizes(entries: &[Bytes]) -> ApiResult<()> {
    let largest = entries.iter().map(Bytes::len).max().unwrap_or(0);
    let error = if entries.len() > limit::REQUEST_ENTRIES_MAX {
        format!(
            "a request has at most {} entries, not {}",
            limit::REQUEST_ENTRIES_MAX,
            entries.len()
        )
    } else if largest > limit::ENTRY_BYTES_MAX {
        format!("an entry holds at most 1 MiB, not {largest} bytes")
    } else {
        return Ok(());
    };
    Err(ApiError::bad(error, "split it").with_code(code::TOO_LARGE))
}

fn check_key(key: &str) -> ApiResult<()> {
    if (1..=limit::WRITE_KEY_BYTES_MAX).contains(&key.len()) {
        return Ok(());
    }
    let error = format!(
        "a key has 1 to {} bytes, not {}",
        limit::WRITE_KEY_BYTES_MAX,
        key.len()
    );
    Err(ApiError::bad(error, "a random UUID will do"))
}

async fn read_lock(writes: Option<&RwLock<()>>) -> Option<RwLockReadGuard<'_, ()>> {
    match writes {
        Some(writes) => Some(writes.read().await),
        None => None,
    }
}

/// Raw bytes.
#[derive(utoipa::ToSchema)]
#[schema(value_type = String, format = Binary)]
#[expect(dead_code, reason = "only describes a request body")]
struct Binary(Bytes);

enum Content {
    /// One entry per line, streamed.
    Lines(body::Body),
    /// With the key of the write, if it has one.
    Entries(Vec<Bytes>, Option<String>),
}

impl Content {
    async fn of(request: Request) -> ApiResult<Self> {
        if has_lines(&request) {
            return Ok(Self::Lines(request.into_limited_body()));
        }
        if content_type(&request) == "application/octet-stream" {
            let body = Bytes::from_request(request, &()).await;
            let body = body.map_err(|rejection| {
                let hint = "an entry holds at most 1 MiB";
                ApiError::new(rejection.status(), rejection.body_text(), hint)
            })?;
            return Ok(Self::Entries(vec![body], None));
        }
        let Body(Publish { entries, key }) = Body::from_request(request, &()).await?;
        let entries = entries.into_iter().map(decode);
        key.as_deref().map(check_key).transpose()?;
        Ok(Self::Entries(entries.collect::<ApiResult<_>>()?, key))
    }

    async fn buffered(self) -> ApiResult<Self> {
        match self {
            Self::Lines(body) => {
                // The body is already limited.
                let all = body::to_bytes(body, usize::MAX).await;
                let all = all.map_err(|error| lines::truncated_body(0, &error))?;
                Ok(Self::Lines(all.into()))
            }
            entries @ Self::Entries(..) => Ok(entries),
        }
    }
}

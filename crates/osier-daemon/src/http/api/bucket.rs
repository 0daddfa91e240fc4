//! Archiving to object storage.

use axum::Json;
use osier::{BucketUrl, Destination};
use osier_api::{ArchiveDestination, ArchiveReport, CheckArchive, NamedBucket};
use osier_http::{ApiError, ApiResult, Body, NodeParam, TopicParam, invalid};

/// Uploads a topic's history to a bucket, and keeps it up to date from then on.
#[utoipa::path(post, path = "/v1/topics/{t}/archive", tag = "topics",
    request_body = ArchiveDestination, responses((status = 200, body = ArchiveReport)))]
pub(crate) async fn archive(
    TopicParam(topic): TopicParam,
    Body(request): Body<ArchiveDestination>,
) -> ApiResult<Json<ArchiveReport>> {
    let destination = match (
        parse(request.url.as_deref())?,
        parse(request.read_url.as_deref())?,
    ) {
        (None, Some(_)) => return Err(ApiError::bad("read_url needs url", "send both")),
        (url, read_url) => url.map(|url| Destination { url, read_url }),
    };
    let report = topic.archive(destination).await?;
    Ok(Json(ArchiveReport::new(report, &topic.info().await?)))
}

/// Stops archiving a topic. The bucket's objects stay.
#[utoipa::path(delete, path = "/v1/topics/{t}/archive", tag = "topics",
    responses((status = 200, body = ArchiveDestination)))]
pub(crate) async fn stop_archiving(
    TopicParam(topic): TopicParam,
) -> ApiResult<Json<ArchiveDestination>> {
    let former = topic.stop_archiving().await?;
    Ok(Json(ArchiveDestination {
        url: Some(former.url.to_string()),
        read_url: former.read_url.map(|url| url.to_string()),
    }))
}

/// Verifies a topic's bucket.
#[utoipa::path(post, path = "/v1/topics/{t}/archive/check", tag = "topics",
    request_body = CheckArchive, responses((status = 200, body = ArchiveReport)))]
pub(crate) async fn check_archive(
    TopicParam(topic): TopicParam,
    Body(request): Body<CheckArchive>,
) -> ApiResult<Json<ArchiveReport>> {
    let url = parse(request.url.as_deref())?;
    let full = request.full == Some(true);
    let report = topic.check_archive(url.as_ref(), full).await?;
    Ok(Json(ArchiveReport::new(report, &topic.info().await?)))
}

/// As the owner, tells all members where a node keeps the topic's history.
#[utoipa::path(put, path = "/v1/topics/{t}/buckets/{node}", tag = "trust",
    request_body = NamedBucket, responses((status = 200, body = NamedBucket)))]
pub(crate) async fn name_bucket(
    TopicParam(topic): TopicParam,
    NodeParam(node): NodeParam,
    Body(request): Body<NamedBucket>,
) -> ApiResult<Json<NamedBucket>> {
    let url = parse(request.url.as_deref())?;
    topic.name_bucket(node, url.as_ref()).await?;
    let url = url.map(|url| url.to_string());
    Ok(Json(NamedBucket { url }))
}

fn parse(url: Option<&str>) -> ApiResult<Option<BucketUrl>> {
    url.map(str::parse)
        .transpose()
        .map_err(invalid("see docs/reference/buckets.md"))
}

//! Extractors that reject with an [`ApiError`].

use std::collections::HashMap;

use axum::{
    Json,
    extract::{FromRequest, FromRequestParts, Path, Query, Request},
    http::{StatusCode, request::Parts},
};
use osier::{EntryHash, Mark, NodeId, Osier, Space, Topic};
use serde::de::DeserializeOwned;

use crate::{
    advice::by_platform,
    error::{ApiError, ApiResult, invalid},
    resolve,
    shared::Shared,
};

/// The topic that `{t}` names.
#[derive(Debug)]
pub struct TopicParam(pub Topic);

impl<S: AsRef<Osier> + Sync> FromRequestParts<S> for TopicParam {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> ApiResult<Self> {
        let named = segment(parts, "t").await?;
        state.as_ref().join_listed(Some(&named)).await;
        resolve::topic(state.as_ref(), &named).map(Self)
    }
}

/// The space that `{s}` names.
pub(crate) struct SpaceParam(pub(crate) Space);

impl FromRequestParts<Shared> for SpaceParam {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, shared: &Shared) -> ApiResult<Self> {
        resolve::space(&shared.osier, &segment(parts, "s").await?).map(Self)
    }
}

/// The id in `{node}`.
#[derive(Debug)]
pub struct NodeParam(pub NodeId);

impl<S: Sync> FromRequestParts<S> for NodeParam {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> ApiResult<Self> {
        let hint = by_platform(
            "a node id is 64 hex digits; `osier status` at that node prints it",
            "a node id is 64 hex digits",
        );
        let node = segment(parts, "node").await?;
        node.trim().parse().map(Self).map_err(invalid(hint))
    }
}

/// The id in `{node}`, or `None` for `me`.
pub(crate) struct AuthorParam(pub(crate) Option<NodeId>);

impl<S: Sync> FromRequestParts<S> for AuthorParam {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> ApiResult<Self> {
        if segment(parts, "node").await? == "me" {
            return Ok(Self(None));
        }
        let NodeParam(node) = NodeParam::from_request_parts(parts, state).await?;
        Ok(Self(Some(node)))
    }
}

/// The entry's hash in `{hash}`.
pub(crate) struct HashParam(pub(crate) EntryHash);

impl<S: Sync> FromRequestParts<S> for HashParam {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> ApiResult<Self> {
        let hint = by_platform(
            "an entry's hash is 64 hex digits; `osier log --json` prints it",
            "an entry's hash is 64 hex digits",
        );
        let hash = segment(parts, "hash").await?;
        hash.trim().parse().map(Self).map_err(invalid(hint))
    }
}

/// An entry's hash or mark in `{hash}`.
pub(crate) enum TargetParam {
    Hash(EntryHash),
    Mark(Mark),
}

impl<S: Sync> FromRequestParts<S> for TargetParam {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> ApiResult<Self> {
        if let Ok(mark) = segment(parts, "hash").await?.trim().parse() {
            return Ok(Self::Mark(mark));
        }
        let HashParam(hash) = HashParam::from_request_parts(parts, state).await?;
        Ok(Self::Hash(hash))
    }
}

async fn segment(parts: &mut Parts, name: &str) -> ApiResult<String> {
    let mut path = Path::<HashMap<String, String>>::from_request_parts(parts, &())
        .await
        .map_err(invalid("percent-encode the path as UTF-8"))?;
    Ok(path.remove(name).expect("the route has this parameter"))
}

/// Query parameters.
#[derive(Debug)]
pub struct Params<T>(pub T);

impl<T: DeserializeOwned, S: Sync> FromRequestParts<S> for Params<T> {
    type Rejection = ApiError;

    #[expect(
        clippy::unused_async_trait_impl,
        reason = "written like the other extractors"
    )]
    async fn from_request_parts(parts: &mut Parts, _: &S) -> ApiResult<Self> {
        Query::try_from_uri(&parts.uri)
            .map(|Query(value)| Self(value))
            .map_err(|rejection| {
                ApiError::bad(rejection.body_text(), "/openapi.json lists the parameters")
            })
    }
}

/// A JSON body.
#[derive(Debug)]
pub struct Body<T>(pub T);

impl<T: DeserializeOwned, S: Sync> FromRequest<S> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> ApiResult<Self> {
        let Json(value) = Json::from_request(request, &()).await.map_err(|error| {
            let hint = match error.status() {
                StatusCode::UNSUPPORTED_MEDIA_TYPE => "send `Content-Type: application/json`",
                StatusCode::UNPROCESSABLE_ENTITY => "/openapi.json lists this request's fields",
                StatusCode::PAYLOAD_TOO_LARGE => "send less, or raise limits.request_bytes_max",
                _ if error.body_text().contains("hex escape") => {
                    "a string has half of a surrogate pair, as when an emoji is cut in two"
                }
                _ => "send one valid JSON value",
            };
            ApiError::new(error.status(), error.body_text(), hint)
        })?;
        Ok(Self(value))
    }
}

//! The API as a function call, for commands that open the store themselves.

use std::sync::Arc;

use axum::{
    Router,
    body::{self, Body},
    extract::DefaultBodyLimit,
    http::{Request, Response},
};
use bytes::Bytes;
use osier::Osier;
use tower::ServiceExt;

use crate::{
    http::{
        api,
        server::{Settings, Shared},
    },
    nostr::NostrService,
};

/// Runs the API's handlers without a listener or a token.
#[derive(Debug, Clone)]
pub(crate) struct InProcess(Router);

impl InProcess {
    pub(crate) fn new(
        osier: Osier,
        nostr: Option<Arc<NostrService>>,
        request_bytes_max: usize,
    ) -> Self {
        let settings = Settings {
            nostr,
            // `call` collects the whole response, and a stream never ends.
            streams_max: 0,
            ..Settings::new(([127, 0, 0, 1], 0).into(), String::new())
        };
        let shared = Shared::new(osier, &settings);
        let router = Router::from(api::guarded(&shared))
            .fallback(api::not_found)
            .layer(DefaultBodyLimit::max(request_bytes_max));
        Self(router.with_state(shared))
    }

    pub(crate) async fn call(&self, request: Request<Vec<u8>>) -> Response<Bytes> {
        let Ok(response) = self.0.clone().oneshot(request.map(Body::from)).await;
        let (parts, body) = response.into_parts();
        let body = body::to_bytes(body, usize::MAX).await;
        Response::from_parts(parts, body.expect("the body is already in memory"))
    }
}

#[cfg(test)]
mod tests {
    use osier_api::{Phase, Topic};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn serves_an_offline_store_without_a_token() {
        let dir = tempfile::tempdir().unwrap();
        let osier = Osier::builder().data_dir(dir.path()).offline();
        let api = InProcess::new(osier.open().await.unwrap(), None, 1024);
        let request = Request::post("/v1/topics").header("content-type", "application/json");
        let response = api
            .call(request.body(r#"{"name":"a"}"#.into()).unwrap())
            .await;
        let topic: Topic = serde_json::from_slice(response.body()).unwrap();
        assert_eq!((topic.name.as_str(), topic.phase), ("a", Phase::Offline));

        // A write starts the node, so only the limit can refuse the stream.
        let write = Request::post("/v1/topics/a/entries").header("content-type", "text/plain");
        assert_eq!(
            api.call(write.body("x".into()).unwrap()).await.status(),
            201
        );
        let stream = Request::get("/v1/topics/a/events").body(Vec::new());
        assert_eq!(api.call(stream.unwrap()).await.status(), 503);
    }
}

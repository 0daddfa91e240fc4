//! The node, as the worker sees it.

use axum::{
    Router,
    body::Body,
    extract::DefaultBodyLimit,
    http::{Request, Uri, header},
};
use js_sys::Promise;
use osier::Osier;
use osier_http::{ApiError, REQUEST_BYTES_MAX, Shared};
use serde::Deserialize;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;
use tracing::level_filters::LevelFilter;
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::future_to_promise;
use web_sys::FileSystemSyncAccessHandle;

use crate::{error, file::OpfsFile, log, reply::Reply};

/// What a browser keeps in the role `replay`: twenty screens to read offline, in a few hundred kilobytes.
const REPLAY_ENTRIES: u64 = 1000;

/// Event streams of all tabs together, each of which buffers a page. Beyond it: status 503.
const STREAMS_MAX: usize = 1024;

/// How errors name the store.
const STORE_NAME: &str = "the browser's store";

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Settings {
    /// Relays to use besides those that tickets name.
    relays: Vec<String>,
    log: Option<String>,
    cache_bytes: Option<u64>,
}

#[wasm_bindgen]
#[derive(Debug)]
pub struct WebNode {
    osier: Osier,
    file: OpfsFile,
    api: Router,
    end_streams: CancellationToken,
}

#[wasm_bindgen]
impl WebNode {
    /// Opens the node whose key and store are in `file`. An empty file gets a new key.
    pub async fn open(
        file: FileSystemSyncAccessHandle,
        settings: String,
    ) -> Result<WebNode, js_sys::Error> {
        let settings: Settings = serde_json::from_str(&settings)
            .map_err(|cause| error::invalid(&format!("the settings are invalid: {cause}")))?;
        log::start(level(settings.log.as_deref())?);
        let file = OpfsFile::new(file);
        let osier = start(file.clone(), settings).await;
        let osier = osier.map_err(|cause| error::of_node(&cause, file.is_full()))?;
        let shared = Shared::new(osier.clone(), STREAMS_MAX, None);
        let end_streams = shared.shutdown.clone();
        let api = osier_http::routes()
            .layer(axum::middleware::from_fn(osier_http::finish_changes))
            .fallback(not_found)
            .layer(DefaultBodyLimit::max(REQUEST_BYTES_MAX))
            .with_state(shared);
        Ok(Self {
            osier,
            file,
            api,
            end_streams,
        })
    }

    /// Calls a route of the local API. `body` is JSON.
    #[wasm_bindgen(unchecked_return_type = "Promise<Reply>")]
    pub fn request(&self, method: &str, path: &str, body: Option<String>) -> Promise {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::CONTENT_TYPE, "application/json")
            .body(Body::from(body.unwrap_or_default()));
        let api = self.api.clone();
        future_to_promise(async move {
            let request = request.map_err(|cause| error::invalid(&cause.to_string()))?;
            let Ok(response) = api.oneshot(request).await;
            Ok(Reply::new(response).into())
        })
    }

    /// Resolves, with the cause, when the node has stopped.
    #[wasm_bindgen(unchecked_return_type = "Promise<Error>")]
    pub fn stopped(&self) -> Promise {
        let osier = self.osier.clone();
        let file = self.file.clone();
        future_to_promise(async move {
            let cause = osier.failed().await;
            Ok(error::of_node(&cause, file.is_full()).into())
        })
    }

    /// Ends all streams, notifies peers and closes the store. The file stays open.
    #[wasm_bindgen(unchecked_return_type = "Promise<void>")]
    pub fn shutdown(&self) -> Promise {
        self.end_streams.cancel();
        let osier = self.osier.clone();
        future_to_promise(async move {
            osier.shutdown().await;
            Ok(JsValue::UNDEFINED)
        })
    }
}

async fn start(file: OpfsFile, settings: Settings) -> osier::Result<Osier> {
    let mut builder = Osier::builder()
        .light_by_default()
        .replay_entries(REPLAY_ENTRIES)
        .use_ticket_relays(true)
        .relays(settings.relays);
    if let Some(bytes) = settings.cache_bytes {
        builder = builder.cache_bytes(bytes);
    }
    let osier = Box::pin(builder.open_sole(file, STORE_NAME)).await?;
    for space in osier.spaces()? {
        space.follow().await?;
    }
    Ok(osier)
}

fn level(name: Option<&str>) -> Result<LevelFilter, js_sys::Error> {
    match name {
        Some("off") => Ok(LevelFilter::OFF),
        Some("error") => Ok(LevelFilter::ERROR),
        Some("warn") | None => Ok(LevelFilter::WARN),
        Some("info") => Ok(LevelFilter::INFO),
        Some(other) => Err(error::invalid(&format!(
            "{other:?} is not a log level; use off, error, warn or info"
        ))),
    }
}

async fn not_found(uri: Uri) -> ApiError {
    let error = format!("a node in a browser has no {}", uri.path());
    ApiError::not_found(error, "it serves topics, spaces, timelines and trust")
}

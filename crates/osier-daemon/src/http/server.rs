//! The HTTP server.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use axum::{
    Router,
    body::{HttpBody, to_bytes},
    extract::{DefaultBodyLimit, Request, State},
    http::{HeaderName, HeaderValue, Method, StatusCode, header},
    middleware::{self, Next},
    response::Response,
};
use osier::Osier;
use osier_api::RelayNumbers;
use osier_http::{NostrRemovals, has_lines};
use serde_json::Value;
use tokio::{net::TcpListener, task::JoinSet, time::timeout};
use tokio_util::sync::CancellationToken;
use tower_http::cors::CorsLayer;

use crate::{
    Running,
    http::{
        api,
        auth::{self, Guard, Origins},
        limit,
        login_link::LoginLinks,
        metric::Metrics,
        openapi,
    },
    nostr::NostrService,
};

#[derive(Clone)]
pub(crate) struct Settings {
    /// Must be a loopback address.
    pub(crate) listen: SocketAddr,
    /// The bearer token.
    pub(crate) token: String,
    /// See [`limit::REQUEST_BYTES_MAX`].
    pub(crate) request_bytes_max: usize,
    /// See [`limit::STREAMS_MAX`].
    pub(crate) streams_max: usize,
    /// Additional web origins to allow, such as `http://localhost:5173`.
    pub(crate) origins: Vec<String>,
    pub(crate) relay: Option<RelayFigures>,
    /// Without it, the Nostr routes return 501.
    pub(crate) nostr: Option<Arc<NostrService>>,
    /// Without it, the routes for reloading and members return 501.
    pub(crate) running: Option<Arc<Running>>,
}

/// Reads the relay's counters. Called on each request, so it must not block.
#[derive(Clone)]
pub(crate) struct RelayFigures(Arc<dyn Fn() -> RelayNumbers + Send + Sync>);

impl RelayFigures {
    pub(crate) fn new(read: impl Fn() -> RelayNumbers + Send + Sync + 'static) -> Self {
        Self(Arc::new(read))
    }

    pub(crate) fn read(&self) -> RelayNumbers {
        self.0()
    }
}

impl std::fmt::Debug for RelayFigures {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RelayFigures(..)")
    }
}

impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Settings")
            .field("listen", &self.listen)
            .finish_non_exhaustive()
    }
}

impl Settings {
    pub(crate) fn new(listen: SocketAddr, token: String) -> Self {
        Self {
            listen,
            token,
            request_bytes_max: limit::REQUEST_BYTES_MAX,
            streams_max: limit::STREAMS_MAX,
            origins: Vec::new(),
            relay: None,
            nostr: None,
            running: None,
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ApiServerError {
    #[error("the local API listens on loopback only, not on {0}; use 127.0.0.1 or [::1]")]
    NotLoopback(SocketAddr),
    #[error("{0:?} is not an origin; write one as http://localhost:5173, without a path")]
    OriginInvalid(String),
    #[error("{0} origins are too many; {max} can be set", max = limit::ORIGINS_MAX)]
    TooManyOrigins(usize),
    #[error("cannot listen on {listen}: {cause}; stop what uses it, or choose another port")]
    Bind {
        listen: SocketAddr,
        cause: std::io::Error,
    },
}

/// The handlers' state.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) osier: Osier,
    /// What the routes of `osier_http` work with.
    pub(crate) common: osier_http::Shared,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) relay: Option<RelayFigures>,
    pub(crate) login_links: LoginLinks,
    pub(crate) description: Arc<Value>,
    pub(crate) nostr: Option<Arc<NostrService>>,
    pub(crate) running: Option<Arc<Running>>,
}

impl Shared {
    pub(crate) fn new(osier: Osier, settings: &Settings) -> Self {
        let nostr = settings.nostr.clone();
        let removals = nostr.map(|nostr| nostr as Arc<dyn NostrRemovals>);
        Self {
            common: osier_http::Shared::new(osier.clone(), settings.streams_max, removals),
            osier,
            metrics: Arc::default(),
            relay: settings.relay.clone(),
            login_links: LoginLinks::new(settings.listen, &settings.token),
            description: Arc::default(),
            nostr: settings.nostr.clone(),
            running: settings.running.clone(),
        }
    }
}

impl AsRef<Osier> for Shared {
    fn as_ref(&self) -> &Osier {
        &self.osier
    }
}

/// A running local API.
#[derive(Debug)]
pub(crate) struct ApiServer {
    address: SocketAddr,
    login_links: LoginLinks,
    shutdown: CancellationToken,
    task: JoinSet<std::io::Result<()>>,
}

impl ApiServer {
    /// Serves until [`ApiServer::shutdown`].
    pub(crate) async fn start(
        osier: Osier,
        mut settings: Settings,
    ) -> Result<Self, ApiServerError> {
        let listen = settings.listen;
        if !listen.ip().is_loopback() {
            return Err(ApiServerError::NotLoopback(listen));
        }
        let origins = Origins::parse(&settings.origins)?;
        let bind = |cause| ApiServerError::Bind { listen, cause };
        let listener = TcpListener::bind(listen).await.map_err(bind)?;
        let address = listener.local_addr().map_err(bind)?;
        settings.listen = address;
        let guard = Guard::new(&settings.token, address.port(), origins);
        let shared = Shared::new(osier, &settings);
        let shutdown = shared.common.shutdown.clone();
        let login_links = shared.login_links.clone();
        let app = router(shared, guard, &settings);
        let stop = shutdown.clone().cancelled_owned();
        let serve = axum::serve(listener, app).with_graceful_shutdown(stop);
        let mut task = JoinSet::new();
        task.spawn(serve.into_future());
        Ok(Self {
            address,
            login_links,
            shutdown,
            task,
        })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Creates a single-use dashboard link.
    pub(crate) fn link(&self) -> osier::Result<String> {
        self.login_links.link()
    }

    /// Waits until the server ends by itself, and says why. Cancel-safe.
    pub(crate) async fn failed(&mut self) -> String {
        match self.task.join_next().await {
            Some(Ok(Err(error))) => error.to_string(),
            Some(Err(error)) => error.to_string(),
            Some(Ok(Ok(()))) | None => "its listener has closed".to_owned(),
        }
    }

    /// Ends the streams, and gives other requests [`limit::SHUTDOWN_GRACE_S`] to finish.
    pub(crate) async fn shutdown(mut self) {
        self.shutdown.cancel();
        let grace = Duration::from_secs(limit::SHUTDOWN_GRACE_S);
        match timeout(grace, self.task.join_next()).await {
            Ok(Some(Ok(Err(error)))) => tracing::warn!(%error, "the local API ended with an error"),
            Ok(_) => {}
            Err(_) => tracing::warn!("requests to the local API were left unfinished"),
        }
    }
}

fn router(mut shared: Shared, guard: Guard, settings: &Settings) -> Router {
    let (guarded, mut description) = api::guarded(&shared).split_for_parts();
    let (open, without_token) = api::open().split_for_parts();
    description.merge(without_token);
    shared.description = Arc::new(openapi::describe(description));
    let guarded = guarded
        .layer(middleware::from_fn(read_small_body))
        .layer(DefaultBodyLimit::max(settings.request_bytes_max))
        .layer(middleware::from_fn_with_state(guard.clone(), auth::token));
    let open = open.layer(DefaultBodyLimit::max(limit::OPEN_REQUEST_BYTES_MAX));
    open.merge(guarded)
        .fallback(api::not_found)
        .method_not_allowed_fallback(api::wrong_method)
        .layer(cors(guard.origins()))
        .layer(middleware::from_fn_with_state(guard, auth::origin))
        .layer(middleware::from_fn_with_state(shared.clone(), count))
        .with_state(shared)
}

/// CORS for the configured origins. `auth` has already refused all others.
fn cors(origins: &Origins) -> CorsLayer {
    let origins: Vec<HeaderValue> = origins.headers().collect();
    CorsLayer::new()
        .allow_origin(origins)
        .allow_methods([Method::GET, Method::POST, Method::PUT, Method::DELETE])
        .allow_headers([
            header::AUTHORIZATION,
            header::CONTENT_TYPE,
            HeaderName::from_static("last-event-id"),
        ])
}

/// Clients send `{}` to routes that read no body. If that arrived after the response had begun, closing the
/// socket with unread bytes would reset the connection, and cut off a long response.
async fn read_small_body(request: Request, next: Next) -> Result<Response, StatusCode> {
    let length = request.body().size_hint().exact();
    let small = 1..=limit::SMALL_BODY_BYTES_MAX as u64;
    let is_small = length.is_some_and(|length| small.contains(&length));
    if !is_small || has_lines(&request) {
        return Ok(next.run(request).await);
    }
    let (head, body) = request.into_parts();
    let bytes = to_bytes(body, limit::SMALL_BODY_BYTES_MAX).await;
    let bytes = bytes.map_err(|_| StatusCode::BAD_REQUEST)?;
    Ok(next.run(Request::from_parts(head, bytes.into())).await)
}

async fn count(State(shared): State<Shared>, request: Request, next: Next) -> Response {
    let response = next.run(request).await;
    shared.metrics.count_response(response.status().as_u16());
    response
}

#[cfg(test)]
mod tests;

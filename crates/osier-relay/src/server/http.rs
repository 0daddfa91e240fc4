//! Answers one HTTP request with a WebSocket upgrade, the NIP-11 document or a short text.

use std::{convert::Infallible, net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{
        ACCEPT, CONNECTION, CONTENT_TYPE, HeaderMap, HeaderValue, SEC_WEBSOCKET_EXTENSIONS,
        SEC_WEBSOCKET_VERSION, UPGRADE,
    },
    server::conn::http1,
    service::service_fn,
    upgrade::Upgraded,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use osier::random_bytes;
use osier_nostr::{Settings, nip::nip11};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::handshake::server::create_response;
use tokio_util::task::TaskTracker;

use crate::{
    access::{management, origins, quota::ClientAddr},
    iroh::IrohRelay,
    limit,
    server::{
        Frontend,
        accept::Site,
        connection::Connection,
        connection_limiter::{ConnectionLimiter, ConnectionPermit, LimitReached},
        keepalive,
        socket::{self, Deflate, Socket},
    },
};

pub(crate) type HttpResponse = Response<Full<Bytes>>;

/// Serves one TCP connection until it is upgraded.
pub(crate) async fn serve(site: Arc<impl Site>, stream: TcpStream, from: IpAddr) {
    // Nagle's algorithm would delay small frames.
    if let Err(error) = stream.set_nodelay(true).and(keepalive::enable_tcp(&stream)) {
        tracing::debug!(%error, "cannot set socket options");
    }
    let answer = |request| {
        let site = Arc::clone(&site);
        async move { Ok::<_, Infallible>(site.answer(request, from).await) }
    };
    let patience = site.handshake_timeout();
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(patience)
        .max_buf_size(limit::REQUEST_HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service_fn(answer))
        .with_upgrades();
    // Request bodies are small, so the same timeout can cover the response.
    match tokio::time::timeout(patience, served).await {
        Ok(Ok(())) | Err(_) => {}
        Ok(Err(error)) => tracing::debug!(%error, %from, "a request failed"),
    }
}

impl Site for Frontend {
    fn handshakes(&self) -> &Arc<ConnectionLimiter> {
        &self.handshakes
    }

    fn handshake_timeout(&self) -> Duration {
        self.relay.settings().server.handshake_timeout
    }

    fn is_proxy(&self, ip: IpAddr) -> bool {
        self.relay.settings().server.proxies.contains(ip)
    }

    fn tasks(&self) -> &TaskTracker {
        &self.tasks
    }

    async fn answer(self: Arc<Self>, request: Request<Incoming>, from: IpAddr) -> HttpResponse {
        match &self.iroh {
            Some(iroh) if IrohRelay::is_request(&request) => iroh.answer(request, from),
            _ => answer(&self, request, from).await,
        }
    }
}

async fn answer(
    frontend: &Arc<Frontend>,
    request: Request<Incoming>,
    from: IpAddr,
) -> HttpResponse {
    let settings = frontend.relay.settings();
    let ip = settings.server.proxies.client(from, request.headers());
    let answer = if !origins::allows(&settings.server.origins, request.headers()) {
        let text = "this relay does not serve pages of your site; its operator can add it to relay.origins\n";
        plain(StatusCode::FORBIDDEN, text)
    } else if management::is_request(&request) {
        // Management ignores address bans, so that an admin can undo a mistake.
        with_cors(Box::pin(management::answer(frontend, request)).await)
    } else if !asks_for_websocket(request.headers()) {
        describe(frontend, &request)
    } else if frontend.relay.index.lists().bans_address(ip) {
        plain(
            StatusCode::FORBIDDEN,
            "your address is banned from this relay\n",
        )
    } else if let Some(refusal) = refuse_upgrade(frontend, &request) {
        refusal
    } else {
        return upgrade(frontend, request, ip);
    };
    closing(answer)
}

/// Turns keep-alive off: an idle connection would hold a handshake permit.
pub(crate) fn closing(mut answer: HttpResponse) -> HttpResponse {
    let close = HeaderValue::from_static("close");
    answer.headers_mut().insert(CONNECTION, close);
    answer
}

/// Other upgrade offers, such as curl's `h2c`, are ignored.
pub(crate) fn asks_for_websocket(headers: &HeaderMap) -> bool {
    let all = headers.get_all(UPGRADE).into_iter();
    let mut protocols = all
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','));
    protocols.any(|protocol| protocol.trim().eq_ignore_ascii_case("websocket"))
}

fn describe(frontend: &Frontend, request: &Request<Incoming>) -> HttpResponse {
    match *request.method() {
        Method::OPTIONS => with_cors(plain(StatusCode::NO_CONTENT, "")),
        Method::GET | Method::HEAD if asks_for_document(request) => {
            document(frontend, request.uri().path())
        }
        Method::GET | Method::HEAD => with_cors(plain(StatusCode::OK, LANDING_TEXT)),
        _ => with_cors(plain(
            StatusCode::METHOD_NOT_ALLOWED,
            "use GET, or open a WebSocket\n",
        )),
    }
}

/// Repeats the state of the NIP-11 document in the handshake, for nodes that pull events (`NOS-224`).
pub(crate) const HISTORY_HEADER: &str = "osier-history";

const LANDING_TEXT: &str = "This is a Nostr relay: connect to this URL with a Nostr client.\n\
    For its description, send the header Accept: application/nostr+json.\n";

pub(crate) fn asks_for_document(request: &Request<Incoming>) -> bool {
    let accepts = request.headers().get_all(ACCEPT).into_iter();
    accepts
        .filter_map(|accept| accept.to_str().ok())
        .any(nip11::is_asked_for)
}

fn document(frontend: &Frontend, path: &str) -> HttpResponse {
    let mut answer = Response::new(Full::from(frontend.document(is_plain(path))));
    let media = HeaderValue::from_static(nip11::MEDIA_TYPE);
    answer.headers_mut().insert(CONTENT_TYPE, media);
    with_cors(answer)
}

fn is_plain(path: &str) -> bool {
    path.trim_end_matches('/').rsplit('/').next() == Some(Settings::PLAIN)
}

fn with_cors(mut answer: HttpResponse) -> HttpResponse {
    for (name, value) in nip11::CORS {
        answer
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    answer
}

pub(crate) fn plain(status: StatusCode, text: &'static str) -> HttpResponse {
    let mut answer = Response::new(Full::from(text));
    *answer.status_mut() = status;
    let media = HeaderValue::from_static("text/plain; charset=utf-8");
    answer.headers_mut().insert(CONTENT_TYPE, media);
    answer
}

fn refuse_upgrade(frontend: &Frontend, request: &Request<Incoming>) -> Option<HttpResponse> {
    if !frontend.relay.settings().is_endpoint(request.uri().path()) {
        let text = "no relay at this path; its operator can set relay.urls or relay.any_path\n";
        return Some(plain(StatusCode::NOT_FOUND, text));
    }
    // RFC 6455, section 4.2.2.
    let version = HeaderValue::from_static("13");
    if request.headers().get(SEC_WEBSOCKET_VERSION)? == version {
        return None;
    }
    let mut answer = plain(StatusCode::UPGRADE_REQUIRED, "use WebSocket version 13\n");
    let headers = answer.headers_mut();
    headers.insert(SEC_WEBSOCKET_VERSION, version);
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
    Some(answer)
}

fn upgrade(frontend: &Arc<Frontend>, mut request: Request<Incoming>, ip: IpAddr) -> HttpResponse {
    let permit = match frontend.limiter.acquire(ClientAddr::of(ip)) {
        Ok(permit) => permit,
        Err(LimitReached::All) => {
            return plain(
                StatusCode::SERVICE_UNAVAILABLE,
                "too many connections; try later\n",
            );
        }
        Err(LimitReached::Ip) => {
            return plain(
                StatusCode::TOO_MANY_REQUESTS,
                "too many connections from your address; close some\n",
            );
        }
    };
    let is_plain = is_plain(request.uri().path());
    let upgraded = hyper::upgrade::on(&mut request);
    let head = request.map(|_| ());
    let mut switched = match create_response(&head) {
        Ok(switched) => switched,
        Err(error) => {
            tracing::debug!(%error, %ip, "invalid WebSocket handshake");
            return plain(StatusCode::BAD_REQUEST, "invalid WebSocket handshake\n");
        }
    };
    let history = HeaderValue::from_static(frontend.completion.worst_state());
    switched.headers_mut().insert(HISTORY_HEADER, history);
    let mut deflate = None;
    if let Some((agreed, accepted)) = socket::negotiate(head.headers())
        && frontend.relay.settings().server.compression
    {
        deflate = Some(agreed);
        switched
            .headers_mut()
            .insert(SEC_WEBSOCKET_EXTENSIONS, accepted);
    }
    let opened = Arc::clone(frontend);
    frontend.tasks.spawn(async move {
        match upgraded.await {
            Ok(upgraded) => open(&opened, ip, is_plain, deflate, upgraded, permit),
            Err(error) => tracing::debug!(%error, %ip, "an upgrade failed"),
        }
    });
    switched.map(|()| Full::default())
}

/// Spawns a separate task for the connection, to keep the long-lived future small.
fn open(
    frontend: &Frontend,
    ip: IpAddr,
    is_plain: bool,
    deflate: Option<Deflate>,
    upgraded: Upgraded,
    permit: ConnectionPermit,
) {
    let Ok(parts) = upgraded.downcast::<TokioIo<TcpStream>>() else {
        tracing::error!("an upgraded connection is not a TCP stream: this is a bug");
        return;
    };
    let Ok(challenge) = random_bytes::<16>() else {
        tracing::error!("could not generate random bytes for an AUTH challenge");
        return;
    };
    let challenge = data_encoding::HEXLOWER.encode(&challenge);
    let bytes_max = frontend.relay.settings().nostr.message_bytes_max;
    let socket = Socket::new(
        parts.io.into_inner(),
        parts.read_buf.to_vec(),
        bytes_max,
        deflate,
    );
    let relay = Arc::clone(&frontend.relay);
    let connection = Connection::open(relay, ip, is_plain, &challenge, socket);
    frontend.tasks.spawn(async move {
        connection.run().await;
        drop(permit);
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_websocket_upgrade_is_recognised() {
        let asks = |value: &'static str| {
            let value = HeaderValue::from_static(value);
            asks_for_websocket(&HeaderMap::from_iter([(UPGRADE, value)]))
        };
        assert!(asks("websocket") && asks("WebSocket") && asks("h2c, websocket"));
        assert!(!asks("h2c") && !asks("TLS/1.0, h2c") && !asks_for_websocket(&HeaderMap::new()));
    }
}

//! The routes of the iroh relay, and the admission of a client.

use std::{net::IpAddr, sync::Arc, time::Duration};

use http_body_util::Full;
use hyper::{
    Method, Request, StatusCode,
    body::Incoming,
    header::{
        ACCESS_CONTROL_ALLOW_ORIGIN, CACHE_CONTROL, HeaderMap, HeaderValue, SEC_WEBSOCKET_PROTOCOL,
    },
    upgrade::OnUpgrade,
};
use iroh_relay::{
    http::{ProtocolVersion, RELAY_PROBE_RELATIVE_PATH, RELAY_RELATIVE_PATH},
    protos::{handshake, streams::StreamError},
    server::{Access, OnDisconnectGuard, client::Config, streams::RelayedStream},
};
use osier::NodeId;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::handshake::server::create_response;
use tokio_util::task::TaskTracker;

use super::{IrohRelay, Refusal, Shared, link::Link};
use crate::{
    access::quota::ClientAddr,
    limit,
    server::{
        accept::Site,
        connection_limiter::{ConnectionLimiter, ConnectionPermit, LimitReached},
        http::{HttpResponse, asks_for_document, asks_for_websocket, closing, plain},
    },
};

const LANDING_TEXT: &str = "This is an iroh relay. Nodes connect to it at /relay.\n";

/// From version 3, a client also signs the URL that it has dialled. That protects only a relay that
/// refuses the older versions, and released nodes speak no newer one than this.
const VERSION_MAX: ProtocolVersion = ProtocolVersion::V2;

/// Whom a port serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Entrance {
    /// Only the serving node, without limits.
    Own,
    Public,
}

/// A port that serves nothing but the iroh relay.
#[derive(Debug)]
pub(super) struct Port {
    shared: Arc<Shared>,
    entrance: Entrance,
    handshakes: Arc<ConnectionLimiter>,
}

/// A client between the upgrade and its admission.
struct Applicant {
    entrance: Entrance,
    ip: IpAddr,
    version: ProtocolVersion,
    upgraded: OnUpgrade,
    permit: Option<ConnectionPermit>,
}

impl Port {
    pub(super) fn new(shared: Arc<Shared>, entrance: Entrance) -> Arc<Self> {
        Arc::new(Self {
            shared,
            entrance,
            handshakes: ConnectionLimiter::new(limit::HANDSHAKES_MAX, limit::HANDSHAKES_PER_IP_MAX),
        })
    }
}

impl Site for Port {
    fn handshakes(&self) -> &Arc<ConnectionLimiter> {
        &self.handshakes
    }

    fn handshake_timeout(&self) -> Duration {
        self.shared.settings.borrow().handshake_timeout
    }

    fn is_proxy(&self, ip: IpAddr) -> bool {
        self.shared.settings.borrow().proxies.contains(ip)
    }

    fn tasks(&self) -> &TaskTracker {
        &self.shared.tasks
    }

    #[expect(clippy::unused_async_trait_impl, reason = "the Nostr port waits here")]
    async fn answer(self: Arc<Self>, request: Request<Incoming>, from: IpAddr) -> HttpResponse {
        if IrohRelay::is_request(&request) {
            return answer(&self.shared, self.entrance, request, from);
        }
        let is_landing = request.uri().path() == "/" && !asks_for_websocket(request.headers());
        let status = if is_landing {
            StatusCode::OK
        } else {
            StatusCode::NOT_FOUND
        };
        closing(plain(status, LANDING_TEXT))
    }
}

impl IrohRelay {
    /// Whether a request comes from an iroh client. The path alone does not decide, so that Nostr
    /// clients can use these two paths as well.
    pub(crate) fn is_request(request: &Request<Incoming>) -> bool {
        if request.method() != Method::GET {
            return false;
        }
        let is_websocket = asks_for_websocket(request.headers());
        match route(request) {
            Some(RELAY_RELATIVE_PATH) => {
                is_websocket && protocol_version(request.headers()).is_some()
            }
            Some(RELAY_PROBE_RELATIVE_PATH) => !is_websocket && !asks_for_document(request),
            _ => false,
        }
    }

    /// Answers a request for which [`Self::is_request`] holds.
    pub(crate) fn answer(&self, request: Request<Incoming>, from: IpAddr) -> HttpResponse {
        answer(&self.shared, Entrance::Public, request, from)
    }
}

fn answer(
    shared: &Arc<Shared>,
    entrance: Entrance,
    mut request: Request<Incoming>,
    from: IpAddr,
) -> HttpResponse {
    if route(&request) == Some(RELAY_PROBE_RELATIVE_PATH) {
        return closing(pong());
    }
    let upgraded = hyper::upgrade::on(&mut request);
    let head = request.map(|_| ());
    let version = protocol_version(head.headers());
    let (Some(version), Ok(mut switched)) = (version, create_response(&head)) else {
        let text = "invalid WebSocket handshake\n";
        return closing(plain(StatusCode::BAD_REQUEST, text));
    };
    let ip = {
        let settings = shared.settings.borrow();
        settings.proxies.client(from, head.headers())
    };
    let mut permit = None;
    if entrance == Entrance::Public {
        match shared.limiter.acquire(ClientAddr::of(ip)) {
            Ok(acquired) => permit = Some(acquired),
            Err(reached) => return closing(refuse(shared, reached, ip)),
        }
    }
    let applicant = Applicant {
        entrance,
        ip,
        version,
        upgraded,
        permit,
    };
    shared.tasks.spawn(admit(Arc::clone(shared), applicant));
    switched
        .headers_mut()
        .insert(SEC_WEBSOCKET_PROTOCOL, version.to_header_value());
    switched.map(|()| Full::default())
}

/// The path as iroh names it: relative to the relay's URL.
fn route(request: &Request<Incoming>) -> Option<&str> {
    request.uri().path().strip_prefix('/')
}

/// A node chooses its home relay by the time that this answer takes, and a page of any origin must
/// be able to read it.
fn pong() -> HttpResponse {
    let mut answer = plain(StatusCode::OK, "");
    let headers = answer.headers_mut();
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    answer
}

/// The newest version that both sides speak.
fn protocol_version(headers: &HeaderMap) -> Option<ProtocolVersion> {
    let lines = headers.get_all(SEC_WEBSOCKET_PROTOCOL).into_iter();
    lines
        .filter_map(|line| line.to_str().ok())
        .flat_map(|line| line.split(','))
        .filter_map(|name| ProtocolVersion::match_from_str(name.trim()))
        .filter(|version| *version <= VERSION_MAX)
        .max()
}

fn refuse(shared: &Shared, reached: LimitReached, ip: IpAddr) -> HttpResponse {
    let (status, refusal) = match reached {
        LimitReached::All => (StatusCode::SERVICE_UNAVAILABLE, Refusal::Connections),
        LimitReached::Ip => (StatusCode::TOO_MANY_REQUESTS, Refusal::ConnectionsPerIp),
    };
    shared.count_refusal(refusal, &ip);
    plain(status, refusal.text())
}

async fn admit(shared: Arc<Shared>, applicant: Applicant) {
    let ip = applicant.ip;
    let patience = shared.settings.borrow().handshake_timeout;
    let registered = timeout(patience, register(&shared, applicant));
    match shared.stop.run_until_cancelled(registered).await {
        None | Some(Ok(Ok(()))) => {}
        Some(Ok(Err(error))) => tracing::debug!(%error, %ip, "an iroh client was not admitted"),
        Some(Err(_)) => tracing::debug!(%ip, "an iroh client did not prove its id in time"),
    }
}

/// Has the client prove its node id, and hands the connection to iroh-relay if it may stay.
async fn register(shared: &Arc<Shared>, applicant: Applicant) -> Result<(), StreamError> {
    let upgraded = applicant.upgraded.await.map_err(StreamError::from_std)?;
    let mut link = Link::new(Arc::clone(shared), upgraded, applicant.permit).await;
    // TLS ends at the proxy, so the client can only prove its id by signing a challenge.
    #[expect(
        deprecated,
        reason = "its successor serves only versions beyond `VERSION_MAX`"
    )]
    let proof = handshake::serverside(&mut link, None).await;
    let proof = proof.map_err(StreamError::from_std)?;
    let node = NodeId::from_bytes(*proof.client_key.as_bytes());
    let access = decide(shared, applicant.entrance, node).await;
    let key = proof.authorize_if(access, &mut link).await;
    let key = key.map_err(StreamError::from_std)?;
    if applicant.entrance == Entrance::Public {
        link.restrict(node);
    }
    let stream = RelayedStream::new(link, shared.keys.clone());
    let mut config = Config::new(OnDisconnectGuard::empty(key), stream, applicant.version);
    config.write_timeout = limit::IROH_WRITE_TIMEOUT;
    if applicant.entrance == Entrance::Own {
        config.channel_capacity = limit::IROH_OWN_PACKETS_WAITING_MAX;
    }
    shared.clients.register(config, Arc::clone(&shared.metrics));
    if applicant.entrance == Entrance::Own {
        shared.own_connected.cancel();
    }
    Ok(())
}

async fn decide(shared: &Shared, entrance: Entrance, node: NodeId) -> Access {
    let mut own_id = shared.own_id.subscribe();
    let own_id = own_id.wait_for(Option::is_some).await;
    let is_own = own_id.is_ok_and(|id| *id == Some(node));
    let reason = match entrance {
        Entrance::Own if is_own => return Access::Allow,
        Entrance::Own => "this port is only for the node that serves the relay",
        // The newest connection of a node gets its packets, and this one would be throttled.
        Entrance::Public if is_own => "this node serves the relay, and is connected already",
        Entrance::Public if shared.settings.borrow().access.admits(node) => return Access::Allow,
        Entrance::Public => {
            shared.count_refusal(Refusal::NotListed, &node);
            Refusal::NotListed.text()
        }
    };
    Access::Deny {
        reason: Some(reason.to_owned()),
    }
}

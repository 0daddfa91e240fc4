//! Access control: the bearer token, and `Host` and `Origin` checks against other web sites.

use std::sync::Arc;

use axum::{
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, StatusCode, Uri, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use osier_http::ApiError;
use subtle::ConstantTimeEq;

use crate::http::{limit, server::ApiServerError};

#[derive(Clone)]
pub(crate) struct Guard {
    token: Arc<str>,
    port: u16,
    origins: Origins,
}

/// Web origins allowed in addition to the node's own.
#[derive(Debug, Clone, Default)]
pub(crate) struct Origins(Arc<[HeaderValue]>);

impl Origins {
    /// Accepts only the exact form that browsers send, since origins are compared as bytes.
    pub(crate) fn parse(texts: &[String]) -> Result<Self, ApiServerError> {
        if texts.len() > limit::ORIGINS_MAX {
            return Err(ApiServerError::TooManyOrigins(texts.len()));
        }
        let origin = |text: &String| {
            let invalid = || ApiServerError::OriginInvalid(text.clone());
            let uri: Uri = text.parse().map_err(|_| invalid())?;
            let scheme = uri.scheme_str();
            let authority = uri.authority();
            let (Some("http" | "https"), Some(authority)) = (scheme, authority) else {
                return Err(invalid());
            };
            // An origin is a scheme and an authority, without even a trailing slash.
            if format!("{}://{authority}", scheme.unwrap_or_default()) != *text {
                return Err(invalid());
            }
            HeaderValue::from_str(text).map_err(|_| invalid())
        };
        Ok(Self(texts.iter().map(origin).collect::<Result<_, _>>()?))
    }

    pub(crate) fn headers(&self) -> impl Iterator<Item = HeaderValue> + '_ {
        self.0.iter().cloned()
    }
}

impl std::fmt::Debug for Guard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Guard(port {})", self.port)
    }
}

impl Guard {
    pub(crate) fn new(token: &str, port: u16, origins: Origins) -> Self {
        Self {
            token: token.into(),
            port,
            origins,
        }
    }

    pub(crate) fn origins(&self) -> &Origins {
        &self.origins
    }

    fn check_origin(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        let host = text(headers, &header::HOST).unwrap_or_default();
        if !is_loopback_host(host) {
            let error = format!("this API does not answer for the host {host:?}");
            let hint = format!("ask for http://127.0.0.1:{}", self.port);
            return Err(ApiError::new(StatusCode::FORBIDDEN, error, hint));
        }
        let Some(origin) = headers.get(header::ORIGIN) else {
            return Ok(());
        };
        let own = origin
            .to_str()
            .ok()
            .and_then(|origin| origin.strip_prefix("http://"))
            .is_some_and(|page| is_loopback_host(page) && port_of(page) == port_of(host));
        if own || self.origins.0.contains(origin) {
            return Ok(());
        }
        let error = "requests from pages of another site are refused";
        let hint = "call the API from a program, or name the page's origin in api_origins";
        Err(ApiError::new(StatusCode::FORBIDDEN, error, hint))
    }

    fn check_token(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        let credentials =
            text(headers, &header::AUTHORIZATION).and_then(|value| value.split_once(' '));
        let bearer = credentials.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let given = bearer.map(|(_, token)| token);
        let hint = "send the header `Authorization: Bearer TOKEN` with the content of the file \
                    api.token in the node's data directory";
        let Some(given) = given else {
            let error = "the request carries no token";
            return Err(ApiError::new(StatusCode::UNAUTHORIZED, error, hint));
        };
        let same: bool = given.as_bytes().ct_eq(self.token.as_bytes()).into();
        if same {
            return Ok(());
        }
        let error = "the token is not this node's; it changes at every start";
        Err(ApiError::new(StatusCode::UNAUTHORIZED, error, hint))
    }
}

/// Other names are refused, which prevents DNS rebinding. The port may be that of an SSH tunnel.
fn is_loopback_host(host: &str) -> bool {
    let (name, _) = host.rsplit_once(':').unwrap_or_default();
    name == "localhost"
        || host
            .parse::<std::net::SocketAddr>()
            .is_ok_and(|address| address.ip().is_loopback())
}

fn port_of(host: &str) -> &str {
    host.rsplit_once(':').unwrap_or_default().1
}

fn text<'a>(headers: &'a HeaderMap, name: &header::HeaderName) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

/// Middleware for every route.
pub(crate) async fn origin(State(guard): State<Guard>, request: Request, next: Next) -> Response {
    match guard.check_origin(request.headers()) {
        Ok(()) => next.run(request).await,
        Err(error) => error.into_response(),
    }
}

/// Middleware for the routes of `api::guarded`.
pub(crate) async fn token(State(guard): State<Guard>, request: Request, next: Next) -> Response {
    match guard.check_token(request.headers()) {
        Ok(()) => next.run(request).await,
        Err(error) => error.into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&str, &str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            let name: header::HeaderName = name.parse().unwrap();
            headers.insert(name, value.parse().unwrap());
        }
        headers
    }

    #[test]
    fn hosts_and_origins() {
        let guard = Guard::new("secret", 7780, Origins::default());
        let ok = |pairs: &[(&str, &str)]| guard.check_origin(&headers(pairs)).is_ok();
        assert!(ok(&[("host", "127.0.0.1:7780")]));
        assert!(ok(&[
            ("host", "localhost:7780"),
            ("origin", "http://127.0.0.1:7780")
        ]));
        assert!(ok(&[("host", "[::1]:7780")]));
        assert!(!ok(&[]));
        assert!(ok(&[
            ("host", "127.0.0.2:7781"),
            ("origin", "http://127.0.0.2:7781")
        ]));
        assert!(!ok(&[("host", "evil.example:7780")]));
        assert!(!ok(&[
            ("host", "localhost:7780"),
            ("origin", "https://evil.example")
        ]));
        assert!(!ok(&[("host", "localhost:7780"), ("origin", "null")]));
        assert!(!ok(&[
            ("host", "localhost:7780"),
            ("origin", "http://localhost:80")
        ]));
    }

    #[test]
    fn configured_origins_are_allowed() {
        let named = ["http://localhost:5173".to_owned()];
        let guard = Guard::new("secret", 7780, Origins::parse(&named).unwrap());
        let ok = |origin: &str| {
            let headers = headers(&[("host", "localhost:7780"), ("origin", origin)]);
            guard.check_origin(&headers).is_ok()
        };
        assert!(ok("http://localhost:5173"));
        assert!(!ok("http://localhost:5174"));
        assert!(!ok("https://localhost:5173"));
        for wrong in [
            "localhost:5173",
            "http://a/",
            "http://a/b",
            "*",
            "null",
            "file:///a",
        ] {
            assert!(Origins::parse(&[wrong.to_owned()]).is_err(), "{wrong}");
        }
    }

    #[test]
    fn tokens() {
        let guard = Guard::new("secret", 1, Origins::default());
        let ok = |value: &str| {
            guard
                .check_token(&headers(&[("authorization", value)]))
                .is_ok()
        };
        assert!(ok("Bearer secret") && ok("bearer secret"));
        for wrong in [
            "Bearer secre",
            "Bearer secrets",
            "secret",
            "Basic secret",
            "Bearer ",
        ] {
            assert!(!ok(wrong), "{wrong}");
        }
        assert!(guard.check_token(&HeaderMap::new()).is_err());
        assert!(!format!("{guard:?}").contains("secret"));
    }
}

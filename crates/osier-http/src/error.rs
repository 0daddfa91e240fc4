//! Error responses: a status, what failed, and what to do.

use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use osier::ErrorKind;
use osier_api::ErrorBody;

use crate::code;

const QUOTA_FULL: &str =
    "the browser's storage quota for this site is used up, so nothing was written";
const QUOTA_HINT: &str = "free some disk space, or delete other data of this site, and try again";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiError {
    status: StatusCode,
    error: String,
    hint: String,
    code: &'static str,
    route: Option<&'static str>,
}

pub type ApiResult<T> = Result<T, ApiError>;

impl ApiError {
    pub fn new(status: StatusCode, error: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            status,
            error: error.into(),
            hint: hint.into(),
            code: code::of_status(status),
            route: None,
        }
    }

    pub(crate) fn with_code(self, code: &'static str) -> Self {
        Self { code, ..self }
    }

    pub(crate) fn with_hint(self, hint: &str) -> Self {
        let hint = hint.to_owned();
        Self { hint, ..self }
    }

    /// Names the route that takes the request.
    pub(crate) fn with_route(self, route: &'static str) -> Self {
        let route = Some(route);
        Self { route, ..self }
    }

    pub fn bad(error: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error, hint)
    }

    pub fn not_found(error: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, error, hint)
    }
}

/// Maps a parse error to status 400.
pub fn invalid<E: ToString>(hint: &'static str) -> impl Fn(E) -> ApiError {
    move |error| ApiError::bad(error.to_string(), hint)
}

impl From<osier::Error> for ApiError {
    fn from(error: osier::Error) -> Self {
        // The store's own words are about a disk, which a web page's user knows nothing of.
        if cfg!(target_family = "wasm") && error.kind() == ErrorKind::DiskFull {
            return Self {
                code: ErrorBody::QUOTA,
                ..Self::new(StatusCode::INSUFFICIENT_STORAGE, QUOTA_FULL, QUOTA_HINT)
            };
        }
        let status = match error.fault() {
            _ if matches!(error, osier::Error::KeyReused) => StatusCode::CONFLICT,
            osier::Fault::Caller => StatusCode::BAD_REQUEST,
            osier::Fault::Unknown => StatusCode::NOT_FOUND,
            osier::Fault::Busy => StatusCode::SERVICE_UNAVAILABLE,
            osier::Fault::Local => StatusCode::INTERNAL_SERVER_ERROR,
        };
        let code = code::of_error(&error);
        Self {
            code,
            ..Self::new(status, error.to_string(), crate::advice::for_error(&error))
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let body = ErrorBody {
            error: self.error,
            hint: self.hint,
            code: Some(self.code.to_owned()),
            route: self.route.map(str::to_owned),
        };
        (self.status, Json(body)).into_response()
    }
}

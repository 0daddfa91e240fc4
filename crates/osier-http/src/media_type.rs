//! What a request says about its body.

use axum::{extract::Request, http::header};

/// Whether each line of the body counts on its own, so that a route acts on it before the rest arrives.
#[must_use]
pub fn has_lines(request: &Request) -> bool {
    matches!(
        content_type(request).as_str(),
        "application/x-ndjson" | "text/plain"
    )
}

/// The media type without its parameters, in lower case.
pub(crate) fn content_type(request: &Request) -> String {
    let value = request.headers().get(header::CONTENT_TYPE);
    let text = value
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    text.split(';')
        .next()
        .unwrap_or_default()
        .trim()
        .to_lowercase()
}

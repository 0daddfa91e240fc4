//! `/` and `/page/...`: the dashboard's static files. They hold no secrets and need no token.

use axum::{
    extract::Path,
    http::{HeaderName, header},
    response::{IntoResponse, Response},
};
use osier_http::{ApiError, ApiResult};

const INDEX: &str = include_str!("../../../dashboard/index.html");

macro_rules! embed {
    ($($name:literal)*) => { &[$(($name, include_str!(concat!("../../../dashboard/", $name)))),*] };
}

/// Names and contents.
const FILES: &[(&str, &str)] = embed! {
    "access.js" "app.js" "chart.js" "confirm.js" "content.js" "dom.js" "form.js" "format.js"
    "graph.js" "grouping.js" "icon.svg" "invite.js" "members.js" "messages.js" "moderation.js"
    "node.js" "recovery.js" "roster.js" "sidebar.js" "space.js" "space-invites.js" "status.js" "traces.js"
    "windows.js" "style.css"
};

/// Forbids foreign content, inline code, framing and HTML sinks. The QR code is a `data:` image.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
                      img-src 'self' data:; connect-src 'self'; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'; \
                      require-trusted-types-for 'script'";

/// The dashboard.
#[utoipa::path(get, path = "/", tag = "dashboard", security(()),
    responses((status = 200, body = String, content_type = "text/html")))]
pub(crate) async fn dashboard() -> Response {
    served("text/html", INDEX)
}

/// A file of the dashboard.
#[utoipa::path(get, path = "/page/{file}", tag = "dashboard", security(()),
    params(("file" = String, Path, description = "Its name")),
    responses((status = 200, content((String = "text/css"), (String = "text/javascript"),
        (String = "image/svg+xml")))))]
pub(crate) async fn file(Path(name): Path<String>) -> ApiResult<Response> {
    let found = FILES.iter().find(|(known, ..)| *known == name);
    let absent = || ApiError::not_found(format!("there is no /page/{name}"), "the page is at /");
    let (_, content) = found.ok_or_else(absent)?;
    let kind = match name.rsplit('.').next() {
        Some("css") => "text/css",
        Some("svg") => "image/svg+xml",
        _ => "text/javascript",
    };
    Ok(served(kind, content))
}

fn served(kind: &str, content: &'static str) -> Response {
    let headers: [(HeaderName, String); 6] = [
        (header::CONTENT_TYPE, format!("{kind}; charset=utf-8")),
        (header::CONTENT_SECURITY_POLICY, POLICY.to_owned()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff".to_owned()),
        (header::REFERRER_POLICY, "no-referrer".to_owned()),
        (
            HeaderName::from_static("cross-origin-resource-policy"),
            "same-origin".to_owned(),
        ),
        // An upgraded node must not be driven by a cached page.
        (header::CACHE_CONTROL, "no-cache".to_owned()),
    ];
    (headers, content).into_response()
}

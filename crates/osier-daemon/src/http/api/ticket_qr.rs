//! `/v1/topics/{t}/ticket.svg`: a ticket as a QR code.

use axum::{http::header, response::IntoResponse};
use osier_http::{ApiError, ApiResult, TopicParam};
use qrcode::{EcLevel, QrCode, render::svg};

/// A topic's ticket as a QR code. Anyone who scans it can read the topic.
#[utoipa::path(get, path = "/v1/topics/{t}/ticket.svg", tag = "topics",
    responses((status = 200, description = "The QR code", body = String,
        content_type = "image/svg+xml")))]
pub(crate) async fn ticket_qr(TopicParam(topic): TopicParam) -> ApiResult<impl IntoResponse> {
    let headers = [
        (header::CONTENT_TYPE, "image/svg+xml"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, render(&topic.ticket()?.to_string())?))
}

fn render(ticket: &str) -> ApiResult<String> {
    // A code on a screen takes no damage, and less error correction gives larger modules.
    let code = QrCode::with_error_correction_level(ticket, EcLevel::L).map_err(|error| {
        let error = format!("the ticket does not fit in a QR code: {error}");
        ApiError::bad(error, "share it as text")
    })?;
    Ok(code.render::<svg::Color<'_>>().build())
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_oversized_ticket_is_an_error() {
        assert!(super::render(&"a".repeat(4000)).is_err());
    }
}

//! Finishes a change whose client has gone away. The server would drop its handler halfway through.

use axum::{
    extract::Request,
    http::StatusCode,
    middleware::Next,
    response::{IntoResponse, Response},
};

use crate::error::ApiError;

pub async fn finish_changes(request: Request, next: Next) -> Response {
    if request.method().is_safe() {
        return next.run(request).await;
    }
    osier_task::spawn(next.run(request))
        .await
        .unwrap_or_else(|_| {
            let hint = "read the node's state to see what was done";
            let error = ApiError::new(
                StatusCode::INTERNAL_SERVER_ERROR,
                "the call was interrupted",
                hint,
            );
            error.with_code("unknown_outcome").into_response()
        })
}

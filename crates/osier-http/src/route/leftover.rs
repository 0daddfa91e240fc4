//! `/v1/leftovers`: what leaving has not deleted.

use axum::{
    Json,
    extract::{Path, State},
};
use osier_api::Leftovers;

use crate::{
    error::{ApiError, ApiResult},
    shared::Shared,
};

/// Lists what this node has kept of the topics and spaces that it has left.
#[utoipa::path(get, path = "/v1/leftovers", tag = "topics",
    responses((status = 200, body = Leftovers)))]
pub(crate) async fn list(State(shared): State<Shared>) -> ApiResult<Json<Leftovers>> {
    Ok(Json(Leftovers::read(&shared.osier)?))
}

/// Deletes one of them for good, and lists the rest. It takes the whole id.
#[utoipa::path(delete, path = "/v1/leftovers/{t}", tag = "topics",
    responses((status = 200, body = Leftovers)))]
pub(crate) async fn discard(
    State(shared): State<Shared>,
    Path(named): Path<String>,
) -> ApiResult<Json<Leftovers>> {
    let mut ids = shared
        .osier
        .leftovers()?
        .into_iter()
        .map(|leftover| leftover.id);
    let unknown = || {
        ApiError::not_found(
            "this node has no leftover with that id",
            "use a whole id from the list of leftovers",
        )
    };
    let id = ids.find(|id| id.to_string() == named).ok_or_else(unknown)?;
    shared.osier.discard_leftover(id).await?;
    list(State(shared)).await
}

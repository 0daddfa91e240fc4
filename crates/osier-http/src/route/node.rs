//! `/v1/node`.

use axum::{Json, extract::State};
use osier_api::{Node, hex};

use crate::shared::Shared;

/// The node behind this API.
#[utoipa::path(get, path = "/v1/node", tag = "node", responses((status = 200, body = Node)))]
pub(crate) async fn show(State(shared): State<Shared>) -> Json<Node> {
    Json(Node {
        node: hex(shared.osier.id()),
        addresses: shared.osier.addresses(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        pid: process_id(),
        data_dir: shared.osier.home().dir().display().to_string(),
        problems: shared
            .osier
            .problems()
            .into_iter()
            .map(Into::into)
            .collect(),
    })
}

/// A browser has no processes.
fn process_id() -> u32 {
    if cfg!(target_family = "wasm") {
        return 0;
    }
    std::process::id()
}

//! `osier reload`: has the running node read its settings again.

use osier_api::Reloaded;
use serde_json::json;

use super::Context;
use crate::failure::Result;

pub(crate) fn run(context: &Context) -> Result {
    let reloaded: Reloaded = context.connect_running()?.post("/v1/reload", &json!({}))?;
    context.out.print(&reloaded, &reloaded)
}

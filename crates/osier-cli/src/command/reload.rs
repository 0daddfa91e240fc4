//! `osier reload`: has the running node read its settings again.

use osier_api::Reloaded;
use serde_json::json;

use super::Context;
use crate::failure::Result;

pub(crate) fn run(context: &Context) -> Result {
    let reloaded = context.connect_running()?.post("/v1/reload", &json!({}))?;
    context.out.print(&reloaded, describe(&reloaded))
}

pub(super) fn describe(reloaded: &Reloaded) -> String {
    let mut lines = Vec::new();
    for it in &reloaded.applied {
        lines.push(format!("{}: {} -> {}", it.key, it.old, it.new));
    }
    for key in &reloaded.needs_restart {
        lines.push(format!("{key}: not applied, needs a restart"));
    }
    if lines.is_empty() {
        return "no setting has changed".to_owned();
    }
    lines.join("\n")
}

//! `osier check`: verify the whole store.

use serde_json::{Value, json};

use super::Context;
use crate::{
    connection::{Missing, NodeConnection},
    exit::Exit,
    failure::{Failure, Result},
    progress,
};

pub(crate) fn run(context: &Context) -> Result {
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let bar = progress::spinner(context.out, "check");
    let report = connection.api.post_slow("/v1/check", &json!({}));
    bar.finish_and_clear();
    let report = report?;
    let faults = report["faults"].as_array().cloned().unwrap_or_default();
    context.out.print(&report, &text(&report, &faults))?;
    if faults.is_empty() {
        return Ok(());
    }
    let what = format!("the store has {} faults", faults.len());
    let next = "Restore a backup, or go on without one as docs/operating.md tells";
    Err(Failure::new(Exit::Store, what).hint(next))
}

fn text(report: &Value, faults: &[Value]) -> String {
    let (entries, topics) = (&report["entries"], &report["topics"]);
    let checked = format!("checked {entries} entries in {topics} topics");
    if faults.is_empty() {
        return format!("{checked}: every signature holds, every table agrees");
    }
    let faults = faults
        .iter()
        .map(|fault| format!("fault: {}", fault.as_str().unwrap_or("-")));
    let lines: Vec<String> = std::iter::once(checked).chain(faults).collect();
    lines.join("\n")
}

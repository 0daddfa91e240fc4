//! `osier doctor`: checks this machine for common problems.

mod disk;
mod network;
mod system;

use serde::Serialize;
use serde_json::json;

use super::Context;
use crate::{
    failure::{Failure, Result},
    output::Tone,
    table,
};

pub(crate) fn run(context: &Context) -> Result {
    let dir = &context.config.data_dir;
    let mut findings = vec![
        Check("version").ok(concat!("osier ", env!("CARGO_PKG_VERSION"))),
        system::clock(),
        system::file_limit(),
        disk::directory(dir),
        disk::space(dir),
        disk::secrets(dir),
    ];
    findings.extend(network::node(context));
    findings.push(network::reachability(&context.config));
    findings.extend(network::iroh_relay(context));
    let text = render(context, &findings);
    context.out.print(&json!({ "findings": findings }), text)?;
    let failed = findings
        .iter()
        .filter(|finding| finding.verdict == CheckStatus::Bad);
    match failed.count() {
        0 => Ok(()),
        count => Err(Failure::other(format!("{count} of the checks failed")).hint("See above")),
    }
}

pub(super) fn warn_of_low_disk(context: &Context) {
    let disk = disk::space(&context.config.data_dir);
    if disk.verdict != CheckStatus::Ok {
        let warning = format!("the disk has only {}; {}", disk.seen, disk.hint);
        context.out.note(warning);
    }
}

fn render(context: &Context, findings: &[CheckResult]) -> String {
    let rows = findings.iter().map(|finding| {
        let tone = match finding.verdict {
            CheckStatus::Ok => Tone::Plain,
            CheckStatus::Warn => Tone::Warn,
            CheckStatus::Bad => Tone::Bad,
        };
        (
            tone,
            [
                finding.what.into(),
                finding.verdict.to_string(),
                finding.seen.clone(),
            ],
        )
    });
    let mut paragraphs = vec![table::render(
        context.out,
        ["check", "verdict", "seen"],
        rows,
    )];
    for finding in findings.iter().filter(|finding| !finding.hint.is_empty()) {
        paragraphs.push(format!("{}: {}", finding.what, finding.hint));
    }
    paragraphs.join("\n\n")
}

#[derive(Serialize)]
struct CheckResult {
    what: &'static str,
    verdict: CheckStatus,
    seen: String,
    /// Empty if the check passed.
    hint: String,
}

#[derive(Debug, PartialEq, Eq, Serialize, strum::Display)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
enum CheckStatus {
    Ok,
    Warn,
    Bad,
}

/// A named check that has no result yet.
struct Check(&'static str);

impl Check {
    fn ok(self, seen: impl Into<String>) -> CheckResult {
        self.report(CheckStatus::Ok, seen, "")
    }

    fn report(self, verdict: CheckStatus, seen: impl Into<String>, hint: &str) -> CheckResult {
        CheckResult {
            what: self.0,
            verdict,
            seen: seen.into(),
            hint: hint.into(),
        }
    }
}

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
    let text = render(context, &findings);
    context.out.print(&json!({ "findings": findings }), text)?;
    let failed = findings.iter().filter(|it| it.verdict == Verdict::Bad);
    match failed.count() {
        0 => Ok(()),
        count => Err(Failure::other(format!("{count} of the checks failed")).hint("See above")),
    }
}

pub(super) fn warn_of_low_disk(context: &Context) {
    let disk = disk::space(&context.config.data_dir);
    if disk.verdict != Verdict::Ok {
        let warning = format!("the disk has only {}; {}", disk.seen, disk.hint);
        context.out.note(warning);
    }
}

fn render(context: &Context, findings: &[Finding]) -> String {
    let rows = findings.iter().map(|it| {
        let tone = match it.verdict {
            Verdict::Ok => Tone::Plain,
            Verdict::Warn => Tone::Warn,
            Verdict::Bad => Tone::Bad,
        };
        (
            tone,
            [it.what.into(), it.verdict.to_string(), it.seen.clone()],
        )
    });
    let mut paragraphs = vec![table::render(
        context.out,
        ["check", "verdict", "seen"],
        rows,
    )];
    for finding in findings.iter().filter(|it| !it.hint.is_empty()) {
        paragraphs.push(format!("{}: {}", finding.what, finding.hint));
    }
    paragraphs.join("\n\n")
}

#[derive(Serialize)]
struct Finding {
    what: &'static str,
    verdict: Verdict,
    seen: String,
    /// Empty if the check passed.
    hint: String,
}

#[derive(Debug, PartialEq, Eq, Serialize, strum::Display)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
enum Verdict {
    Ok,
    Warn,
    Bad,
}

/// A named check that has no result yet.
struct Check(&'static str);

impl Check {
    fn ok(self, seen: impl Into<String>) -> Finding {
        self.report(Verdict::Ok, seen, "")
    }

    fn report(self, verdict: Verdict, seen: impl Into<String>, hint: &str) -> Finding {
        Finding {
            what: self.0,
            verdict,
            seen: seen.into(),
            hint: hint.into(),
        }
    }
}

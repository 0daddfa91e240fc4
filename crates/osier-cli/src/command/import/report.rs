//! Counts what an import stored and left out, and tells the user.

use std::fmt::Display;

use indicatif::ProgressBar;
use serde_json::json;

use super::record::is_framing;
use crate::{
    args::ImportArgs,
    failure::{Failure, Result},
    output::Output,
};

/// Characters quoted from a line that was left out.
const SAMPLE_CHARS: usize = 60;

pub(super) struct Report {
    out: Output,
    bar: ProgressBar,
    imports_events: bool,
    imports_text: bool,
    /// New events.
    pub(super) stored: u64,
    /// Events that the topic already had.
    pub(super) held: u64,
    pub(super) refused: u64,
    /// Text that this run appended.
    pub(super) entries: u64,
    /// Text that an interrupted run appended.
    pub(super) lines_before: u64,
    left_out: u64,
    first_left_out: Option<String>,
    has_warned: bool,
}

impl Report {
    pub(super) fn new(out: Output, bar: ProgressBar, args: &ImportArgs) -> Self {
        Self {
            out,
            bar,
            imports_events: !args.plain,
            imports_text: args.plain || args.keep_text,
            stored: 0,
            held: 0,
            refused: 0,
            entries: 0,
            lines_before: 0,
            left_out: 0,
            first_left_out: None,
            has_warned: false,
        }
    }

    pub(super) fn note(&self, note: impl Display) {
        self.bar.suspend(|| self.out.note(note));
    }

    /// The node repeats a warning for each batch.
    pub(super) fn warn_once(&mut self, warning: &str) {
        if !self.has_warned {
            self.has_warned = true;
            self.note(warning);
        }
    }

    pub(super) fn refuse(&mut self, line: u64, why: &str) {
        self.refused += 1;
        self.note(format_args!("line {line} is refused: {why}"));
    }

    /// Counts text that the user did not ask to import.
    pub(super) fn leave_out(&mut self, line: u64, text: &[u8]) {
        if is_framing(text) {
            return;
        }
        self.left_out += 1;
        self.first_left_out.get_or_insert_with(|| {
            let sample: String = String::from_utf8_lossy(text)
                .chars()
                .take(SAMPLE_CHARS)
                .collect();
            format!("line {line}, {sample:?}")
        });
    }

    /// Prints the totals. Fails if `read` did, or if the input had content and none was accepted.
    pub(super) fn finish(mut self, read: Result) -> Result {
        self.bar.finish_and_clear();
        let accepted = self.stored + self.held + self.entries + self.lines_before;
        if let Some(first) = &self.first_left_out {
            let found = format!(
                "{} of other text, starting at {first}",
                plural(self.left_out, "line")
            );
            if accepted + self.refused == 0 {
                read?;
                return Err(Failure::usage("nothing was imported")
                    .because(format!("found no Nostr event, but {found}"))
                    .hint(
                        "To store each line as an entry, permanently and on every node, add \
                         --plain. For the output of `osier export`, add --keep-text",
                    ));
            }
            self.note(format_args!(
                "left out {found}; --keep-text stores text beside the events, --plain stores every line as text"
            ));
            self.refused += self.left_out;
        }
        self.print()?;
        read?;
        if accepted == 0 && self.refused > 0 {
            return Err(Failure::other("nothing was imported").hint("The reasons are above"));
        }
        if accepted == 0 {
            return Err(Failure::other("nothing was imported")
                .because("the input is empty")
                .hint("Check the file, or the command that writes into the pipe"));
        }
        Ok(())
    }

    fn print(&self) -> Result {
        let mut json = json!({ "refused": self.refused });
        let mut imported = Vec::new();
        if self.imports_events {
            json["stored"] = self.stored.into();
            json["held"] = self.held.into();
            imported.push(plural(self.stored, "Nostr event"));
        }
        if self.imports_text {
            json["entries"] = self.entries.into();
            json["lines_before"] = self.lines_before.into();
            imported.push(plural(self.entries, "line"));
        }
        let mut parts = vec![format!("imported {}", imported.join(" and "))];
        for (count, what) in [
            (self.held, "held already"),
            (self.lines_before, "from an earlier import"),
            (self.refused, "refused"),
        ] {
            parts.extend((count > 0).then(|| format!("{count} {what}")));
        }
        self.out.print(&json, parts.join("; "))
    }
}

fn plural(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

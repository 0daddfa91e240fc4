//! Test fixtures: data folders, running nodes, and watchers with a timeout.

pub(crate) mod advice;
pub(crate) mod basic_relay;
pub(crate) mod client;
pub(crate) mod compare;
pub(crate) mod cut_off;
pub(crate) mod lobby;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod program;
pub(crate) mod random;
pub(crate) mod release;
pub(crate) mod strfry;
pub(crate) mod watcher;

use std::{
    path::Path,
    process::{Command, Output},
    thread,
    time::{Duration, Instant},
};

pub(crate) use program::binary;
use program::{Program, texts};
use serde_json::Value;

/// The usual timeout of a single wait.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// A command of `osier` on a data folder, without colours or an environment of its own.
pub(crate) fn osier(data: &Path) -> Command {
    Program::present().command(data)
}

pub(crate) fn run(data: &Path, args: &[&str]) -> Output {
    Program::present().run(data, args)
}

/// Runs a command that must succeed and returns its standard output.
pub(crate) fn ok(data: &Path, args: &[&str]) -> String {
    Program::present().ok(data, args)
}

/// Runs a command with `--json` that must succeed and returns its one JSON document.
pub(crate) fn json(data: &Path, args: &[&str]) -> Value {
    Program::present().json(data, args)
}

/// Runs a command that must fail; its exit code and what it said on standard error.
pub(crate) fn fails(data: &Path, args: &[&str]) -> (i32, String) {
    let output = run(data, args);
    let (out, err) = texts(&output);
    assert!(!output.status.success(), "osier {args:?} succeeded: {out}");
    assert!(!err.contains("panicked"), "osier {args:?} panicked: {err}");
    (output.status.code().unwrap_or(-1), err)
}

/// Waits until a condition holds. `what` completes the sentence "timed out waiting until ...".
#[track_caller]
pub(crate) fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let limit = Instant::now() + 2 * PATIENCE;
    poll(limit, Duration::from_millis(100), || {
        if holds() {
            Ok(())
        } else {
            Err(format!("timed out waiting until {what}"))
        }
    });
}

/// The loop behind [`wait_until`], for waits that return a value or need their own timing.
///
/// Repeats `attempt` until it succeeds. After `limit`, the test fails with its last error.
#[track_caller]
pub(crate) fn poll<T>(
    limit: Instant,
    pause: Duration,
    mut attempt: impl FnMut() -> Result<T, String>,
) -> T {
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(problem) => assert!(Instant::now() < limit, "{problem}"),
        }
        thread::sleep(pause);
    }
}

/// Searches the raw bytes of every file at or below `path`.
pub(crate) fn files_have(path: &Path, text: &str) -> bool {
    match std::fs::read_dir(path) {
        Ok(entries) => entries
            .flatten()
            .any(|entry| files_have(&entry.path(), text)),
        Err(_) => String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).contains(text),
    }
}

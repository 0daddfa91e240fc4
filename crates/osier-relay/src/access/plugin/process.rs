//! One running plugin. Its standard error is ours.

use std::{fs, io, process::Stdio, time::SystemTime};

use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    process::{Child, ChildStdin, ChildStdout},
};

use super::{Decision, PluginError, Request, shell};
use crate::limit;

#[derive(Debug)]
pub(super) struct Process {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    /// Of the script, if the command is only a path.
    modified: Option<SystemTime>,
    owes_answer: bool,
}

impl Process {
    pub(super) fn start(command: &str) -> io::Result<Self> {
        let modified = modified(command);
        let mut child = shell::command(command)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        Ok(Self {
            input: child.stdin.take().expect("it is piped"),
            output: BufReader::new(child.stdout.take().expect("it is piped")),
            child,
            modified,
            owes_answer: false,
        })
    }

    /// Whether it still runs, and its script is unchanged.
    pub(super) fn is_current(&mut self, command: &str) -> bool {
        matches!(self.child.try_wait(), Ok(None)) && modified(command) == self.modified
    }

    pub(super) async fn ask(&mut self, request: &Request<'_>) -> Result<Decision, PluginError> {
        self.owes_answer = true;
        self.input.write_all(request.line().as_bytes()).await?;
        let mut output = (&mut self.output).take(limit::PLUGIN_OUTPUT_BYTES_MAX);
        for _ in 0..=limit::PLUGIN_STRAY_LINES_MAX {
            let mut line = Vec::new();
            output.read_until(b'\n', &mut line).await?;
            if output.limit() == 0 {
                break;
            }
            if line.is_empty() {
                return Err(PluginError::Exited);
            }
            if let Some(decision) = request.read_answer(&line)? {
                self.owes_answer = false;
                return Ok(decision);
            }
            line.truncate(200);
            tracing::warn!(line = ?String::from_utf8_lossy(&line), "relay.plugin printed a line that is not JSON");
        }
        Err(PluginError::Garbage("too much output without an answer"))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let Some(id) = self.child.id() else { return };
        // A healthy plugin gets the chance to save its state.
        if shell::end(id, self.owes_answer).is_err() {
            let _ = self.child.start_kill();
        }
    }
}

fn modified(path: &str) -> Option<SystemTime> {
    fs::metadata(path).and_then(|file| file.modified()).ok()
}

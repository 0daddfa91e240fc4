//! One running plugin. Its standard error is ours.

use std::{fs, io, process::Stdio, time::SystemTime};

use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    process::{Child, ChildStdin, ChildStdout, Command},
};

use super::{Decision, PluginError, Request};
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
        let mut shell = Command::new("sh");
        shell
            .args(["-c", command])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        // Ending only the shell would leave a stuck plugin behind.
        #[cfg(unix)]
        shell.process_group(0);
        let mut child = shell.kill_on_drop(cfg!(not(unix))).spawn()?;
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
            tracing::warn!(line = ?String::from_utf8_lossy(&line), "relay.plugin printed no JSON");
        }
        Err(PluginError::Garbage("too much without an answer"))
    }
}

#[cfg(unix)]
impl Drop for Process {
    fn drop(&mut self) {
        let Some(group) = self.child.id() else { return };
        // A healthy plugin gets the chance to save its state.
        let signal = if self.owes_answer { "KILL" } else { "TERM" };
        // The standard library cannot signal a process group.
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", &format!("kill -s {signal} -- -{group} 2>/dev/null")]);
        if shell.status().is_err() {
            let _ = self.child.start_kill();
        }
    }
}

fn modified(path: &str) -> Option<SystemTime> {
    fs::metadata(path).and_then(|file| file.modified()).ok()
}

//! Server processes, and resource usage from `/proc`. Usage is zero on other systems.

use std::{
    fmt::Display,
    fs,
    io::{BufRead, BufReader, Read},
    process::{Child, Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use anyhow::{Context, Result};

/// A joiner prints only when it has the whole history.
const FIRST_LINE_TIMEOUT: Duration = Duration::from_mins(10);

/// A child process that runs until it is dropped.
#[derive(Debug)]
pub(crate) struct Server {
    child: Child,
    /// The first line that it printed.
    pub(crate) address: String,
}

impl Server {
    pub(crate) fn spawn(command: &mut Command) -> Result<Self> {
        let child = command.stdin(Stdio::piped()).spawn();
        Ok(Self {
            child: child.with_context(|| format!("cannot start {command:?}"))?,
            address: String::new(),
        })
    }

    /// Also waits for the first line of output, for [`FIRST_LINE_TIMEOUT`] at most.
    pub(crate) fn start(command: &mut Command) -> Result<Self> {
        let mut server = Self::spawn(command.stdout(Stdio::piped()))?;
        let stdout = server.child.stdout.take().context("its output is piped")?;
        let (sender, lines) = mpsc::sync_channel(1);
        // Reads to the end, so that later output meets no closed pipe.
        thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                let _ = sender.try_send(line);
            }
        });
        let line = lines.recv_timeout(FIRST_LINE_TIMEOUT);
        server.address = line.with_context(|| format!("{command:?} printed nothing"))?;
        Ok(server)
    }

    /// Asks it to stop, as a service manager does.
    pub(crate) fn terminate(&self) -> Result<()> {
        Command::new("kill")
            .arg(self.pid().to_string())
            .status()
            .context("cannot run kill")?;
        Ok(())
    }

    pub(crate) fn has_exited(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // An error means that it has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The child's side of [`Server`]. Returns when the parent closes standard input or dies.
pub(crate) async fn announce_and_wait(address: &str) -> Result<()> {
    println!("{address}");
    tokio::task::spawn_blocking(|| std::io::stdin().read_to_end(&mut Vec::new())).await??;
    Ok(())
}

pub(crate) fn resident_bytes() -> u64 {
    memory_bytes(std::process::id(), "VmRSS:")
}

pub(crate) fn memory_bytes(pid: u32, field: &str) -> u64 {
    proc_field(pid, "status", field) * 1024
}

/// Bytes that the process caused to be written to disk.
pub(crate) fn written_bytes(pid: u32) -> u64 {
    proc_field(pid, "io", "write_bytes:")
}

fn proc_field(pid: u32, file: &str, field: &str) -> u64 {
    let text = fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
    let mut words = text.split_whitespace().skip_while(|word| *word != field);
    words.nth(1).and_then(|word| word.parse().ok()).unwrap_or(0)
}

/// `task` is a process id, or `thread-self`.
pub(crate) fn cpu_time(task: impl Display) -> Duration {
    let stat = fs::read_to_string(format!("/proc/{task}/stat")).unwrap_or_default();
    // `utime` and `stime`, in 10 ms ticks. Counted from after the name, which may contain spaces.
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    let ticks = after_name.split_whitespace().skip(11).take(2);
    Duration::from_millis(ticks.flat_map(str::parse::<u64>).sum::<u64>() * 10)
}

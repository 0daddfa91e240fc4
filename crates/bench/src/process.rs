//! Server processes, and resource usage from `/proc`. Usage is zero on other systems.

use std::{
    fs,
    io::{BufRead, BufReader, Read},
    process::{Child, Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, ensure};

/// A child process that prints its address and serves until it is dropped.
#[derive(Debug)]
pub(crate) struct Server {
    child: Child,
    pub(crate) address: String,
}

impl Server {
    pub(crate) fn start(command: &mut Command) -> Result<Self> {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot start {command:?}"))?;
        let stdout = child.stdout.take().context("its output is piped")?;
        let address = BufReader::new(stdout)
            .lines()
            .next()
            .transpose()?
            .unwrap_or_default();
        ensure!(!address.is_empty(), "{command:?} printed no address");
        Ok(Self { child, address })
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
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let kib = status
        .split_whitespace()
        .skip_while(|word| *word != field)
        .nth(1);
    kib.and_then(|kib| kib.parse().ok()).unwrap_or(0) * 1024
}

pub(crate) fn cpu_time(pid: u32) -> Duration {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    // `utime` and `stime`, in 10 ms ticks. Counted from after the name, which may contain spaces.
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    let ticks = after_name.split_whitespace().skip(11).take(2);
    Duration::from_millis(ticks.flat_map(str::parse::<u64>).sum::<u64>() * 10)
}

//! Starts the relays under test, and reads their resource usage.

use std::{
    fs,
    net::{TcpListener, TcpStream},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use tempfile::TempDir;

use crate::{
    client::Client,
    process::{self, Server},
    report::OSIER,
};

#[derive(Debug, Clone)]
pub(crate) enum Program {
    Osier(PathBuf),
    Rnostr(PathBuf),
    /// rust-nostr's relay builder on LMDB, from `tests/interop/rust`.
    Builder(PathBuf),
    /// The URL of a relay that the user started.
    Running(String),
}

#[derive(Debug)]
pub(crate) struct Relay {
    pub(crate) name: String,
    program: Program,
    url: String,
    server: Option<Server>,
    folder: TempDir,
}

/// Totals since a relay started. Subtract two readings to measure a workload.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Usage {
    pub(crate) cpu_us: f64,
    pub(crate) memory_bytes: f64,
    pub(crate) written_bytes: f64,
}

impl Relay {
    /// Starts an empty relay.
    pub(crate) fn start((name, program): (String, Program)) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let (url, server) = program.start(folder.path())?;
        Ok(Self {
            name,
            program,
            url,
            server,
            folder,
        })
    }

    pub(crate) fn kill(&mut self) {
        self.server = None;
    }

    pub(crate) fn restart(&mut self) -> Result<()> {
        (self.url, self.server) = self.program.start(self.folder.path())?;
        Ok(())
    }

    /// Runs `osier check` on the store of a killed relay.
    pub(crate) fn check(&self) -> Result<()> {
        let Program::Osier(path) = &self.program else {
            bail!("only Osier's store can be checked");
        };
        let output = Command::new(path)
            .current_dir(self.folder.path())
            .args(["check", "--data-dir", "data"])
            .output()?;
        let findings = String::from_utf8_lossy(&output.stdout);
        ensure!(output.status.success(), "the store is damaged: {findings}");
        Ok(())
    }

    pub(crate) fn is_ours(&self) -> bool {
        self.name == OSIER
    }

    pub(crate) fn has_negentropy(&self) -> bool {
        !matches!(self.program, Program::Rnostr(_))
    }

    pub(crate) async fn connect(&self) -> Result<Client> {
        Client::connect(&self.url).await
    }

    /// `None` for a relay that the user started.
    pub(crate) fn usage(&self) -> Option<Usage> {
        let pid = self.server.as_ref()?.pid();
        Some(Usage {
            cpu_us: process::cpu_time(pid).as_secs_f64() * 1e6,
            memory_bytes: process::memory_bytes(pid, "RssAnon:") as f64,
            written_bytes: process::written_bytes(pid) as f64,
        })
    }

    /// The usage of each of `count` operations since `before`.
    pub(crate) fn usage_each(&self, before: Option<Usage>, count: u64) -> Option<Usage> {
        let before = before?;
        let now = self.usage()?;
        let count = count as f64;
        Some(Usage {
            cpu_us: (now.cpu_us - before.cpu_us) / count,
            memory_bytes: (now.memory_bytes - before.memory_bytes) / count,
            written_bytes: (now.written_bytes - before.written_bytes) / count,
        })
    }

    pub(crate) fn disk_bytes(&self) -> Result<u64> {
        allocated_bytes(self.folder.path())
    }
}

impl Program {
    fn start(&self, folder: &Path) -> Result<(String, Option<Server>)> {
        let (url, server) = match self {
            Self::Running(url) => return Ok((url.clone(), None)),
            Self::Osier(path) => start_osier(path, folder)?,
            Self::Rnostr(path) => start_rnostr(path, folder)?,
            Self::Builder(path) => {
                let server = Server::start(Command::new(path).arg(folder))?;
                (server.address.clone(), server)
            }
        };
        Ok((url, Some(server)))
    }
}

fn start_osier(path: &Path, folder: &Path) -> Result<(String, Server)> {
    let mut command = Command::new(path);
    command
        .current_dir(folder)
        .args(["run", "--json", "--data-dir", "data"]);
    command.args(["p2p", "api", "relay"].map(|service| format!("--listen-{service}=127.0.0.1:0")));
    let server = Server::start(command.stderr(Stdio::null()))?;
    let banner: serde_json::Value = serde_json::from_str(&server.address)?;
    let url = banner["relay"]
        .as_str()
        .context("osier printed no relay URL")?;
    Ok((url.to_owned(), server))
}

fn start_rnostr(path: &Path, folder: &Path) -> Result<(String, Server)> {
    let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    let config = format!(
        "data.path = 'data'\nnetwork.host = '127.0.0.1'\nnetwork.port = {}\n\
         limitation.max_limit = 500\ncount.enabled = true\n",
        address.port()
    );
    fs::write(folder.join("rnostr.toml"), config)?;
    let mut command = Command::new(path);
    command
        .current_dir(folder)
        .args(["relay", "-c", "rnostr.toml"]);
    let server = Server::spawn(command.env("RUST_LOG", "error").stdout(Stdio::null()))?;
    for _ in 0..500 {
        if TcpStream::connect(address).is_ok() {
            return Ok((format!("ws://{address}"), server));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    bail!("rnostr is not listening on {address} after ten seconds")
}

/// Counts blocks, because database files are sparse.
fn allocated_bytes(path: &Path) -> Result<u64> {
    if !path.is_dir() {
        return Ok(path.metadata()?.blocks() * 512);
    }
    fs::read_dir(path)?
        .map(|child| allocated_bytes(&child?.path()))
        .sum()
}

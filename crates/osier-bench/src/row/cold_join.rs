//! `cold-join`: an empty client syncs, verifies and stores an archive's history over loopback.

use std::{
    io::Write,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use osier::{Event, Home, Osier, Position, Role, SyncEvent};
use osier_core::{Entry, Verified};
use tempfile::TempDir;

use super::put;
use crate::{
    args::Args,
    baseline,
    dataset::{EntryGenerator, secret, ticket},
    process::{self, Server},
    report::{Column, OSIER, Report, Threshold},
};

const AUTHORS: u64 = 1_000;
const TIMEOUT: Duration = Duration::from_mins(10);

/// The libraries in `tests/peers`, and the largest size for each. Of 20,000 entries, p2panda's
/// joiner gets no more than its session's queue holds.
const PEERS: [(&str, u64); 2] = [("iroh-docs", 20_000), ("p2panda", 2_000)];

/// Smaller joins have no target: the handshake and one signature check per author dominate them.
const JUDGED_SIZE_MIN: u64 = 200_000;

pub(super) fn run(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    for size in args.sizes(sizes) {
        let batches: Vec<_> = EntryGenerator::new(AUTHORS).batches(size).collect();
        let ours = Provider::osier(&batches)?;
        let mut peers = Vec::new();
        for (name, _) in PEERS.into_iter().filter(|(_, most)| size <= *most) {
            if let Some(program) = args.installed("sync-peers")? {
                peers.push((
                    name,
                    Provider::start(program, name, tempfile::tempdir()?, size)?,
                ));
            }
        }
        for _ in 0..args.rounds {
            let rate = ours.measure(&mut report.column(OSIER, size))?;
            let plain = baseline::redb_rows(&batches)?;
            let strict = baseline::strict_verifications(&batches[0]);
            let at_least = |ratio| (size >= JUDGED_SIZE_MIN).then_some(Threshold::AtLeast(ratio));
            report
                .add(size, "of plain redb rows", rate / plain, "x")
                .require(at_least(0.8));
            report
                .add(size, "of verifying each signature", rate / strict, "x")
                .require(at_least(1.0));
            // Nothing may be stored before one signature of each author is checked.
            let signatures_s = AUTHORS as f64 / strict;
            let ceiling = 1.0 / (1.0 + signatures_s * plain / size as f64);
            report.add(
                size,
                "redb rows after one signature per author",
                ceiling,
                "x",
            );
            for (name, peer) in &peers {
                peer.measure(&mut report.column(name, size))?;
            }
        }
    }
    Ok(())
}

/// A process that serves a history. The same program joins it when it is also given the address.
#[derive(Debug)]
pub(super) struct Provider {
    pub(super) server: Server,
    program: PathBuf,
    mode: &'static str,
    size: u64,
    _folder: TempDir,
}

impl Provider {
    pub(super) fn osier(batches: &[Vec<Verified<Entry>>]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let home = Home::at(folder.path());
        write_key(&home)?;
        let store = store_in(&home)?;
        for batch in batches {
            put(&store, batch.clone())?;
        }
        drop(store);
        let size = batches.iter().map(|batch| batch.len() as u64).sum();
        Self::start(std::env::current_exe()?, "--cold-join", folder, size)
    }

    fn start(program: PathBuf, mode: &'static str, folder: TempDir, size: u64) -> Result<Self> {
        let mut command = Command::new(&program);
        command.arg(mode).arg(folder.path()).arg(size.to_string());
        Ok(Self {
            server: Server::start(&mut command)?,
            program,
            mode,
            size,
            _folder: folder,
        })
    }

    /// Joins in a new process, and returns the entries per second.
    fn measure(&self, column: &mut Column<'_>) -> Result<f64> {
        let folder = tempfile::tempdir()?;
        let mut command = Command::new(&self.program);
        command.arg(self.mode).arg(folder.path());
        let joiner = Server::start(command.args([&self.size.to_string(), &self.server.address]))?;
        let rate = self.size as f64 / joiner.address.parse::<f64>()?;
        let cpu = process::cpu_time(joiner.pid()).as_secs_f64() * 1e6 / self.size as f64;
        let peak = process::memory_bytes(joiner.pid(), "VmHWM:") as f64 / f64::from(1 << 20);
        column.add("cold join", rate, "entries/s");
        column.add("joiner's CPU per entry", cpu, "us");
        column
            .add("joiner's peak memory", peak, "MiB")
            .require(Threshold::AtMost(256.0));
        Ok(rate)
    }
}

/// Gives the archive the topic owner's key.
fn write_key(home: &Home) -> Result<()> {
    let digits = data_encoding::HEXLOWER.encode(&*secret(0).to_bytes());
    let mut options = std::fs::OpenOptions::new();
    options.write(true).create_new(true);
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options
        .open(home.key_path())?
        .write_all(digits.as_bytes())?;
    Ok(())
}

fn store_in(home: &Home) -> Result<osier_store::Store> {
    let id = osier_session::StoreId::from_bytes([7; 16]);
    Ok(osier_store::Store::open(&home.store_path(), id)?)
}

pub(super) struct Joined {
    /// From the join to `HistorySynced`.
    pub(super) total: Duration,
    /// From the last entry to `HistorySynced`.
    pub(super) latency: Duration,
}

/// Joins from an empty folder and follows the stream as an application would.
pub(super) async fn join(folder: &Path, address: &str, size: u64) -> Result<Joined> {
    let node = open(folder).await?;
    let at = ticket().with_address(secret(0).node_id(), address);
    let begun = Instant::now();
    let topic = node.join_as(&at, Role::Peer).await?;
    let mut watch = topic.watch(Position::START).await?;
    let mut entries = 0;
    let mut last = begun;
    let synced = loop {
        let event = tokio::time::timeout(TIMEOUT, watch.next()).await?;
        match event.context("the stream ended before history was synced")? {
            Event::Entry { .. } => {
                entries += 1;
                last = Instant::now();
            }
            Event::Sync(SyncEvent::HistorySynced(synced)) => break synced,
            Event::Sync(SyncEvent::HistorySyncFailed { reasons }) => {
                anyhow::bail!("history failed: {reasons:?}")
            }
            Event::Broken(error) => return Err(error.into()),
            Event::Sync(_) => {}
        }
    };
    let total = begun.elapsed();
    let latency = last.elapsed();
    ensure!(synced.coverage.is_complete(), "the history is not complete");
    ensure!(entries == size, "{entries} of {size} entries arrived");
    node.shutdown().await;
    Ok(Joined { total, latency })
}

/// Runs either side as a child process, with the arguments that [`Provider`] passes.
pub(crate) async fn child(args: &[String]) -> Result<()> {
    let folder = Path::new(&args[0]);
    if let [_, size, address] = args {
        let joined = join(folder, address, size.parse()?).await?;
        return process::announce_and_wait(&joined.total.as_secs_f64().to_string()).await;
    }
    let node = open(folder).await?;
    // The store was filled directly, so no session has shown that it holds everything.
    let topic = node.join_as(&ticket(), Role::Archive).await?;
    topic.declare_complete().await?;
    process::announce_and_wait(
        node.addresses()
            .first()
            .context("the node has no address")?,
    )
    .await
}

async fn open(folder: &Path) -> Result<Osier> {
    let builder = Osier::builder().listen(([127, 0, 0, 1], 0).into());
    Ok(builder.data_dir(folder).mdns(false).open().await?)
}

//! P1: an empty client syncs, verifies and stores an archive's history over loopback.

use std::{
    io::Write,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use osier::{Event, Home, Osier, Position, Role, SyncEvent};
use tokio::runtime::Runtime;

use super::put;
use crate::{
    baseline,
    dataset::{Writer, secret, ticket},
    process::{self, Server},
    report::{Report, Threshold},
};

const AUTHORS: u64 = 1_000;
const TIMEOUT: Duration = Duration::from_mins(10);

pub(super) fn run(sizes: &[u64], report: &mut Report) -> Result<()> {
    for &size in sizes {
        measure(size, report)?;
    }
    Ok(())
}

fn measure(size: u64, report: &mut Report) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let archive = folder.path().join("archive");
    let sample = fill(&archive, size)?;
    let plain = baseline::redb_rows(folder.path(), &sample)?;
    let strict = baseline::strict_verifications(&sample[0]);
    let chain_verifications = baseline::chain_verifications(&sample[0]);
    drop(sample);

    let provider = serve(&archive)?;
    let pid = std::process::id();
    let before = process::cpu_time(pid);
    let joined = Runtime::new()?.block_on(join(&folder.path().join("client"), &provider, size))?;
    let cpu = process::cpu_time(pid).saturating_sub(before).as_secs_f64() * 1e6 / size as f64;
    let rate = size as f64 / joined.total.as_secs_f64();
    report.add(size, "cold join", rate, "entries/s");
    report
        .add(size, "of plain redb rows", rate / plain, "x")
        .require(Threshold::AtLeast(0.6));
    report
        .add(size, "of strict verification", rate / strict, "x")
        .require(Threshold::AtLeast(1.0));
    report.add(
        size,
        "of rule V on one core",
        rate / chain_verifications,
        "x",
    );
    report.add(size, "client CPU an entry", cpu, "us");
    let resident = process::resident_bytes() as f64 / f64::from(1 << 20);
    report.add(size, "client resident at the end", resident, "MiB");
    let latency = joined.latency.as_secs_f64() * 1e3;
    report.add(size, "last entry shown to the word", latency, "ms");
    Ok(())
}

/// Fills an archive's store and returns the first batches, for the baselines.
fn fill(folder: &Path, size: u64) -> Result<Vec<Vec<osier_core::Verified<osier_core::Entry>>>> {
    std::fs::create_dir_all(folder)?;
    let home = Home::at(folder);
    write_key(&home)?;
    let store = store_in(&home)?;
    let mut writer = Writer::new(AUTHORS);
    let mut sample = Vec::new();
    for batch in writer.batches(size) {
        if sample.len() < 20 {
            sample.push(batch.clone());
        }
        put(&store, batch)?;
    }
    Ok(sample)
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
    let id = osier_proto::StoreId::from_bytes([7; 16]);
    Ok(osier_store::Store::open(&home.store_path(), id)?)
}

pub(super) struct Joined {
    /// From the join to `HistorySynced`.
    pub(super) total: Duration,
    /// From the last entry to `HistorySynced`.
    pub(super) latency: Duration,
}

/// Joins from an empty folder and follows the stream as an application would.
pub(super) async fn join(folder: &Path, provider: &Server, size: u64) -> Result<Joined> {
    let node = Osier::builder().data_dir(folder).mdns(false).open().await?;
    let at = ticket().with_address(secret(0).node_id(), &provider.address);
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
    let (total, latency) = (begun.elapsed(), last.elapsed());
    ensure!(synced.coverage.is_complete(), "the archive is complete");
    ensure!(entries == size, "{entries} of {size} entries arrived");
    node.shutdown().await;
    Ok(Joined { total, latency })
}

/// Serves the archive until standard input closes.
pub(crate) fn child(folder: &str) -> Result<()> {
    Runtime::new()?.block_on(async {
        let folder = PathBuf::from(folder);
        let node = Osier::builder().data_dir(folder).mdns(false).open().await?;
        // The store was filled directly, so no session has shown that it holds everything.
        let topic = node.join_as(&ticket(), Role::Archive).await?;
        topic.declare_complete().await?;
        let addresses = node.addresses();
        let address = addresses
            .first()
            .context("a node that listens has an address")?;
        process::announce_and_wait(address).await?;
        node.shutdown().await;
        Ok(())
    })
}

pub(super) fn archive(folder: &Path, size: u64) -> Result<Server> {
    fill(folder, size)?;
    serve(folder)
}

fn serve(folder: &Path) -> Result<Server> {
    let bench = std::env::current_exe()?;
    Server::start(Command::new(bench).arg("--child").arg(folder))
}

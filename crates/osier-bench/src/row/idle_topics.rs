//! `idle-topics`: what a node with many topics and peers costs while nothing is written.

use std::{path::Path, process::Command, time::Duration};

use anyhow::{Context, Result, ensure};
use osier::{Osier, Role, Ticket, Topic, TopicPhase};
use tokio::{runtime::Runtime, time::sleep};

use crate::{
    process::{self, Server},
    report::{Report, Threshold},
};

/// Each peer joins this many topics, so 1,000 topics have 100 peers.
const TOPICS_PER_PEER: usize = 10;

/// The longest period between watermarks. After the last join, the nodes need as long again to
/// slow down to it.
const PERIOD: Duration = Duration::from_secs(256);

pub(super) fn run(sizes: &[u64], report: &mut Report) -> Result<()> {
    for &topics in sizes {
        Runtime::new()?.block_on(measure(topics, report))?;
    }
    Ok(())
}

async fn measure(size: u64, report: &mut Report) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let child = format!("{size}:{}", folder.path().join("archive").display());
    let archive = Server::start(Command::new(std::env::current_exe()?).args(["--idle", &child]))?;
    let tickets: Vec<&str> = archive.address.split(' ').collect();
    let mut peers = Vec::new();
    let mut topics = Vec::new();
    for (n, tickets) in tickets.chunks(TOPICS_PER_PEER).enumerate() {
        let peer = open(&folder.path().join(n.to_string())).await?;
        for ticket in tickets {
            topics.push(peer.join_as(&ticket.parse::<Ticket>()?, Role::Peer).await?);
        }
        peers.push(peer);
    }
    sleep(PERIOD).await;
    ensure_synced(&topics).await?;
    let before = process::cpu_time(archive.pid());
    sleep(PERIOD).await;
    let cpu = process::cpu_time(archive.pid()).saturating_sub(before);
    let resident = process::memory_bytes(archive.pid(), "VmRSS:") as f64 / f64::from(1 << 20);
    ensure_synced(&topics).await?;

    report.add(size, "peers", peers.len() as f64, "");
    report
        .add(
            size,
            "idle CPU",
            cpu.div_duration_f64(PERIOD) * 100.0,
            "% core",
        )
        .require(Threshold::AtMost(1.0));
    report
        .add(size, "idle resident", resident, "MiB")
        .require(Threshold::AtMost(100.0));
    futures_util::future::join_all(peers.iter().map(Osier::shutdown)).await;
    Ok(())
}

/// A peer is synced only while it is connected, so the archive cannot have saved by dropping it.
async fn ensure_synced(topics: &[Topic]) -> Result<()> {
    for topic in topics {
        let state = topic
            .info()
            .await?
            .state
            .context("the peer is not running")?;
        ensure!(
            state.phase == TopicPhase::Synced && state.entries == 1,
            "topic {} is {:?} with {} entries",
            topic.name(),
            state.phase,
            state.entries
        );
    }
    Ok(())
}

/// Creates the topics, prints their tickets, and serves until standard input closes.
pub(crate) fn child(argument: &str) -> Result<()> {
    let (topics, folder) = argument.split_once(':').context("expected TOPICS:FOLDER")?;
    Runtime::new()?.block_on(async {
        let node = open(Path::new(folder)).await?;
        let mut tickets = Vec::new();
        for n in 0..topics.parse::<u64>()? {
            let topic = node.create_topic(&n.to_string()).await?;
            topic.publish("hello").await?;
            tickets.push(topic.ticket()?.to_string());
        }
        process::announce_and_wait(&tickets.join(" ")).await?;
        node.shutdown().await;
        Ok(())
    })
}

pub(super) async fn open(folder: &Path) -> Result<Osier> {
    let builder = Osier::builder().data_dir(folder).mdns(false);
    Ok(builder.listen(([127, 0, 0, 1], 0).into()).open().await?)
}

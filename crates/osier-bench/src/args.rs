//! The command line of the benchmarks.

use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::{Parser, ValueEnum};

use crate::{relay::Program, report::OSIER};

/// Measures Osier against baselines from the same machine and run.
#[derive(Debug, Parser)]
#[command(name = "bench")]
pub(crate) struct Args {
    /// Rows to run; all of them when none is named.
    #[arg(value_enum, ignore_case = true)]
    rows: Vec<Row>,
    /// Sizes in entries, for S1 in nodes, for B9 in kills; each row has its own by default.
    #[arg(long, value_delimiter = ',')]
    pub(crate) sizes: Vec<u64>,
    /// Where to write the figures as JSON.
    #[arg(long)]
    pub(crate) write: Option<PathBuf>,
    /// Figures of an earlier run to compare with.
    #[arg(long)]
    pub(crate) baseline: Option<PathBuf>,
    /// Fail if a row misses its target.
    #[arg(long)]
    pub(crate) strict: bool,
    /// Interleaved rounds of P1 and the relay rows; the median is reported.
    #[arg(long, default_value_t = 3)]
    pub(crate) rounds: u32,
    /// Another relay for B1 to B7: `name=ws://address` if it is running and empty, or `name=PATH`
    /// for another build of `osier`.
    #[arg(long)]
    peer: Vec<String>,
    /// Leave out the peers that `cargo xtask bench` builds.
    #[arg(long)]
    alone: bool,
    /// Run as a child process of P1.
    #[arg(long, hide = true, num_args = 2..=3)]
    pub(crate) cold_join: Vec<String>,
    /// Run as the child process of P6.
    #[arg(long, hide = true)]
    pub(crate) idle: Option<String>,
    /// Run as the child process of P8, with or without the bucket.
    #[arg(long, hide = true)]
    pub(crate) silent_bucket: Option<bool>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Row {
    /// Cold join: archive to empty client, two processes.
    P1,
    /// Near-equal: ten missing on each side.
    P2,
    /// Resume: the client lacks the last k.
    P3,
    /// Latency from the last entry to the synced event.
    P4,
    /// The order index.
    P5,
    /// An idle node with many topics and peers.
    P6,
    /// Restart after a kill.
    P7,
    /// Writes beside a bucket that never answers.
    P8,
    /// Two nodes that share many topics.
    P9,
    /// Relay: publishing.
    B1,
    /// Relay: pages of 500.
    B2,
    /// Relay: live fan-out.
    B3,
    /// Relay: idle connections.
    B4,
    /// Relay: counts.
    B5,
    /// Relay: NIP-77 reconciliation.
    B6,
    /// Relay: fan-out under subscription churn.
    B7,
    /// Relay: growth with the number of stored events.
    B8,
    /// Relay: kills under load.
    B9,
    /// Relay: the slowest deliveries in a minute of B3 on a filled store.
    B10,
    /// Traffic per node in a simulated swarm.
    S1,
}

impl Args {
    pub(crate) fn rows(&self) -> Vec<Row> {
        if self.rows.is_empty() {
            Row::value_variants().to_vec()
        } else {
            self.rows.clone()
        }
    }

    /// The relays to measure, with their names. Osier is the first.
    pub(crate) fn relays(&self) -> Result<Vec<(String, Program)>> {
        let osier = std::env::current_exe()?.with_file_name("osier");
        let mut relays = vec![(OSIER.to_owned(), Program::Osier(osier))];
        if let Some(path) = self.installed("rnostr")? {
            relays.push(("rnostr".to_owned(), Program::Rnostr(path)));
        }
        if let Some(path) = self.installed("builder-relay")? {
            relays.push(("rust-nostr".to_owned(), Program::Builder(path)));
        }
        for peer in &self.peer {
            let (name, place) = peer
                .split_once('=')
                .context("--peer takes name=ws://address or name=PATH")?;
            let program = if place.contains("://") {
                Program::Running(place.to_owned())
            } else {
                Program::Osier(std::path::absolute(place)?)
            };
            relays.push((name.to_owned(), program));
        }
        Ok(relays)
    }

    /// A peer's program, if it is wanted and `cargo xtask bench` has installed it.
    pub(crate) fn installed(&self, program: &str) -> Result<Option<PathBuf>> {
        let path = std::env::current_exe()?
            .with_file_name("../peers/bin")
            .join(program);
        if !self.alone && !path.exists() {
            eprintln!("leaving out {program}: it is not installed");
        }
        Ok((!self.alone && path.exists()).then_some(path))
    }

    pub(crate) fn sizes(&self, default: &[u64]) -> Vec<u64> {
        if self.sizes.is_empty() {
            default.to_vec()
        } else {
            self.sizes.clone()
        }
    }
}

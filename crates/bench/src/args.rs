//! The command line of the benchmarks.

use std::path::PathBuf;

use anyhow::Result;
use clap::{Parser, ValueEnum};

use crate::relay::Peers;

/// Measures Osier against baselines from the same machine and run.
#[derive(Debug, Parser)]
#[command(name = "bench")]
pub(crate) struct Args {
    /// Rows to run; all of them when none is named.
    #[arg(value_enum, ignore_case = true)]
    rows: Vec<Row>,
    /// Sizes in entries, for S1 in nodes; each row has its own by default.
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
    /// Another relay for the rows B1 to B7, as `name=ws://address`; it should be empty.
    #[arg(long)]
    pub(crate) peer: Vec<String>,
    /// Leave out the peer that was built from `tests/interop/rust`.
    #[arg(long)]
    pub(crate) alone: bool,
    /// Run as the server process of a row.
    #[arg(long, hide = true)]
    pub(crate) child: Option<String>,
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
    /// Restart after a kill.
    P7,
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

    pub(crate) fn peers(&self) -> Result<Peers> {
        Peers::new(&self.peer, self.alone)
    }

    pub(crate) fn sizes(&self, default: &[u64]) -> Vec<u64> {
        if self.sizes.is_empty() {
            default.to_vec()
        } else {
            self.sizes.clone()
        }
    }
}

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
    /// Sizes to run at, in the row's own unit: entries, events, topics, subscribers, members,
    /// nodes or kills. Each row has its own defaults.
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
    /// Interleaved rounds of the rows that join a topic, and of the relay rows; the median is reported.
    #[arg(long, default_value_t = 3)]
    pub(crate) rounds: u32,
    /// Another relay to compare with: `name=ws://address` if it is running and empty, or
    /// `name=PATH` for another build of `osier`.
    #[arg(long)]
    peer: Vec<String>,
    /// Leave out the other relays and sync libraries that `cargo xtask bench` builds.
    #[arg(long)]
    pub(crate) alone: bool,
    /// Run as a child process of `cold-join`.
    #[arg(long, hide = true, num_args = 2..=3)]
    pub(crate) cold_join: Vec<String>,
    /// Run as the child process of `idle-topics`.
    #[arg(long, hide = true)]
    pub(crate) idle: Option<String>,
    /// Run as the child process of `silent-bucket`, with or without the bucket.
    #[arg(long, hide = true)]
    pub(crate) silent_bucket: Option<bool>,
}

/// A benchmark. Its name in kebab case, such as `cold-join`, selects it and labels its figures.
/// The short id is accepted too, on the command line and in a baseline file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Row {
    /// An empty node joins a topic and downloads its history from another process.
    #[value(alias = "P1")]
    ColdJoin,
    /// Two large stores sync when each lacks ten entries.
    #[value(alias = "P2")]
    SmallDifference,
    /// A client resumes a sync and lacks only the newest entries.
    #[value(alias = "P3")]
    Resume,
    /// The delay between the last entry of a join and the synced event.
    #[value(alias = "P4")]
    SyncedLatency,
    /// The cost of inserting into the store and of hashing a range of entries.
    #[value(alias = "P5")]
    OrderIndex,
    /// The CPU and memory of an idle node with many topics and peers.
    #[value(alias = "P6")]
    IdleTopics,
    /// Opening a store after its process was killed.
    #[value(alias = "P7")]
    OpenAfterKill,
    /// Writing while a bucket never answers.
    #[value(alias = "P8")]
    SilentBucket,
    /// Two nodes sync many topics.
    #[value(alias = "P9")]
    ManyTopics,
    /// A new node shows the newest 50 messages, proven, on loopback and over a slow link.
    FirstScreen,
    /// A light node joins a space of 20 channels, and shows the newest messages of each.
    LightSpace,
    /// A light node reads an old profile, a screen with its reactions, and the unread counts of a space.
    Values,
    /// A new light node shows its first screen in a closed space with many members, and in an open one.
    Newcomer,
    /// A light node joins a closed space with many topics, and returns to it.
    LargeSpace,
    /// Members join, read and write while another floods their server.
    Flood,
    /// Many light members of an open and of a closed space chat through one server, and see it restart.
    Community,
    /// A timeline adds a page of messages that the node holds.
    PageBack,
    /// An empty node downloads a whole history over a slow link.
    LinkJoin,
    /// Publishing events, in bulk and one at a time.
    #[value(alias = "B1")]
    RelayIngest,
    /// Reading pages of 500 events.
    #[value(alias = "B2")]
    RelayPages,
    /// Delivering live events while many clients are subscribed.
    #[value(alias = "B3")]
    RelayFanOut,
    /// The CPU and memory of idle connections.
    #[value(alias = "B4")]
    RelayIdle,
    /// Counting events, and the disk space that they take.
    #[value(alias = "B5")]
    RelayCounts,
    /// NIP-77 reconciliation with ten differences.
    #[value(alias = "B6")]
    RelayNegentropy,
    /// Delivering live events while other clients keep replacing their subscriptions.
    #[value(alias = "B7")]
    RelayChurn,
    /// How the relay slows down as its store grows.
    #[value(alias = "B8")]
    RelayGrowth,
    /// Killing the relay under load, which must lose no acknowledged event.
    #[value(alias = "B9")]
    RelayKills,
    /// The slowest live deliveries in a minute, on a filled store.
    #[value(alias = "B10")]
    RelayTailLatency,
    /// The traffic of each node in a simulated swarm.
    #[value(alias = "S1")]
    SwarmTraffic,
}

impl Row {
    pub(crate) fn name(self) -> String {
        let value = self.to_possible_value().expect("no row is skipped");
        value.get_name().to_owned()
    }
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

    /// The path of a program to compare with, if it is wanted and `cargo xtask bench` has
    /// installed it.
    pub(crate) fn installed(&self, program: &str) -> Result<Option<PathBuf>> {
        if self.alone {
            return Ok(None);
        }
        let path = std::env::current_exe()?
            .with_file_name("../peers/bin")
            .join(program);
        if !path.exists() {
            eprintln!("leaving out {program}: it is not installed");
            return Ok(None);
        }
        Ok(Some(path))
    }

    pub(crate) fn sizes(&self, default: &[u64]) -> Vec<u64> {
        if self.sizes.is_empty() {
            default.to_vec()
        } else {
            self.sizes.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_selected_by_name_or_by_short_id() {
        let args = Args::try_parse_from(["bench", "cold-join", "P1", "b10"]).unwrap();
        let names: Vec<String> = args.rows().into_iter().map(Row::name).collect();
        assert_eq!(names, ["cold-join", "cold-join", "relay-tail-latency"]);
    }
}

//! The command line.

use std::num::NonZeroUsize;

use clap::{Parser, ValueEnum};
use osier_sim::{Exemption, Knobs, Setting};

/// Runs simulations, each determined by its seed.
#[derive(Debug, Parser)]
#[command(name = "sim", args_override_self = true)]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub(crate) struct Args {
    /// Number of seeds.
    #[arg(long, default_value_t = 100)]
    pub(crate) seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    pub(crate) from: u64,
    /// Start no further seed after this time.
    #[arg(long)]
    pub(crate) seconds: Option<u64>,
    /// Seeds to run in parallel.
    #[arg(long, default_value = "1")]
    pub(crate) jobs: NonZeroUsize,
    /// Print every transition.
    #[arg(long)]
    pub(crate) trace: bool,
    /// Check determinism on every seed instead of one in 25.
    #[arg(long)]
    pub(crate) twice: bool,
    /// Print the hash of each seed's trace, to show that a change has kept the behaviour.
    #[arg(long, conflicts_with_all = ["trace", "twice", "storage", "groups"])]
    pub(crate) digest: bool,
    /// Minimise a failure and print its replay command.
    #[arg(long)]
    pub(crate) shrink: bool,
    /// Continue after a failure.
    #[arg(long)]
    pub(crate) keep_going: bool,
    /// Override a parameter of every seed; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    set: Vec<(String, u64)>,
    /// Give every seed a closed space, instead of one in three.
    #[arg(long, conflicts_with_all = ["storage", "groups"])]
    closed: bool,
    /// Put all features and most faults into every run, instead of a few.
    #[arg(long, conflicts_with_all = ["storage", "groups"])]
    crowded: bool,
    /// Print which features have met which faults, and which exemptions applied.
    #[arg(long, conflicts_with_all = ["storage", "groups"])]
    pub(crate) reach: bool,
    /// Check without one of the exemptions that `--reach` lists.
    #[arg(long, value_name = "NAME", hide_possible_values = true, conflicts_with_all = ["storage", "groups"])]
    without: Option<Exemption>,
    /// Run one node against a faulty bucket, instead of a network of nodes.
    #[arg(long, conflicts_with_all = ["set", "scenario", "shrink", "twice"])]
    pub(crate) storage: bool,
    /// Run three relays that host a group, instead of a random network.
    #[arg(long, conflicts_with_all = ["set", "scenario", "shrink", "twice", "storage"])]
    pub(crate) groups: bool,
    /// Inject only this kind of fault.
    #[arg(long)]
    scenario: Option<FaultKind>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum FaultKind {
    Calm,
    Liars,
    Crashes,
    Partitions,
    Hostile,
}

impl FaultKind {
    fn of_knob(name: &str) -> Option<Self> {
        match name {
            "liars" | "lie" => Some(Self::Liars),
            "crashes" | "wipes" | "churns" | "mishaps" | "lost_servers" | "forks"
            | "disk_fail_pcm" | "disk_full" => Some(Self::Crashes),
            "partitions" | "asymmetric" | "clogs" | "breaks" | "lags" | "final_lag"
            | "gossip_loss_pct" => Some(Self::Partitions),
            "forkers" | "bad_signers" | "inventors" | "futurists" => Some(Self::Hostile),
            _ => None,
        }
    }
}

impl Args {
    pub(crate) fn knobs(&self, seed: u64) -> Knobs {
        let setting = if self.closed {
            Setting::ClosedSpace
        } else {
            Setting::of_seed(seed)
        };
        let mut knobs = if self.crowded {
            Knobs::crowded(seed, setting)
        } else {
            Knobs::draw_in(seed, setting)
        };
        knobs.without = self.without.map_or(0, |exemption| exemption as u64);
        for name in Knobs::NAMES {
            if let Some(only) = self.scenario
                && let Some(kind) = FaultKind::of_knob(name)
                && kind != only
            {
                knobs.set(name, 0);
            }
        }
        for (name, value) in &self.set {
            knobs.set(name, *value);
        }
        knobs
    }
}

fn assignment(text: &str) -> Result<(String, u64), String> {
    let (name, value) = text
        .split_once('=')
        .ok_or(format!("{text:?} is not NAME=VALUE"))?;
    if Knobs::calm().get(name).is_none() {
        let names = Knobs::NAMES.join(" ");
        return Err(format!("no such parameter: {name}; there are: {names}"));
    }
    let value = value.parse().map_err(|error| format!("{error}"))?;
    let flaws = <osier_sim::Flaw as strum::IntoEnumIterator>::iter().count() as u64;
    if name == "canary" && value > flaws {
        return Err(format!("no such canary: {value}; the last is {flaws}"));
    }
    Ok((name.to_owned(), value))
}

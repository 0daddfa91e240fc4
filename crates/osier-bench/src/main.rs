//! The benchmarks of `docs/performance.md`: `cargo xtask bench [ROW...]`.
//!
//! A *row* is one benchmark, such as `cold-join`. Each row checks its own result, and is compared
//! with other programs or with a baseline from the same run.
//!
//! | module | job |
//! | --- | --- |
//! | [`args`] | the command line, and the names of the rows |
//! | [`row`] | the workloads and their targets |
//! | [`report`] | collects the samples, prints them and checks the targets |
//! | [`baseline`] | the least work that a task needs, such as plain redb inserts |
//! | [`dataset`], [`corpus`] | generated entries, and generated Nostr events |
//! | [`pair`] | a sync session between two stores, without a network |
//! | [`link`], [`proxy`] | network links with a capacity, for UDP and for TCP |
//! | [`relay`], [`client`] | the relays under test, and the WebSocket client that loads them |
//! | [`process`] | child processes and their resource usage |
#![expect(clippy::print_stdout, reason = "the table is the product")]
#![expect(clippy::print_stderr, reason = "progress goes beside the table")]
#![expect(
    clippy::cast_precision_loss,
    reason = "figures are shown to four digits"
)]
#![expect(
    clippy::cast_possible_truncation,
    reason = "sizes and digit counts are small"
)]

#[path = "../../osier-cli/src/allocator.rs"]
mod allocator;
mod args;
mod baseline;
mod client;
mod corpus;
mod dataset;
mod link;
mod pair;
mod process;
mod proxy;
mod relay;
mod report;
mod row;

use anyhow::Result;
use clap::Parser;
use tokio::runtime::Runtime;

use crate::{args::Args, report::Report};

fn main() -> Result<()> {
    allocator::configure();
    let args = Args::parse();
    if !args.cold_join.is_empty() {
        return Runtime::new()?.block_on(row::cold_join::child(&args.cold_join));
    }
    if let Some(argument) = &args.idle {
        return row::idle_topics::child(argument);
    }
    if let Some(has_bucket) = args.silent_bucket {
        return Runtime::new()?.block_on(row::silent_bucket::child(has_bucket));
    }
    let mut report = Report::default();
    for row in args.rows() {
        report.row = row.name();
        row.run(&args, &mut report)?;
    }
    report.print();
    if let Some(path) = &args.write {
        report.write(path)?;
    }
    if let Some(path) = &args.baseline {
        report.compare(path)?;
    }
    report.check_targets(args.strict)
}

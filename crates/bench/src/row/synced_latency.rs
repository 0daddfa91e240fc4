//! P4: latency from the last entry to `HistorySynced`.

use anyhow::Result;
use tokio::runtime::Runtime;

use super::{
    cold_join::{archive, join},
    median,
};
use crate::report::{Report, Threshold};

const ROUNDS: usize = 9;
const SIZE: u64 = 1_000;

pub(super) fn run(report: &mut Report) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let provider = archive(&folder.path().join("archive"), SIZE)?;
    let runtime = Runtime::new()?;
    let mut latencies = Vec::new();
    let mut totals = Vec::new();
    for round in 0..ROUNDS {
        let client = folder.path().join(format!("client-{round}"));
        let joined = runtime.block_on(join(&client, &provider, SIZE))?;
        latencies.push(joined.latency.as_secs_f64() * 1e3);
        totals.push(joined.total.as_secs_f64() * 1e3);
    }
    let (latency, total) = (median(latencies), median(totals));
    report
        .add(SIZE, "last entry shown to the word", latency, "ms")
        .require(Threshold::AtMost(6.0));
    report.add(SIZE, "join to the word", total, "ms");
    Ok(())
}

//! `synced-latency`: latency from the last entry to `HistorySynced`.

use anyhow::Result;
use tokio::runtime::Runtime;

use super::cold_join::{Provider, join};
use crate::{
    dataset::EntryGenerator,
    report::{Report, Threshold},
};

const ROUNDS: usize = 9;
const SIZE: u64 = 1_000;

pub(super) fn run(report: &mut Report) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let provider = Provider::osier(&[EntryGenerator::new(SIZE).batch(SIZE as usize)])?;
    let runtime = Runtime::new()?;
    for round in 0..ROUNDS {
        let client = folder.path().join(format!("client-{round}"));
        let joined = runtime.block_on(join(&client, &provider.server.address, SIZE))?;
        let latency = joined.latency.as_secs_f64() * 1e3;
        let total = joined.total.as_secs_f64() * 1e3;
        report
            .add(SIZE, "last entry to HistorySynced", latency, "ms")
            .require(Threshold::AtMost(6.0));
        report.add(SIZE, "join to HistorySynced", total, "ms");
    }
    Ok(())
}

//! `resume`: the client resumes by token and lacks the last k of n entries. The cost must follow k.

use anyhow::{Context, Result, ensure};
use osier_session::Mode;

use super::{put, store};
use crate::{
    dataset::{EntryGenerator, secret, ticket},
    pair,
    report::{Report, Threshold},
};

const LACKS: [u64; 3] = [0, 100, 10_000];

pub(super) fn run(sizes: &[u64], report: &mut Report) -> Result<()> {
    for &size in sizes {
        let folder = tempfile::tempdir()?;
        let client = store(folder.path(), 1)?;
        let provider = store(folder.path(), 2)?;
        let mut generator = EntryGenerator::new(1_000);
        for batch in generator.batches(size) {
            put(&provider, batch)?;
        }
        // The first join leaves the token.
        pair::session(&client, &provider, None)?;
        for lacks in LACKS {
            if lacks > 0 {
                put(&provider, generator.batch(usize::try_from(lacks)?))?;
            }
            let token = client
                .token(ticket().topic(), secret(0).node_id())?
                .context("the session left no resume token")?;
            let cost = pair::session(&client, &provider, Some(token))?;
            ensure!(
                cost.received == lacks,
                "received {} of {lacks}",
                cost.received
            );
            let expected = if lacks == 0 {
                Mode::Equal
            } else {
                Mode::Resume
            };
            ensure!(
                cost.mode == Some(expected),
                "mode {:?} instead of {expected:?}",
                cost.mode
            );
            show(size, lacks, &cost, report);
        }
    }
    Ok(())
}

fn show(size: u64, lacks: u64, cost: &pair::Cost, report: &mut Report) {
    let what = |text: &str| format!("k = {lacks}: {text}");
    let trips = f64::from(cost.round_trips);
    report
        .add(size, what("round trips"), trips, "")
        .require(Threshold::AtMost(1.0));
    let overhead = (cost.bytes - cost.entry_bytes) as f64;
    report
        .add(size, what("bytes beside entries"), overhead, "B")
        .require(Threshold::AtMost(1024.0));
    let ms = cost.provider.as_secs_f64() * 1e3;
    report.add(size, what("provider's machine"), ms, "ms");
}

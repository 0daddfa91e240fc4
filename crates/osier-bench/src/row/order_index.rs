//! `order-index`: the order index's insert overhead and range fingerprint time.

use std::time::Instant;

use anyhow::Result;
use osier_session::View;

use super::{put, store};
use crate::{
    baseline,
    dataset::{EntryGenerator, ticket},
    report::{Report, Threshold},
};

const SPANS: u64 = 1_000;

pub(super) fn run(sizes: &[u64], report: &mut Report) -> Result<()> {
    for &size in sizes {
        let folder = tempfile::tempdir()?;
        let store = store(folder.path(), 1)?;
        let mut generator = EntryGenerator::new(1_000);
        let mut spent = 0.0;
        // The baseline inserts the first batches of the same entries.
        let mut sample = Vec::new();
        for batch in generator.batches(size) {
            if sample.len() < 10 {
                sample.push(batch.clone());
            }
            let begun = Instant::now();
            put(&store, batch)?;
            spent += begun.elapsed().as_secs_f64();
        }
        let ours = size as f64 / spent;
        let plain = baseline::redb_rows(&sample)?;
        report.add(size, "insert into the whole store", ours, "entries/s");
        report
            .add(size, "of plain redb rows", ours / plain, "x")
            .require(Threshold::AtLeast(0.7));
        fingerprints(&store, size, report)?;
    }
    Ok(())
}

fn fingerprints(store: &osier_store::Store, size: u64, report: &mut Report) -> Result<()> {
    let begun = Instant::now();
    let view = store.snapshot(ticket().topic())?;
    let order = view.order();
    let whole = order.summary(0..order.len()?)?;
    let first = begun.elapsed().as_secs_f64() * 1e3;
    anyhow::ensure!(
        whole.count == size,
        "the index counts {} of {size}",
        whole.count
    );
    report.add(size, "snapshot and first fingerprint", first, "ms");
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut random = |below: u64| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state % below
    };
    let begun = Instant::now();
    for _ in 0..SPANS {
        let one = random(size);
        let other = random(size);
        let span = one.min(other)..one.max(other);
        let expected = span.end - span.start;
        anyhow::ensure!(
            order.summary(span)?.count == expected,
            "the index miscounts the entries of a span"
        );
    }
    let each = begun.elapsed().as_secs_f64() * 1e6 / SPANS as f64;
    report
        .add(size, "fingerprint of a random span", each, "us")
        .require(Threshold::AtMost(200.0));
    Ok(())
}

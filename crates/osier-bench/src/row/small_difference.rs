//! `small-difference`: each side lacks ten of n entries. The cost must not grow with n.

use anyhow::{Result, ensure};
use osier_session::View;

use super::{put, store};
use crate::{
    dataset::{BATCH, EntryGenerator, ticket},
    pair, process,
    report::{Report, Threshold},
};

const MISSING: u64 = 10;
/// Too many authors for a cheap exchange of heads.
const AUTHORS: u64 = 1_000;

pub(super) fn run(sizes: &[u64], report: &mut Report) -> Result<()> {
    for &size in sizes {
        measure(size, report)?;
    }
    Ok(())
}

fn measure(size: u64, report: &mut Report) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ours = store(folder.path(), 1)?;
    let theirs = store(folder.path(), 2)?;
    let mut generator = EntryGenerator::new(AUTHORS);
    // The gaps are evenly spread and alternate between the sides.
    let each = size / (2 * MISSING);
    for (batch, first) in generator.batches(size).zip((0..).step_by(BATCH)) {
        for (store, gap) in [(&ours, 0), (&theirs, each)] {
            let kept = (first..)
                .zip(&batch)
                .filter(|(n, _): &(u64, _)| n % (2 * each) != gap);
            put(store, kept.map(|(_, entry)| entry.clone()).collect())?;
        }
    }
    let before = process::resident_bytes();
    let cost = pair::session(&ours, &theirs, None)?;
    let grown = process::resident_bytes().saturating_sub(before);
    let topic = ticket().topic();
    let held = ours.snapshot(topic)?.summary().set.count();
    let served = theirs.snapshot(topic)?.summary().set.count();
    let received = cost.received;
    ensure!(received == MISSING, "received {received} of {MISSING}");
    ensure!(held == size, "the client holds {held} of {size}");
    ensure!(served <= size, "the provider holds {served} of {size}");

    let overhead = cost.bytes - cost.entry_bytes;
    let round_trips = f64::from(cost.round_trips);
    report
        .add(size, "round trips to the verdict", round_trips, "")
        .require(Threshold::AtMost(5.0));
    let threshold = (size <= 1_000_000).then_some(Threshold::AtMost(20.0));
    report
        .add(
            size,
            "KB beside entries, both ways",
            overhead as f64 / 1e3,
            "KB",
        )
        .require(threshold);
    for (who, spent) in [("client", cost.client), ("provider", cost.provider)] {
        let ms = spent.as_secs_f64() * 1e3;
        report.add(size, format!("{who}'s machine, first"), ms, "ms");
    }
    let mib = grown as f64 / f64::from(1 << 20);
    report
        .add(size, "memory grown by the session", mib, "MiB")
        .require(Threshold::AtMost(200.0));

    let again = pair::session(&ours, &theirs, None)?;
    for (who, spent) in [("client", again.client), ("provider", again.provider)] {
        let ms = spent.as_secs_f64() * 1e3;
        report.add(size, format!("{who}'s machine, equal and warm"), ms, "ms");
    }
    report
        .add(
            size,
            "round trips when equal",
            f64::from(again.round_trips),
            "",
        )
        .require(Threshold::AtMost(1.0));
    Ok(())
}

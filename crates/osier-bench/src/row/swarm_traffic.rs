//! `swarm-traffic`: the traffic that completion tracking adds to a swarm, and the cost of joining
//! it.
//!
//! Runs real engines in virtual time, so the figures are the same on every machine. 10,000 nodes
//! take minutes and gigabytes.

use anyhow::{Result, ensure};
use osier_sim::crowd::{ARCHIVES, measure};

use crate::report::{Report, Threshold};

pub(super) fn run(sizes: &[u64], report: &mut Report) -> Result<()> {
    for &size in sizes {
        let nodes = usize::try_from(size)?;
        ensure!(
            nodes > 10 * ARCHIVES,
            "swarm-traffic needs over ten nodes per archive"
        );
        let cost = measure(nodes, 1);
        let hops = f64::from(cost.hops_max);
        let hops_max = 2.0 * (size as f64).log2();
        // One session with each archive (`POL-209`).
        let sessions = cost.join_sessions as f64;
        let sessions_max = ARCHIVES as f64;
        for (what, value, unit, max) in [
            ("a node, quiet", cost.quiet, "B/min", Some(2e3)),
            ("a node, an entry each 30 s", cost.busy, "B/min", Some(20e3)),
            ("watermarks an entry", cost.watermarks, "", None),
            ("hops to the farthest", hops, "", Some(hops_max)),
            ("hops on average", cost.hops_mean, "", None),
            ("a node, audits", cost.audits, "B/min", None),
            ("a joiner is synced", cost.join_ms, "ms", None),
            ("a joiner's sessions", sessions, "", Some(sessions_max)),
        ] {
            report
                .add(size, format!("engines: {what}"), value, unit)
                .require(max.map(Threshold::AtMost));
        }
    }
    Ok(())
}

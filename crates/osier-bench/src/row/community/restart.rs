//! Restarts the server, and measures the return of its members.

use std::time::Instant;

use anyhow::Result;

use super::{member::Member, server::Server, until};
use crate::{
    process::cpu_time,
    report::{Column, Threshold},
};

/// The totals of all members so far.
struct Work {
    cpu_seconds: f64,
    failed_dials: u64,
    requests: u64,
}

pub(super) async fn measure(
    server: &mut Server,
    members: &[Member],
    column: &mut Column<'_>,
) -> Result<()> {
    let proven = || members.iter().filter(|member| member.is_proven()).count();
    server.stop().await?;
    until("every member notices the stop", || proven() == 0).await?;

    server.start_again()?;
    let begun = Instant::now();
    let before = Work::of(members);
    until("half are proven", || proven() >= members.len() / 2).await?;
    let half = begun.elapsed().as_secs_f64();
    until("every member is proven", || proven() == members.len()).await?;
    let all = begun.elapsed().as_secs_f64();
    let server_cpu = cpu_time(server.pid()).as_secs_f64();
    let after = Work::of(members);

    let each = |total: u64| total as f64 / members.len() as f64;
    let members_cpu = after.cpu_seconds - before.cpu_seconds;
    let failed_dials = each(after.failed_dials - before.failed_dials);
    let requests = each(after.requests - before.requests);
    column.add("half proven after a restart", half, "s");
    column.add("restart: all members' CPU", members_cpu, "s");
    column.add("restart: the server's CPU", server_cpu, "s");
    column.add("restart: a member's failed dials", failed_dials, "");
    column.add("restart: a member's requests", requests, "");
    let most = if members.len() <= 100 { 5.0 } else { 15.0 };
    column
        .add("all proven after a restart", all, "s")
        .require(Threshold::AtMost(most));
    Ok(())
}

impl Work {
    fn of(members: &[Member]) -> Self {
        let mut work = Self {
            cpu_seconds: cpu_time(std::process::id()).as_secs_f64(),
            failed_dials: 0,
            requests: 0,
        };
        for metrics in members.iter().filter_map(|member| member.node.metrics()) {
            work.failed_dials += metrics.dials_failed;
            work.requests += metrics.sessions_opened;
        }
        work
    }
}

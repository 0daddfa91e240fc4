//! B3, B4 and B7: many subscribers.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::Result;
use tokio::{
    runtime::Runtime,
    task::JoinSet,
    time::{MissedTickBehavior, interval},
};

use super::{
    Comparison,
    live::{Audience, LIVE, PACE, Pace, author, publish_to, subscribe},
    spent,
};
use crate::{
    baseline,
    dataset::Writer,
    relay::{Client, Peers, Target},
    report::{Report, Threshold},
};

/// Some other relays take minutes with more subscribers.
const PEER_LISTENERS_MAX: u64 = 1_000;
/// Subscribers that receive every event.
const CROWD: u64 = 50;
const ROUNDS: u64 = 3;
const CHURNERS: u64 = 10;
const CHURN_PER_SECOND: u64 = 1_000;
const CHURN_TICK: Duration = Duration::from_millis(5);

fn targets(size: u64, peers: &Peers) -> Result<Vec<Target>> {
    let mut targets = Target::all(peers)?;
    targets.retain(|target| target.is_ours || size <= PEER_LISTENERS_MAX);
    Ok(targets)
}

/// B3: each event matches one subscriber. Measured paced, in a burst, and with extra subscribers to
/// all events.
pub(in crate::row) fn fan_out(sizes: &[u64], peers: &Peers, report: &mut Report) -> Result<()> {
    let mut fewest = None;
    for &size in sizes {
        let [plain, plain_p99] = plain_commit()?;
        for (what, ms) in [("median", plain), ("p99", plain_p99)] {
            let what = format!("a plain commit, {what}");
            report.add(size, what, ms, "ms");
        }
        let mut comparisons = [Comparison::default(), Comparison::default()];
        let mut bursts = Comparison::default();
        for target in targets(size, peers)? {
            let name = &target.name;
            let before = target.cpu();
            let [median, p99] = best_round(&target, size)?;
            comparisons[0].add(&target, median);
            comparisons[1].add(&target, p99);
            let label = |what| format!("{name}: {what}");
            report
                .add(size, label("live, median"), median, "ms")
                .require(target.threshold(Threshold::AtMost(1.0)));
            report.add(size, label("live, p99"), p99, "ms");
            report.add(
                size,
                label("live, median, beyond a plain commit"),
                median - plain,
                "ms",
            );
            if target.is_ours {
                let growth = p99 / *fewest.get_or_insert(p99);
                let what = "live, p99 of that with the fewest";
                report
                    .add(size, label(what), growth, "x")
                    .require(target.threshold(Threshold::AtMost(1.3)));
            }
            if let Some(us) = spent(before, target.cpu(), LIVE * ROUNDS) {
                report.add(size, label("CPU an event, subscribing included"), us, "us");
            }
            let burst = latencies(&target, Audience::of(size), Pace::Burst)?;
            let rate = LIVE as f64 * 1e3 / percentile(&burst, 100);
            bursts.add(&target, rate);
            report.add(size, label("deliveries of a burst"), rate, "1/s");
            let crowd = Audience {
                subscribers: size,
                crowd: CROWD,
            };
            let ms = percentile(&latencies(&target, crowd, Pace::Steady)?, 50);
            report.add(size, label("live, median, with a crowd of 50"), ms, "ms");
        }
        for (comparison, what) in comparisons.iter().zip(["live, median", "live, p99"]) {
            comparison.times(report, size, what);
        }
        bursts.rates(report, size, "deliveries of a burst");
    }
    Ok(())
}

/// Median and p99 latency in milliseconds of the best round, since noise only adds latency.
fn best_round(target: &Target, size: u64) -> Result<[f64; 2]> {
    let mut best_round = [f64::INFINITY; 2];
    for _ in 0..ROUNDS {
        let latencies = latencies(target, Audience::of(size), Pace::Steady)?;
        let round = [50, 99].map(|percent| percentile(&latencies, percent));
        if round[1] < best_round[1] {
            best_round = round;
        }
    }
    Ok(best_round)
}

/// Median and p99 of a plain commit in milliseconds. Osier delivers an event only after its commit.
fn plain_commit() -> Result<[f64; 2]> {
    let folder = tempfile::tempdir()?;
    let entries = Writer::new(10).batch(500);
    let seconds = baseline::commits(folder.path(), &entries, PACE)?;
    Ok([50, 99].map(|percent| percentile(&seconds, percent)))
}

/// B4: memory per idle subscriber.
pub(in crate::row) fn idle(sizes: &[u64], peers: &Peers, report: &mut Report) -> Result<()> {
    for &size in sizes {
        let mut comparison = Comparison::default();
        for target in targets(size, peers)? {
            let before = target.memory();
            let quiet = Runtime::new()?;
            let held = quiet.block_on(subscribe(&target, Audience::of(size)))?;
            let grown = target
                .memory()
                .zip(before)
                .map(|(now, then)| now.saturating_sub(then));
            if let Some(grown) = grown {
                let each = grown as f64 / size as f64 / 1024.0;
                comparison.add(&target, each);
                let what = format!("{}: memory a quiet connection", target.name);
                let threshold = target.threshold(Threshold::AtMost(8.0));
                report.add(size, what, each, "KiB").require(threshold);
            }
            drop(held);
        }
        comparison.times(report, size, "memory a quiet connection");
    }
    Ok(())
}

/// B7: B3 with and without 10,000 subscription replacements per second.
pub(in crate::row) fn churn(sizes: &[u64], peers: &Peers, report: &mut Report) -> Result<()> {
    for &size in sizes {
        for target in targets(size, peers)? {
            let name = target.name.clone();
            let alone = latencies(&target, Audience::of(size), Pace::Steady)?;
            let before = target.cpu();
            let (beside, churned) = Runtime::new()?.block_on(live_beside_churn(&target, size))?;
            let [quiet, busy] = [&alone, &beside].map(|latencies| percentile(latencies, 99));
            for (what, ms) in [("alone", quiet), ("beside re-subscriptions", busy)] {
                let what = format!("{name}: live, p99, {what}");
                report.add(size, what, ms, "ms");
            }
            let what = format!("{name}: p99 beside re-subscriptions, of that alone");
            let threshold = target.threshold(Threshold::AtMost(1.3));
            report.add(size, what, busy / quiet, "x").require(threshold);
            let what = format!("{name}: re-subscriptions answered");
            let threshold = target.threshold(Threshold::AtLeast(9_000.0));
            report
                .add(size, what, churned.per_second, "1/s")
                .require(threshold);
            if let Some(us) = spent(before, target.cpu(), churned.count) {
                let what = format!("{name}: CPU a re-subscription, live events included");
                report.add(size, what, us, "us");
            }
        }
    }
    Ok(())
}

fn latencies(target: &Target, audience: Audience, pace: Pace) -> Result<Vec<f64>> {
    Runtime::new()?.block_on(publish_to(target, audience, pace))
}

struct Churned {
    count: u64,
    per_second: f64,
}

async fn live_beside_churn(target: &Target, size: u64) -> Result<(Vec<f64>, Churned)> {
    let over = Arc::new(AtomicBool::new(false));
    let mut churners = JoinSet::new();
    for _ in 0..CHURNERS {
        let client = target.connect().await?;
        churners.spawn(resubscribe(client, Arc::clone(&over)));
    }
    let begun = Instant::now();
    let latencies = publish_to(target, Audience::of(size), Pace::Steady).await;
    over.store(true, Ordering::Relaxed);
    let mut count = 0;
    while let Some(done) = churners.join_next().await {
        count += done??;
    }
    let per_second = count as f64 / begun.elapsed().as_secs_f64();
    Ok((latencies?, Churned { count, per_second }))
}

/// Replaces a subscription at a fixed pace and returns the count. Missed ticks are not made up, so
/// the reported rate was sustained.
async fn resubscribe(mut client: Client, over: Arc<AtomicBool>) -> Result<u64> {
    let mut ticks = interval(CHURN_TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let each_tick = CHURN_PER_SECOND * u64::try_from(CHURN_TICK.as_millis())? / 1_000;
    let authors: Vec<String> = (0..200).map(|n| author(n).pubkey().to_string()).collect();
    let mut authors = authors.iter().cycle();
    let mut count = 0;
    while !over.load(Ordering::Relaxed) {
        ticks.tick().await;
        for author in authors.by_ref().take(usize::try_from(each_tick)?) {
            let filter = format!("{{\"authors\":[\"{author}\"],\"kinds\":[7],\"limit\":0}}");
            client.send(format!("[\"REQ\",\"again\",{filter}]")).await?;
        }
        for _ in 0..each_tick {
            client.until("[\"EOSE\"").await?;
        }
        count += each_tick;
    }
    Ok(count)
}

/// Takes seconds and returns milliseconds.
fn percentile(sorted: &[f64], percent: usize) -> f64 {
    sorted[(sorted.len() - 1) * percent / 100] * 1e3
}

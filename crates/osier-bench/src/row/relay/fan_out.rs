//! `relay-fan-out`, `relay-idle`, `relay-churn` and `relay-tail-latency`: many subscribers.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use tokio::{
    task::JoinSet,
    time::{MissedTickBehavior, interval},
};

use super::{
    history::History,
    live::{Audience, LIVE, PACE, Pace, publish_to, subscribe_to_author},
};
use crate::{
    baseline,
    client::Client,
    corpus::author,
    relay::Relay,
    report::{Column, Threshold, median, percentiles},
};

/// Subscribers that receive every event.
const CROWD: u64 = 50;
/// Ends before any relay's first ping.
const QUIET_SECONDS: u64 = 30;
/// Long enough to include a round of pings.
const IDLE_SECONDS: u64 = 60;
const CHURNERS: u64 = 10;
const CHURN_PER_SECOND: u64 = 1_000;
const CHURN_TICK: Duration = Duration::from_millis(5);

/// `relay-fan-out`: each event matches one subscriber. Measured at a steady pace, in a burst, and
/// with extra subscribers to all events.
pub(crate) async fn fan_out(relay: &Relay, size: u64, column: &mut Column<'_>) -> Result<()> {
    let paced = publish_to(relay, Audience::of(size), Pace::Steady).await?;
    let [p50, p99] = percentiles(paced.delays, [50, 99]);
    column
        .add("live: median", p50, "ms")
        .require(Threshold::AtMost(1.0));
    column
        .add("live: p99", p99, "ms")
        .require(Threshold::AtMost(4.0));
    if let Some(usage) = paced.usage {
        column.add("live: CPU per event", usage.cpu_us, "us");
        column
            .add("live: written per event", usage.written_bytes / 1e3, "KB")
            .require(Threshold::AtMost(10.0));
    }
    if !relay.is_ours() {
        return Ok(());
    }
    let (times, cpu_us) = baseline::bare_relay(PACE)?;
    let [p50, p99] = percentiles(times, [50, 99]);
    column.add("bare relay: median", p50, "ms");
    column.add("bare relay: p99", p99, "ms");
    column.add("bare relay: CPU", cpu_us, "us");
    let burst = publish_to(relay, Audience::of(size), Pace::Burst).await?;
    let [last] = percentiles(burst.delays, [100]);
    column.add("deliveries of a burst", LIVE as f64 * 1e3 / last, "1/s");
    let crowd = Audience {
        crowd: CROWD,
        ..Audience::of(size)
    };
    let crowded = publish_to(relay, crowd, Pace::Steady).await?;
    column.add(
        "live with a crowd of 50: median",
        median(crowded.delays),
        "ms",
    );
    Ok(())
}

/// `relay-tail-latency`: live delivery on a filled store for a minute, which is long enough to
/// include the store's periodic work.
pub(crate) async fn tail_latency(
    relay: &Relay,
    _: &History,
    column: &mut Column<'_>,
) -> Result<()> {
    let audience = Audience {
        events: 12 * LIVE,
        ..Audience::of(1_000)
    };
    let paced = publish_to(relay, audience, Pace::Steady).await?;
    let [p50, p99, slowest] = percentiles(paced.delays, [50, 99, 100]);
    column.add("live: median", p50, "ms");
    column.add("live: p99", p99, "ms");
    column.add("live: slowest", slowest, "ms");
    column
        .add("p99 to median", p99 / p50, "x")
        .require(Threshold::AtMost(5.0));
    column
        .add("slowest to median", slowest / p50, "x")
        .require(Threshold::AtMost(10.0));
    if let Some(usage) = paced.usage {
        column.add("live: CPU per event", usage.cpu_us, "us");
        column
            .add("live: written per event", usage.written_bytes / 1e3, "KB")
            .require(Threshold::AtMost(12.0));
    }
    Ok(())
}

/// `relay-idle`: the cost of idle subscribers.
pub(crate) async fn idle(relay: &Relay, size: u64, column: &mut Column<'_>) -> Result<()> {
    // The first connections get the memory that the relay has freed since its start, so only the second half counts.
    let half = size / 2;
    let mut before = None;
    let mut readers = JoinSet::new();
    for n in 0..size {
        if n == half {
            before = relay.usage();
        }
        readers.spawn(subscribe_to_author(relay, n).await?.answer_pings());
    }
    if let Some(usage) = relay.usage_each(before, size - half) {
        column
            .add(
                "memory per idle connection",
                usage.memory_bytes / 1024.0,
                "KiB",
            )
            .require(Threshold::AtMost(8.0));
    }
    let before = relay.usage();
    tokio::time::sleep(Duration::from_secs(QUIET_SECONDS)).await;
    if let Some(usage) = relay.usage_each(before, QUIET_SECONDS) {
        // Zero, give or take one tick of the kernel's count.
        column
            .add("CPU while quiet", usage.cpu_us / 1e3, "ms/s")
            .require(Threshold::AtMost(0.34));
    }
    tokio::time::sleep(Duration::from_secs(IDLE_SECONDS - QUIET_SECONDS)).await;
    ensure!(
        readers.try_join_next().is_none(),
        "the relay closed an idle connection"
    );
    if let Some(usage) = relay.usage_each(before, IDLE_SECONDS) {
        column.add("CPU with a round of pings", usage.cpu_us / 1e3, "ms/s");
    }
    Ok(())
}

/// `relay-churn`: live delivery with and without 10,000 subscription replacements per second.
pub(crate) async fn churn(relay: &Relay, size: u64, column: &mut Column<'_>) -> Result<()> {
    let alone = publish_to(relay, Audience::of(size), Pace::Steady).await?;
    let before = relay.usage();
    let (beside, churned) = live_beside_churn(relay, size).await?;
    let [quiet] = percentiles(alone.delays, [99]);
    let [busy] = percentiles(beside, [99]);
    column.add("live p99", quiet, "ms");
    column.add("live p99 under churn", busy, "ms");
    column
        .add("growth of p99", busy / quiet, "x")
        .require(Threshold::AtMost(1.3));
    column
        .add("resubscriptions", churned.per_second, "1/s")
        .require(Threshold::AtLeast(9_000.0));
    if let Some(usage) = relay.usage_each(before, churned.count) {
        column.add(
            "CPU per resubscription, with live events",
            usage.cpu_us,
            "us",
        );
    }
    Ok(())
}

struct Churned {
    count: u64,
    per_second: f64,
}

async fn live_beside_churn(relay: &Relay, size: u64) -> Result<(Vec<f64>, Churned)> {
    let over = Arc::new(AtomicBool::new(false));
    let mut churners = JoinSet::new();
    for _ in 0..CHURNERS {
        let client = relay.connect().await?;
        churners.spawn(resubscribe(client, Arc::clone(&over)));
    }
    let begun = Instant::now();
    let latencies = publish_to(relay, Audience::of(size), Pace::Steady).await;
    over.store(true, Ordering::Relaxed);
    let mut count = 0;
    while let Some(done) = churners.join_next().await {
        count += done??;
    }
    let per_second = count as f64 / begun.elapsed().as_secs_f64();
    Ok((latencies?.delays, Churned { count, per_second }))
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

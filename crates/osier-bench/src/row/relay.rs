//! The `relay-*` rows: Nostr relays over real sockets. CPU time accompanies each rate, because wall
//! time depends on the machine's load.
//!
//! [`mod@ingest`], [`query`], [`negentropy`], [`mod@fan_out`] and [`mod@kills`] have the workloads.
//! [`history`] remembers what was published, and [`live`] times the delivery of live events.

mod fan_out;
mod history;
mod ingest;
mod kills;
mod live;
mod negentropy;
mod query;

use std::time::Instant;

use anyhow::Result;

pub(super) use self::{
    fan_out::{churn, fan_out, idle, tail_latency},
    ingest::ingest,
    negentropy::reconcile,
    query::{counts, pages},
};
use self::{
    history::History,
    live::{Audience, Pace, publish_to},
};
use crate::{
    args::Args,
    relay::Relay,
    report::{Column, Report, median},
};

/// Other relays ingest too slowly for larger sizes.
const PEER_SIZE_MAX: u64 = 200_000;
/// Events in each sample of the ingest rate in `relay-growth`.
const GROWTH_SAMPLE: u64 = 20_000;

/// Measures each relay in turn, started empty for every round.
pub(super) async fn on_empty(
    sizes: &[u64],
    args: &Args,
    report: &mut Report,
    measure: impl AsyncFn(&Relay, u64, &mut Column<'_>) -> Result<()>,
) -> Result<()> {
    for size in args.sizes(sizes) {
        for _ in 0..args.rounds {
            for program in args.relays()? {
                let relay = Relay::start(program)?;
                measure(&relay, size, &mut report.column(&relay.name, size)).await?;
            }
        }
    }
    Ok(())
}

/// Measures each relay in turn, all holding the same events.
pub(super) async fn on_filled(
    sizes: &[u64],
    args: &Args,
    report: &mut Report,
    measure: impl AsyncFn(&Relay, &History, &mut Column<'_>) -> Result<()>,
) -> Result<()> {
    let mut relays = args
        .relays()?
        .into_iter()
        .map(Relay::start)
        .collect::<Result<Vec<_>>>()?;
    let mut history = History::new();
    for size in args.sizes(sizes) {
        relays.retain(|relay| relay.is_ours() || size <= PEER_SIZE_MAX);
        history.fill(&relays, size).await?;
        for _ in 0..args.rounds {
            for relay in &relays {
                measure(relay, &history, &mut report.column(&relay.name, size)).await?;
            }
        }
    }
    Ok(())
}

/// `relay-growth`: the same measurements as one store grows.
pub(super) async fn growth(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    let mut relay = Relay::start(args.relays()?.swap_remove(0))?;
    let mut history = History::new();
    for size in args.sizes(sizes) {
        let column = &mut report.column(&relay.name, size);
        let sampled = GROWTH_SAMPLE * u64::from(args.rounds);
        history
            .fill(std::slice::from_ref(&relay), size.saturating_sub(sampled))
            .await?;
        for _ in 0..args.rounds {
            ingest::bulk(&relay, &history.extend(GROWTH_SAMPLE), 10, column).await?;
        }
        for _ in 0..args.rounds {
            query::newest(&relay, &query::OF_A_KIND, 1, column).await?;
            negentropy::measure(&relay, "{}", &history, column).await?;
            ingest::singly(&relay, &history.extend(ingest::SINGLES), column).await?;
            let live = publish_to(&relay, Audience::of(100), Pace::Steady).await?;
            history.others.extend(live.events.iter().map(history::item));
            column.add("live: median", median(live.delays), "ms");
            relay.kill();
            let begun = Instant::now();
            relay.restart()?;
            column.add(
                "start after a kill",
                begun.elapsed().as_secs_f64() * 1e3,
                "ms",
            );
            // The counts also show that the kill lost nothing.
            counts(&relay, &history, column).await?;
        }
    }
    Ok(())
}

/// `relay-kills`: one store that is killed again and again.
pub(super) async fn kills(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    for size in args.sizes(sizes) {
        let mut relay = Relay::start(args.relays()?.swap_remove(0))?;
        let column = &mut report.column(&relay.name, size);
        kills::measure(&mut relay, size, column).await?;
    }
    Ok(())
}

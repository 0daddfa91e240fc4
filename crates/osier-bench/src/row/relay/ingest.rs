//! `relay-ingest`: durable publishing, in bulk and one event at a time.

use std::{
    slice,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use osier_nostr::Event;

use super::history::History;
use crate::{
    baseline,
    relay::Relay,
    report::{Column, Threshold, median},
};

/// Unacknowledged events per connection.
pub(super) const WINDOW: usize = 500;
pub(super) const SINGLES: u64 = 1_000;
/// A relay that commits on a timer would take minutes for all of them.
const SINGLES_TIME_MAX: Duration = Duration::from_secs(2);

pub(crate) async fn ingest(relay: &Relay, size: u64, column: &mut Column<'_>) -> Result<()> {
    let mut history = History::new();
    bulk(relay, &history.extend(size / 5), 1, column).await?;
    bulk(relay, &history.extend(size - size / 5), 10, column).await?;
    singly(relay, &history.extend(SINGLES), column).await?;
    read_back(relay, &history.extend(SINGLES), column).await
}

pub(super) async fn bulk(
    relay: &Relay,
    events: &[Event],
    connections: usize,
    column: &mut Column<'_>,
) -> Result<()> {
    let before = relay.usage();
    let begun = Instant::now();
    publish(relay, events, connections).await?;
    let rate = events.len() as f64 / begun.elapsed().as_secs_f64();
    let what = format!("ingest, {connections} connections");
    let factor = if connections == 1 { 2.0 } else { 1.5 };
    column
        .add(&what, rate, "events/s")
        .require(Threshold::TimesBestPeer(factor));
    if let Some(usage) = relay.usage_each(before, events.len() as u64) {
        column
            .add(format!("{what}: CPU per event"), usage.cpu_us, "us")
            .require((connections > 1).then_some(Threshold::AtMost(55.0)));
    }
    if relay.is_ours() {
        let [singly, batched] = baseline::verify(&events[..events.len().min(WINDOW)])?;
        column.add("only verify, one by one", singly, "us");
        column.add("only verify, 500 at once", batched, "us");
    }
    Ok(())
}

pub(super) async fn singly(relay: &Relay, events: &[Event], column: &mut Column<'_>) -> Result<()> {
    let mut client = relay.connect().await?;
    let before = relay.usage();
    let begun = Instant::now();
    let mut times = Vec::new();
    for event in events
        .iter()
        .take_while(|_| begun.elapsed() < SINGLES_TIME_MAX)
    {
        let sent = Instant::now();
        client.publish(slice::from_ref(event), 1).await?;
        times.push(sent.elapsed().as_secs_f64() * 1e3);
    }
    let usage = relay.usage_each(before, times.len() as u64);
    client.publish(&events[times.len()..], WINDOW).await?;
    column
        .add("one event: until OK", median(times), "ms")
        .require(Threshold::AtMost(0.8));
    if let Some(usage) = usage {
        column.add("one event: CPU", usage.cpu_us, "us");
    }
    Ok(())
}

async fn read_back(relay: &Relay, events: &[Event], column: &mut Column<'_>) -> Result<()> {
    let mut client = relay.connect().await?;
    let begun = Instant::now();
    let mut times = Vec::new();
    for event in events
        .iter()
        .take_while(|_| begun.elapsed() < SINGLES_TIME_MAX)
    {
        let id = event.id().to_string();
        let sent = Instant::now();
        client.publish(slice::from_ref(event), 1).await?;
        client
            .send(format!(r#"["REQ","q",{{"ids":["{id}"]}}]"#))
            .await?;
        // Both EVENT and EOSE begin this way.
        let answer = client.until(r#"["E"#).await?;
        times.push(sent.elapsed().as_secs_f64() * 1e3);
        ensure!(
            answer.to_text()?.contains(&id),
            "{answer} instead of the event {id}"
        );
        client.until(r#"["EOSE""#).await?;
    }
    column.add("one event: until a REQ returns it", median(times), "ms");
    Ok(())
}

pub(super) async fn publish(relay: &Relay, events: &[Event], connections: usize) -> Result<()> {
    let parts = events.chunks(events.len().div_ceil(connections));
    try_join_all(parts.map(async |part| relay.connect().await?.publish(part, WINDOW).await))
        .await?;
    Ok(())
}

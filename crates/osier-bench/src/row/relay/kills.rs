//! `relay-kills`: `kill -9` under load loses no acknowledged event.

use std::{cell::RefCell, collections::BTreeSet, time::Duration};

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use osier_nostr::Event;
use serde_json::{Value, json};

use crate::{client::Client, corpus::Corpus, relay::Relay, report::Column};

/// Unacknowledged events on each connection of a run. One alone takes the deferred path through the
/// write-ahead log; the others make transactions of every size.
const WINDOWS: [&[usize]; 3] = [&[1], &[1, 1, 8], &[1, 300]];
const EVENTS_PER_CONNECTION: u64 = 600;
const RUN_US_MAX: u64 = 40_000;
/// A prime step, so that the kills fall all over a run.
const STRIDE_US: u64 = 7_919;
const IDS_PER_REQUEST: usize = 200;

pub(super) async fn measure(relay: &mut Relay, kills: u64, column: &mut Column<'_>) -> Result<()> {
    let corpus = Corpus::new();
    let mut next = 0;
    let mut all = Vec::new();
    for (kill, windows) in (1..=kills).zip(WINDOWS.into_iter().cycle()) {
        let mut loads = Vec::new();
        for &window in windows {
            let numbers = next..next + EVENTS_PER_CONNECTION;
            next = numbers.end;
            loads.push((relay.connect().await?, corpus.notes(numbers), window));
        }
        let acknowledged = RefCell::new(Vec::new());
        let publishers = loads
            .iter_mut()
            .map(|(client, events, window)| publish(client, events, *window, &acknowledged));
        let run = Duration::from_micros(kill * STRIDE_US % RUN_US_MAX);
        if let Ok(finished) = tokio::time::timeout(run, try_join_all(publishers)).await {
            finished?;
        }
        relay.kill();
        relay.restart()?;
        let acknowledged = acknowledged.into_inner();
        ensure_stored(relay, &acknowledged).await?;
        all.extend(acknowledged);
    }
    // A later recovery must not have undone an earlier one.
    ensure_stored(relay, &all).await?;
    relay.kill();
    relay.check()?;
    column.add("acknowledged events, all kept", all.len() as f64, "");
    Ok(())
}

async fn publish(
    client: &mut Client,
    events: &[Event],
    window: usize,
    acknowledged: &RefCell<Vec<Value>>,
) -> Result<()> {
    for events in events.chunks(window) {
        for event in events {
            let frame = format!(r#"["EVENT",{}]"#, event.json());
            client.send(frame).await?;
        }
        for _ in events {
            let answer: Value = serde_json::from_str(client.until(r#"["OK""#).await?.to_text()?)?;
            ensure!(answer[2] == true, "an event was refused: {answer}");
            acknowledged.borrow_mut().push(answer[1].clone());
        }
    }
    Ok(())
}

async fn ensure_stored(relay: &Relay, ids: &[Value]) -> Result<()> {
    let mut client = relay.connect().await?;
    for ids in ids.chunks(IDS_PER_REQUEST) {
        let request = json!(["REQ", "s", { "ids": ids }]);
        client.send(request.to_string()).await?;
        let mut missing: BTreeSet<_> = ids.iter().filter_map(Value::as_str).collect();
        loop {
            let frame: Value = serde_json::from_str(client.next().await?.to_text()?)?;
            if frame[0] == "EOSE" {
                break;
            }
            missing.remove(frame[2]["id"].as_str().unwrap_or_default());
        }
        ensure!(missing.is_empty(), "a kill lost {missing:?}");
    }
    Ok(())
}

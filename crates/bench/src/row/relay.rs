//! B1 to B7: Nostr relays over real sockets. CPU time accompanies each rate, because wall time
//! depends on the machine's load.

mod fan_out;
mod live;
mod negentropy;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use futures_util::{SinkExt, StreamExt};
use osier_nostr::{Event, testing};
use tokio::{runtime::Runtime, sync::Semaphore, task::JoinSet};
use tokio_tungstenite::tungstenite::Message;

pub(super) use self::{
    fan_out::{churn, fan_out, idle},
    negentropy::compare,
};
use super::median;
use crate::{
    relay::{AUTHORS, Client, Peers, Target, notes},
    report::{Report, Threshold},
};

/// Unacknowledged events per connection.
const WINDOW: usize = 500;
const PAGE: u64 = 500;

/// One measurement per relay, Osier first.
#[derive(Debug, Default)]
struct Comparison(Vec<(String, f64)>);

impl Comparison {
    fn add(&mut self, target: &Target, value: f64) {
        self.0.push((target.name.clone(), value));
    }

    /// Reports Osier's advantage where higher is better.
    fn rates(&self, report: &mut Report, size: u64, what: &str) {
        self.ratios(report, size, what, |own, peer| own / peer);
    }

    /// Reports Osier's advantage where lower is better.
    fn times(&self, report: &mut Report, size: u64, what: &str) {
        self.ratios(report, size, what, |own, peer| peer / own);
    }

    fn ratios(&self, report: &mut Report, size: u64, what: &str, ratio: impl Fn(f64, f64) -> f64) {
        let Some(((_, own), peers)) = self.0.split_first() else {
            return;
        };
        for (name, peer) in peers.iter().filter(|(_, peer)| *peer > 0.0 && *own > 0.0) {
            let what = format!("osier beside {name}: {what}");
            report.add(size, what, ratio(*own, *peer), "x");
        }
    }
}

/// B1: durable publishing.
pub(super) fn ingest(sizes: &[u64], peers: &Peers, report: &mut Report) -> Result<()> {
    for &size in sizes {
        for connections in [1, 10] {
            let mut comparison = Comparison::default();
            for target in Target::all(peers)? {
                let frames = frames(&notes(size));
                let before = target.cpu();
                let begun = Instant::now();
                Runtime::new()?.block_on(publish(&target, frames, connections))?;
                let rate = size as f64 / begun.elapsed().as_secs_f64();
                let name = &target.name;
                let what = format!("{name}: events taken, {connections} connections");
                report.add(size, what, rate, "events/s");
                comparison.add(&target, rate);
                if let Some(us) = spent(before, target.cpu(), size) {
                    let what = format!("{name}: CPU an event, {connections} connections");
                    let threshold = target.threshold(Threshold::AtMost(50.0));
                    report.add(size, what, us, "us").require(threshold);
                }
            }
            let what = format!("events taken, {connections} connections");
            comparison.rates(report, size, &what);
        }
    }
    Ok(())
}

/// B2: repeated queries for the newest 500 events of a kind.
pub(super) fn request(sizes: &[u64], peers: &Peers, report: &mut Report) -> Result<()> {
    for &size in sizes {
        let mut comparison = Comparison::default();
        for target in filled(size, peers)? {
            let before = target.cpu();
            let times = Runtime::new()?.block_on(query_pages(&target, 200))?;
            let name = &target.name;
            let total: f64 = times.iter().sum();
            let rate = 200.0 * PAGE as f64 / total;
            comparison.add(&target, rate);
            let what = format!("{name}: events of pages of 500, one connection");
            report.add(size, what, rate, "events/s");
            let what = format!("{name}: a page of 500, median");
            let threshold = target.threshold(Threshold::AtMost(1.0));
            report
                .add(size, what, median(times) * 1e3, "ms")
                .require(threshold);
            if let Some(us) = spent(before, target.cpu(), 200 * PAGE) {
                let what = format!("{name}: CPU an event of a page");
                let threshold = target.threshold(Threshold::AtMost(1.5));
                report.add(size, what, us, "us").require(threshold);
            }
        }
        comparison.rates(report, size, "events of pages of 500");
    }
    Ok(())
}

/// B5: `COUNT` by kind and by author.
pub(super) fn count(sizes: &[u64], peers: &Peers, report: &mut Report) -> Result<()> {
    for &size in sizes {
        let targets = filled(size, peers)?;
        let author = testing::pubkey(1);
        let of_author = format!("{{\"authors\":[\"{author}\"]}}");
        let share = size.div_ceil(u64::from(AUTHORS));
        for (of, filter, expected) in [
            ("a kind", "{\"kinds\":[1]}".to_owned(), size),
            ("an author", of_author, share),
        ] {
            let mut comparison = Comparison::default();
            for target in &targets {
                let times = Runtime::new()?.block_on(count_often(target, &filter, expected))?;
                let ms = median(times) * 1e3;
                comparison.add(target, ms);
                let what = format!("{}: count of {of}, median", target.name);
                report.add(size, what, ms, "ms");
            }
            comparison.times(report, size, &format!("count of {of}"));
        }
    }
    Ok(())
}

fn frames(events: &[Event]) -> Vec<String> {
    let frame = |event: &Event| format!("[\"EVENT\",{}]", event.json());
    events.iter().map(frame).collect()
}

fn filled(size: u64, peers: &Peers) -> Result<Vec<Target>> {
    let targets = Target::all(peers)?;
    let runtime = Runtime::new()?;
    for target in &targets {
        runtime.block_on(publish(target, frames(&notes(size)), 4))?;
    }
    Ok(targets)
}

/// Microseconds of CPU per operation.
fn spent(before: Option<Duration>, after: Option<Duration>, count: u64) -> Option<f64> {
    let spent = after?.saturating_sub(before?);
    Some(spent.as_secs_f64() * 1e6 / count as f64)
}

/// Fails unless every event is accepted.
async fn publish(target: &Target, frames: Vec<String>, connections: usize) -> Result<()> {
    let mut tasks = JoinSet::new();
    let share = frames.len().div_ceil(connections);
    for part in frames.chunks(share) {
        let client = target.connect().await?;
        tasks.spawn(publish_part(client, part.to_vec(), WINDOW));
    }
    while let Some(done) = tasks.join_next().await {
        done??;
    }
    Ok(())
}

async fn publish_part(client: Client, frames: Vec<String>, window: usize) -> Result<()> {
    let (mut sink, mut stream) = client.0.split();
    let (room, count) = (Arc::new(Semaphore::new(window)), frames.len());
    let freed = Arc::clone(&room);
    let answers = tokio::spawn(async move {
        let mut accepted = 0;
        while accepted < count {
            let frame = stream
                .next()
                .await
                .context("the relay closed the connection")??;
            let Ok(text) = frame.to_text() else { continue };
            if text.starts_with("[\"OK\"") {
                ensure!(text.contains(",true,"), "an event was refused: {text}");
                accepted += 1;
                freed.add_permits(1);
            }
        }
        Ok(())
    });
    for frame in frames {
        room.acquire().await?.forget();
        sink.send(Message::text(frame)).await?;
    }
    answers.await?
}

/// Returns each query's duration in seconds.
async fn query_pages(target: &Target, times: u32) -> Result<Vec<f64>> {
    let mut client = target.connect().await?;
    let mut spent = Vec::new();
    for n in 0..times {
        let begun = Instant::now();
        client
            .send(format!(
                "[\"REQ\",\"{n}\",{{\"kinds\":[1],\"limit\":{PAGE}}}]"
            ))
            .await?;
        let mut events = 0;
        loop {
            let frame = client.next().await?;
            let text = frame.to_text()?;
            if text.starts_with("[\"EVENT\"") {
                events += 1;
            } else if text.starts_with("[\"EOSE\"") {
                break;
            }
        }
        spent.push(begun.elapsed().as_secs_f64());
        ensure!(events == PAGE, "a page has {events} events");
        client.send(format!("[\"CLOSE\",\"{n}\"]")).await?;
    }
    Ok(spent)
}

async fn count_often(target: &Target, filter: &str, expected: u64) -> Result<Vec<f64>> {
    let mut client = target.connect().await?;
    let mut spent = Vec::new();
    for n in 0..50 {
        let begun = Instant::now();
        client.send(format!("[\"COUNT\",\"{n}\",{filter}]")).await?;
        let frame = client.until("[\"COUNT\"").await?;
        spent.push(begun.elapsed().as_secs_f64());
        let answer: serde_json::Value = serde_json::from_str(frame.to_text()?)?;
        ensure!(
            answer[2]["count"] == expected,
            "{answer} instead of {expected}"
        );
    }
    Ok(spent)
}

//! Measures the delivery latency of live events.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, ensure};
use osier_nostr::{Event, testing};
use tokio::{task::JoinSet, time::interval};

use crate::{
    client::Client,
    corpus::author,
    relay::{Relay, Usage},
};

/// Events per measurement: five seconds when paced.
pub(super) const LIVE: u64 = 1_000;
pub(super) const PACE: Duration = Duration::from_millis(5);
/// Chat messages, so that counts of the stored notes do not change.
const KIND: u16 = 9;
const BURST_WINDOW: usize = 100;
/// A prime step between authors, so that events spread over any number of them.
const STRIDE: u64 = 7_919;

/// Each of `subscribers` follows one author. The `crowd` follows all notes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Audience {
    pub(super) subscribers: u64,
    pub(super) crowd: u64,
    /// How many events are published.
    pub(super) events: u64,
}

impl Audience {
    pub(super) fn of(subscribers: u64) -> Self {
        Self {
            subscribers,
            crowd: 0,
            events: LIVE,
        }
    }

    fn author_of(self, event: u64) -> u64 {
        event * STRIDE % self.subscribers
    }

    fn deliveries(self) -> u64 {
        self.events * (1 + self.crowd)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    /// One event per [`PACE`], without waiting for `OK`.
    Steady,
    /// As fast as the relay acknowledges.
    Burst,
}

#[derive(Debug)]
pub(super) struct Deliveries {
    /// In milliseconds. In a burst, they count from its start.
    pub(super) delays: Vec<f64>,
    /// Per event, without the cost of subscribing.
    pub(super) usage: Option<Usage>,
    pub(super) events: Vec<Event>,
}

/// Fails on a missing, duplicate or misrouted event.
pub(super) async fn publish_to(
    relay: &Relay,
    audience: Audience,
    pace: Pace,
) -> Result<Deliveries> {
    let subscribers = usize::try_from(audience.subscribers)?;
    let mut wanted: Vec<BTreeSet<u64>> = vec![BTreeSet::new(); subscribers];
    for event in 0..audience.events {
        wanted[usize::try_from(audience.author_of(event))?].insert(event);
    }
    wanted.resize(
        wanted.len() + usize::try_from(audience.crowd)?,
        (0..audience.events).collect(),
    );
    // Relays drop duplicates, so events must differ from another measurement's in the same second.
    let begun = SystemTime::now().duration_since(UNIX_EPOCH)?;
    let events = (0..audience.events).map(|n| event(n, audience.author_of(n), begun));
    let events: Vec<Event> = events.collect();
    let clients = subscribe(relay, audience).await?;
    let clock = Arc::new(SendTimes::start(audience.events));
    let mut tasks = JoinSet::new();
    for (client, wanted) in clients.into_iter().zip(wanted) {
        tasks.spawn(listen(client, wanted, Arc::clone(&clock)));
    }
    // Lets thousands of listeners take their first turn before any latency is measured.
    tokio::time::sleep(Duration::from_millis(200)).await;
    let mut publisher = relay.connect().await?;
    let before = relay.usage();
    match pace {
        Pace::Steady => publish_paced(&mut publisher, &events, &clock).await?,
        Pace::Burst => {
            for sent in &clock.sent {
                sent.store(clock.nanos(), Ordering::Relaxed);
            }
            publisher.publish(&events, BURST_WINDOW).await?;
        }
    }
    let mut delays = Vec::new();
    let mut listeners = Vec::new();
    while let Some(latencies) = tasks.join_next().await {
        let (client, own) = latencies??;
        listeners.push(client);
        delays.extend(own);
    }
    let expected = audience.deliveries();
    ensure!(
        delays.len() as u64 == expected,
        "{} of {expected} deliveries arrived",
        delays.len()
    );
    let usage = relay.usage_each(before, audience.events);
    Ok(Deliveries {
        delays,
        usage,
        events,
    })
}

/// Connects clients that subscribe to live events only.
async fn subscribe(relay: &Relay, audience: Audience) -> Result<Vec<Client>> {
    let mut clients = Vec::new();
    for n in 0..audience.subscribers {
        clients.push(subscribe_to_author(relay, n).await?);
    }
    for _ in 0..audience.crowd {
        clients.push(subscribe_to(relay, &format!("\"kinds\":[{KIND}]")).await?);
    }
    Ok(clients)
}

pub(super) async fn subscribe_to_author(relay: &Relay, n: u64) -> Result<Client> {
    subscribe_to(relay, &format!("\"authors\":[\"{}\"]", author(n).pubkey())).await
}

async fn subscribe_to(relay: &Relay, condition: &str) -> Result<Client> {
    let mut client = relay.connect().await?;
    client
        .send(format!("[\"REQ\",\"s\",{{{condition},\"limit\":0}}]"))
        .await?;
    client.until("[\"EOSE\"").await?;
    Ok(client)
}

fn event(n: u64, author_of: u64, begun: Duration) -> Event {
    let words = "words of a note ".repeat(12);
    let content = format!("{n} {} {words}", begun.as_nanos());
    testing::draft(begun.as_secs(), KIND, &[], &content).sign(&author(author_of))
}

/// The send time of each event.
#[derive(Debug)]
struct SendTimes {
    origin: Instant,
    sent: Vec<AtomicU64>,
}

impl SendTimes {
    fn start(events: u64) -> Self {
        Self {
            origin: Instant::now(),
            sent: (0..events).map(|_| AtomicU64::new(0)).collect(),
        }
    }

    fn nanos(&self) -> u64 {
        u64::try_from(self.origin.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    fn since(&self, event: usize) -> f64 {
        let sent = self.sent[event].load(Ordering::Relaxed);
        self.nanos().saturating_sub(sent) as f64 / 1e6
    }
}

async fn publish_paced(client: &mut Client, events: &[Event], clock: &SendTimes) -> Result<()> {
    let mut ticks = interval(PACE);
    for (sent, event) in clock.sent.iter().zip(events) {
        // Discards each `OK`: a refused event fails its listener.
        loop {
            tokio::select! {
                _ = ticks.tick() => break,
                answer = client.next() => drop(answer?),
            }
        }
        sent.store(clock.nanos(), Ordering::Relaxed);
        client
            .send(format!(r#"["EVENT",{}]"#, event.json()))
            .await?;
    }
    Ok(())
}

/// Receives exactly the wanted events. Returns the client to keep it connected.
async fn listen(
    mut client: Client,
    mut wanted: BTreeSet<u64>,
    clock: Arc<SendTimes>,
) -> Result<(Client, Vec<f64>)> {
    let mut delays = Vec::with_capacity(wanted.len());
    while !wanted.is_empty() {
        let frame = client.until("[\"EVENT\"").await?;
        let event: serde_json::Value = serde_json::from_str(frame.to_text()?)?;
        let content = event[2]["content"].as_str().unwrap_or_default();
        let number = content.split(' ').next().and_then(|n| n.parse().ok());
        let number: u64 = number.context("received an event that was not published")?;
        ensure!(
            wanted.remove(&number),
            "event {number} came twice, or to a wrong client"
        );
        delays.push(clock.since(usize::try_from(number)?));
    }
    Ok((client, delays))
}

//! `relay-negentropy`: NIP-77 reconciliation with five events missing on each side.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use osier_reconcile::{FrameLimit, Item, MemoryInitiator};

use super::history::History;
use crate::{
    client::Client,
    relay::Relay,
    report::{Column, median},
};

const MISSING: usize = 5;
/// Runs per filter, after a warm-up.
const TIMES: u32 = 3;
/// Small enough, in hex, for any relay's message limit.
const FRAME_BYTES: usize = 60_000;

#[derive(Default)]
struct RunCost {
    /// Seconds spent waiting for the relay.
    waited: f64,
    rounds: u64,
    bytes: u64,
}

pub(crate) async fn reconcile(
    relay: &Relay,
    history: &History,
    column: &mut Column<'_>,
) -> Result<()> {
    if relay.has_negentropy() {
        measure(relay, "{}", history, column).await?;
        measure(relay, r#"{"kinds":[1]}"#, history, column).await?;
    }
    Ok(())
}

/// The client's set and the expected differences.
#[derive(Default)]
struct ClientSet {
    items: Vec<Item>,
    have: Vec<[u8; 32]>,
    need: Vec<[u8; 32]>,
}

impl ClientSet {
    fn near(history: &History) -> Self {
        let stored = &history.items;
        let step = stored.len() / MISSING;
        let mut own = Self::default();
        for (n, item) in stored.iter().enumerate() {
            if n % step == step / 2 {
                own.need.push(item.id);
            } else {
                own.items.push(*item);
            }
            if n % step == step / 3 {
                // An id that only the client has needs no real event.
                let id = item.id.map(|byte| !byte);
                own.have.push(id);
                own.items.push(Item { id, ..*item });
            }
        }
        own.items.extend(&history.others);
        own.items.sort();
        own.have.sort_unstable();
        own.need.sort_unstable();
        own
    }
}

pub(super) async fn measure(
    relay: &Relay,
    filter: &str,
    history: &History,
    column: &mut Column<'_>,
) -> Result<()> {
    let own = ClientSet::near(history);
    let mut client = relay.connect().await?;
    let first = run(&mut client, filter, &own).await?;
    let mut times = Vec::new();
    for _ in 0..TIMES {
        times.push(run(&mut client, filter, &own).await?.waited * 1e3);
    }
    let what = format!("NIP-77 of {filter}");
    column.add(&what, median(times), "ms");
    column.add(format!("{what}: first run"), first.waited * 1e3, "ms");
    column.add(format!("{what}: round trips"), first.rounds as f64, "");
    column.add(format!("{what}: traffic"), first.bytes as f64, "bytes");
    Ok(())
}

/// Reconciles once and checks the result.
async fn run(client: &mut Client, filter: &str, own: &ClientSet) -> Result<RunCost> {
    let limit = FrameLimit::new(FRAME_BYTES)?;
    let (mut initiator, frame) = MemoryInitiator::start(&own.items, limit)?;
    let mut have = Vec::new();
    let mut need = Vec::new();
    let mut done = RunCost::default();
    let mut text = format!("[\"NEG-OPEN\",\"n\",{filter},\"{}\"]", HEX.encode(&frame));
    loop {
        let begun = Instant::now();
        done.bytes += text.len() as u64;
        client.send(text).await?;
        let answer = client.until("[\"NEG-").await?;
        done.waited += Duration::as_secs_f64(&begun.elapsed());
        let answer = answer.to_text()?;
        done.bytes += answer.len() as u64;
        done.rounds += 1;
        let answer: serde_json::Value = serde_json::from_str(answer)?;
        ensure!(answer[0] == "NEG-MSG", "the relay refuses: {answer}");
        let reply = HEX.decode(
            answer[2]
                .as_str()
                .context("NEG-MSG has no frame")?
                .as_bytes(),
        )?;
        let progress = initiator.reconcile(&reply)?;
        have.extend(progress.have);
        need.extend(progress.need);
        let Some(next) = progress.next else { break };
        text = format!("[\"NEG-MSG\",\"n\",\"{}\"]", HEX.encode(&next));
    }
    client.send("[\"NEG-CLOSE\",\"n\"]".to_owned()).await?;
    for ids in [&mut have, &mut need] {
        ids.sort_unstable();
        ids.dedup();
    }
    ensure!(
        have == own.have && need == own.need,
        "wrong difference: {} events only at the client, {} only at the relay",
        have.len(),
        need.len()
    );
    Ok(done)
}

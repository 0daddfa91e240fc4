//! B6: NIP-77 reconciliation with five events missing on each side.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use osier_reconcile::{FrameLimit, Item, MemoryInitiator};
use tokio::runtime::Runtime;

use super::{Comparison, frames, median, publish, spent};
use crate::{
    relay::{Client, Peers, Target, notes_of},
    report::{Report, Threshold},
};

const MISSING: u64 = 5;
/// Runs per filter, after a warm-up.
const TIMES: u32 = 10;
/// Events generated at a time, to bound memory.
const PART: u64 = 20_000;
/// Other relays ingest too slowly for larger sizes.
const PEER_SIZE_MAX: u64 = 200_000;
/// Small enough, in hex, for any relay's message limit.
const FRAME_BYTES: usize = 60_000;

#[derive(Default)]
struct RunCost {
    /// Seconds spent waiting for the relay.
    waited: f64,
    rounds: u64,
    bytes: u64,
}

pub(in crate::row) fn compare(sizes: &[u64], peers: &Peers, report: &mut Report) -> Result<()> {
    for &size in sizes {
        let mut comparisons = [Comparison::default(), Comparison::default()];
        let mut targets = Target::all(peers)?;
        targets.retain(|target| target.is_ours || size <= PEER_SIZE_MAX);
        for target in targets {
            let own = fill(&target, size)?;
            let filters = [("{}", "{}"), ("kinds", "{\"kinds\":[1]}")];
            for ((of, filter), comparison) in filters.into_iter().zip(&mut comparisons) {
                let ms = measure(&target, (of, filter), &own, size, report)?;
                comparison.add(&target, ms);
            }
        }
        for (comparison, of) in comparisons.iter().zip(["{}", "kinds"]) {
            comparison.times(report, size, &format!("comparison of {of}"));
        }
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

fn fill(target: &Target, size: u64) -> Result<ClientSet> {
    let runtime = Runtime::new()?;
    let step = size / MISSING;
    let mut own = ClientSet::default();
    for from in (0..size).step_by(usize::try_from(PART)?) {
        let part = from..(from + PART).min(size);
        let events = notes_of(size, part.clone());
        for (event, n) in events.iter().zip(part) {
            let id = *event.id().as_bytes();
            let time = event.created_at().get();
            if n % step == step / 2 {
                own.need.push(id);
            } else {
                own.items.push(Item::new(time, id));
            }
            if n % step == step / 3 {
                // An id that only the client has needs no real event.
                let other = id.map(|byte| !byte);
                own.have.push(other);
                own.items.push(Item::new(time, other));
            }
        }
        runtime.block_on(publish(target, frames(&events), 4))?;
    }
    own.have.sort_unstable();
    own.need.sort_unstable();
    Ok(own)
}

/// Returns the median in milliseconds.
fn measure(
    target: &Target,
    (of, filter): (&str, &str),
    own: &ClientSet,
    size: u64,
    report: &mut Report,
) -> Result<f64> {
    let runtime = Runtime::new()?;
    let mut client = runtime.block_on(target.connect())?;
    let first = runtime.block_on(run(&mut client, filter, own))?;
    let before = target.cpu();
    let mut all = Vec::new();
    for _ in 0..TIMES {
        all.push(runtime.block_on(run(&mut client, filter, own))?);
    }
    let cpu = spent(before, target.cpu(), u64::from(TIMES));
    let name = &target.name;
    let ms = median(all.iter().map(|it| it.waited * 1e3).collect());
    let threshold = target
        .threshold(Threshold::AtMost(4.0))
        .filter(|_| of == "{}");
    let label = |what| format!("{name}: comparison of {of}, {what}");
    report
        .add(size, label("median"), ms, "ms")
        .require(threshold);
    report.add(size, label("first"), first.waited * 1e3, "ms");
    if let Some(us) = cpu {
        report.add(size, label("CPU"), us / 1e3, "ms");
    }
    report.add(size, label("rounds"), first.rounds as f64, "");
    report.add(size, label("bytes both ways"), first.bytes as f64, "bytes");
    Ok(ms)
}

/// Reconciles once and checks the result.
async fn run(client: &mut Client, filter: &str, own: &ClientSet) -> Result<RunCost> {
    let limit = FrameLimit::new(FRAME_BYTES)?;
    let (mut initiator, frame) = MemoryInitiator::start(&own.items, limit)?;
    let (mut have, mut need) = (Vec::new(), Vec::new());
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
        let reply = HEX.decode(answer[2].as_str().context("a frame")?.as_bytes())?;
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
    let right = have == own.have && need == own.need;
    ensure!(right, "{} and {} differ", have.len(), need.len());
    Ok(done)
}
